/**
 * Time as an injected dependency. Pure code takes ticks or a `now` argument; drivers take a Clock.
 * The real one is timers/real_clock.ts; tests and the simulator bring their own.
 */
export interface Clock {
  /** Wall-clock milliseconds since the Unix epoch. May jump. */
  nowMs(): number;
  /** Whether a test moves `nowMs`: it may stand still, and timestamps with it. */
  readonly isOfTest?: boolean;
  /** Monotonic milliseconds from an arbitrary origin, with a fraction. Never goes back. */
  monotonicMs(): number;
  /**
   * How much the wall clock has gained on the monotonic one, as when the machine was suspended. Never shrinks.
   * Leases add it (`leaseTimeMs`). A clock of a test may lack it.
   */
  suspendedMs?(): number;
  /**
   * The last reading of `monotonicMs`, if the thread has not waited since. Metrics share it. It may lag by
   * the work of one callback, so no lease may rest on it, and the end of such work needs a new reading.
   */
  turnMs(): number;
}

/** Waiting, injected as well. The real one is timers/real_timers.ts. */
export interface Timers {
  /**
   * Calls back once, after at least `delayMs` of monotonic time, never from inside `after`.
   * Returns what cancels it; cancelling twice or too late has no effect.
   *
   * With "poll", `delayMs` is the period of something that runs even while the process is idle. The call may then
   * come earlier, so that all polls of a thread share one wake-up.
   */
  after(delayMs: number, callback: () => void, kind?: "poll"): () => void;
}

/** The wall clock has whole ms, and the two clocks are not read at once. Smaller leads add up until they count. */
const NOISE_MS = 5;

/**
 * Returns the time by which the holder of a lease counts; it never goes back. The monotonic clock stands still
 * while a machine is suspended, and the wall clock may be set back, so it goes by whichever has run further. Whoever
 * waits for the end of another's lease uses the monotonic clock alone, because to wait longer is safe. Hot path.
 */
export function leaseTimeMs(clock: Pick<Clock, "monotonicMs" | "suspendedMs">): number {
  return clock.monotonicMs() + (clock.suspendedMs?.() ?? 0);
}

/** Adds up what the wall clock gains on the monotonic one. It cannot tell a suspension from a jump forward. */
export class SuspensionMeter {
  private totalMs = 0;
  private wallMs = Number.NaN;
  /** The least lead of the wall clock since the last gain that has counted. */
  private leadMs = Number.POSITIVE_INFINITY;

  constructor(private readonly clock: Pick<Clock, "nowMs" | "monotonicMs">) {
    this.read();
  }

  /** See Clock.suspendedMs. */
  read(): number {
    const wallMs = this.clock.nowMs();
    if (wallMs === this.wallMs) return this.totalMs;
    this.wallMs = wallMs;
    const leadMs = wallMs - this.clock.monotonicMs();
    const gainMs = leadMs - this.leadMs;
    if (gainMs > NOISE_MS) this.totalMs += gainMs;
    if (gainMs > NOISE_MS || gainMs < 0) this.leadMs = leadMs;
    return this.totalMs;
  }
}
