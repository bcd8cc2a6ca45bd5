/**
 * The interface of storage for the gRPC layer; txn/types.ts has the part for transactions. Point
 * reads answer synchronously while the leader holds its lease; long reads, reads that the log must
 * confirm, and writes answer with a promise. Every method checks the context in TiKV's order before
 * it touches data (raftstore/region/request_check.ts).
 */

import type { KeyRange } from "../../base/index.js";
import type { ArenaGet } from "../../engine/index.js";
import type { ApiVersion } from "../../format/codec/index.js";
import type { WriteFate } from "../../format/region/index.js";
import type { JobScheduler } from "../jobs/index.js";
import type { SkippedPage } from "../raw/index.js";
import type { BackupEndpoint } from "./br/endpoint.js";
import type { ConsistencyCheck } from "./debug/consistency.js";
import type { StoreDebug } from "./debug/store.js";
import type { ChangeFeed } from "./feed/endpoint.js";
import type { ManualCompaction } from "./gc/space/manual.js";
import type { Importer } from "./import/importer.js";
import type { GroupedGetsResult } from "./raw/grouped_gets.js";
import type { SwapOrder } from "./raw/swap_order.js";
import type { ChecksumResult, KvPair, RawPair, RawScanOptions } from "./raw/types.js";
import type { RegionAdmin } from "./region/admin.js";
import type { RegionView } from "./region/views.js";
import type { ReadReply, Reply, RequestContext } from "./request.js";
import type { LeaderInfo } from "./resolved_ts/leaders.js";
import type { TxnStorage } from "./txn/types.js";

export { API_VERSION, type ApiVersion } from "../../format/codec/index.js";
export type * from "./raw/types.js";
export type { ReadIndexResult, RegionAdmin } from "./region/admin.js";
export type { ReadCheck } from "./region/read_check.js";
export type { RegionView } from "./region/views.js";
export type * from "./request.js";

/** Raw commands; `cf` is the wire text, "" = default; another name is a key error. */
export interface RawStorage {
  get(ctx: RequestContext, cf: string, key: Uint8Array): ReadReply<Uint8Array | undefined>;
  /** Missing keys are left out. */
  batchGet(ctx: RequestContext, cf: string, keys: readonly Uint8Array[]): ReadReply<KvPair[]>;
  /** Seconds left, 0n = no TTL, undefined = no such key. */
  getKeyTtl(ctx: RequestContext, cf: string, key: Uint8Array): ReadReply<bigint | undefined>;
  put(ctx: RequestContext, cf: string, pair: RawPair): Promise<Reply<void>>;
  batchPut(ctx: RequestContext, cf: string, pairs: readonly RawPair[]): Promise<Reply<void>>;
  delete(ctx: RequestContext, cf: string, key: Uint8Array): Promise<Reply<void>>;
  batchDelete(ctx: RequestContext, cf: string, keys: readonly Uint8Array[]): Promise<Reply<void>>;
  deleteRange(ctx: RequestContext, cf: string, startKey: Uint8Array, endKey: Uint8Array): Promise<Reply<void>>;
  /** Keeps the attempt at a write of `key` from taking effect from now on, and says whether it has. */
  closeWrite(ctx: RequestContext, key: Uint8Array, id: Uint8Array): Promise<Reply<WriteFate>>;
  scan(ctx: RequestContext, cf: string, options: RawScanOptions): Promise<Reply<KvPair[]>>;
  /** For clients that continue after `lastKey`. A page may be short, or empty, before the end of the range. */
  scanPage(ctx: RequestContext, cf: string, options: RawScanOptions): Promise<Reply<SkippedPage>>;
  scanPastTxnData(ctx: RequestContext, cf: string, options: RawScanOptions): Promise<Reply<SkippedPage>>;
  batchScan(
    ctx: RequestContext,
    cf: string,
    ranges: readonly { readonly startKey: Uint8Array; readonly endKey: Uint8Array }[],
    eachLimit: number,
    options: { readonly keyOnly: boolean; readonly reverse: boolean },
  ): Promise<Reply<KvPair[]>>;
  /** `previous` undefined = the key must not exist. */
  compareAndSwap(
    ctx: RequestContext,
    cf: string,
    key: Uint8Array,
    previous: Uint8Array | undefined,
    value: Uint8Array,
    ttl: bigint | "keep",
    remove: boolean,
  ): Promise<Reply<{ readonly swapped: boolean; readonly previous: Uint8Array | undefined }>>;
  checksum(
    ctx: RequestContext,
    ranges: readonly { readonly startKey: Uint8Array; readonly endKey: Uint8Array }[],
  ): Promise<Reply<ChecksumResult>>;
}

