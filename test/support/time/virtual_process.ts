/**
 * Puts the timers of this whole process on the time of virtual_clocks.ts. Only for stores in memory and in this thread,
 * because that time does not wait for I/O.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { NODE_TIMERS } from "../../../src/base/timers/real.js";
import { FakeTimers } from "./fake_timers.js";
import { virtualClocks as clocks } from "./virtual_clocks.js";

/** More than the longest chain of messages between a client, PD and a store. */
const SETTLE_TURNS = 30;

const timers = new FakeTimers({ advance: (ms) => (clocks.monotonicMs += ms) });
Object.assign(NODE_TIMERS, {
  setTimeout: (callback: () => void, ms: number) => ({
    cancel: timers.after(Math.max(1, Math.ceil(ms)), callback),
    unref: () => {},
  }),
  clearTimeout: (timer?: { cancel(): void }) => timer?.cancel(),
});

async function settle(): Promise<void> {
  for (let turn = 0; turn < SETTLE_TURNS; turn++) await nextTurn();
}

/** Lets `ms` pass, or less if `isDone`. Returns at how many moments timers have woken the process. */
export async function pass(ms: number, isDone = (): boolean => false): Promise<number> {
  const endMs = clocks.monotonicMs + ms;
  let wakeUps = 0;
  for (await settle(); clocks.monotonicMs < endMs && !isDone(); await settle()) {
    const { fired } = timers;
    timers.advance(Math.min(timers.nextInMs, endMs - clocks.monotonicMs));
    if (timers.fired > fired) wakeUps++;
  }
  return wakeUps;
}

/** Lets time pass until `work` has ended. Throws if that takes longer than `limitMs`. */
export async function within<T>(limitMs: number, work: Promise<T>): Promise<T> {
  let hasEnded = false;
  const end = (): boolean => (hasEnded = true);
  work.then(end, end);
  await pass(limitMs, () => hasEnded);
  if (!hasEnded) throw new Error(`not done within ${limitMs} ms of virtual time`);
  return work;
}

/** As a machine that sleeps: the wall clock runs on, and timers stand still. */
export function suspend(ms: number): void {
  clocks.wallLeadMs += ms;
}
