/** Copies the plain counters of engines into metrics at scrape time. */
import { type MetricsRegistry, Scrape } from "../../base/index.js";
import type { Engine } from "../../engine/index.js";

/**
 * Registers metrics for an engine's counters; `db` distinguishes PD's engine ("pd") from the
 * store's ("kv").
 */
export function bindEngineMetrics(metrics: MetricsRegistry, engine: Engine, db: "kv" | "pd"): void {
  const scrape = new Scrape(metrics, () => engine.stats())
    .total("tikv_engine_write_served{db}", "Native writes.", (it) => ({ [db]: it.writes }))
    .total("rutile_engine_write_batches_total{db}", "Batches submitted; merged in writes.", (it) => ({
      [db]: it.batches,
    }))
    .total("tikv_engine_wal_file_synced{db}", "Native writes that waited for fdatasync.", (it) => ({
      [db]: it.syncs,
    }))
    .total("tikv_engine_flow_bytes{db}", "Bytes written.", (it) => ({ [db]: it.bytesWritten }))
    .gauge("tikv_engine_size_bytes{db}", "Approximate bytes on disk.", (it) => ({
      [db]: it.sizeBytes,
    }))
    .gauge("tikv_engine_num_snapshots{db}", "Open snapshots.", (it) => ({ [db]: it.snapshotsOpen }))
    .gauge("rutile_engine_iterators{db}", "Open iterators.", (it) => ({ [db]: it.iteratorsOpen }))
    .gauge(
      "rutile_engine_lock_keys{db}",
      "Locks whose keys are in memory; -1: too many, reads pass over deleted locks.",
      (it) => (engine.binding === "memory" ? undefined : { [db]: it.lockKeys ?? -1 }),
    );
  if (db !== "kv") return;
  scrape
    .total(
      "rutile_in_memory_engine_reads_total{type}",
      "Gets and seeks that the range cache answered (hit) or left to RocksDB (miss).",
      ({ rangeCache }) => ({ hit: rangeCache?.hits, miss: rangeCache?.misses }),
    )
    .total(
      "rutile_in_memory_engine_pages_total{type}",
      "Pages of the range cache that were loaded or evicted.",
      ({ rangeCache }) => ({ load: rangeCache?.loads, evict: rangeCache?.evictions }),
    )
    .gauge(
      "tikv_in_memory_engine_memory_usage_bytes",
      "Bytes of the range cache.",
      ({ rangeCache }) => rangeCache?.sizeBytes,
    );
}
