/** The writer of a continuous backup on a change feed that moves only after a write or a request, in virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS, Prng } from "../../../../src/base/index.js";
import { Bucket } from "../../../sim/backup/bucket.js";
import { Run } from "../../../sim/backup/run.js";
import { Store } from "../../../sim/backup/store.js";
import { Time } from "../../../sim/backup/time.js";

function begin(intervalMs: number, latencyMs = 1): { run: Run; time: Time } {
  const time = new Time();
  const times = { intervalMs, latencyMs, gcHoldMs: HOUR_MS, retentionMs: HOUR_MS };
  const world = { time, prng: new Prng(1n), basePieces: 1, ...times, say: () => {}, onClaim: () => {} };
  const store = new Store("store", "1000", time);
  store.write("0", "a");
  return { time, run: new Run(world, store, { bucket: new Bucket("main", false), key: undefined }) };
}

test("the first base counts without a further write, at whatever moment of a step it ends", async () => {
  for (let intervalMs = 100; intervalMs <= 1000; intervalMs += 20) {
    const { run, time } = begin(intervalMs);
    await time.pass(5000);
    assert.ok(run.ledger.health().restorableTs, `an interval of ${intervalMs} ms`);
  }
});

test("a close right after an unlogged write waits for a new base, and no longer", async () => {
  const { run, time } = begin(5000);
  await time.pass(7000);
  await run.ledger.notice(2000);
  const [ts, closedMs] = [run.store.now(), time.nowMs];
  await run.end("close");
  assert.equal(run.warnings, []);
  assert.ok((run.ledger.health().restorableTs ?? 0n) > ts);
  assert.ok(time.nowMs - closedMs < 6000);
});

test("a step waits for a feed that is slow to answer, so the backup advances at each interval", async () => {
  const { run, time } = begin(5000, 30);
  await time.pass(20_000);
  for (let count = 0; count < 60; count++) {
    await time.pass(500);
    const { lagMs } = run.ledger.health();
    assert.ok(lagMs < 7000, `a lag of ${lagMs} ms`);
  }
});

test.run();
