/**
 * The decisions of a commit: its mutations, its primary key, the TTL of its locks, and what the responses to its
 * prewrites imply. Pure. Source: client-go txnkv/transaction/2pc.go.
 */

import { assert, EMPTY_BYTES, MIB } from "../../../base/index.js";
import { composeTs, tsPhysical } from "../../../format/codec/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import { mapKey } from "../../arguments.js";
import { ASYNC_COMMIT_KEY_BYTES_MAX, ASYNC_COMMIT_KEYS_MAX, LOCK_TTL_MS, SAFE_WINDOW_MS } from "../../options/txn.js";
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

/** The default of raftstore.raft-entry-max-size, less the header of an entry. */
const ENTRY_BYTES_MAX = 8 * MIB - 1024;
/**
 * A store may have to read each key from disk, so many more keys would outlast the safe window. It also checks all keys
 * in one turn of its event loop, which delays every other request.
 */
export const ONE_PC_KEYS_MAX = 8192;
/** An upper bound for the size of a key's records, apart from the key and the value. */
const RECORD_OVERHEAD_BYTES = 80;

/** Returns whether a commit in one phase fits into one entry of a Region's log. */
export function fitsOneEntry(mutations: readonly CommitMutation[]): boolean {
  if (mutations.length > ONE_PC_KEYS_MAX) return false;
  let bytes = 0;
  // An encoded key is an eighth longer, and a long value or a lock repeats it.
  for (const { key, value } of mutations) bytes += 2.25 * key.length + value.length + RECORD_OVERHEAD_BYTES;
  return bytes <= ENTRY_BYTES_MAX;
}

/**
 * Returns the TTL of the locks of an optimistic transaction, ms, which counts from start_ts: the
 * elapsed time plus a time that grows with the transaction's size, up to `managedTtlMs`.
 */
export function lockTtlMs(bytes: number, elapsedMs: number, managedTtlMs: number): number {
  const mib = bytes / MIB;
  const own = bytes <= 16 * 1024 ? LOCK_TTL_MS : Math.max(LOCK_TTL_MS, 6000 * Math.sqrt(mib));
  return Math.ceil(Math.min(own, managedTtlMs) + elapsedMs);
}

/** Returns the latest commit_ts that a store may choose for a prewrite sent at `nowTs`. */
export function maxCommitTs(nowTs: bigint, withinMs = SAFE_WINDOW_MS): bigint {
  return composeTs(tsPhysical(nowTs) + BigInt(Math.min(withinMs, SAFE_WINDOW_MS)), 0n);
}

/** What determines commit_ts: one store, all stores together, or the TSO after all prewrites. */
export type CommitMode = "onePc" | "async" | "twoPhase";

/**
 * Accumulates the responses to the prewrites of one commit. The mode only ever changes to a slower one.
 *
 * Invariant: when all keys are done, the transaction is committed at `commitTs` in modes "onePc" and "async". In mode
 * "twoPhase" it is not committed, unless `hasLostCommitRequest`.
 */
export class PrewriteProgress {
  readonly #keysCount: number;
  readonly #done = new Set<string>();
  /** Keys of requests that got no response: they may be locked, now or when such a request arrives. */
  readonly #unknown = new Set<string>();
  #hasLostCommitRequest = false;
  #isRefused = false;
  #mode: CommitMode;
  readonly #fallback: CommitMode;
  #commitTs = 0n;

  /** `keysCount` different keys will be prewritten. */
  constructor(keysCount: number, modes: { readonly onePc: boolean; readonly async: boolean }) {
    this.#keysCount = keysCount;
    this.#fallback = modes.async ? "async" : "twoPhase";
    this.#mode = modes.onePc ? "onePc" : this.#fallback;
  }

  get mode(): CommitMode {
    return this.#mode;
  }

  /** Whether prewrites request async commit: they list the secondaries and return min_commit_ts. */
  get isAsync(): boolean {
    return this.#mode === "async" || (this.#mode === "onePc" && this.#fallback === "async");
  }

  /** commit_ts in modes "onePc" and "async", after all keys are done. */
  get commitTs(): bigint {
    assert(this.#mode !== "twoPhase", "two phases take commit_ts from the TSO");
    assert(this.#done.size === this.#keysCount, "all keys are prewritten");
    return this.#commitTs;
  }

  /** Gives up 1PC, because the keys do not fit into one request or a store has declined it. */
  leaveOnePc(): void {
    if (this.#mode === "onePc") this.#mode = this.#fallback;
  }

  /**
   * Records that a store has prewritten `keys`. A timestamp of 0 means that the store declined the corresponding mode.
   */
  onDone(keys: readonly Uint8Array[], minCommitTs: bigint, onePcCommitTs: bigint): void {
    for (const key of keys) {
      const name = mapKey(key);
      this.#unknown.delete(name);
      this.#done.add(name);
    }
    assert(this.#done.size <= this.#keysCount, "only the transaction's own keys are prewritten");
    if (this.#mode === "onePc" && onePcCommitTs !== 0n) {
      this.#commitTs = onePcCommitTs;
      return;
    }
    this.leaveOnePc();
    if (this.#mode !== "async") return;
    if (minCommitTs === 0n) this.#mode = "twoPhase";
    else if (minCommitTs > this.#commitTs) this.#commitTs = minCommitTs;
  }

  /** Records that a request for `keys` was sent and got no response. */
  onOpen(keys: readonly Uint8Array[]): void {
    if (this.#mode !== "twoPhase") this.#hasLostCommitRequest = true;
    for (const key of keys) if (!this.#done.has(mapKey(key))) this.#unknown.add(mapKey(key));
  }

  /**
   * Records that a store has refused `keys`. That says nothing about an earlier request for them, which may still
   * arrive after the conflict is gone.
   */
  onRefused(keys: readonly Uint8Array[]): void {
    this.#isRefused ||= keys.some((key) => this.#unknown.has(mapKey(key)));
  }

  /** Whether a store has refused the retry of a request that got no response. */
  get isRepeatRefused(): boolean {
    return this.#isRefused;
  }

  /** Whether a request that got no response could have committed the transaction. */
  get hasLostCommitRequest(): boolean {
    return this.#hasLostCommitRequest;
  }

  /** Whether a prewrite may have left a lock on any key. */
  get mayHaveLocks(): boolean {
    return this.#done.size + this.#unknown.size > 0;
  }

  /** Returns whether a prewrite may have left a lock on the key; a refused prewrite leaves none. */
  mayBeLocked(key: Uint8Array): boolean {
    return this.#done.has(mapKey(key)) || this.#unknown.has(mapKey(key));
  }

  /** Whether the transaction may be committed although some prewrites got no response. */
  get mayBeCommitted(): boolean {
    return (
      this.#hasLostCommitRequest && this.#unknown.size > 0 && this.#done.size + this.#unknown.size === this.#keysCount
    );
  }
}
