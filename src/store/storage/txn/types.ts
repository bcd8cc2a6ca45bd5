/**
 * The interface of transactional storage for the gRPC layer. Keys are encoded user keys; see
 * txn/requests.ts. Every method checks API version and context in TiKV's order before it touches
 * data. Reads raise max_ts, then check memory locks, then take their snapshot.
 */

import type { KeyRange, Result } from "../../../base/index.js";
import type { CfName, FetchBound } from "../../../engine/index.js";
import type { CheckedPage, CheckRequest } from "../../../rpc/link/index.js";
import type { OpenPairs, ReadLocalRows, SavedRun } from "../../copr/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import type { IsolationLevel, PointList, PointSink, Statistics } from "../../mvcc/index.js";
import type {
  AddingCommit,
  AddRefusal,
  DeadlockFound,
  DeadlockRequest,
  FlashbackRange,
  LockInfo,
  MvccInfo,
  RequestOf,
  ResultOf,
  TxnCommandKind,
  TxnError,
  WaitForEntry,
} from "../../txn/index.js";
import type { CommitDelay } from "../lock/commit_delay.js";
import type { CommitWaits } from "../lock/commit_waits.js";
import type { Query } from "../query_request.js";
import type { RegionSpan } from "../region/span.js";
import type { Reply, RequestContext, TxnStorageError } from "../request.js";
import type { ScanRows } from "../scan_rows.js";
import type { TxnFailure } from "./errors.js";
import type { Readers } from "./readers.js";

export type { IsolationLevel };

/** kvrpcpb.Context, the part that transactions add. */
export interface TxnContext extends RequestContext {
  readonly isolation: IsolationLevel;
  /** Transactions whose locks a read passes: rolled back, or committed after the read. */
  readonly resolvedLocks: readonly bigint[];
  /** Transactions whose locks count as committed: a read returns the value of the lock. */
  readonly committedLocks: readonly bigint[];
  readonly fillCache: boolean;
  /** Milliseconds after which the request fails with "deadline is exceeded"; 0 = the default. */
  readonly maxExecutionMs: number;
  /**
   * Our own client holds GC back by itself, so that the store need not (txn/readers.ts). All its timestamps come from
   * PD, and its requests wait here for commits that are finishing.
   */
  readonly isOwnClient?: boolean;
  /** A read with it returns the lock of a finishing commit at once. */
  readonly mustNotWait?: boolean;
  /** The keys belong to a page of an index, which takes a further round trip if they are on several stores. */
  readonly isLookup?: boolean;
  /** Set by `across` if the keys lie in several Regions. */
  readonly span?: RegionSpan;
}

export type TxnReply<T> = Result<T, TxnStorageError>;

/** What a command cost. storage fills it in, server answers it as ExecDetailsV2. Times in ms. */
export interface ExecDetails {
  readonly statistics: Statistics;
  /** Waiting for latches, the pool, the log. */
  waitMs: number;
  /** Reading and deciding. */
  processMs: number;
  latchWaitMs: number;
  /** From the proposal until it is applied. */
  writeMs: number;
  /** Waiting for a lock in the lock manager. */
  lockWaitMs: number;
  /** Called when such a wait begins. */
  onLockWait?: (() => void) | undefined;
}

/** `value` undefined = not found. `commitTs` of the version that was read; 0n for a lock's value. */
export interface GetResult {
  readonly value: Uint8Array | undefined;
  readonly commitTs: bigint;
  /** Of a value that expires. */
  readonly expiresTs?: bigint;
}

/** One key of a batch get or scan. Missing keys are left out. */
export type TxnPair =
  | {
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly commitTs: bigint;
      readonly expiresTs?: bigint;
    }
  | { readonly key: Uint8Array; readonly error: TxnError };

/** `[startKey, endKey)` in encoded keys; with `reverse`, startKey is the exclusive upper bound. */
export interface TxnScanRequest {
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly version: bigint;
  /** u32; pairs with errors count. */
  readonly limit: number;
  readonly keyOnly: boolean;
  readonly reverse: boolean;
  /** Takes every nth key only, 0 or 1 = all. */
  readonly sampleStep: number;
  /** The scan ends once `processedSize` of its statistics has grown by these bytes. */
  readonly bound?: FetchBound | undefined;
  /** Whether it is a page of a pass over all data, whose limit is far above what most pages hold. */
  readonly isPass?: boolean;
}

export interface ScanLockRequest {
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly maxVersion: bigint;
  /** 0 = all. */
  readonly limit: number;
}

/** Ranges of user keys inside one region, ascending. Neither end of a range is open. */
export interface RangesRequest {
  readonly ranges: readonly KeyRange[];
  readonly version: bigint;
}

