export { offAbort, onAbort } from "./abort.js";
export { firstFulfilled, raiseAssertion } from "./assertions.js";
export { AWAKE_STEPS, AwakeTimeouts, startAwakeTimer } from "./awake.js";
export { firstWithin, graceMs, startDeadline, withDeadline } from "./deadline.js";
export { monotonicMs, setImmediate, suspendedMs } from "./real.js";
export { REAL_CLOCK } from "./real_clock.js";
export { callAfter, pollDelayMs, realTimers } from "./real_timers.js";
export { poll, retry } from "./repeat.js";
export { Serial } from "./serial.js";
export {
  runningTimers,
  sleep,
  startInterval,
  startTimer,
  TIMER_MAX_MS,
  type Timer,
} from "./timer.js";
export { afterPoll, atTurnEnd } from "./turn.js";
export { loopUtilization } from "./utilization.js";
