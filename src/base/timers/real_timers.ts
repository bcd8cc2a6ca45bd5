/** Real timers behind the Timers interface. */
import type { Timers } from "../index.js";
import { monotonicMs } from "./real.js";
import { startTimer } from "./timer.js";

/** A timer may fire slightly early. Without this margin, the next wait would end at the same multiple again. */
const MARGIN_SHARE = 1 / 100;

/** Returns the time until the monotonic clock reaches the next multiple of `periodMs`; see Timers.after. */
export function pollDelayMs(periodMs: number, nowMs = monotonicMs()): number {
  if (periodMs === 0 || periodMs === Infinity) return periodMs;
  const leftMs = periodMs - (nowMs % periodMs);
  return Math.ceil(leftMs < periodMs * MARGIN_SHARE ? leftMs + periodMs : leftMs);
}

/** Calls back once, and returns a function that cancels. Keeps the process alive unless `isBackground`. */
export function callAfter(delayMs: number, callback: () => void, isBackground = false): () => void {
  const timer = startTimer(callback, delayMs);
  if (isBackground) timer.unref();
  return () => timer.stop();
}

/** They do not keep the process alive: servers do. */
export const realTimers: Timers = {
  after: (delayMs, callback, kind) => callAfter(kind === "poll" ? pollDelayMs(delayMs) : delayMs, callback, true),
};
