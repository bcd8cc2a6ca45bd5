/**
 * Node's own clock and timers, as they are when this module loads. The tests of a program replace the
 * global ones with fakes, under which a client's pauses would never end and its time-outs would jump.
 */
import { performance } from "node:perf_hooks";
import * as timers from "node:timers";

const { clearImmediate, clearTimeout, setTimeout } = timers;

/** The simulator puts its own here. */
export const NODE_TIMERS = {
  clearImmediate,
  clearTimeout,
  setImmediate: timers.setImmediate,
  setTimeout,
};

export function setImmediate(callback: () => void): NodeJS.Immediate {
  return NODE_TIMERS.setImmediate(callback);
}

export function monotonicMs(): number {
  return performance.now();
}
