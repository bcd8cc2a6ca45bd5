/**
 * Node's own clock and timers, as they are when this module loads. The tests of a program replace the
 * global ones with fakes, under which a client's pauses would never end and its time-outs would jump.
 */
import { performance } from "node:perf_hooks";
import * as timers from "node:timers";
import { SuspensionMeter } from "../index.js";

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

const suspensions = new SuspensionMeter({ nowMs: Date.now, monotonicMs });

/** See Clock.suspendedMs. */
export function suspendedMs(): number {
  return suspensions.read();
}
