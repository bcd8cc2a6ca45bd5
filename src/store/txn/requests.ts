/**
 * Transactional commands as data: server/ decodes them, storage/ schedules them and commands/ carry
 * them out. Keys are encoded user keys (codec keyFromRaw) except where a comment says "user key":
 * primaries and secondaries are stored and sent as user keys. Timestamps are u64; 0n = absent.
 * Source: kvrpcpb, tikv src/storage/txn/commands/*.rs.
 */
import type { Addition, Lock, Write } from "../../format/codec/index.js";
import type { AssertionKind, LockInfo, TxnError } from "./errors.js";
import type { TxnBlock } from "./kernel/block.js";

export type MutationOp = "put" | "delete" | "lock" | "sharedLock" | "insert" | "checkNotExists";
export type PessimisticAction = "skipPessimisticCheck" | "doPessimisticCheck" | "doConstraintCheck";
export type AssertionLevel = "off" | "fast" | "strict";

export interface Mutation {
  readonly op: MutationOp;
  readonly key: Uint8Array;
  /** Of put and insert; empty otherwise. */
  readonly value: Uint8Array;
  /** Of a put or insert whose value expires; not 0n. */
  readonly expiresTs?: bigint;
  readonly assertion: AssertionKind;
  readonly pessimisticAction: PessimisticAction;
  /** The for_update_ts that the client's own lock must have; 0n = not checked. */
  readonly expectedForUpdateTs: bigint;
}

export interface PrewriteRequest {
  readonly kind: "prewrite";
  /** The same request for the kernels. With it, `mutations` and `secondaries` are decoded on their first use. */
  readonly block?: TxnBlock;
  readonly mutations: readonly Mutation[];
  /** User key. */
  readonly primary: Uint8Array;
  readonly startTs: bigint;
  readonly lockTtlMs: bigint;
  /** 0n: the transaction is optimistic. */
  readonly forUpdateTs: bigint;
  /**
   * Set if the transaction has read at a later timestamp than start_ts. A key without a pessimistic lock then conflicts
   * only with versions above it. That holds for a blind direct write, and for a retry of our client, which takes its
   * snapshot at for_update_ts.
   */
  readonly readTs?: bigint | undefined;
  readonly txnSize: bigint;
  readonly minCommitTs: bigint;
  readonly maxCommitTs: bigint;
  readonly skipConstraintCheck: boolean;
  readonly isRetryRequest: boolean;
  /** User keys; undefined = not an async commit. Only the primary's lock lists them. */
  readonly secondaries: readonly Uint8Array[] | undefined;
  readonly useAsyncCommit: boolean;
  readonly tryOnePc: boolean;
  readonly assertionLevel: AssertionLevel;
  readonly txnSource: bigint;
}

export interface PrewriteResult {
  /** Keys that other transactions have locked; if there are any, nothing was written. */
  readonly locks: readonly LockInfo[];
  /** 0n: the client falls back to two phases. */
  readonly minCommitTs: bigint;
  readonly onePcCommitTs: bigint;
}

/** A round of commits in one phase that add to counters; see commands/add.ts. */
export interface AddRequest {
  readonly kind: "add";
  /** Their timestamps ascend. */
  readonly commits: readonly AddingCommit[];
  /** All keys of the round, each once. */
  readonly keys: readonly Uint8Array[];
}

export interface AddingCommit {
  readonly prewrite: PrewriteRequest;
  /** By the index of a mutation, of which only the key counts. */
  readonly additions: ReadonlyMap<number, readonly Addition[]>;
  /** Whether the expiries of the other mutations count from commit_ts. */
  readonly hasExpiries: boolean;
  readonly commitTs: bigint;
}

/** `key` is a user key, and `value` what its additions were applied to. */
export type AddRefusal =
  TxnError | { readonly kind: "sumRefused"; readonly key: Uint8Array; readonly value: Uint8Array | undefined };

/** For each commit, why it has written nothing; undefined if it is committed. */
export type AddResult = readonly (AddRefusal | undefined)[];

/**
 * Writes a part of a pipelined transaction, which sends its writes while it is still running. The
 * same keys may come again with a higher generation.
 */
export interface FlushRequest {
  readonly kind: "flush";
  readonly mutations: readonly Mutation[];
  /** User key. */
  readonly primary: Uint8Array;
  readonly startTs: bigint;
  /** Of the client's buffer; at least 1n. */
  readonly generation: bigint;
  readonly lockTtlMs: bigint;
  readonly isRetryRequest: boolean;
  readonly assertionLevel: AssertionLevel;
  readonly txnSource: bigint;
}

