/** The option `clock`: the time of ":memory:" is what a test says. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DAY_MS, HOUR_MS } from "../../../src/base/index.js";
import { runningTimers } from "../../../src/base/timers/index.js";
import { type Client, open, type TextForm } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { checkDates } from "../../support/client/dates.js";
import { eventually } from "../../support/eventually.js";

const START_MS = Date.parse("2031-01-01T00:00:30Z");
let nowMs = 0;

async function at(
  startMs: number,
  work: (db: Client<TextForm>) => Promise<void>,
  apiVersion: "V1" | "V2" = "V1",
): Promise<void> {
  nowMs = startMs;
  const db = await open(":memory:", { apiVersion, clock: () => nowMs, ...PATIENT });
  await work(db.text).finally(() => db.close());
}

for (const [startMs, apiVersion] of [
  [START_MS, "V1"],
  [0, "V1"],
  [0, "V2"],
] as const) {
  test(`from ${startMs} in ${apiVersion}: a key lives to the millisecond, however far the clock leaps`, () =>
    at(
      startMs,
      async (db) => {
        for (const ttlSeconds of [1, 3600, 86_400 * 400, 2]) {
          await db.put("single", "v", { ttlSeconds });
          await db.transaction((txn) => txn.put("txn", "v", { ttlSeconds }));
          assert.is(await db.ttl("single"), ttlSeconds);
          nowMs += ttlSeconds * 1000 - 1;
          assert.equal(await db.batchGet(["single", "txn"]), ["v", "v"]);
          nowMs++;
          assert.equal([await db.get("single"), await db.count(), await db.scan().toArray()], [undefined, 0, []]);
          assert.is(Number((await db.timestamp()) >> 18n), nowMs);
        }
      },
      apiVersion,
    ));
}

for (const startMs of [0, START_MS]) {
  test(`from ${startMs}: a snapshot of a date has the writes of that time, and no later ones`, () =>
    at(startMs, async (db) => {
      const valueAt = async (ms: number): Promise<string | undefined> => {
        const snapshot = await db.snapshot(new Date(ms));
        return snapshot.get("k").finally(() => snapshot.close());
      };
      for (let i = 0; i < 3; i++, nowMs++) {
        for (const value of ["first", `last ${i}`]) {
          await db.put("k", value);
          assert.is(await valueAt(nowMs), value);
        }
      }
      for (let i = 0; i < 3; i++) assert.is(await valueAt(startMs + i), `last ${i}`);
      assert.match(await rejection(db.snapshot(new Date(8e15))), "InvalidArgument");
    }));
}

test("by the real clock, a snapshot of a date has the writes before it, and none after it", async () => {
  const db = (await open(":memory:", PATIENT)).text;
  await checkDates(db).finally(() => db.close());
});

test("delays, retries and schedules come when the clock says, and not before", () =>
  at(START_MS, async (db) => {
    const queue = db.queue("jobs");
    const runs: string[] = [];
    const plan = { backoffMs: DAY_MS, backoffMaxMs: DAY_MS };
    queue.work(({ attempt, value }) => {
      runs.push(value);
      if (value === "fails" && attempt === 1) throw new Error("once");
    }, plan);
    await queue.add("delayed", { delayMs: HOUR_MS });
    await queue.schedule("yearly", { cron: "0 0 1 6 *" }, "scheduled");
    await queue.add("fails");
    await eventually("the first attempt", async () => (await queue.counts()).delayed === 2);
    for (const [leapMs, count] of [
      [HOUR_MS, 2],
      [2 * DAY_MS, 3],
      [180 * DAY_MS, 4],
    ] as const) {
      assert.is(runs.length, count - 1);
      nowMs += leapMs;
      await eventually(`run ${count}`, () => runs.length === count);
    }
    assert.equal(runs, ["fails", "delayed", "fails", "scheduled"]);
  }));

test("a watch reports an expiry without a further call, and a clock that goes back changes nothing", () =>
  at(0, async (db) => {
    await db.put("k", "v", { ttlSeconds: 86_400 });
    const watch = db.watch("k");
    await watch.ready;
    nowMs += DAY_MS;
    assert.is((await watch.next()).value?.type, "delete");
    nowMs = 0;
    assert.is(await db.get("k"), undefined);
    await (await db.lock("free")).release();
  }));

test("other targets and wrong clocks are refused, and no timer stays", async () => {
  const before = runningTimers();
  const refusal = (target: string, clock: unknown): Promise<string> =>
    rejection(open(target, { clock: clock as () => number }));
  for (const target of ["./never-made", "rutile://127.0.0.1:1"])
    assert.match(await refusal(target, Date.now), 'InvalidArgument: clock: only ":memory:"');
  assert.match(await refusal(":memory:", 5), "clock: given the number 5, expected a function");
  assert.match(await refusal(":memory:", () => new Date()), "given a Date, expected milliseconds");
  await at(START_MS, async () => {});
  await eventually("the timers to end", () => runningTimers() <= before);
});

test.run();
