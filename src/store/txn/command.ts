/**
 * How a command runs: a pure function from a snapshot to its changes and its answer. The scheduler
 * (storage/txn/scheduler.ts) holds the latches of `latchKeys` from before the snapshot until the
 * write is applied. Source: tikv src/storage/txn/commands/mod.rs.
 */
import type { Result } from "../../base/index.js";
import type { KeyedLock, Modify, MvccSnapshot, ReleasedLock, Statistics } from "../mvcc/index.js";
import type { ConcurrencyManager, KeysGuard } from "./concurrency_manager.js";
import type { LockInfo, TxnError } from "./errors.js";
import type { KernelRecords } from "./kernel/records.js";
import type { RequestOf, ResultOf, TxnCommandKind } from "./requests.js";

export interface ProcessContext {
  readonly snapshot: MvccSnapshot;
  readonly concurrencyManager: ConcurrencyManager;
  readonly statistics: Statistics;
  /**
   * Whether the leader's max_ts covers the reads of earlier leaders; until then async commit and
   * 1PC are refused.
   */
  readonly maxTsSynced: boolean;
  /** Returns the commit_ts of a transaction that this store has recently seen committed. */
  committedTs(startTs: bigint): bigint | undefined;
  readonly hasWaitingWriter?: ((key: Uint8Array) => boolean) | undefined;
  /** Returns a test that holds only for keys without a record from `ts` on; undefined if that is not known. */
  readonly writtenBelow?: ((ts: bigint) => ((key: Uint8Array) => boolean) | undefined) | undefined;
}

/** When the client is answered. */
export type ResponsePolicy = "onApplied" | "onCommitted" | "onProposed";

/** What a command changes. Without changes nothing is proposed, and it is answered at once. */
export interface Effects {
  readonly modifies: readonly Modify[];
  readonly released: readonly ReleasedLock[];
  /** Set if a kernel has run the command; then both lists are empty. */
  readonly records?: KernelRecords | undefined;
}

export interface WriteResult<R> extends Effects {
  readonly type: "write";
  readonly response: R;
  /** Held until the write is applied or has failed, then released. */
  readonly guards: readonly KeysGuard[];
  readonly policy: ResponsePolicy;
  /** Transactions that this command found decided; commitTs 0n = rolled back. */
  readonly knownStatus: readonly { readonly startTs: bigint; readonly commitTs: bigint }[];
  /** Deletes only: may go on while the disk is full. */
  readonly frees: boolean;
  /**
   * For acquirePessimisticLock: the locks in `modifies`, which has nothing else. The scheduler may
   * keep them in memory instead.
   */
  readonly pessimisticLocks?: readonly KeyedLock[];
}

/** The lock that an acquirePessimisticLock waits for. Nothing was written. */
export interface WaitOutcome {
  readonly type: "wait";
  readonly lock: LockInfo;
  /** Encoded. */
  readonly key: Uint8Array;
}

/** A part of a long command is done: write it, then run `next` on a new snapshot. */
export interface ContinueOutcome<K extends TxnCommandKind> extends Effects {
  readonly type: "continue";
  readonly knownStatus: WriteResult<undefined>["knownStatus"];
  readonly next: CommandState<K>;
  /** false: it writes more than it ends. */
  readonly frees?: false;
}

export type ProcessOutcome<K extends TxnCommandKind> =
  | WriteResult<ResultOf<K>>
  | (K extends "acquirePessimisticLock" ? WaitOutcome : never)
  | (K extends "acquirePessimisticLock" | "resolveLock" | "pessimisticRollback" | "flashback"
      ? ContinueOutcome<K>
      : never);

/** A request; for a long one also the encoded key to continue from. */
export interface CommandState<K extends TxnCommandKind> {
  readonly request: RequestOf<K>;
  readonly resumeKey?: Uint8Array;
  /** Keys that the scan found; they are latched, then checked again. */
  readonly scannedKeys?: readonly Uint8Array[];
}

/** The rules of one kind of command; table.ts lists all. */
export interface TxnCommand<K extends TxnCommandKind> {
  readonly kind: K;
  /** Name in metrics and logs, TiKV's: "prewrite", "acquire_pessimistic_lock". */
  readonly tag: string;
  /** Encoded keys. */
  latchKeys(state: CommandState<K>): readonly Uint8Array[];
  /** Whether `processWrite` reads the newest record of each of its keys. */
  seeksNewest?(request: RequestOf<K>): boolean;
  processWrite(state: CommandState<K>, context: ProcessContext): Result<ProcessOutcome<K>, TxnError>;
  /**
   * Commands without keys first scan the region, without latches, for the locks that they concern:
   * at most a batch from `resumeKey`. Then `processWrite` runs under the latches of those keys.
   * undefined = there are no more.
   */
  scan?(
    state: CommandState<K>,
    context: Pick<ProcessContext, "snapshot" | "statistics" | "concurrencyManager">,
  ): Result<CommandState<K> | undefined, TxnError>;
}