export interface FlushResult {
  /** Keys that other transactions have locked; the others were written. */
  readonly locks: readonly LockInfo[];
}

export interface CommitRequest {
  readonly kind: "commit";
  readonly block?: TxnBlock;
  readonly keys: readonly Uint8Array[];
  readonly startTs: bigint;
  readonly commitTs: bigint;
}

export interface CommitResult {
  readonly commitTs: bigint;
}

/** Rolls keys back whatever their TTL; the rollback records are not protected. */
export interface BatchRollbackRequest {
  readonly kind: "batchRollback";
  readonly keys: readonly Uint8Array[];
  readonly startTs: bigint;
}

/**
 * The old form of check_txn_status: rolls one key back if its TTL has passed; currentTs 0n = in any
 * case.
 */
export interface CleanupRequest {
  readonly kind: "cleanup";
  readonly key: Uint8Array;
  readonly startTs: bigint;
  readonly currentTs: bigint;
}

export interface CheckTxnStatusRequest {
  readonly kind: "checkTxnStatus";
  readonly primaryKey: Uint8Array;
  readonly lockTs: bigint;
  readonly callerStartTs: bigint;
  readonly currentTs: bigint;
  readonly rollbackIfNotExist: boolean;
  readonly forceSyncCommit: boolean;
  readonly resolvingPessimisticLock: boolean;
  readonly verifyIsPrimary: boolean;
}

export type TxnStatusAction =
  | "noAction"
  | "ttlExpireRollback"
  | "lockNotExistRollback"
  | "minCommitTsPushed"
  | "ttlExpirePessimisticRollback"
  | "lockNotExistDoNothing";

export type TxnStatus =
  | { readonly type: "rolledBack"; readonly action: TxnStatusAction }
  | { readonly type: "pessimisticRolledBack"; readonly action: TxnStatusAction }
  | { readonly type: "lockNotExistDoNothing"; readonly action: TxnStatusAction }
  | { readonly type: "committed"; readonly commitTs: bigint; readonly action: TxnStatusAction }
  | { readonly type: "uncommitted"; readonly lock: LockInfo; readonly action: TxnStatusAction };

export interface CheckSecondaryLocksRequest {
  readonly kind: "checkSecondaryLocks";
  readonly keys: readonly Uint8Array[];
  readonly startTs: bigint;
}

export type SecondaryLocksStatus =
  | { readonly type: "locked"; readonly locks: readonly LockInfo[] }
  | { readonly type: "committed"; readonly commitTs: bigint }
  /** With `gcSafePoint`: or committed, and collected since. */
  | { readonly type: "rolledBack"; readonly gcSafePoint?: bigint };

export interface TxnHeartBeatRequest {
  readonly kind: "txnHeartBeat";
  readonly primaryKey: Uint8Array;
  readonly startTs: bigint;
  readonly adviseTtlMs: bigint;
  /** Raises the min_commit_ts of a flushed lock (generation > 0); 0n = as it is. */
  readonly minCommitTs: bigint;
}

export interface TxnHeartBeatResult {
  readonly lockTtlMs: bigint;
}

/** Without keys, all locks of the region whose transaction is in `txns`. */
export interface ResolveLockRequest {
  readonly kind: "resolveLock";
  /** startTs → commitTs; 0n = rolled back. */
  readonly txns: ReadonlyMap<bigint, bigint>;
  /** Empty = scan the region. Not empty: `txns` has one entry. */
  readonly keys: readonly Uint8Array[];
}