/** What the batch path uses when the context matches and the command is simple. */
export interface BatchPath {
  readonly apiVersion: ApiVersion;
  /** Longest user key. Commands with longer keys go to `RawStorage`, which answers KeyTooLarge. */
  readonly keySizeMaxBytes: number;
  /** Largest key + value of one command. Larger commands go to `RawStorage` as well. */
  readonly entrySizeMaxBytes: number;
  /** Whether puts may be refused, because the disk of this store or of a neighbour is full. */
  readonly isAnyDiskFull: boolean;
  /** What the engine's keys of raw data start with: the CF byte, then "z". */
  readonly rawKeyPrefix: Uint8Array;
  /**
   * Returns the region if its peer here leads it and holds the lease now. Call it once for each
   * context, after decoding, and read in the same turn. A region that has changed is another
   * object.
   */
  region(id: number): RegionView | undefined;
  /** Writes of keys that are being swapped must go to `RawStorage`, where they wait. */
  readonly swaps: Pick<SwapOrder, "hasSwaps" | "isSwapping">;
  /** As `region`, unless the keys of raw commands need a check (raw/txn_gate.ts). */
  rawRegion(id: number): RegionView | undefined;
  /** Seconds since the epoch, for TTL decisions of this turn. */
  nowSeconds(): number;
  /**
   * Reads keys whose regions were checked in this turn; the caller counts the flow of each region.
   * In API V2 each key ends with the greatest timestamp, and gets the value of its newest version.
   */
  multiGetArena(request: ArenaGet): GroupedGetsResult;
  /**
   * Replicates the representation of a WriteBatch for a region that was checked in this turn; the
   * bytes are copied. They count against the write quota; above it the answer is ServerIsBusy.
   */
  writeBytes(region: RegionView, representation: Uint8Array): Promise<Reply<void>>;
  /**
   * As `writeBytes`, in API V2: `build` gets the first of `count` new timestamps in a row. Returns
   * undefined if the store has too few at hand; `RawStorage` then asks PD for more.
   */
  writeVersions(
    region: RegionView,
    count: number,
    build: (firstTs: bigint) => Uint8Array,
  ): Promise<Reply<void>> | undefined;
}

export interface Storage {
  /** For the slices of long requests. */
  readonly jobs: JobScheduler;
  readonly raw: RawStorage;
  readonly txn: TxnStorage;
  readonly importer: Importer;
  readonly backup: BackupEndpoint;
  readonly feed: ChangeFeed;
  readonly debug: StoreDebug;
  readonly compaction: ManualCompaction;
  readonly consistency: ConsistencyCheck;
  readonly regions: RegionAdmin;
  readonly batch: BatchPath;
  readonly clusterId: bigint;
  readonly storeId: number;
  /** See GcWorker.dueTs. */
  readonly gcDueTs: bigint;
  /** Runs GC and the TTL pass without waiting for their timers, if they are due. Failures are logged. */
  runDuePasses(): Promise<void>;
  /** Deletes what GC and the TTL pass may delete, at least in a range of data keys. Failures are logged. */
  collect(cf: "default" | "write", keys: KeyRange): Promise<void>;
  /**
   * Deletes all data of `[startKey, endKey)` on this store, without regard to regions and epochs.
   */
  unsafeDestroyRange(startKey: Uint8Array, endKey: Uint8Array): Promise<Reply<void>>;
  /** Ends the watches of encoded keys that another store has destroyed, and later ones that begin before now. */
  noteDestroyed(keys: KeyRange): Promise<Reply<void>>;
  /**
   * Applies the resolved timestamps that leaders on other stores sent. Returns the ids of the
   * regions for which this store knows the same leader, term and epoch.
   */
  applyLeaderInfos(regions: readonly LeaderInfo[]): number[];
  /** Takes one timestamp for a list of regions that hibernate. */
  applySleepers(list: Uint8Array, safeTs: bigint): void;
  /** Tells a store that is about to stop for which of its regions this one keeps up, unless it stops too. */
  answerLeaver(regions: readonly LeaderInfo[]): number[] | "away";
  /** While it stays the same, `applyLeaderInfos` returns the same ids. */
  readonly viewStamp: bigint;
}
