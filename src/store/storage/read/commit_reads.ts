/**
 * Checks the reads of a serializable transaction within its commit in one phase. It runs after the prewrite has taken
 * its guards and chosen commit_ts, and before anything is written. It takes the steps of a read, in their order:
 *
 * - It raises max_ts to commit_ts - 1. So a later async commit or 1PC gets at least commit_ts, and so does a commit in
 *   two phases whose locks the snapshot lacks, because it asks PD afterwards.
 * - The guards and then the snapshot show every other write that may commit at or below commit_ts.
 *
 * max_ts cannot be raised to commit_ts itself, which PD may not have issued yet. So a later writer may get the same
 * timestamp. That is no cycle: only a transaction that was checked here can have missed a write at its own commit_ts,
 * and then it took its guards before that writer did. Commits at one timestamp are serialized in that order.
 */
import { EMPTY_BYTES, equalBytes, type KeyRange } from "../../../base/index.js";
import {
  hasExpired,
  keyToRaw,
  type Lock,
  mayBeInternalKey,
  WRITE_TYPE,
  type Write,
} from "../../../format/codec/index.js";
import { CHECKED_RECORDS_MAX } from "../../../rpc/link/index.js";
import { belowSafePoint, lockConflict, MvccReader, type MvccSnapshot, Statistics } from "../../mvcc/index.js";
import { keysFailure, rangeFailure } from "../region/key_check.js";
import { type LeaderSnapshot, openOnLeader } from "../txn/deps.js";
import { failed, invalidRequest, type TxnFailure } from "../txn/errors.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { CommitReads, TxnContext } from "../txn/types.js";
import type { ReadPreparerDeps } from "./prepare.js";

/** The client then commits in two phases, and has the reads checked in between (changed_reads.ts). */
const UNDECIDED = invalidRequest("the store cannot check the reads of this transaction");

type Verdict = TxnFailure | undefined;

/** Returns undefined if the transaction may commit at `commitTs`, and a write conflict if a read has changed. */
export function checkReads(
  deps: ReadPreparerDeps,
  ctx: TxnContext,
  reads: CommitReads,
  commitTs: bigint,
): Verdict | Promise<Verdict> {
  const { kv, maxTs } = deps;
  if (!maxTs.tryRaise(commitTs - 1n)) return UNDECIDED;
  const check = new ReadsCheck(reads, commitTs);
  const guarded = check.amongGuards(deps);
  if (guarded !== undefined) return guarded;
  const inSnapshot = (leader: LeaderSnapshot): Verdict | Promise<Verdict> => {
    const { snapshot } = leader;
    if (holdsAll(leader, reads))
      return kv.waits.read(snapshot, kv.waits.deadlineOf(ctx), () => check.inRecords(new TxnSnapshot(snapshot)));
    snapshot.close();
    return UNDECIDED;
  };
  const opened = openOnLeader(kv, ctx);
  if (opened instanceof Promise) return opened.then((reply) => (reply.ok ? inSnapshot(reply.value) : UNDECIDED));
  return opened.ok ? inSnapshot(opened.value) : UNDECIDED;
}

/** Returns the keys by which the Regions of the reads are found. */
export function keysOfReads({ held, keys, ranges }: CommitReads): Uint8Array[] {
  return [...keys, ...ranges.map(({ start }) => start), ...(held ? [held.key] : [])];
}

/** A span has the Region of each key. A range must not reach beyond the Region in which it starts. */
function holdsAll({ peer, span }: LeaderSnapshot, reads: CommitReads): boolean {
  if (span === undefined && keysFailure(keysOfReads(reads), peer) !== undefined) return false;
  const regions = span?.map((part) => part.peer.region) ?? [peer.region];
  return reads.ranges.every(({ end, start }) => regions.some((region) => !rangeFailure(start, end, region)));
}

class ReadsCheck {
  private recordsLeft = 0;

  constructor(
    private readonly reads: CommitReads,
    private readonly commitTs: bigint,
  ) {}

  /** A guard is a commit that is being written, so it is a conflict. A tentative one may come to nothing. */
  amongGuards({ concurrencyManager }: ReadPreparerDeps): Verdict {
    const { held, keys, ranges } = this.reads;
    const unless = (verdictOf: (key: Uint8Array) => TxnFailure) => (key: Uint8Array, lock: Lock) =>
      this.mayChange(key, lock) ? (lock.isTentative ? UNDECIDED : verdictOf(key)) : undefined;
    const [ofKey, ofRange] = [unless((key) => this.conflict(key)), unless((key) => this.conflictInRange(key))];
    if (held && !concurrencyManager.readKeyCheck(held.key, (lock) => ofKey(held.key, lock)).ok) return UNDECIDED;
    for (const key of keys) {
      const met = concurrencyManager.readKeyCheck(key, (lock) => ofKey(key, lock));
      if (!met.ok) return met.error;
    }
    for (const { end, start } of ranges) {
      const met = concurrencyManager.readRangeCheck(start, end, ofRange);
      if (!met.ok) return met.error;
    }
    return undefined;
  }