export interface AcquirePessimisticLockRequest {
  readonly kind: "acquirePessimisticLock";
  readonly keys: readonly {
    readonly key: Uint8Array;
    /** The assertion of an insert: no value may be there. */
    readonly shouldNotExist: boolean;
    /** Others may share the lock; it keeps writers away. */
    readonly isShared?: true;
  }[];
  /** User key. */
  readonly primary: Uint8Array;
  readonly startTs: bigint;
  readonly lockTtlMs: bigint;
  readonly isFirstLock: boolean;
  readonly forUpdateTs: bigint;
  /** Milliseconds; 0 = the server's default, < 0 = do not wait. */
  readonly waitTimeoutMs: number;
  /** PD's time. With it, the wait ends when the lock in the way expires. */
  readonly currentMs?: number | undefined;
  /** Transactions whose primaries the client has found alive. The TTLs of their other locks mean nothing. */
  readonly liveTxns?: readonly bigint[];
  readonly returnValues: boolean;
  readonly checkExistence: boolean;
  readonly minCommitTs: bigint;
  readonly lockOnlyIfExists: boolean;
  /** Force lock: one key, locked even though a newer version was committed. */
  readonly allowLockWithConflict: boolean;
  /** Of a direct call. It may force several keys, up to the first that another transaction holds, and shared ones. */
  readonly isInOrder?: boolean;
  /** Only with `isInOrder`: it locks no further key once it has read so many values that may be long. */
  readonly longValuesMax?: number;
  /** The client's tag for the statement, reported with lock waits and deadlocks. */
  readonly resourceGroupTag: Uint8Array;
}

/** PERSISTED: the txn_source in the holders of a shared lock that direct calls have taken. TiKV sets none there. */
export const RETRY_SOURCE = 1n << 32n;

export type PessimisticLockKeyResult =
  | { readonly type: "empty" }
  /** Only with returnValues; undefined = no value. `expiresTs`: of a value that expires. */
  | { readonly type: "value"; readonly value: Uint8Array | undefined; readonly expiresTs?: bigint }
  | { readonly type: "existence"; readonly exists: boolean }
  | {
      readonly type: "lockedWithConflict";
      readonly value: Uint8Array | undefined;
      readonly conflictTs: bigint;
      readonly expiresTs?: bigint;
    }
  | { readonly type: "failed"; readonly error: TxnError };

/** One result per key, in the order of the request. */
export interface AcquirePessimisticLockResult {
  readonly results: readonly PessimisticLockKeyResult[];
}

export interface PessimisticRollbackRequest {
  readonly kind: "pessimisticRollback";
  /** Empty = scan the region for the transaction's locks. */
  readonly keys: readonly Uint8Array[];
  readonly startTs: bigint;
  readonly forUpdateTs: bigint;
}

/** A range that goes back to what it was at `version`. Keys are encoded; an empty endKey is +inf. */
export interface FlashbackRange {
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly version: bigint;
  readonly startTs: bigint;
  /** Of the records that it writes; 0n in the steps before. */
  readonly commitTs: bigint;
}

/**
 * One step of a flashback, in a region that refuses everything else: the locks of all transactions
 * go, a lock of its own marks the first key that has changed, old values are written again, and that
 * lock is committed last.
 */
export interface FlashbackRequest extends FlashbackRange {
  readonly kind: "flashback";
  readonly step: "rollbackLocks" | "lock" | "write" | "commit";
}

/** Everything that is stored of one key, newest first. Values are user bytes. */
export interface MvccInfo {
  readonly lock: Lock | undefined;
  readonly writes: readonly {
    readonly commitTs: bigint;
    readonly write: Write;
  }[];
  readonly values: readonly { readonly startTs: bigint; readonly value: Uint8Array }[];
}

/** Commands that write, and what each answers. */
export interface TxnCommands {
  prewrite: [PrewriteRequest, PrewriteResult];
  add: [AddRequest, AddResult];
  flush: [FlushRequest, FlushResult];
  commit: [CommitRequest, CommitResult];
  batchRollback: [BatchRollbackRequest, undefined];
  cleanup: [CleanupRequest, undefined];
  checkTxnStatus: [CheckTxnStatusRequest, TxnStatus];
  checkSecondaryLocks: [CheckSecondaryLocksRequest, SecondaryLocksStatus];
  txnHeartBeat: [TxnHeartBeatRequest, TxnHeartBeatResult];
  resolveLock: [ResolveLockRequest, undefined];
  acquirePessimisticLock: [AcquirePessimisticLockRequest, AcquirePessimisticLockResult];
  pessimisticRollback: [PessimisticRollbackRequest, undefined];
  /** "notPrepared": the lock of the flashback is missing, and it is not committed. */
  flashback: [FlashbackRequest, "notPrepared" | undefined];
}
export type TxnCommandKind = keyof TxnCommands;
export type TxnRequest = TxnCommands[TxnCommandKind][0];
export type ResultOf<K extends TxnCommandKind> = TxnCommands[K][1];
export type RequestOf<K extends TxnCommandKind> = TxnCommands[K][0];
