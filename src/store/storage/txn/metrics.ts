/**
 * Metrics of transactions under TiKV's names. Those shared with raw commands are in
 * storage/metrics.ts, those of lock waits in storage/lock/metrics.ts.
 * Source: tikv src/storage/metrics.rs, src/storage/mvcc/metrics.rs,
 * src/server/metrics.rs.
 */
import { COMMAND_SECONDS, exponentialBuckets, Meters, snakeCase } from "../../../base/index.js";
import type { Statistics } from "../../mvcc/index.js";
import type { TxnError } from "../../txn/index.js";
import { KEY_COUNTS } from "../metrics.js";
import type { Reply } from "../request.js";
import { addScanned, scanDetailsBy } from "../scan_details.js";
import type { TxnReply } from "./types.js";

/** Labels of tikv_scheduler_stage_total. */
const STAGES = {
  new: 0,
  snapshot: 0,
  snapshot_ok: 0,
  snapshot_err: 0,
  process: 0,
  prepare_write_err: 0,
  write: 0,
  write_finish: 0,
  next_cmd: 0,
  lock_wait: 0,
  error: 0,
};
export type Stage = keyof typeof STAGES;

/** Labels of tikv_storage_engine_async_request_*. */
export type EngineRequest = "snapshot" | "write";

/** Errors are added under TiKV's names for them. */
const newEnds = (): { all: number; success: number; [error: string]: number } => ({
  all: 0,
  success: 0,
});

/** Labels of tikv_storage_mvcc_conflict_counter. */
type Conflict =
  | "prewrite_write_conflict"
  | "rolled_back"
  | "commit_lock_not_found"
  | "rollback_committed"
  | "acquire_pessimistic_lock_conflict"
  | "pipelined_acquire_pessimistic_lock_amend_fail";

const MEMORY_CHECK_SECONDS = exponentialBuckets(1e-6, 4, 10);

/** Counters and histograms that the scheduler and the reads feed. */
export class TxnMetrics extends Meters {
  /** By the kind of command or read, as `scanned` is. */
  private readonly stages = this.counts(
    "tikv_scheduler_stage_total{type,stage}",
    "Stages that commands reached.",
    new Map<string, Record<Stage, number>>(),
  );
  private readonly scanned = new Map<string, Statistics>();
  private readonly conflicts = this.tally<Conflict>(
    "tikv_storage_mvcc_conflict_counter{type}",
    "Commands that found a conflict.",
  );
  private readonly engineEnds = this.counts(
    "tikv_storage_engine_async_request_total{type,status}",
    "Snapshots and writes of commands, by how they ended.",
    { snapshot: newEnds(), write: newEnds() },
  );
  private readonly maxTsNotSynced = this.count(
    "rutile_max_ts_not_synced_total",
    "Prewrites refused because max_ts did not cover earlier leaders' reads yet.",
  );
  private readonly processing = this.histogram(
    "tikv_scheduler_processing_read_duration_seconds{type}",
    "Time that a command reads and decides.",
    COMMAND_SECONDS,
  );
  private readonly engine = this.histogram(
    "tikv_storage_engine_async_request_duration_seconds{type}",
    "Time until a command had its snapshot, or its write was applied.",
    exponentialBuckets(0.00001, 2, 32),
  );
  private readonly keysWritten = this.histogram(
    "tikv_scheduler_kv_command_key_write{type}",
    "Changes that a command wrote.",
    KEY_COUNTS,
  );
  private readonly memoryCheck = this.histogram(
    "tikv_storage_check_mem_lock_duration_seconds{type,result}",
    "Time to check the memory locks for a read.",
    MEMORY_CHECK_SECONDS,
  );
  private readonly replicaCheck = this.histogram(
    "tikv_replica_read_lock_check_duration_seconds{result}",
    "Time in which a leader checks its memory locks for the reads of followers.",
    MEMORY_CHECK_SECONDS,
  );