/** How far a job has read. */
export interface RangesRead {
  /** Pairs that were read of each range. */
  readonly counts: readonly number[];
  /** From where to where; undefined = nothing was read. */
  readonly scanned: KeyRange | undefined;
  /**
   * Whether a later reader sees the same, as long as the Region's data has the same version. False if
   * it is not known.
   */
  readonly isNewest: boolean;
}

/** A job between two steps, as plain data for a thread. */
export interface SavedJob {
  readonly query: Query;
  readonly dataVersion?: number | undefined;
  /** Absent: the job has not begun. */
  readonly run?: SavedRun;
}

/** Work on what ranges hold, in slices. */
export interface RangeJob<T> {
  /** Bytes that the job holds for its result. */
  readonly bytes: number;
  /** Does a slice of work, of a millisecond or two. Returns whether the job is finished. */
  step(): boolean;
  result(read: RangesRead): T;
  /** Whether it is known to be long before it begins. */
  readonly isLong?: boolean;
  /** Whether a thread can take it over now, by `save` here and `restore` there. */
  readonly canSave?: boolean;
  save?(): SavedJob;
  restore?(saved: SavedJob): void;
}

/**
 * Opens a job; it calls `open` at most once, for the source that it reads from. `dataVersion` tells
 * what data that is: it grows with every change of the Region, for ever. `readLocal` is absent
 * where other Regions cannot be read.
 */
export type OpenRangeJob<T> = (open: OpenPairs, dataVersion: () => number, readLocal?: ReadLocalRows) => RangeJob<T>;

/**
 * The status of a large transaction that its client sends to all stores; commitTs 0n = not known.
 */
export interface TxnStatusReport {
  readonly startTs: bigint;
  readonly commitTs: bigint;
}

/** One transaction that waits for a lock here, and since when. */
export interface LockWait extends WaitForEntry {
  readonly waitMs: number;
}

/** Kinds of commands that may run in a group. */
export type GroupedKind = "prewrite" | "commit";

/** A command, alone or in a group, and its callbacks: one of the two is called, once. */
export interface GroupedCommand<K extends TxnCommandKind> {
  readonly request: RequestOf<K>;
  readonly details: ExecDetails;
  readonly answer: (reply: TxnReply<ResultOf<K>>) => void;
  readonly fail: (error: unknown) => void;
  /** Only for a 1PC: returns why it must not commit. It runs while the guards are held, before the write. */
  readonly check?: CommitCheck | undefined;
}

export interface CommitCheck {
  readonly reads: CommitReads;
  at(commitTs: bigint): TxnFailure | undefined | Promise<TxnFailure | undefined>;
}

/** What a serializable transaction has read without a lock. */
export interface CommitReads {
  readonly startTs: bigint;
  readonly readTs: bigint;
  readonly keys: readonly Uint8Array[];
  readonly ranges: readonly KeyRange[];
  /** A pair that must exist at commit_ts, however often it has been written. */
  readonly held: { readonly key: Uint8Array; readonly value: Uint8Array } | undefined;
}

/** The commit of a transaction with adds; see add_rounds.ts. */
export interface AddCall extends Omit<AddingCommit, "commitTs"> {
  readonly ctx: TxnContext;
  readonly check: CommitCheck | undefined;
  /** Returns the largest of `count` new timestamps; undefined if PD gives none. */
  readonly timestamps: (count: number) => Promise<bigint | undefined>;
}

/** The commit_ts, or why the transaction has written nothing. */
export type AddReply = TxnReply<bigint | AddRefusal>;

/** Runs commands that arrived together. */
export interface GroupScheduler {
  /**
   * Runs commands of one context, each as `TxnStorage.run` would: those whose latches are free share a
   * snapshot and their writes. Answers may come before it returns.
   */
  runGroup<K extends GroupedKind>(ctx: TxnContext, commands: readonly GroupedCommand<K>[]): void;
}

