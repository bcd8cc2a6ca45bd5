/** Timers of a process. They do not keep it running: servers do. */
import type { Timers } from "../../base/index.js";
import { startTimer } from "../../base/timers/index.js";

export const realTimers: Timers = {
  after(delayMs, callback) {
    const timer = startTimer(callback, delayMs);
    timer.unref();
    return () => timer.stop();
  },
};