  bind(gauges: () => TxnGauges): void {
    this.scrape(gauges)
      .total("tikv_scheduler_kv_scan_details{req,cf,tag}", "Entries that commands scanned.", () =>
        scanDetailsBy(this.scanned),
      )
      .gauge("tikv_scheduler_contex_total", "Commands that run, or wait for latches.", (it) => it.runningCommands)
      .gauge(
        "tikv_scheduler_running_commands",
        "The same; here every admitted command runs as soon as it has its latches.",
        (it) => it.runningCommands,
      )
      .gauge(
        "tikv_scheduler_memory_quota_size{type}",
        "Bytes of the commands in progress, and their limit.",
        ({ memory }) => ({ inUse: memory.usedBytes, capacity: memory.maxBytes }),
      )
      .gauge(
        "tikv_scheduler_txn_status_cache_size{type}",
        "Committed transactions that are remembered, and how many may be.",
        ({ statusCache }) => ({ used: statusCache.used, allocated: statusCache.max }),
      )
      .gauge("tikv_concurrency_manager_max_ts", "max_ts of this store.", (it) => Number(it.maxTs))
      .gauge("tikv_concurrency_manager_max_ts_limit", "How far reads may raise it.", (it) =>
        Number(it.maxTsLimit ?? 0n),
      )
      .gauge(
        "tikv_concurrency_manager_min_lock_ts",
        "Smallest start_ts of the memory locks; 0 = there is none.",
        (it) => Number(it.memoryLocks.minTs ?? 0n),
      )
      .gauge("rutile_memory_locks", "Keys that prewrites hold in memory.", (it) => it.memoryLocks.count)
      .gauge(
        "tikv_pessimistic_lock_memory_size",
        "Bytes of the pessimistic locks in memory.",
        (it) => it.pessimisticLockBytes,
      )
      .total(
        "tikv_in_memory_pessimistic_locking{result}",
        "Requests whose pessimistic locks were kept in memory, or had to be written (full).",
        ({ pessimisticLocks }) => ({
          success: pessimisticLocks.kept,
          full: pessimisticLocks.written,
        }),
      );
  }

  /** `count`, here and below: the number of commands. */
  onStage(tag: string, stage: Stage, count = 1): void {
    let stages = this.stages.get(tag);
    if (stages === undefined) {
      stages = { ...STAGES };
      this.stages.set(tag, stages);
    }
    stages[stage] += count;
  }

  onScanned(tag: string, statistics: Statistics): void {
    addScanned(this.scanned, tag, statistics);
  }

  onWritten(tag: string, keys: number): void {
    this.keysWritten.observe(keys, { type: tag });
  }

  observeProcess(tag: string, ms: number, count = 1): void {
    this.processing.observe(ms / 1000, { type: tag }, count);
  }

  /** A snapshot was taken or refused, a write was applied or not. */
  onEngine(type: EngineRequest, ms: number, reply: Reply<unknown> | TxnReply<unknown>, count = 1): void {
    const ends = this.engineEnds[type];
    ends.all += count;
    if (reply.ok) {
      ends.success += count;
      this.engine.observe(ms / 1000, { type }, count);
      return;
    }
    const { error } = reply;
    const status = `err_${snakeCase(error.type === "region" ? error.error.kind : "other")}`;
    ends[status] = (ends[status] ?? 0) + count;
  }

  /** The memory locks were checked for a read. */
  onMemoryCheck(tag: string, ms: number, isLocked: boolean): void {
    const result = isLocked ? "locked" : "unlocked";
    this.memoryCheck.observe(ms / 1000, { type: tag, result });
  }

  /** A leader checked reads of its followers. */
  onReplicaCheck(ms: number, isLocked: boolean): void {
    this.replicaCheck.observe(ms / 1000, { result: isLocked ? "locked" : "unlocked" });
  }

  /** The rules of a command refused it. */
  onRefused(tag: string, error: TxnError): void {
    this.onStage(tag, "prepare_write_err");
    if (error.kind === "maxTimestampNotSynced") this.maxTsNotSynced.value++;
    const conflict = conflictOf(tag, error);
    if (conflict !== undefined) this.conflicts.add(conflict);
  }
}

/** Returns the kind of conflict in TiKV's words; undefined: the error is not a conflict. */
function conflictOf(tag: string, error: TxnError): Conflict | undefined {
  if (error.kind === "writeConflict") {
    if (tag === "acquire_pessimistic_lock") return "acquire_pessimistic_lock_conflict";
    return error.reason === "selfRolledBack" ? "rolled_back" : "prewrite_write_conflict";
  }
  if (error.kind === "txnLockNotFound") return "commit_lock_not_found";
  if (error.kind === "committed") return "rollback_committed";
  const isAmendFailed = error.kind === "pessimisticLockNotFound" && error.reason === "lockMissingAmendFail";
  return isAmendFailed ? "pipelined_acquire_pessimistic_lock_amend_fail" : undefined;
}

/** What a scrape reads in addition to the counters. */
export interface TxnGauges {
  readonly runningCommands: number;
  readonly memory: { readonly usedBytes: number; readonly maxBytes: number };
  readonly statusCache: { readonly used: number; readonly max: number };
  readonly maxTs: bigint;
  /** How far reads may raise max_ts; undefined until PD's clock is known. */
  readonly maxTsLimit: bigint | undefined;
  readonly memoryLocks: { readonly count: number; readonly minTs: bigint | undefined };
  readonly pessimisticLockBytes: number;
  readonly pessimisticLocks: { readonly kept: number; readonly written: number };
}
