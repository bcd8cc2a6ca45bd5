/** Metrics of applying, under TiKV's names. */
import { Meters, type MetricsRegistry, zeros } from "../../../base/index.js";
import { WRITE_SECONDS } from "../shared/metrics.js";

/** Admin commands, as the labels of tikv_raftstore_admin_cmd_total name them. */
const ADMIN_LABELS = {
  changePeer: "conf_change",
  split: "batch-split",
  prepareFlashback: "prepare_flashback",
  finishFlashback: "finish_flashback",
  prepareMerge: "prepare_merge",
  commitMerge: "commit_merge",
  rollbackMerge: "rollback_merge",
  compactLog: "compact",
} as const;
export type AdminKind = keyof typeof ADMIN_LABELS;

const ADMIN_KINDS = Object.keys(ADMIN_LABELS) as AdminKind[];

export class ApplyMetrics extends Meters {
  readonly admin = Object.fromEntries(ADMIN_KINDS.map((kind) => [kind, zeros("all", "success")])) as Record<
    AdminKind,
    Record<"all" | "success", number>
  >;
  readonly entries = this.count("tikv_raftstore_apply_entries_total", "Log entries applied.");
  readonly epochNotMatch = this.count(
    "tikv_raftstore_apply_epoch_not_match_total",
    "Commands refused at apply because the epoch had moved.",
  );
  readonly stale = this.count(
    "tikv_raftstore_apply_stale_command_total",
    "Proposals whose place in the log went to another entry.",
  );
  readonly writes = this.count("tikv_raftstore_apply_write_total", "Engine writes of apply rounds.");
  readonly writtenBytes = this.count("tikv_raftstore_apply_write_bytes_total", "Bytes of these writes.");
  readonly regions = this.count("tikv_raftstore_apply_write_regions_total", "Regions in these writes.");
  readonly yields = this.count(
    "tikv_raftstore_apply_yield_total",
    "Runs of a delegate that were cut short by their write size.",
  );
  readonly pendingBytes = this.level(
    "tikv_raftstore_apply_pending_bytes",
    "Bytes submitted to the engine and not yet written.",
  );
  readonly logSeconds = this.histogram(
    "tikv_raftstore_apply_log_duration_seconds",
    "Time of an engine write of an apply round.",
    WRITE_SECONDS,
  );

  constructor(registry?: MetricsRegistry) {
    super(registry);
    const byLabel = new Map(ADMIN_KINDS.map((kind) => [ADMIN_LABELS[kind], this.admin[kind]]));
    this.counts("tikv_raftstore_admin_cmd_total{type,status}", "Admin commands applied, by kind and outcome.", byLabel);
  }
}
