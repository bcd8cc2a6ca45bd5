/** The options of transactions, for a client and for each transaction. Sources of defaults: client-go, TiDB. */
import { MIB } from "../../base/index.js";
import type { OperationOptions } from "../types.js";
import { CLIENT_DEFAULTS, type Complete, type GivenOptions } from "./client.js";
import type { Lock } from "./lock.js";

/**
 * How thoroughly prewrites check the transaction's assertions about keys. With "fast", an assertion is checked only
 * where the store reads the key anyway.
 */
export type AssertionLevelName = "off" | "fast" | "strict";

/**
 * With "snapshot", all reads see the state at start_ts. With "readCommitted", each read sees the latest committed state
 * at the time when the read begins. "serializable" is like "snapshot", but a transaction that writes commits only if
 * nothing that it has read has changed.
 */
export type IsolationName = "snapshot" | "readCommitted" | "serializable";

export interface GivenTxnOptions extends GivenOptions {
  /**
   * The isolation level of transactions that do not specify one.
   * @default "serializable"
   */
  readonly isolation?: IsolationName | undefined;
  /**
   * Whether small transactions are committed as soon as all their keys are locked. It has no effect on TiKV.
   * @default true
   */
  readonly asyncCommit?: boolean | undefined;
  /**
   * Whether small transactions within one region are committed by a single request. It has no effect on TiKV.
   * @default true
   */
  readonly onePc?: boolean | undefined;
  /**
   * Which assertions about keys the stores check.
   * @default "fast"
   */
  readonly assertions?: AssertionLevelName | undefined;
  /**
   * Maximum time that a pessimistic transaction waits for a lock, in ms. With 0, it does not wait.
   * @default 10_000
   */
  readonly lockWaitMs?: number | undefined;
  /**
   * How long the locks of a long-running transaction remain valid without a heartbeat, in ms.
   * @default 20_000
   */
  readonly managedTtlMs?: number | undefined;
  /**
   * How long heartbeats keep a transaction's locks alive, in ms.
   * @default 3_600_000
   */
  readonly lifetimeMaxMs?: number | undefined;
  /**
   * How long a transaction or snapshot prevents GC from deleting the data that is visible to it, in ms.
   * @default 86_400_000
   */
  readonly gcHoldMaxMs?: number | undefined;
  /**
   * Maximum size of the keys and values of one transaction, in bytes. A transaction may have 204,800 keys, and one more
   * for each 512 bytes above the default.
   * @default 100 MiB
   */
  readonly txnBytesMax?: number | undefined;
  /**
   * Maximum size of one key and its value, in bytes.
   * @default 6 MiB
   */
  readonly entryBytesMax?: number | undefined;
  /**
   * Maximum number of commits and rollbacks that finish in the background. Beyond this limit, callers wait for their
   * own commit or rollback to finish.
   * @default 1_024
   */
  readonly backgroundMax?: number | undefined;
  /**
   * Time limit for one commit or rollback that finishes in the background, in ms.
   * @default 20_000
   */
  readonly backgroundTimeoutMs?: number | undefined;
  /**
   * How long close() waits for background tasks, in ms.
   * @default 10_000
   */
  readonly closeTimeoutMs?: number | undefined;
  /**
   * Maximum number of other clients' finished transactions whose outcome is cached.
   * @default 2_048
   */
  readonly statusCacheMax?: number | undefined;
}

export type TxnClientOptions = Complete<GivenTxnOptions> & {
  /** The option `readOnly` of open(). */
  readonly isReadOnly?: boolean;
  /** The option of open() and connect(). */
  readonly internalKeys?: boolean | undefined;
};

