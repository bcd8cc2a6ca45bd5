/** Limits that a stall of this process does not use up. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { AWAKE_STEPS, AwakeTimeouts, startAwakeTimer } from "../../../../src/base/timers/index.js";
import { eventually } from "../../../support/eventually.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";
import { stall } from "../../../support/time/stall.js";

const STEP_MS = 10;
const LIMIT_MS = AWAKE_STEPS * STEP_MS;

test("after a stall beyond the limit, all steps but one are left", async () => {
  const ends: number[] = [];
  const onEnd = (): void => void ends.push(performance.now());
  startAwakeTimer(onEnd, LIMIT_MS);
  startAwakeTimer(() => assert.unreachable("it was stopped"), LIMIT_MS).stop();
  new AwakeTimeouts(LIMIT_MS, onEnd).start("item");
  stall(2 * LIMIT_MS);
  const awokeMs = performance.now();
  await eventually("both end", () => ends.length === 2);
  // Node's timers fire up to a millisecond early.
  for (const endMs of ends) assert.ok(endMs - awokeMs >= (AWAKE_STEPS - 1) * (STEP_MS - 1));
});

test("an item expires within one step after its limit, whenever it starts", () => {
  const timers = new FakeTimers();
  let nowMs = 0;
  const ages: number[] = [];
  const timeouts = new AwakeTimeouts<number>(LIMIT_MS, (beganMs) => ages.push(nowMs - beganMs), timers);
  for (let ms = 0; ms < 3 * LIMIT_MS; ms++) {
    if (ms < LIMIT_MS) timeouts.start(ms);
    if (ms === LIMIT_MS / 2) timeouts.cancel(3);
    nowMs++;
    timers.advance(1);
  }
  assert.is(ages.length, LIMIT_MS - 1);
  assert.equal([Math.min(...ages), Math.max(...ages)], [LIMIT_MS, LIMIT_MS + STEP_MS]);
  const { fired } = timers;
  timers.advance(LIMIT_MS);
  assert.is(timers.fired, fired, "no timer runs without items");
});

test.run();