export interface TxnStorage {
  /** For the slices of long requests. */
  readonly jobs: JobScheduler;
  /** With `keyOnly`, a value that exists is not loaded, and is reported as empty. */
  get(
    ctx: TxnContext,
    key: Uint8Array,
    version: bigint,
    details: ExecDetails,
    keyOnly?: boolean,
  ): TxnReply<GetResult> | Promise<TxnReply<GetResult>>;
  /**
   * Answers gets of one context, each at its own version, if all of them can be answered at once:
   * `sink` gets the results, `details` the sum of their costs. False: they cannot. Then ignore what
   * `sink` got, and call `get` for each. Enters the arena.
   */
  getMany(ctx: TxnContext, list: PointList, details: ExecDetails, sink: GroupSink): boolean | Promise<boolean>;
  /** Missing keys are left out, as in TiKV; a pair may hold the error of its key. */
  batchGet(
    ctx: TxnContext,
    keys: readonly Uint8Array[],
    version: bigint,
    details: ExecDetails,
    /** Once the values have more bytes, the other keys may be left out. */
    bytesMax?: number,
  ): TxnReply<readonly TxnPair[]> | Promise<TxnReply<readonly TxnPair[]>>;
  /**
   * Returns what the pipelined transaction `startTs` has written: an empty value for a key that it
   * deleted, nothing for one that it has not written.
   */
  bufferBatchGet(
    ctx: TxnContext,
    keys: readonly Uint8Array[],
    startTs: bigint,
    details: ExecDetails,
  ): Promise<TxnReply<readonly TxnPair[]>>;
  /** The pairs follow those that `encoder` has taken. */
  scan(
    ctx: TxnContext,
    request: TxnScanRequest,
    details: ExecDetails,
    encoder?: ScanRows,
  ): Promise<TxnReply<readonly TxnPair[]>>;
  /** Returns the engine's estimate of the bytes that a range of encoded keys takes in its files. */
  fileBytes(cf: CfName, range: KeyRange): Promise<number>;
  /** Runs a job over ranges, within the budget of long reads. Errors of `open` reject the promise. */
  readRanges<T>(
    ctx: TxnContext,
    request: RangesRequest,
    details: ExecDetails,
    open: OpenRangeJob<T>,
  ): Promise<TxnReply<T>>;
  /** Locks in memory and stored with startTs <= maxVersion, in key order. */
  scanLock(ctx: TxnContext, request: ScanLockRequest, details: ExecDetails): Promise<TxnReply<readonly LockInfo[]>>;
  /** Runs a command under its latches. */
  run<K extends TxnCommandKind>(
    ctx: TxnContext,
    request: RequestOf<K>,
    details: ExecDetails,
  ): Promise<TxnReply<ResultOf<K>>>;
  readonly scheduler: GroupScheduler;
  /**
   * Returns the context in which a batch get, prewrite or commit may have these keys, whichever Regions of this store
   * they lie in. If there is none it returns `ctx`, and the command is refused.
   */
  across(ctx: TxnContext, keys: readonly Uint8Array[]): TxnContext | Promise<TxnContext>;
  /** Returns the check of reads in any Regions of this store; see read/commit_reads.ts. */
  checkOf(ctx: TxnContext, reads: CommitReads): CommitCheck | Promise<CommitCheck>;
  /** Counts an add to each encoded key, and returns their numbers; undefined if the request is refused. */
  countAdds(ctx: TxnContext, keys: readonly Uint8Array[]): number[] | undefined;
  /** Checks the first reads of a commit in two phases; see read/changed_reads.ts. */
  checkPage(ctx: TxnContext, request: CheckRequest): TxnReply<CheckedPage> | Promise<TxnReply<CheckedPage>>;
  readonly adds: { commit(call: AddCall): Promise<AddReply> };
  readonly commitDelay: Pick<CommitDelay, "run">;
  readonly commitWaits: Pick<CommitWaits, "around">;
  readonly maxTs: { readonly pdClockMs: number; tryRaise(ts: bigint): boolean };
  readonly readers: Pick<Readers, "oldest" | "watchedMs">;
  /**
   * Makes the region refuse everything but the flashback of the range, and ends all transactions in
   * it.
   */
  prepareFlashback(ctx: TxnContext, range: FlashbackRange, details: ExecDetails): Promise<TxnReply<undefined>>;
  /** Brings back what the range held at its version, after `prepareFlashback`. */
  flashback(ctx: TxnContext, range: FlashbackRange, details: ExecDetails): Promise<TxnReply<undefined>>;
  /** Remembers those of the transactions that are committed. */
  noteTxnStatus(news: readonly TxnStatusReport[]): void;
  mvccByKey(ctx: TxnContext, key: Uint8Array): Promise<TxnReply<MvccInfo>>;
  /** undefined: the transaction left nothing here. */
  mvccByStartTs(
    ctx: TxnContext,
    startTs: bigint,
  ): Promise<TxnReply<{ readonly key: Uint8Array; readonly info: MvccInfo } | undefined>>;
  /**
   * Deletes all versions in `[startKey, endKey)`, neither end open; `notifyOnly` replicates an empty
   * command.
   */
  deleteRange(ctx: TxnContext, startKey: Uint8Array, endKey: Uint8Array, notifyOnly: boolean): Promise<Reply<void>>;
  /** Timestamp up to which the replicas of `[startKey, endKey)` here answer stale reads. */
  safeTs(startKey: Uint8Array, endKey: Uint8Array): bigint;
  /** Returns the lock waits on this store, for diagnosis. */
  lockWaits(): readonly LockWait[];
  /** Serves a request of another store's deadlock detector, if this store leads detection. */
  detect(request: DeadlockRequest): Result<DeadlockFound | undefined, "notLeader">;
}

/** Takes the results of gets that are read together. */
export interface GroupSink extends PointSink {
  /** Forgets all results: memory lacks some. Returns whether the gets may wait for the disk together. */
  onMiss(): boolean;
}
