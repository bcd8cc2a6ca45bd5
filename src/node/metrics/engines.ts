/** Copies the plain counters of engines into metrics at scrape time. */
import { type MetricsRegistry, totalOf } from "../../base/index.js";
import type { Engine, RangeCacheStats } from "../../engine/index.js";

/**
 * Registers metrics for an engine's counters; `db` distinguishes PD's engine ("pd") from the
 * store's ("kv").
 */
export function bindEngineMetrics(metrics: MetricsRegistry, engine: Engine, db: "kv" | "pd"): void {
  const labelNames = ["db"];
  const total = (name: string, help: string): ReturnType<typeof totalOf> =>
    totalOf(metrics.counter({ name, help, labelNames }));
  const gauge = (name: string, help: string) => metrics.gauge({ name, help, labelNames });
  const writes = total("tikv_engine_write_served", "Native writes.");
  const batches = total(
    "rutile_engine_write_batches_total",
    "Batches submitted; merged in writes.",
  );
  const syncs = total("tikv_engine_wal_file_synced", "Native writes that waited for fdatasync.");
  const bytes = total("tikv_engine_flow_bytes", "Bytes written.");
  const size = gauge("tikv_engine_size_bytes", "Approximate bytes on disk.");
  const snapshots = gauge("tikv_engine_num_snapshots", "Open snapshots.");
  const iterators = gauge("rutile_engine_iterators", "Open iterators.");
  const locks = gauge(
    "rutile_engine_lock_keys",
    "Locks whose keys are in memory; -1: too many, reads pass over deleted locks.",
  );
  const reportCache = db === "kv" ? rangeCacheReporter(metrics) : undefined;
  metrics.onCollect(() => {
    const stats = engine.stats();
    if (stats.rangeCache !== undefined) reportCache?.(stats.rangeCache);
    writes(stats.writes, { db });
    batches(stats.batches, { db });
    syncs(stats.syncs, { db });
    bytes(stats.bytesWritten, { db });
    size.set(stats.sizeBytes, { db });
    snapshots.set(stats.snapshotsOpen, { db });
    iterators.set(stats.iteratorsOpen, { db });
    if (engine.binding !== "memory") locks.set(stats.lockKeys ?? -1, { db });
  });
}

/** Registers the metrics of the store's range cache, and returns what updates them. */
function rangeCacheReporter(metrics: MetricsRegistry): (stats: RangeCacheStats) => void {
  const reads = totalOf(
    metrics.counter({
      name: "rutile_in_memory_engine_reads_total",
      help: "Gets and seeks that the range cache answered (hit) or left to RocksDB (miss).",
      labelNames: ["type"],
    }),
  );
  const pages = totalOf(
    metrics.counter({
      name: "rutile_in_memory_engine_pages_total",
      help: "Pages of the range cache that were loaded or evicted.",
      labelNames: ["type"],
    }),
  );
  const size = metrics.gauge({
    name: "tikv_in_memory_engine_memory_usage_bytes",
    help: "Bytes of the range cache.",
  });
  return (stats) => {
    reads(stats.hits, { type: "hit" });
    reads(stats.misses, { type: "miss" });
    pages(stats.loads, { type: "load" });
    pages(stats.evictions, { type: "evict" });
    size.set(stats.sizeBytes);
  };
}
