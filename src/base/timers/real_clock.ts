/** The machine's clocks behind the Clock interface. Hot path. */
import { performance } from "node:perf_hooks";
import type { Clock } from "../index.js";
import { suspendedMs } from "./real.js";

const RESOLVED = Promise.resolve();

/** `isShared` ends with the microtasks of a callback, so before the thread can wait. */
const last = { ms: performance.now(), isShared: false };

function endSharing(): void {
  last.isShared = false;
}

function monotonicMs(): number {
  last.ms = performance.now();
  return last.ms;
}

function turnMs(): number {
  if (last.isShared) return last.ms;
  last.isShared = true;
  void RESOLVED.then(endSharing);
  return monotonicMs();
}

export const REAL_CLOCK: Clock = { nowMs: () => Date.now(), monotonicMs, suspendedMs, turnMs };