export const TXN_CLIENT_DEFAULTS: Omit<TxnClientOptions, "pdEndpoints"> = {
  ...CLIENT_DEFAULTS,
  retryBudgetMs: 40_000,
  isolation: "serializable",
  asyncCommit: true,
  onePc: true,
  assertions: "fast",
  lockWaitMs: 10_000,
  managedTtlMs: 20_000,
  lifetimeMaxMs: 3_600_000,
  gcHoldMaxMs: 86_400_000,
  txnBytesMax: 100 * MIB,
  entryBytesMax: 6 * MIB,
  backgroundMax: 1024,
  backgroundTimeoutMs: 20_000,
  closeTimeoutMs: 10_000,
  statusCacheMax: 2048,
};

/** Options of one transaction. They default to the client's options. */
export interface BeginOptions {
  /**
   * Whether each write locks its key immediately.
   * @default false
   */
  readonly pessimistic?: boolean | undefined;
  /** Whether a small transaction is committed as soon as all its keys are locked. */
  readonly asyncCommit?: boolean | undefined;
  /** Whether a small transaction within one region is committed by a single request. */
  readonly onePc?: boolean | undefined;
  /** The isolation level. */
  readonly isolation?: IsolationName | undefined;
  /** Which assertions about keys the stores check. */
  readonly assertions?: AssertionLevelName | undefined;
  /** Maximum time that a pessimistic transaction waits for each lock, in ms. With 0, it does not wait. */
  readonly lockWaitMs?: number | undefined;
  /** The transaction commits only while this lock is held; otherwise it throws LockLost. */
  readonly lock?: Lock | undefined;
  /** Aborts every operation of the transaction, including the commit. */
  readonly signal?: AbortSignal | undefined;
  /** Time limit for each operation of the transaction that does not specify its own limit, in ms. */
  readonly timeoutMs?: number | undefined;
}

/** Options of commit(). They default to the transaction's options. */
export type CommitOptions = OperationOptions & Pick<BeginOptions, "asyncCommit" | "onePc" | "assertions">;

/** Options of transaction(). */
export interface TransactionOptions extends BeginOptions {
  /**
   * Maximum number of retries after conflicts.
   * @default 16
   */
  readonly retry?: number | undefined;
}

/** Options of lockKeys and getForUpdate. */
export interface LockOptions extends OperationOptions {
  /** Maximum time to wait for each lock, in ms. With 0, the call does not wait. */
  readonly lockWaitMs?: number | undefined;
}

/** Options of put and insert. */
export interface TxnPutOptions extends LockOptions {
  /** Number of seconds from the commit until the pair expires, above 0. If Infinity or omitted, it never expires. */
  readonly ttlSeconds?: number | undefined;
}

/** Options of lockKeys. */
export interface LockKeysOptions extends LockOptions {
  /** Whether to return the latest values of the keys. */
  readonly returnValues?: boolean | undefined;
}

/** Default of TransactionOptions.retry. */
export const RETRIES_DEFAULT = 16;
/** The maximum size of the keys and values in one request that locks, commits or rolls back. */
export const TXN_BATCH_BYTES_MAX = 16 * 1024;
/** The maximum number of keys in one BatchGet. */
export const TXN_BATCH_GET_KEYS_MAX = 1024;
/**
 * The maximum number and total size of the keys of an async commit. If the client dies, another client must check the
 * lock of each key.
 */
export const ASYNC_COMMIT_KEYS_MAX = 256;
export const ASYNC_COMMIT_KEY_BYTES_MAX = 4096;
/** From this number of keys on, all locks of a transaction in a region are resolved together. */
export const BIG_TXN_KEYS = 16;
/** How long the locks of a retry live without a heartbeat, ms. */
export const RETRY_LOCK_TTL_MS = 2000;
/** The longest that one request waits in a store's lock queue. Its client then checks that the holder is alive. */
export const STORE_WAIT_MS = 1000;
/** How long a failed commit waits for its rollback, so that a retry does not meet its locks. */
export const UNDO_WAIT_MS = 500;
/** TTL of the locks of a small optimistic transaction, ms. */
export const LOCK_TTL_MS = 3000;
