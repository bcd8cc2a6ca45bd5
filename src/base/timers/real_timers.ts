/** Real timers behind the Timers interface. */
import type { Timers } from "../index.js";
import { startTimer } from "./timer.js";

/** Calls back once, and returns a function that cancels. Keeps the process alive unless `isBackground`. */
export function callAfter(delayMs: number, callback: () => void, isBackground = false): () => void {
  const timer = startTimer(callback, delayMs);
  if (isBackground) timer.unref();
  return () => timer.stop();
}

/** They do not keep the process alive: servers do. */
export const realTimers: Timers = {
  after: (delayMs, callback) => callAfter(delayMs, callback, true),
};
