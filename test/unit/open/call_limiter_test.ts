/** The pace of an adapter's calls. */
import { setImmediate as turn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ADMISSION } from "../../../src/client/admission.js";
import { CALLS_IN_FLIGHT_MAX, CallLimiter, STALL_TIMEOUT_MS } from "../../../src/open/call_limiter.js";
import { FakeClock } from "../../support/time/fake_clock.js";
import { FakeTimers } from "../../support/time/fake_timers.js";

test("calls begin in their order: when another has ended, or when none has for a while and there is room", async () => {
  const timers = new FakeTimers(new FakeClock());
  const line = new CallLimiter((ms, then) => timers.after(ms, then));
  const begun: number[] = [];
  const fails: ((error: Error) => void)[] = [];
  const call = (i: number): Promise<unknown> =>
    line.run(() => new Promise((_, fail) => void (begun.push(i) && fails.push(fail)))).catch(String);
  const ends = Array.from({ length: CALLS_IN_FLIGHT_MAX + 3 }, (_, i) => call(i));
  assert.is(begun.length, CALLS_IN_FLIGHT_MAX);
  timers.advance(STALL_TIMEOUT_MS - 1);
  fails[0]?.(new Error("first"));
  await turn();
  void call(CALLS_IN_FLIGHT_MAX + 3);
  timers.advance(STALL_TIMEOUT_MS - 1);
  assert.is(begun.length, CALLS_IN_FLIGHT_MAX + 1);
  const leaves = [1, 2].map(() => ADMISSION.enter("step", 0, 2 ** 50));
  timers.advance(1);
  assert.is(begun.length, CALLS_IN_FLIGHT_MAX + 1, "the client would refuse them");
  for (const leave of leaves) leave();
  timers.advance(STALL_TIMEOUT_MS);
  assert.equal(begun, [...Array(CALLS_IN_FLIGHT_MAX + 4).keys()]);
  fails[CALLS_IN_FLIGHT_MAX]?.(new Error("held"));
  assert.is(await ends[CALLS_IN_FLIGHT_MAX], "Error: held");
});

test("a call that waits in the line counts with its value", () => {
  const timers = new FakeTimers(new FakeClock());
  const line = new CallLimiter((ms, then) => timers.after(ms, then));
  const call = (): Promise<void> => line.run(() => new Promise<void>((end) => setImmediate(end)), 2 ** 50);
  const ends = Array.from({ length: CALLS_IN_FLIGHT_MAX + 2 }, call);
  assert.throws(call, /2 calls are waiting/);
  return Promise.all(ends).then(() => {});
});

test.run();
