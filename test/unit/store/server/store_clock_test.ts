/** The timestamps of direct calls, when PD is near, slow, silent or back. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, ok } from "../../../../src/base/index.js";
import type { PdReply } from "../../../../src/format/region/index.js";
import { type OwnTimestamps, PD_PATIENCE_MS, StoreClock } from "../../../../src/store/server/link/clock.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

function setUp(own?: OwnTimestamps) {
  const fake = new FakeClock();
  const timers = new FakeTimers(fake);
  const asked: ((reply: PdReply<bigint>) => void)[] = [];
  const pd = {
    getTimestamps: () => new Promise<PdReply<bigint>>((resolve) => asked.push(resolve)),
  };
  const time = { monotonicMs: () => fake.monotonicMs(), after: timers.after.bind(timers) };
  const clock = new StoreClock(pd, own, time);
  const take = async () => {
    const given = await clock.take(1);
    return typeof given === "bigint" ? given : "none";
  };
  const answer = (reply: PdReply<bigint>) => {
    asked.shift()?.(reply);
    return new Promise(setImmediate);
  };
  return { clock, timers, asked, take, answer };
}

test("a PD in the process answers at once while it leads, and another PD after that", async () => {
  const given = [7n, undefined];
  const { answer, asked, clock, take } = setUp(() => given.shift());
  assert.equal([clock.take(1), asked.length], [7n, 0]);
  const next = take();
  await answer(ok(8n));
  assert.is(await next, 8n);
});

test("each call waits for its own time, and a failure of PD declines only its call", async () => {
  const { answer, take, timers } = setUp();
  const first = take();
  timers.advance(PD_PATIENCE_MS - 1);
  const second = take();
  await answer(err({ kind: "unavailable", message: "no leader" }));
  timers.advance(PD_PATIENCE_MS - 1);
  await answer(ok(5n));
  assert.equal([await first, await second], ["none", 5n]);
});

test("while PD is late no call waits, one probe runs, and no later call gets an old answer", async () => {
  const { answer, asked, take, timers } = setUp();
  const first = take();
  timers.advance(PD_PATIENCE_MS);
  assert.equal([await first, await take(), await take(), asked.length], ["none", "none", "none", 2]);
  timers.advance(PD_PATIENCE_MS);
  await answer(ok(1n));
  await answer(ok(2n));
  assert.is(await take(), "none", "the probe was slow too");
  await answer(ok(3n));
  const next = take();
  await answer(ok(4n));
  assert.is(await next, 4n);
});

test.run();
