/**
 * Collects the changes of one prewrite request, its memory locks, and the locks of a 1PC commit.
 * Those become write records at the end, or plain locks after a fall-back.
 */
import { assert, err, ok, type Result, U64_MAX } from "../../../base/index.js";
import { LOCK_TYPE, type Lock, newWrite, WRITE_TYPE, type WriteType } from "../../../format/codec/index.js";
import { MvccTxn, type ReleasedLock } from "../../mvcc/index.js";
import type { ConcurrencyManager, LockGuard, WriterTimestamps } from "../concurrency_manager.js";
import type { TxnError } from "../errors.js";
import type { PrewriteProps } from "./prewrite_state.js";

interface OnePcLock {
  readonly key: Uint8Array;
  readonly lock: Lock;
  /** The transaction has a pessimistic lock on the key. */
  readonly overwrites: boolean;
}

/** Returns the type of the write record that a lock becomes when it is committed. */
export function writeTypeOf(lock: Lock): WriteType {
  switch (lock.type) {
    case LOCK_TYPE.put:
      return WRITE_TYPE.put;
    case LOCK_TYPE.delete:
      return WRITE_TYPE.delete;
    case LOCK_TYPE.lock:
      return WRITE_TYPE.lock;
    default:
      assert(false, "only prewritten locks are committed");
  }
}

/** Returns the first timestamp from `least` on that lies above all reads, or why the prewrite cannot commit there. */
export function minCommitTsAbove(
  manager: ConcurrencyManager,
  least: bigint,
  writer: WriterTimestamps & Pick<PrewriteProps, "maxCommitTs">,
): Result<bigint, TxnError> {
  const { maxTs } = manager;
  const { startTs, forUpdateTs, maxCommitTs } = writer;
  let above = maxTs > startTs ? maxTs : startTs;
  if (forUpdateTs > above) above = forUpdateTs;
  const minCommitTs = least > above ? least : above + 1n;
  // Not only max_ts: a reader may also have pushed `least`, under an earlier leader.
  const isUnconfirmed = manager.isUnconfirmed(writer, minCommitTs - 1n);
  // A client that sets no bound does not expect a fall-back to two phases, so it must retry.
  if (isUnconfirmed && maxCommitTs === 0n) return err({ kind: "maxTimestampNotSynced", startTs });
  if (!isUnconfirmed && minCommitTs <= (maxCommitTs === 0n ? U64_MAX : maxCommitTs)) return ok(minCommitTs);
  return err({ kind: "commitTsTooLarge", startTs, minCommitTs, maxCommitTs });
}

/** Keys are encoded. Call `clear` if the guards are not taken. */
export class PrewriteTxn {
  readonly mvcc: MvccTxn;
  private held: LockGuard[] = [];
  private onePcLocks: OnePcLock[] = [];

  constructor(
    startTs: bigint,
    readonly concurrencyManager: ConcurrencyManager,
  ) {
    this.mvcc = new MvccTxn(startTs);
  }

  /** Guards of the memory locks that readers see until the write is applied. */
  get guards(): readonly LockGuard[] {
    return this.held;
  }

  /**
   * Computes min_commit_ts, at least `least`, and shows the lock to readers: it takes the key's
   * handle, then reads max_ts, then publishes the lock. An earlier reader has raised max_ts; a
   * later one finds the lock. Returns the lock; after an error nothing is held.
   */
  holdInMemory(
    key: Uint8Array,
    least: bigint,
    props: PrewriteProps,
    lockAt: (minCommitTs: bigint) => Lock,
  ): Result<Lock, TxnError> {
    const guard = this.concurrencyManager.lockKey(key);
    const minCommitTs = minCommitTsAbove(this.concurrencyManager, least, props);
    if (!minCommitTs.ok) {
      guard.release();
      return minCommitTs;
    }
    const lock = lockAt(minCommitTs.value);
    assert(lock.minCommitTs >= minCommitTs.value, "a published lock commits after all reads so far");
    guard.publish(lock);
    this.held.push(guard);
    return ok(lock);
  }

  putOnePcLock(key: Uint8Array, lock: Lock, overwrites: boolean): void {
    this.onePcLocks.push({ key, lock, overwrites });
  }

  /**
   * Falls back to two phases: 1PC locks are written as locks, and memory locks are no longer
   * needed. This is always correct, also for a 1PC that meets its own prewritten lock, which TiKV may leave behind.
   */
  fallBack(): void {
    for (const { key, lock } of this.onePcLocks) this.mvcc.putLock(key, lock);
    this.onePcLocks = [];
    this.releaseGuards();
  }

  /** Writes the commit records of a 1PC. Returns the pessimistic locks that are removed with it. */
  commitOnePc(commitTs: bigint): ReleasedLock[] {
    const released: ReleasedLock[] = [];
    for (const { key, lock, overwrites } of this.onePcLocks) {
      const { shortValue, startTs, lastChange, txnSource, expiresTs } = lock;
      const type = writeTypeOf(lock);
      // No rollback record can have this commit_ts: every protected one has raised max_ts to its
      // start_ts.
      const write = newWrite({ type, startTs, shortValue, lastChange, txnSource, expiresTs });
      this.mvcc.putWrite(key, commitTs, write);
      if (overwrites) released.push(this.mvcc.unlockKey(key, true, commitTs));
    }
    this.onePcLocks = [];
    return released;
  }

  /** Forgets everything; the request writes nothing. */
  clear(): void {
    this.mvcc.clear();
    this.onePcLocks = [];
    this.releaseGuards();
  }

  private releaseGuards(): void {
    for (const guard of this.held) guard.release();
    this.held = [];
  }
}
