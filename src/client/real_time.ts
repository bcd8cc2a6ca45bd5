/** The machine's clock, timers and random numbers. */
import { randomBytes } from "node:crypto";
import { callAfter, monotonicMs, offAbort, onAbort, startTimer, suspendedMs } from "../base/timers/index.js";
import type { ClientTime } from "./ports.js";

export const REAL_TIME: ClientTime = {
  nowMs: () => monotonicMs(),
  suspendedMs,
  wallMs: Date.now,
  random: Math.random,
  randomBytes,
  after: callAfter,
  sleep: (ms, signals) =>
    new Promise((resolve) => {
      const done = (): void => {
        timer.stop();
        for (const signal of signals) offAbort(signal, done);
        resolve();
      };
      const timer = startTimer(done, ms);
      for (const signal of signals) onAbort(signal, done);
      if (signals.some((signal) => signal.aborted)) done();
    }),
};

/** How often awakeTime() reads the clock while it sleeps, and the most time that one reading can add. */
const POLL_MS = 25;
const STEP_MAX_MS = 100;

/**
 * Returns a clock that stands still while this process is stalled. It is accurate only while something sleeps on it. It
 * is used for connecting, which takes several round trips within a short timeout, at a moment when applications often
 * keep their process busy.
 */
export function awakeTime(): ClientTime {
  let polledMs = REAL_TIME.nowMs();
  let awakeMs = 0;
  const nowMs = (): number => {
    const realMs = REAL_TIME.nowMs();
    awakeMs += Math.min(realMs - polledMs, STEP_MAX_MS);
    polledMs = realMs;
    return awakeMs;
  };
  const sleep: ClientTime["sleep"] = async (ms, signals) => {
    const untilMs = nowMs() + ms;
    while (nowMs() < untilMs && !signals.some((signal) => signal.aborted)) {
      await REAL_TIME.sleep(Math.min(POLL_MS, untilMs - awakeMs), signals);
    }
  };
  return { ...REAL_TIME, nowMs, sleep };
}
