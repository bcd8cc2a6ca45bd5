/**
 * A read costs what it returns. Each seed draws a history and a state of the cache. Every kind of read may pass over
 * the dead entries a few times; from then on its work is a small multiple of its rows, also while those are written.
 * Each seed also draws two loads that differ in one input, and neither may cost more than five times the other.
 * `SEED=a..b` runs other seeds.
 * @alone
 * @timeout 1800
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB, MIB, Prng, utf8 } from "../../../src/base/index.js";
import { type Engine, openEngine, rangeCacheLimits, readThrough } from "../../../src/engine/index.js";
import { API_VERSION } from "../../../src/format/codec/index.js";
import { DEAD_SPAN_DEFAULTS } from "../../../src/store/storage/dead/dead_spans.js";
import { drawShape, History, PASTS } from "../../support/cliffs/history.js";
import { drawNeighbours, INPUTS, type Load } from "../../support/cliffs/neighbours.js";
import { readsOf, watchOf } from "../../support/cliffs/reads.js";
import { afterSurveys, costOf, type Work, workOf } from "../../support/cliffs/work.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { seedsFrom } from "../../support/seeds.js";
import { tmpDir } from "../../support/tmp.js";
import { type TxnSetup, withTxnRegions } from "../../support/txn/regions.js";

const binding = bindingOfEnvironment();
const check = bindingPresent(binding) ? test : test.skip;
const CACHES = ["empty", "full of other data", "smaller than the history", "just restarted"] as const;
/** A full cache takes a page in only after some misses. */
const FIRST_READS = { full: 24, other: 2 };
const COUNTED_READS = 4;
/** An open snapshot gets its pin after some reads, first for its versions and then for their long values. */
const NEIGHBOUR_READS = 10;
const COST_PER_ROW_MAX = 100;

function open(path: string, capacityBytes: number, isReadOnly = false): Promise<Engine> {
  const sizes = {
    blockCacheBytes: MIB,
    writeBufferBytes: 8 * MIB,
    rangeCache: rangeCacheLimits(capacityBytes),
  };
  return openEngine({
    path,
    binding,
    readOnly: isReadOnly ? {} : undefined,
    onFatal: (error) => assert.unreachable(error.message),
    ...sizes,
  });
}

async function fillCache(engine: Engine): Promise<void> {
  const keys = Array.from({ length: 1500 }, (_, i) => utf8(`other/${1000 + i}`));
  const batch = engine.newWriteBatch();
  for (const key of keys) batch.put("write", key, new Uint8Array(KIB));
  await engine.write(batch, { sync: false });
  for (const key of keys.filter((_, i) => i % 20 === 0)) {
    const snapshot = engine.snapshot();
    await readThrough(snapshot, () => snapshot.get("write", key));
    await workOf(async () => snapshot.close());
  }
}

function limitsOf(rows: number, valueBytes: number): Omit<Work, "fetched"> {
  const blocks = (rows * valueBytes) / (128 * KIB);
  // A page at the edge of a range keeps its dead entries if they fill less than half of it.
  const kept = rows > 1 ? 256 : 16;
  return { entries: 8 * rows + kept, seeks: 6 * rows + 16, trips: 4 + blocks, loads: 2 + rows / 4 };
}

function withStorage(
  history: History,
  use: (setup: TxnSetup) => Promise<void>,
  deadSpans = DEAD_SPAN_DEFAULTS,
): Promise<void> {
  const options = { deadSpans, ...(history.isRaw && !history.shape.isV1 && { apiVersion: API_VERSION.V2 }) };
  return withTxnRegions(use, options, undefined, undefined, history.engine);
}

for (const seed of seedsFrom(0, 2 * PASTS.length)) {
  const prng = new Prng((BigInt(seed) << 32n) | 0x9e37n);
  const shape = drawShape(prng, PASTS[seed % PASTS.length] as (typeof PASTS)[number]);
  const cache = prng.pick(CACHES);
  check(`SEED=${seed}: ${JSON.stringify(shape)}, the cache is ${cache}`, async () => {
    const isFull = cache === "full of other data";
    const capacityBytes = isFull ? MIB : cache === "smaller than the history" ? 384 * KIB : 64 * MIB;
    const path = tmpDir("cliffs");
    const history = new History(await open(path, capacityBytes), shape, prng);
    await history.store();
    if (isFull) await fillCache(history.engine);
    if (cache === "just restarted") {
      await history.engine.close();
      history.engine = await open(path, capacityBytes);
    }
    const cliffs: string[] = [];
    await withStorage(history, async (setup) => {
      const reads = Object.entries(readsOf(setup, history));
      prng.shuffle(reads);
      for (const [name, read] of reads) {
        for (let left = FIRST_READS[isFull ? "full" : "other"]; left > 0; left--) {
          const { entries, result, trips } = await workOf(read);
          if (trips === 0 && entries <= 2 * result) break;
        }
        const runs = [];
        for (let i = 0; i < COUNTED_READS; i++) {
          await history.update([prng.pick([...history.rows.keys()])]);
          runs.push(await workOf(read));
        }
        const rows = runs[0]?.result ?? 0;
        for (const [what, limit] of Object.entries(limitsOf(rows, shape.valueBytes))) {
          const mean = runs.reduce((sum, run) => sum + run[what as keyof Work], 0) / runs.length;
          if (mean > limit) cliffs.push(`${name}: ${mean} ${what} for ${rows} rows`);
        }
      }
    });
    assert.equal(cliffs, []);
  });
}

