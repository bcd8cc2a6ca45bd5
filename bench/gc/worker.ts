/**
 * GC of a store: keys per second, and the longest slice, during which the event loop is blocked.
 * Each key has 8 versions of 100 B, of which GC deletes 7; a slice is 256 keys or 256 KiB.
 */
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NULL_LOGGER, NULL_METRICS, ok, type Timers, utf8 } from "../../src/base/index.js";
import { REAL_CLOCK } from "../../src/base/timers/real_clock.js";
import { type Engine, type EngineBinding, librocksdbPresent, openEngine } from "../../src/engine/index.js";
import { GcMetrics } from "../../src/store/storage/gc/metrics.js";
import { GcWorker } from "../../src/store/storage/gc/worker.js";
import { BoundedSnapshot } from "../../src/store/storage/region/kv_engine.js";
import { TxnSnapshot } from "../../src/store/storage/txn/snapshot.js";
import { FakeRegions } from "../../test/support/raft/fake_regions.js";
import { testScheduler } from "../../test/support/time/scheduler.js";
import type { BenchContext, Report } from "../harness.js";
import { putVersion } from "../server/support/versions.js";

const VERSIONS = 8;
const SAFE_POINT = 1_000_000_000n;
const BATCH_KEYS = 1000;

const TIMERS: Timers = {
  after: (ms, callback) => {
    const timer = setTimeout(callback, ms);
    return () => clearTimeout(timer);
  },
};

async function fill(engine: Engine, keys: number, versions: number): Promise<void> {
  const shortValue = new Uint8Array(100).fill(7);
  for (let from = 0; from < keys; from += BATCH_KEYS) {
    const batch = engine.newWriteBatch();
    for (let i = from; i < Math.min(keys, from + BATCH_KEYS); i++) {
      const key = utf8(`key${String(i).padStart(12, "0")}`);
      for (let version = 1; version <= versions; version++) {
        const start = BigInt(version * 10);
        putVersion(batch, key, shortValue, { start, commit: start + 1n });
      }
    }
    await engine.write(batch, { sync: false });
  }
}

/** Fills a new engine, and runs one pass of GC over it. */
export async function collectGarbage(
  binding: EngineBinding,
  keys: number,
  versions: number,
): Promise<{ metrics: GcMetrics; seconds: number; cpuUs: number }> {
  const dir = binding === "memory" ? "" : mkdtempSync(join(tmpdir(), "rutile-gc-"));
  const engine = await openEngine({
    path: dir === "" ? "" : join(dir, "db"),
    binding,
    blockCacheBytes: 64 << 20,
    writeBufferBytes: 32 << 20,
    onFatal: (error) => {
      throw error;
    },
  });
  try {
    await fill(engine, keys, versions);
    const regions = new FakeRegions(engine);
    regions.add(1, new Uint8Array(0), new Uint8Array(0));
    const metrics = new GcMetrics(NULL_METRICS);
    const worker = new GcWorker(600_000, {
      engine,
      router: regions,
      newestTs: () => undefined,
      getGcSafePoint: async () => ok(SAFE_POINT),
      view: (peer) => {
        const region = new BoundedSnapshot(peer, engine.snapshot(), regions.gcSafePoint.value);
        return { snapshot: new TxnSnapshot(region, false), close: () => region.close() };
      },
      clock: REAL_CLOCK,
      timers: TIMERS,
      scheduler: testScheduler(undefined, REAL_CLOCK),
      logger: NULL_LOGGER,
      metrics,
    });
    const cpu = process.cpuUsage();
    const started = performance.now();
    await worker.poll();
    const seconds = (performance.now() - started) / 1000;
    const { system, user } = process.cpuUsage(cpu);
    return { metrics, seconds, cpuUs: system + user };
  } finally {
    await engine.close();
    if (dir !== "") rmSync(dir, { recursive: true, force: true });
  }
}

async function measured(binding: EngineBinding, keys: number): Promise<Report[]> {
  const { metrics, seconds } = await collectGarbage(binding, keys, VERSIONS);
  const found = `${metrics.versions} ${metrics.deleted.write} ${metrics.deleted.default}`;
  const hash = createHash("sha256").update(found).digest("hex").slice(0, 12);
  const shared = { params: { keys, versions: VERSIONS }, series: binding, hash };
  const { longestSliceMs, slices } = metrics;
  return [
    {
      ...{ name: "gc keys/s", unit: "keys/s", better: "higher", samples: 1, ...shared },
      ...{ median: keys / seconds, p99: keys / seconds },
    },
    {
      ...{ name: "gc longest slice", unit: "ms", better: "lower", samples: slices, ...shared },
      ...{ median: longestSliceMs, p99: longestSliceMs },
    },
  ];
}

/** Measures librocksdb, if present, and memory; both delete the same versions. */
export async function run({ mode }: BenchContext): Promise<readonly Report[]> {
  const keys = mode === "smoke" ? 2000 : 100_000;
  const bindings: EngineBinding[] = librocksdbPresent() ? ["librocksdb", "memory"] : ["memory"];
  const reports: Report[] = [];
  for (const binding of bindings) reports.push(...(await measured(binding, keys)));
  return reports;
}
