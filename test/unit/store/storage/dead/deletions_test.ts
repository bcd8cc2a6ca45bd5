/** Which deleted keys get spans: those of large writes without a scan, and none that a thin page stands for. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../../src/base/index.js";
import { type Engine, openMemoryEngine, rangeCacheLimits } from "../../../../../src/engine/index.js";
import { DEAD_SPAN_DEFAULTS } from "../../../../../src/store/storage/dead/dead_spans.js";
import { TXN_RULES } from "../../../../../src/store/storage/dead/rules.js";
import { SpanList } from "../../../../../src/store/storage/dead/span_list.js";
import { DeadRig, type Version } from "../../../../support/dead/rig.js";
import { CachedEngine } from "../../../../support/engine/cached_engine.js";

const KEYS = 4000;
const LIVE = 10;
const keyOf = (n: number): string => `k${10_000 + n}`;

/** While the clock stands still, no scan is surveyed. */
async function filled(engine: Engine = openMemoryEngine(() => {}), monotonicMs = () => 0) {
  const counted = { surveySteps: 0 };
  const step = async <T>(_job: string, run: (portion: never) => T): Promise<T> => {
    counted.surveySteps++;
    await new Promise(setImmediate);
    return run(undefined as never);
  };
  const rig = new DeadRig("txn", DEAD_SPAN_DEFAULTS, { engine, scheduler: { step }, monotonicMs });
  const write = (from: number, to: number, version: Version): Promise<void> => {
    const batch = engine.newWriteBatch();
    for (let n = to - 1; n >= from; n--) rig.write(batch, keyOf(n), version);
    return engine.write(batch, { sync: false });
  };
  /** Returns the rows of a scan, and how many steps of 256 entries it has taken. */
  const scan = async (time: number, reverse = false) => {
    while (rig.spans.surveying !== undefined) await rig.spans.surveying;
    const region = rig.region(engine.snapshot());
    const running = rig.scan(region, { from: "k", to: "l", reverse, limit: KEYS, time });
    let steps = 1;
    while (!running.step(256)) steps++;
    running.close();
    region.close();
    return { rows: running.rows, steps };
  };
  await write(0, KEYS + LIVE, { type: "put", ts: 10 });
  return { counted, rig, scan, write };
}

const rowsFrom = (first: number): string[] =>
  Array.from({ length: KEYS + LIVE - first }, (_, n) => `${keyOf(first + n)}=10`);

for (const order of [
  [0, 1, 2, 3],
  [3, 1, 0, 2],
])
  test(`after deletes in the order ${order}, the first scan takes one step; an older one has all rows`, async () => {
    const { rig, scan, write } = await filled();
    for (const [i, part] of order.entries())
      await write(1000 * part, 1000 * (part + 1), { type: "delete", ts: 20 + i });
    assert.equal(await scan(30), { rows: rowsFrom(KEYS), steps: 1 });
    assert.equal(await scan(30, true), { rows: rowsFrom(KEYS).reverse(), steps: 1 });
    assert.equal((await scan(19)).rows, rowsFrom(0).slice(0, KEYS));
    await rig.spans.stop();
  });

test("a key that is put again while its deletion waits for the survey is found", async () => {
  const { rig, scan, write } = await filled();
  await write(0, KEYS, { type: "delete", ts: 20 });
  await write(2000, 2001, { type: "put", ts: 25 });
  assert.equal((await scan(30)).rows, [`${keyOf(2000)}=25`, ...rowsFrom(KEYS)]);
  await rig.spans.stop();
});

test("many puts and few deletes lead to no survey", async () => {
  const { counted, rig, write } = await filled();
  await write(0, 100, { type: "delete", ts: 20 });
  await rig.spans.stop();
  assert.is(counted.surveySteps, 0);
});

test("the gaps between the live keys of a thin page get no spans", async () => {
  const clock = { ms: 0, tickMs: 0 };
  const engine = new CachedEngine(
    openMemoryEngine(() => {}),
    rangeCacheLimits(16 * MIB),
  );
  const { rig, scan, write } = await filled(engine, () => (clock.ms += clock.tickMs));
  for (let first = 0; first < KEYS; first += 100) await write(first + 1, first + 100, { type: "delete", ts: 20 });
  for (let i = 0; i < 4; i++) await scan(30);
  // From here on each scan is surveyed.
  clock.tickMs = 1000;
  for (let i = 0; i < 16; i++) assert.is((await scan(30)).rows.length, KEYS / 100 + LIVE);
  await rig.spans.stop();
  assert.is(Reflect.get(rig.spans, "table").count, 0);
});

test("spans with long bounds are taken, and fewer of them are kept", () => {
  const mostKept = [10, 4096, 100_000].map((keyBytes) => {
    const list = new SpanList(TXN_RULES, { spansMax: 16, weightMin: 1 });
    const counts = Array.from({ length: 40 }, (_, n) => {
      const [start, end] = [new Uint8Array(keyBytes).fill(2 * n), new Uint8Array(keyBytes).fill(2 * n + 1)];
      list.add({ start, end, findings: n, time: 0n, weight: n, joins: 0 });
      return list.count;
    });
    return Math.max(...counts);
  });
  assert.equal(mostKept, [16, 4, 0]);
});

test.run();
