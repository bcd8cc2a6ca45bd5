/**
 * Time as an injected dependency. Pure code takes ticks or a `now` argument; drivers take a Clock.
 * The real one is timers/real_clock.ts; tests and the simulator bring their own.
 */
export interface Clock {
  /** Wall-clock milliseconds since the Unix epoch. May jump. */
  nowMs(): number;
  /** Monotonic milliseconds from an arbitrary origin, with a fraction. Never goes back. */
  monotonicMs(): number;
  /**
   * The last reading of `monotonicMs`, if the thread has not waited since. Metrics share it. It may lag by
   * the work of one callback, so no lease may rest on it, and the end of such work needs a new reading.
   */
  turnMs(): number;
}

/** Waiting, injected as well. The real one is node/process/real_timers.ts. */
export interface Timers {
  /**
   * Calls back once, after at least `delayMs` of monotonic time, never from inside `after`.
   * Returns what cancels it; cancelling twice or too late has no effect.
   */
  after(delayMs: number, callback: () => void): () => void;
}
