/**
 * Types of the scheduler: commands under way, requests that wait for a lock, and its dependencies.
 */

import type { Kernels } from "../../../base/kernel/index.js";
import type { KeyedLock, Modify } from "../../mvcc/index.js";
import type {
  CommandState,
  ContinueOutcome,
  ReleasedLock,
  ResultOf,
  TxnBlock,
  TxnCommand,
  TxnCommandKind,
  WaitOutcome,
  WriteResult,
} from "../../txn/index.js";
import type { WriteQuota } from "../flow/write_quota.js";
import type { CommitDelay } from "../lock/commit_delay.js";
import type { CommitWaits } from "../lock/commit_waits.js";
import type { ContendedKeys } from "../lock/contended_keys.js";
import type { KeyHolds } from "../lock/key_holds.js";
import type { TxnDeps } from "./deps.js";
import type { MemoryLockKeeper } from "./lock_keeper.js";
import type { MaxTs } from "./max_ts.js";
import type { GroupedCommand, TxnContext, TxnReply } from "./types.js";

export interface SchedulerDeps extends TxnDeps {
  readonly kernels: Kernels;
  /** Bytes of the writes under way, raw ones included. */
  readonly quota: WriteQuota;
  readonly commandOf: <K extends TxnCommandKind>(kind: K) => TxnCommand<K>;
  readonly maxTs: Pick<MaxTs, "confirm" | "isSynced" | "leadsSince" | "raise" | "tryRaise">;
  readonly lockWaits: LockWaits;
  readonly hasWaitingWriter: (key: Uint8Array) => boolean;
  readonly commitDelay: CommitDelay;
  readonly commitWaits: CommitWaits;
  readonly contention: ContendedKeys;
  readonly holds: KeyHolds;
  readonly memoryLocks: MemoryLockKeeper;
}

/** A request that found a lock and may wait for it. */
export interface BlockedRequest extends GroupedCommand<"acquirePessimisticLock"> {
  readonly ctx: TxnContext;
  readonly wait: WaitOutcome;
  /** The deadline of the request's first wait: a request that is woken gains no time. */
  readonly lockDeadlineMs: number | undefined;
}

/** The requests that wait for locks. */
export interface LockWaits {
  readonly hasWaiters: boolean;
  wait(blocked: BlockedRequest): void;
  onReleased(locks: readonly ReleasedLock[]): void;
  wakeNext(key: Uint8Array): void;
  onAcquired(locks: readonly KeyedLock[]): void;
}

/** An admitted command. Its `answer` and `fail` are called by `answerOnce` and `failOnce` alone. */
export interface Task<K extends TxnCommandKind> extends GroupedCommand<K> {
  readonly ctx: TxnContext;
  readonly command: TxnCommand<K>;
  /** The keys that the request names. */
  readonly keys: readonly Uint8Array[];
  readonly bytes: number;
  readonly startedMs: number;
  readonly deadlineMs: number;
  /** The timestamp to which the command raises max_ts; 0n = it does not. */
  readonly raisedTs: bigint;
  /** Set for a lock request that has waited and was woken; see BlockedRequest. */
  readonly lockDeadlineMs: number | undefined;
  isAnswered: boolean;
  /** The runs of its rules that have missed, since the last one that has not. */
  misses: number;
  /** The request as the kernels read it, until they have declined it. */
  block: TxnBlock | undefined;
}

/** A command that holds the latches of its next keys. */
export interface Member<K extends TxnCommandKind> {
  readonly task: Task<K>;
  readonly state: CommandState<K>;
  /** Releases the latches; called once. */
  readonly release: () => void;
}

/** A command whose rules have run, and have neither failed nor found a lock to wait for. */
export interface Decided<K extends TxnCommandKind> extends Member<K> {
  readonly outcome: WriteResult<ResultOf<K>> | ContinueOutcome<K>;
  /** The changes to write: those of the outcome, or none if they were made in memory. */
  readonly modifies: readonly Modify[];
}

/** Answers a command, unless it was answered before the outcome of its write was known. */
export function answerOnce<K extends TxnCommandKind>(task: Task<K>, reply: TxnReply<ResultOf<K>>): void {
  if (task.isAnswered) return;
  task.isAnswered = true;
  task.answer(reply);
}

/** As `answerOnce`, for a command that ends with a bug or damaged data. */
export function failOnce<K extends TxnCommandKind>(task: Task<K>, error: unknown): void {
  if (task.isAnswered) return;
  task.isAnswered = true;
  task.fail(error);
}
