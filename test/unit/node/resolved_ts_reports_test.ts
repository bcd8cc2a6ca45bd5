/** When a store tells PD its resolved timestamp. */
import { setImmediate as settle } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startResolvedTsReports } from "../../../src/node/resolved_ts_reports.js";

function started() {
  let check = () => {};
  const world = { ts: 0n, isPdUp: true };
  const sent: bigint[] = [];
  const store = { storeId: 1, regions: () => [], storage: { txn: { safeTs: () => world.ts } } };
  const reportMinResolvedTs = async (_storeId: number, ts: bigint) => {
    sent.push(ts);
    return { ok: world.isPdUp } as never;
  };
  startResolvedTsReports(store as never, { reportMinResolvedTs }, (callback, periodMs) => {
    assert.is(periodMs, 1000);
    check = callback;
    return { stop() {}, unref() {} };
  });
  /** Returns what was sent in the next seconds. */
  const sentIn = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      check();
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

test.run();
