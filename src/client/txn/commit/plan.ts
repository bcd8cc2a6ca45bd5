/**
 * The decisions of a commit: its mutations, its primary key, the TTL of its locks, and what the outcomes of its
 * direct calls imply. Pure. Source: client-go txnkv/transaction/2pc.go.
 */

import { EMPTY_BYTES, MIB } from "../../../base/index.js";
import type { Addition } from "../../../format/codec/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import type { WriteOutcome } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { ASYNC_COMMIT_KEY_BYTES_MAX, ASYNC_COMMIT_KEYS_MAX, LOCK_TTL_MS } from "../../options/txn.js";
import type { Expiry } from "../expiry.js";
import type { OwnWrite } from "../union_store.js";

/** One key of a commit. */
export interface CommitMutation {
  readonly key: Uint8Array;
  readonly op: kvrpcpb.Op;
  readonly value: Uint8Array;
  /** Only for a Put or Insert. */
  readonly expiry?: Expiry;
  readonly assertion: kvrpcpb.Assertion;
  /** Whether this transaction holds a pessimistic lock on the key. */
  readonly isLocked: boolean;
  /** Only for an add, which is a Put whose value is not known yet; see add/commit.ts. */
  readonly additions?: readonly Addition[];
}

const { Op, Assertion } = kvrpcpb;

function toMutation(write: OwnWrite, isLocked: boolean): CommitMutation | undefined {
  const { expiry, key, kind, mustBeAbsent, value, wasAbsent } = write;
  const absence = wasAbsent ? Assertion.NotExist : Assertion.None;
  const assertion = write.mustExist ? Assertion.Exist : absence;
  const of = (op: kvrpcpb.Op, content = EMPTY_BYTES): CommitMutation => ({
    key,
    op,
    value: content,
    assertion,
    isLocked,
  });
  if (kind === "put") {
    const put = of(mustBeAbsent ? Op.Insert : Op.Put, value);
    return expiry === undefined ? put : { expiry, ...put };
  }
  if (kind === "lock") return of(Op.Lock);
  if (mustBeAbsent) return of(Op.CheckNotExists);
  return of(Op.Del);
}

/**
 * Returns a commit's mutations in key order; keys that were locked but not written stay locked
 * until the commit. `locked` holds map keys.
 */
export function toMutations(writes: readonly OwnWrite[], locked: ReadonlySet<string>): CommitMutation[] {
  return writes
    .map((write) => toMutation(write, locked.size > 0 && locked.has(mapKey(write.key))))
    .filter((mutation) => mutation !== undefined);
}

/**
 * Returns how the store checks a key of a transaction with pessimistic locks. A key that is not locked may have newer
 * versions, so it gets the conflict check of an optimistic transaction.
 */
export function actionOf({ isLocked }: { readonly isLocked?: boolean }): kvrpcpb.PrewriteRequest.PessimisticAction {
  const { DO_CONSTRAINT_CHECK, DO_PESSIMISTIC_CHECK } = kvrpcpb.PrewriteRequest.PessimisticAction;
  return isLocked ? DO_PESSIMISTIC_CHECK : DO_CONSTRAINT_CHECK;
}

/** Returns whether the prewrite of a mutation leaves a lock. */
export function leavesLock({ op }: CommitMutation): boolean {
  return op !== Op.CheckNotExists;
}

export function lockedKeysOf(mutations: readonly CommitMutation[]): Uint8Array[] {
  return mutations.filter(leavesLock).map(({ key }) => key);
}

/**
 * Returns the primary, whose lock decides the transaction: the first key that is changed, else the
 * first that is locked. If keys are only checked, nothing is committed and any key will do.
 * Undefined if there are no keys.
 */
export function choosePrimary(mutations: readonly CommitMutation[]): Uint8Array | undefined {
  const changed = mutations.find(({ op }) => op !== Op.Lock && op !== Op.CheckNotExists);
  return (changed ?? mutations.find(leavesLock) ?? mutations[0])?.key;
}

/**
 * Returns whether async commit is possible, which commits as soon as all locks exist: the transaction is small enough
 * to list its secondaries in the primary lock, and every key leaves a lock. A CheckNotExists leaves no lock, so if it
 * failed, another client could still find all the locks and conclude that the transaction is committed.
 */
export function fitsAsyncCommit(mutations: readonly CommitMutation[]): boolean {
  if (mutations.length > ASYNC_COMMIT_KEYS_MAX || !mutations.every(leavesLock)) return false;
  let bytes = 0;
  for (const { key } of mutations) bytes += key.length;
  return bytes <= ASYNC_COMMIT_KEY_BYTES_MAX;
}

/**
 * A store may have to read each key from disk. It also checks all keys in one turn of its event loop, which delays
 * every other request.
 */
export const ONE_PC_KEYS_MAX = 8192;

/**
 * Returns the TTL of the locks of an optimistic transaction, ms, which counts from start_ts: the
 * elapsed time plus a time that grows with the transaction's size, up to `managedTtlMs`.
 */
export function lockTtlMs(bytes: number, elapsedMs: number, managedTtlMs: number): number {
  const mib = bytes / MIB;
  const own = bytes <= 16 * 1024 ? LOCK_TTL_MS : Math.max(LOCK_TTL_MS, 6000 * Math.sqrt(mib));
  return Math.ceil(Math.min(own, managedTtlMs) + elapsedMs);
}

/**
 * Returns whether direct calls have committed their transaction, or still may. Each call is sent once, and nothing else
 * writes an async lock. So a single call that is known to have had no effect rules the commit out for good.
 */
export function mayCommit(outcomes: readonly WriteOutcome[]): boolean {
  return outcomes.length > 0 && outcomes.every(({ kind }) => kind === "written" || kind === "unknown");
}

/** Returns the greatest min_commit_ts of the async locks that direct calls have reported; 0n if there are none. */
export function minCommitTsOf(outcomes: readonly WriteOutcome[]): bigint {
  return outcomes.reduce((ts, it) => (it.kind === "written" && it.commitTs > ts ? it.commitTs : ts), 0n);
}
