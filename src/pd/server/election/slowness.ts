/**
 * How slow etcd and this process have been of late, and how long a lease must be for that. One delay may be an
 * election of etcd or a single pause, after which a failover must be as quick as ever. So it takes two. Pure.
 */

/** A lease outlasts so many delays: the wait for a renewal, its way through etcd, and one that is slower still. */
const DELAYS_PER_LEASE = 4;
/** No lease is stretched beyond this, so a slow cluster still replaces a dead leader. */
export const STRETCHED_MAX_MS = 30_000;
/** With it, a verdict about a frozen host still comes within the 10 s that `rutile ctl` waits. */
const PATIENCE_MAX = 3;
const MEMORY_MS = 60_000;

interface Delay {
  readonly endMs: number;
  ms: number;
}

/** Times are monotonic. */
export class Slowness {
  /** Each began after the end of the one before, so MEMORY_MS bounds their number. */
  private delays: Delay[] = [];

  constructor(private readonly configuredMs: number) {}

  /** Notes a wait that should have been short: for an answer of etcd, or for a timer that was due. */
  note(beganMs: number, endMs: number): void {
    const ms = endMs - beganMs;
    if (this.leaseFor(ms) === this.configuredMs) return;
    const last = this.delays.at(-1);
    // All that waited at the same moment may have waited for the same thing.
    if (last !== undefined && beganMs < last.endMs) last.ms = Math.max(last.ms, ms);
    else this.delays = [...this.recent(endMs), { endMs, ms }];
  }

  /** Returns the lease that the second longest of the recent delays needs; 0 if there is none. */
  neededMs(nowMs: number): number {
    const [, second] = this.recent(nowMs).sort((a, b) => b.ms - a.ms);
    return second === undefined ? 0 : this.leaseFor(second.ms);
  }

  /** Returns by which factor other members may take longer than usual to give a sign of life. */
  patience(nowMs: number): number {
    return Math.max(1, Math.min(PATIENCE_MAX, this.neededMs(nowMs) / this.configuredMs));
  }

  /** Returns the lease that outlasts such delays, and at least the configured one. */
  leaseFor(delayMs: number): number {
    return Math.max(this.configuredMs, Math.min(STRETCHED_MAX_MS, DELAYS_PER_LEASE * delayMs));
  }

  private recent(nowMs: number): Delay[] {
    return this.delays.filter(({ endMs }) => nowMs - endMs < MEMORY_MS);
  }
}
