/** How busy the event loop of this thread is. */
import { performance } from "node:perf_hooks";

/** Returns a function that returns the share of the time since its last call for which the loop was busy. */
export function loopUtilization(): () => number {
  let last = performance.eventLoopUtilization();
  return () => {
    const before = last;
    last = performance.eventLoopUtilization();
    return performance.eventLoopUtilization(last, before).utilization;
  };
}
