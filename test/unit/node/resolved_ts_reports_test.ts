/** When a store tells PD its resolved timestamp. */
import { performance } from "node:perf_hooks";
import { mock } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { NODE_TIMERS } from "../../../src/base/timers/real.js";
import { startResolvedTsReports } from "../../../src/node/resolved_ts_reports.js";

const test = suite("reports of the resolved timestamp");
const REAL_TIMERS = { ...NODE_TIMERS };
let stop = () => {};
let nowMs = 0;

test.before.each(() => {
  // The checks are aligned with the monotonic clock, so it must run with the timers.
  nowMs = 0;
  mock.method(performance, "now", () => nowMs);
  mock.timers.enable({ apis: ["setTimeout"] });
  Object.assign(NODE_TIMERS, { setTimeout, clearTimeout });
});
test.after.each(() => {
  stop();
  mock.reset();
  Object.assign(NODE_TIMERS, REAL_TIMERS);
});

function started() {
  const world = { ts: 0n, isPdUp: true };
  const sent: bigint[] = [];
  const store = { storeId: 1, regions: () => [], storage: { txn: { safeTs: () => world.ts } } };
  const reportMinResolvedTs = async (_storeId: number, ts: bigint) => {
    sent.push(ts);
    return { ok: world.isPdUp } as never;
  };
  stop = startResolvedTsReports(store as never, { reportMinResolvedTs });
  /** Returns what was sent in the next seconds. */
  const sentIn = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      nowMs += 1000;
      mock.timers.tick(1000);
      await settle();
    }
    return sent.splice(0);
  };
  return { sentIn, world };
}

test("a new value leaves within a second, and the same one every ten", async () => {
  const { sentIn, world } = started();
  assert.equal(await sentIn(20), [], "nothing is resolved yet");
  world.ts = 5n;
  assert.equal(await sentIn(1), [5n]);
  assert.equal(await sentIn(9), []);
  assert.equal(await sentIn(1), [5n]);
  world.ts = 6n;
  assert.equal(await sentIn(1), [6n]);
});

test("a report that fails is repeated each second until PD has it", async () => {
  const { sentIn, world } = started();
  Object.assign(world, { ts: 5n, isPdUp: false });
  assert.equal(await sentIn(2), [5n, 5n]);
  world.isPdUp = true;
  assert.equal(await sentIn(3), [5n]);
});

test("nothing leaves after the stop", async () => {
  const { sentIn, world } = started();
  world.ts = 5n;
  stop();
  assert.equal(await sentIn(20), []);
});

test.run();