async function readsOfLoad(setup: TxnSetup, history: History): Promise<[string, () => Promise<number>][]> {
  if (history.shape.hasTtl) return [["watch", await watchOf(setup, history)]];
  const reads = Object.entries(readsOf(setup, history));
  if (history.snapshot === undefined) return reads;
  const { "conflict check": _, ...older } = readsOf(setup, history, history.snapshot);
  return [...Object.entries(older).map<(typeof reads)[number]>(([name, read]) => [`old ${name}`, read]), ...reads];
}

/** Returns the cost of each kind of read, once it has run a few times. */
async function costsOf(load: Load, prng: Prng): Promise<Map<string, number>> {
  const path = tmpDir("cliffs");
  const history = new History(await open(path, load.cacheBytes), load, prng);
  await history.store();
  if (load.isReadOnly !== undefined) {
    await history.engine.close();
    history.engine = await open(path, load.cacheBytes, load.isReadOnly);
  }
  const costs = new Map<string, number>();
  const deadSpans = { ...DEAD_SPAN_DEFAULTS };
  const measure = async (setup: TxnSetup): Promise<void> => {
    const reads = await readsOfLoad(setup, history);
    prng.shuffle(reads);
    for (const [name, read] of reads) {
      for (let left = NEIGHBOUR_READS; left > 0; left--) {
        // The clock stands still, so only this lets scans be surveyed.
        deadSpans.sampleMs = left > NEIGHBOUR_READS / 2 ? 0 : Number.POSITIVE_INFINITY;
        const { entries, result, trips } = await workOf(read);
        await afterSurveys();
        if (trips === 0 && entries <= 2 * result) break;
      }
      deadSpans.sampleMs = Number.POSITIVE_INFINITY;
      const work = await workOf(read);
      costs.set(name, costOf(work, work.result));
    }
  };
  await withStorage(history, measure, deadSpans);
  return costs;
}

for (const seed of seedsFrom(0, INPUTS.length)) {
  const prngOf = () => new Prng((BigInt(seed) << 32n) | 0x79b9n);
  const { factorMax, loads, name } = drawNeighbours(seed, prngOf);
  check(`SEED=${seed}: neighbours with ${name}, ${JSON.stringify(loads[1])}`, async () => {
    const [one, other] = [await costsOf(loads[0] as Load, prngOf()), await costsOf(loads[1] as Load, prngOf())];
    const cliffs = [...one].flatMap(([read, cost]) => {
      const costs = [cost, other.get(read) as number];
      // Without a shortcut, both would be equally slow.
      const costMax = Math.min(factorMax * Math.min(...costs), COST_PER_ROW_MAX * (loads[0] as Load).rows);
      return Math.max(...costs) > costMax ? [`${read}: ${costs.join(" and ")}`] : [];
    });
    assert.equal(cliffs, []);
  });
}

async function stored(shape: { valueBytes: number; depth: number }, capacityBytes: number): Promise<History> {
  const engine = await open(tmpDir("cliffs"), capacityBytes);
  const history = new History(
    engine,
    { past: "overwritten", rows: 20, order: "random", ...shape },
    new Prng(1n << 40n),
  );
  await history.store();
  await engine.tables?.flush();
  return history;
}

check("without a cache, one trip brings versions and values of a batch, and one the rows of a scan", async () => {
  const history = await stored({ valueBytes: 800, depth: 300 }, 0);
  await withStorage(history, async (setup) => {
    const reads = readsOf(setup, history);
    for (const [name, trips] of Object.entries({ batch: 1, get: 1, count: 1, "reverse scan": 2 }))
      assert.ok((await workOf(reads[name] as () => Promise<number>)).trips <= trips, name);
  });
});

for (const [valueBytes, pagesMax] of [
  [64_000, 0],
  [20_000, 2],
] as const)
  check(`41 gets of ${valueBytes} bytes load at most ${pagesMax} pages of values`, async () => {
    const history = await stored({ valueBytes, depth: 1 }, 64 * MIB);
    await withStorage(history, async (setup) => {
      const { get, batch } = readsOf(setup, history);
      for (const read of [get, batch, batch]) await workOf(read as () => Promise<number>);
      const { loads = 0 } = history.engine.stats().rangeCache ?? {};
      assert.ok(loads >= 1 && loads <= 1 + pagesMax, `${loads} pages, with that of the versions`);
    });
  });

check("rows that are updated all the time take no more of the cache", async () => {
  const history = await stored({ valueBytes: 100, depth: 1 }, 64 * MIB);
  await withStorage(history, async (setup) => {
    const get = readsOf(setup, history).get as () => Promise<number>;
    await workOf(get);
    for (let i = 0; i < 300; i++) {
      await history.update([...history.rows.keys()]);
      assert.is((await workOf(get)).trips, 0);
    }
    assert.ok((history.engine.stats().rangeCache?.sizeBytes ?? 0) < 100 * KIB);
  });
});

test.run();
