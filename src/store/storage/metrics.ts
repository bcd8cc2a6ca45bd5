/** Metrics of storage under TiKV's names. */
import { COMMAND_SECONDS, exponentialBuckets, Meters, type MetricsRegistry } from "../../base/index.js";
import { DEADLINE_EXCEEDED } from "./errors.js";
import type { KeyLoad } from "./flow/key_load.js";
import type { RefusalLog } from "./flow/refusal_log.js";
import type { StorageError, TxnStorageError } from "./request.js";

/** TiKV's name of a command, raw or transactional: "raw_get", "prewrite". */
export type CommandTag = string;

/** Announces the commands of clients: they are counted, and background jobs make room for them. */
export type OnCommand = (type: CommandTag, count?: number) => void;

/** Commands that the batch path merges; the gRPC layer counts the single commands in them. */
export type BatchCommand = "raw_batch_get_command" | "raw_batch_write";

export class StorageMetrics extends Meters {
  readonly commands = this.tally("tikv_storage_command_total{type}", "Commands received by storage.");
  readonly tooBusy = this.tally("tikv_scheduler_too_busy_total{type}", "Commands refused as too busy.");
  readonly ttlActions = this.tally<TtlAction>("tikv_ttl_checker_actions{type}", "Actions of the TTL checker.");
  readonly localReads = this.count(
    "tikv_raftstore_local_read_executed_requests",
    "Reads answered without asking the log.",
  );
  readonly localStaleReads = this.count(
    "tikv_raftstore_local_read_executed_stale_read_requests",
    "Stale reads answered from what this replica has applied.",
  );
  readonly readIndexes = this.tally<ReadIndexReason>(
    "tikv_raftstore_local_read_reject_total{reason}",
    "Reads that needed the log's confirmation.",
  );
  readonly ttlProcessedRegions = this.level(
    "tikv_ttl_checker_processed_regions",
    "Regions processed in the current round of the TTL checker.",
  );
  private readonly duration = this.histogram(
    "tikv_scheduler_command_duration_seconds{type}",
    "Time of a command in storage.",
    COMMAND_SECONDS,
  );
  private readonly latchWait = this.histogram(
    "tikv_scheduler_latch_wait_duration_seconds{type}",
    "Time a command waited for its latches.",
    COMMAND_SECONDS,
  );
  private readonly diskWait = this.histogram(
    "rutile_storage_disk_wait_duration_seconds",
    "Time a request, or a group of requests, was set aside for one fetch from the disk.",
    COMMAND_SECONDS,
  );
  private readonly keysRead = this.histogram(
    "tikv_scheduler_kv_command_key_read{type}",
    "Keys that a command read; gets that were served together are counted as one command.",
    KEY_COUNTS,
  );

  constructor(
    registry: MetricsRegistry,
    private readonly refusals: RefusalLog,
    /** Samples the keys that are read and written; undefined where nobody would look at them. */
    readonly keyLoad: KeyLoad | undefined,
  ) {
    super(registry);
  }

  bind(gauges: () => StorageGauges): void {
    this.scrape(gauges)
      .gauge("tikv_scheduler_writing_bytes", "Bytes of the writes in flight.", (it) => it.writingBytes)
      .gauge("tikv_unified_read_pool_running_tasks", "Long reads in progress or waiting.", (it) => it.runningReads)
      .gauge(
        "tikv_ttl_checker_poll_interval",
        "Interval of the TTL checker, milliseconds.",
        (it) => it.ttlPollIntervalMs,
      );
  }

  /** Times a batch of commands, keys of gets or records of writes, that took `ms` together. */
  onBatch(type: BatchCommand, count: number, ms: number): void {
    this.duration.observe(ms / 1000, { type }, count);
    if (type === "raw_batch_get_command") this.onKeysRead(type, count);
  }

  /** Counts and logs a refusal with ServerIsBusy; ignores other errors. */
  onRefused(type: CommandTag, error: StorageError | TxnStorageError): void {
    if (error.type !== "region" || error.error.kind !== "serverIsBusy") return;
    this.tooBusy.add(type);
    const { message, reason } = error.error;
    // A passed deadline says nothing about the load of the store.
    if (reason !== DEADLINE_EXCEEDED) this.refusals.note(`${reason}: ${message}`);
  }

  onKeysRead(type: CommandTag, keys: number): void {
    this.keysRead.observe(keys, { type });
  }

  observeDuration(type: CommandTag, ms: number): void {
    this.duration.observe(ms / 1000, { type });
  }

  observeDiskWait(ms: number): void {
    this.diskWait.observe(ms / 1000);
  }

  /** `count`: how many commands waited this long. */
  observeLatchWait(type: CommandTag, ms: number, count = 1): void {
    this.latchWait.observe(ms / 1000, { type }, count);
  }
}

/** TiKV's buckets of keys in a command. */
export const KEY_COUNTS: readonly number[] = exponentialBuckets(1, 2, 21);

/** Why a read was not local; labels of tikv_raftstore_local_read_reject_total. */
export type ReadIndexReason = "lease_expire" | "no_lease";

/** Labels of tikv_ttl_checker_actions: rounds, batches of deletes, keys removed, kept, failures. */
export type TtlAction = "finish" | "delete" | "removed" | "changed" | "error";

/** What a scrape reads in addition to the counters. */
export interface StorageGauges {
  readonly writingBytes: number;
  readonly runningReads: number;
  readonly ttlPollIntervalMs: number;
}
