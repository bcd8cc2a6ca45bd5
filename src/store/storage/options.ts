/** Options of storage: TiKV's [storage], [raftstore] and [readpool] keys that raw commands need. */

import { GIB, LIMITS, MIB } from "../../base/index.js";
import { API_VERSION, type ApiVersion } from "../../format/codec/index.js";
import { DEAD_SPAN_DEFAULTS, type DeadSpanOptions } from "./dead/dead_spans.js";
import type { FlowControlOptions } from "./flow/controller.js";
import { BACKUP_DEFAULTS, type BackupOptions } from "./options/backup.js";
import { FEED_DEFAULTS, type FeedOptions } from "./options/feed.js";
import { TXN_DEFAULTS, type TxnOptions } from "./options/txn.js";

export interface StorageOptions {
  /** storage.api-version with storage.enable-ttl; see `apiVersionOf`. */
  readonly apiVersion: ApiVersion;
  /** storage.max-key-size, bytes of a user key. */
  readonly maxKeySizeBytes: number;
  /** raftstore.raft-entry-max-size, bytes of one command. */
  readonly raftEntryMaxSizeBytes: number;
  /** raftstore.right-derive-when-split: which neighbours an EpochNotMatch lists. */
  readonly rightDeriveWhenSplit: boolean;
  /** storage.scheduler-pending-write-threshold, bytes in flight. */
  readonly schedulerPendingWriteThresholdBytes: number;
  /** storage.reserve-space, bytes; below half of it writes are refused with DiskFull. */
  readonly reserveSpaceBytes: number;
  /** storage.ttl-check-poll-interval, ms; 0 = never. Online. */
  readonly ttlCheckPollIntervalMs: number;
  /** gc.poll-interval, ms: how often PD is asked for the GC safe point; 0 = never. */
  readonly gcPollIntervalMs: number;
  /** raftstore.region-compact-check-interval, ms: how often deleted data is looked for; 0 = never. */
  readonly compactCheckIntervalMs: number;
  /** Long reads that may wait. No key sets it; the default is that of TiKV's read pool. */
  readonly readPoolTasksMax: number;
  /** Long reads that hold a snapshot and alternate. */
  readonly readPoolActiveMax: number;
  /** Bytes that the results of long reads under way may take together. */
  readonly readPoolMemoryMaxBytes: number;
  /** Bytes of one scan's result. Unbounded by default: the client's own limit bounds it. */
  readonly scanResponseMaxBytes: number;
  /** Time on the event loop after which a scan, a checksum or a query goes on in a thread, ms. */
  readonly readThreadAfterMs: number;
  /** raftstore.consistency-check-interval, ms; 0 = never. */
  readonly consistencyCheckIntervalMs: number;
  /**
   * server.enable-request-batch: whether a kernel reads many transactional keys at once; false =
   * the versions of each key are walked.
   */
  readonly enableRequestBatch: boolean;
  /** No key sets them. */
  readonly deadSpans: DeadSpanOptions;
  readonly txn: TxnOptions;
  readonly feed: FeedOptions;
  readonly backup: BackupOptions;
  readonly flowControl: FlowControlOptions;
  /** resolved-ts.advance-ts-interval, ms; 0 (resolved-ts.enable = false): no stale reads. */
  readonly advanceTsIntervalMs: number;
}

/**
 * TiKV's defaults. `readPoolActiveMax`, `readPoolMemoryMaxBytes` and `scanResponseMaxBytes`
 * are ours: TiKV has a thread pool instead.
 */
export const STORAGE_DEFAULTS: StorageOptions = {
  apiVersion: API_VERSION.V1,
  maxKeySizeBytes: LIMITS.keySizeMaxBytes,
  raftEntryMaxSizeBytes: LIMITS.raftEntrySizeMaxBytes,
  rightDeriveWhenSplit: true,
  schedulerPendingWriteThresholdBytes: 100 * MIB,
  reserveSpaceBytes: 5 * 1024 * MIB,
  compactCheckIntervalMs: 5000,
  ttlCheckPollIntervalMs: 12 * 3600 * 1000,
  gcPollIntervalMs: 10_000,
  readPoolTasksMax: 2000,
  // A guess: more reads would hide no latency, as there is one thread, and the bundled engine bounds
  // the number of snapshots. tikv_scheduler_processing_read_duration_seconds would show a better
  // value.
  readPoolActiveMax: 8,
  readPoolMemoryMaxBytes: 512 * MIB,
  scanResponseMaxBytes: Number.POSITIVE_INFINITY,
  readThreadAfterMs: 20,
  consistencyCheckIntervalMs: 0,
  enableRequestBatch: true,
  deadSpans: DEAD_SPAN_DEFAULTS,
  txn: TXN_DEFAULTS,
  feed: FEED_DEFAULTS,
  backup: BACKUP_DEFAULTS,
  flowControl: {
    enabled: true,
    // TiKV's value is 5, but for each column family's own memtables; our engine stalls at 3.
    memtablesMax: 2,
    level0FilesMax: 20,
    pendingCompactionSoftBytes: 192 * GIB,
    pendingCompactionHardBytes: 1024 * GIB,
  },
  advanceTsIntervalMs: 20_000,
};

/** Returns the mode of storage.api-version (1 or 2) and storage.enable-ttl. */
export function apiVersionOf(apiVersion: 1 | 2, enableTtl: boolean): ApiVersion {
  if (apiVersion === 2) return API_VERSION.V2;
  return enableTtl ? API_VERSION.V1TTL : API_VERSION.V1;
}