  /** A stored lock may be old or slow. Only the client can resolve it or push it, so it is no conflict. */
  inRecords(snapshot: MvccSnapshot): Verdict {
    const { held, keys, ranges, readTs } = this.reads;
    if (belowSafePoint(snapshot, readTs) !== undefined) return UNDECIDED;
    this.recordsLeft = CHECKED_RECORDS_MAX;
    let verdict = withReader(snapshot, undefined, (reader) => {
      if (held !== undefined && !this.isHeld(reader, held)) return UNDECIDED;
      let found: Verdict;
      for (const key of keys) found ??= this.ofKey(reader, key);
      return found;
    });
    for (const range of ranges) verdict ??= withReader(snapshot, range, (reader) => this.ofRange(reader, range));
    return verdict;
  }

  private isHeld(reader: MvccReader, { key, value }: NonNullable<CommitReads["held"]>): boolean {
    const write = this.isLocked(reader, key) ? undefined : reader.getWrite(key, this.commitTs)?.write;
    return write !== undefined && !hasExpired(write, this.commitTs) && equalBytes(reader.loadData(key, write), value);
  }

  private ofKey(reader: MvccReader, key: Uint8Array): Verdict {
    if (this.isLocked(reader, key)) return UNDECIDED;
    for (let ts = this.commitTs; this.recordsLeft-- > 0;) {
      const found = reader.seekWrite(key, ts);
      if (found === undefined || found.commitTs <= this.reads.readTs) return undefined;
      const { type } = found.write;
      if (type === WRITE_TYPE.put || type === WRITE_TYPE.delete) return this.conflict(key, found.commitTs);
      ts = found.commitTs - 1n;
    }
    return UNDECIDED;
  }

  private ofRange(reader: MvccReader, { end, start }: KeyRange): Verdict {
    if (this.recordsLeft <= 0) return UNDECIDED;
    const stored = reader.scanLocks(start, end, (key, lock) => this.mayChange(key, lock), 1, this.recordsLeft);
    if (stored.locks.length > 0 || stored.hasRemaining) return UNDECIDED;
    // Only the newest version of each key is looked at, so one above commit_ts counts too: it may hide one below.
    const { readTs } = this.reads;
    let hasLostValue = false;
    const isNewer = (commitTs: bigint, write: Write): boolean => {
      this.recordsLeft--;
      // The client bounds commit_ts by the expiries of its gets, but a scan or a count does not tell it any.
      hasLostValue ||= hasExpired(write, this.commitTs) && !hasExpired(write, readTs);
      return commitTs > readTs;
    };
    const { keys, nextKey } = reader.scanChanged(start, end, isNewer, 1, this.recordsLeft);
    if (keys[0] !== undefined) return this.conflictInRange(keys[0]);
    return nextKey === undefined && !hasLostValue ? undefined : UNDECIDED;
  }

  private isLocked(reader: MvccReader, key: Uint8Array): boolean {
    const lock = reader.loadLock(key);
    return lock !== undefined && this.mayChange(key, lock);
  }

  /** Whether the lock is another transaction's write that may commit at or below commit_ts. */
  private mayChange(key: Uint8Array, lock: Lock): boolean {
    const point = {
      ts: this.commitTs,
      isolation: "si",
      bypassLocks: [],
      isReplicaRead: false,
    } as const;
    return lock.startTs !== this.reads.startTs && lockConflict(key, lock, point) !== undefined;
  }

  /** A program's scans pass over the keys of queues and locks. Only the client knows whether this one has. */
  private conflictInRange(key: Uint8Array): TxnFailure {
    return mayBeInternalKey(keyToRaw(key)) ? UNDECIDED : this.conflict(key);
  }

  private conflict(key: Uint8Array, conflictCommitTs = 0n): TxnFailure {
    return failed({
      kind: "writeConflict",
      startTs: this.reads.startTs,
      conflictStartTs: 0n,
      conflictCommitTs,
      key: keyToRaw(key),
      primary: EMPTY_BYTES,
      reason: "rcCheckTs",
    });
  }
}

function withReader(
  snapshot: MvccSnapshot,
  bounds: KeyRange | undefined,
  read: (reader: MvccReader) => Verdict,
): Verdict {
  const reader = new MvccReader(snapshot, new Statistics(), bounds);
  try {
    return read(reader);
  } finally {
    reader.close();
  }
}
