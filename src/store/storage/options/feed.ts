/** Options of the change feed: TiKV's [cdc] keys. */
import { MIB } from "../../../base/index.js";

export interface FeedOptions {
  /** cdc.min-ts-interval, ms: how often every subscription gets a resolved timestamp. */
  readonly minTsIntervalMs: number;
  /** cdc.sink-memory-quota: bytes of the queued events and tracked locks of all streams. */
  readonly memoryQuotaBytes: number;
  /** Bytes of the entries whose changes wait for the disk. */
  readonly waitingMaxBytes: number;
  /** Bytes of all subscriptions; beyond that the answer is ServerIsBusy. */
  readonly subscriptionsMaxBytes: number;
  /** The most values that a scan fetches from the disk at a time, before it knows their sizes. */
  readonly valuesAtOnce: number;
  /** cdc.incremental-scan-concurrency: scans that hold a snapshot at a time. */
  readonly scanConcurrency: number;
  /** cdc.incremental-scan-concurrency-limit: scans that run or wait. */
  readonly scansMax: number;
  /** cdc.incremental-scan-speed-limit: bytes a second that all scans read. */
  readonly scanBytesPerSecond: number;
  /** cdc.incremental-fetch-speed-limit: bytes a second of the rows that all scans send. */
  readonly fetchBytesPerSecond: number;
}

/** TiKV's defaults. */
export const FEED_DEFAULTS: FeedOptions = {
  minTsIntervalMs: 1000,
  memoryQuotaBytes: 512 * MIB,
  waitingMaxBytes: 128 * MIB,
  subscriptionsMaxBytes: 256 * MIB,
  valuesAtOnce: 64,
  scanConcurrency: 6,
  scansMax: 10_000,
  scanBytesPerSecond: 128 * MIB,
  fetchBytesPerSecond: 512 * MIB,
};
