/** Metrics of GC on a store, under TiKV's names; the slice's duration is ours. */
import { COMMAND_SECONDS, exponentialBuckets, Meters, type MetricsRegistry } from "../../../base/index.js";
import { type GcSlice, Statistics } from "../../mvcc/index.js";
import { scanDetails } from "../scan_details.js";

/** TiKV's buckets of versions of a key. */
const VERSION_COUNTS = exponentialBuckets(1, 2, 30);
/** GC here is for transactional keys only. */
const KEY_MODE = "txn";

export class GcMetrics extends Meters {
  failures = 0;
  /** The longest slice since the start, milliseconds: how long GC held the event loop. */
  longestSliceMs = 0;
  slices = 0;
  /** Versions at or below the safe point that were scanned. */
  versions = 0;
  /** What the slices scanned; they add to it. */
  readonly scanned = new Statistics();
  readonly deleted = { default: 0, write: 0, lock: 0 };
  /** Since the start. */
  readonly regions = { collected: 0, skipped: 0 };
  /** Regions of the current pass, or of the last one. */
  private passRegions = 0;
  private readonly sliceSeconds = this.histogram(
    "rutile_gc_slice_duration_seconds",
    "Time of one slice of GC, which the event loop spends on nothing else.",
    COMMAND_SECONDS,
  );
  private readonly taskSeconds = this.histogram(
    "tikv_gcworker_gc_task_duration_vec{task}",
    "Time of GC of one region, seconds.",
    COMMAND_SECONDS,
  );
  private readonly keyVersions = this.histogram(
    "tikv_storage_mvcc_versions{key_mode}",
    "Versions of a key at or below the safe point.",
    VERSION_COUNTS,
  );
  private readonly keyDeletes = this.histogram(
    "tikv_storage_mvcc_gc_delete_versions{key_mode}",
    "Versions of a key that GC deleted, where there were any.",
    VERSION_COUNTS,
  );
  private readonly safePoint = this.gauge(
    "tikv_gcworker_autogc_safe_point",
    "The GC safe point of the current pass, or of the last one.",
  );
  private readonly status = this.gauge(
    "tikv_gcworker_autogc_status{state}",
    "1 for what GC does now: working or idle.",
  );

  constructor(registry: MetricsRegistry) {
    super(registry);
    this.scrape(() => scanDetails(this.scanned))
      .gauge(
        "tikv_gcworker_autogc_processed_regions{type}",
        "Regions that the current pass, or the last one, has processed.",
        () => ({ scan: this.passRegions }),
      )
      .total("tikv_gcworker_gc_tasks_vec{task}", "Regions that were collected.", () => ({
        gc: this.regions.collected,
      }))
      .total("tikv_gcworker_gc_task_fail_vec{task}", "Regions whose GC failed.", () => ({
        gc: this.failures,
      }))
      .total(
        "tikv_storage_gc_skipped_counter",
        "Regions that GC skipped: they have no data here, or it is being replaced.",
        () => this.regions.skipped,
      )
      .total(
        "tikv_gcworker_gc_keys{key_mode,cf,tag}",
        "Entries that GC scanned, by operation, and those it deleted (tag deleted, ours).",
        (it) => ({
          [KEY_MODE]: {
            lock: it.lock,
            default: { ...it.default, deleted: this.deleted.default },
            write: { ...it.write, deleted: this.deleted.write },
          },
        }),
      );
    this.onPassEnd();
  }

  onSafePoint(safePoint: bigint): void {
    this.safePoint.set(Number(safePoint));
  }

  onPass(safePoint: bigint): void {
    this.passRegions = 0;
    this.onSafePoint(safePoint);
    this.status.set(1, { state: "working" });
    this.status.set(0, { state: "idle" });
  }

  onPassEnd(): void {
    this.status.set(0, { state: "working" });
    this.status.set(1, { state: "idle" });
  }

  onSlice(slice: GcSlice, ms: number): void {
    this.slices++;
    this.versions += slice.stats.foundVersions;
    for (const { deletedVersions, foundVersions } of slice.keys) {
      this.keyVersions.observe(foundVersions, { key_mode: KEY_MODE });
      if (deletedVersions > 0) this.keyDeletes.observe(deletedVersions, { key_mode: KEY_MODE });
    }
    for (const { cf } of slice.deletes) this.deleted[cf]++;
    this.longestSliceMs = Math.max(this.longestSliceMs, ms);
    this.sliceSeconds.observe(ms / 1000);
  }

  onRegion(outcome: "collected" | "skipped", ms: number): void {
    this.regions[outcome]++;
    this.passRegions++;
    this.taskSeconds.observe(ms / 1000, { task: "gc" });
  }
}
