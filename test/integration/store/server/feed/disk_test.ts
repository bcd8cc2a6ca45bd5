/** Feeds whose values are on a slow disk. */
import { setTimeout as delay } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../../src/base/index.js";
import { CF_PREFIX, rangeCacheLimits } from "../../../../../src/engine/index.js";
import { coldEngine } from "../../../../support/engine/cached_engine.js";
import type { ColdDisk } from "../../../../support/engine/cold_disk.js";
import { eventually } from "../../../../support/eventually.js";
import { type FeedRig, withRig } from "../../../../support/feed/rig.js";

const LONG = "L".repeat(1000);

/** Changes a key with a long old value under a watch. The fetch of that value waits for `answer`. */
function withWaitingRow(
  use: (
    rig: FeedRig,
    watch: ReturnType<FeedRig["watch"]>,
    answer: (error?: Error) => void,
    commitTs: bigint,
  ) => Promise<void>,
) {
  const engine = coldEngine({ hitPercent: 0 }, rangeCacheLimits(0));
  const { counts, fetcher } = engine.disk as ColdDisk;
  return withRig({ engine, feed: { minTsIntervalMs: 5 } }, async (rig) => {
    await rig.put({ a: LONG });
    const watch = rig.watch(rig.ts());
    await watch.scanned();
    let answer: ((error?: Error) => void) | undefined;
    const fetch = fetcher.fetch.bind(fetcher);
    fetcher.fetch = async (order, needs) => {
      await fetch(order, needs);
      if (![...needs.values()].some(({ key, kind }) => kind === "point" && key[0] === CF_PREFIX.default)) return;
      await new Promise<void>((resolve, reject) => {
        answer = (error) => (error ? reject(error) : resolve());
      });
    };
    counts.blocking = 0;
    const { commitTs } = await rig.put({ a: "new" });
    await eventually("the fetch", () => answer !== undefined);
    for (const key of "bcd") await rig.put({ [key]: "later" });
    await delay(50);
    assert.is(counts.blocking, 0);
    assert.ok(
      watch.resolved.every(({ ts }) => ts < commitTs),
      "no timestamp passes the row",
    );
    await use(rig, watch, (error) => answer?.(error), commitTs);
  });
}

test("writes go on while a row waits, and nothing passes it", () =>
  withWaitingRow(async (rig, watch, answer, commitTs) => {
    answer();
    await watch.reaches(rig.ts());
    const rows = await watch.take();
    assert.is(rows[0], `put a=new old=L*1000 ${commitTs}`);
    assert.is(rows.length, 4);
  }));

test("a row that waits comes before the end of its subscription", () =>
  withWaitingRow(async (rig, watch, answer, commitTs) => {
    await rig.split("m");
    answer();
    const rows = await watch.take();
    assert.is(rows[0], `put a=new old=L*1000 ${commitTs}`);
    assert.match(rows.at(-1) ?? "", /^END/);
  }));

test("if the disk fails, the subscription ends without a later row or timestamp", () =>
  withWaitingRow(async (_rig, watch, answer, commitTs) => {
    answer(new Error("no answer"));
    const rows = await watch.take();
    assert.is(rows.length, 1);
    assert.match(rows[0] ?? "", /congested/i);
    assert.ok(watch.resolved.every(({ ts }) => ts < commitTs));
  }));

test("a store stops while a row waits", () => withWaitingRow(async () => {}));

/** Scans values of these sizes from the disk. Returns the most bytes that its snapshot has held. */
async function mostFetchedFor(sizes: readonly number[], valuesAtOnce: number): Promise<number> {
  const engine = coldEngine({ hitPercent: 0 }, rangeCacheLimits(0));
  const { fetcher } = engine.disk as ColdDisk;
  let mostBytes = 0;
  await withRig({ engine, feed: { valuesAtOnce } }, async (rig) => {
    const sinceTs = rig.ts();
    const expected: string[] = [];
    for (const [i, size] of sizes.entries()) {
      const { commitTs } = await rig.put({ [`k${100 + i}`]: "L".repeat(size) });
      expected.push(`put k${100 + i}=L*${size} ${commitTs}`);
    }
    const fetch = fetcher.fetch.bind(fetcher);
    fetcher.fetch = async (order, needs) => {
      await fetch(order, needs);
      mostBytes = Math.max(mostBytes, order.fetched.bytes);
    };
    assert.equal(await rig.watch(sinceTs).scanned(), [...expected, "INITIALIZED"]);
  });
  return mostBytes;
}

test("a scan fetches only the large values that its step can send, and sends each once", async () => {
  const bytes = await mostFetchedFor(Array(16).fill(MIB), 64);
  assert.ok(bytes < 6 * MIB, `${bytes}`);
});

test("large values after small ones exceed the bytes of a step by at most valuesAtOnce", async () => {
  const bytes = await mostFetchedFor([...Array(5).fill(1000), ...Array(16).fill(MIB), 1000], 2);
  assert.ok(bytes < 7 * MIB, `${bytes}`);
});

test.run();
