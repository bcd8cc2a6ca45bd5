/**
 * Implements the option `clock` of ":memory:". The store's thread cannot call the program's function, so this thread
 * copies its result into shared memory. It does so before each batch is sent, so that a call sees the time at which it
 * was made, and on a timer, for waiting workers and watches.
 *
 * While the clock stands still, PD steps past it after about 130,000 timestamps (half of the logical part). A snapshot
 * at the clock's Date does not include later writes.
 */

import { errorMessage, invalidValueText, rethrowAssertion, SuspensionMeter } from "../base/index.js";
import { monotonicMs, startInterval, type Timer } from "../base/timers/index.js";
import type { ClientTime } from "../client/internal.js";
import { invalidArgument } from "../client/internal.js";
import type { Pipe } from "../rpc/link/index.js";
import { warnProgram } from "./warnings.js";

const POLL_MS = 10;
/** Timestamps have 46 bits for the milliseconds, and some programs treat them as signed. */
const TIME_MAX_MS = 2 ** 45 - 2 ** 36;

export class TestClock {
  /** Milliseconds since 1970. The value never decreases. */
  readonly shared = new BigInt64Array(new SharedArrayBuffer(8));
  private nowMs = 0;
  private readonly listeners = new Set<() => void>();
  /**
   * Measures how far this clock has jumped ahead of real time. Timers that wait for its time would be that much late.
   */
  private readonly gain: SuspensionMeter;
  private gainedMs = 0;
  private hasWarned = false;
  private timer: Timer | undefined;

  /** The parts of ClientTime that this clock replaces. */
  readonly time: Required<Pick<ClientTime, "onLeap" | "wallMs">> = {
    wallMs: () => this.nowMs,
    onLeap: (listener) => {
      this.listeners.add(listener);
      return () => void this.listeners.delete(listener);
    },
  };

  /** Throws InvalidArgument, or what `clock` throws. */
  constructor(private readonly clock: () => number) {
    this.read();
    this.gain = new SuspensionMeter({ nowMs: this.time.wallMs, monotonicMs });
  }

  /** Wraps `pipe` so that the clock is read before each batch, and polls the clock until stop(). */
  start(pipe: Pipe): Pipe {
    this.timer = startInterval(() => this.follow(), POLL_MS);
    this.timer.unref();
    return {
      send: (batch) => {
        this.follow();
        pipe.send(batch);
      },
      listen: (listener) => pipe.listen(listener),
      hold: (isHeld) => pipe.hold(isHeld),
      close: () => pipe.close(),
    };
  }

  stop(): void {
    this.timer?.stop();
  }

  private read(): void {
    const given: unknown = this.clock.call(undefined);
    if (typeof given !== "number" || !(given >= 0 && given <= TIME_MAX_MS)) {
      const expected = "milliseconds since 1970, as from Date.now()";
      throw invalidArgument(invalidValueText("the result of clock", given, expected));
    }
    this.nowMs = Math.max(this.nowMs, Math.floor(given));
    Atomics.store(this.shared, 0, BigInt(this.nowMs));
  }

  private follow(): void {
    try {
      this.read();
    } catch (error) {
      rethrowAssertion(error);
      if (!this.hasWarned) warnProgram("the clock of a store has stopped", { reason: errorMessage(error) });
      this.hasWarned = true;
    }
    const gainedMs = this.gain.read();
    if (gainedMs === this.gainedMs) return;
    this.gainedMs = gainedMs;
    for (const listener of this.listeners) listener();
  }
}
