/**
 * Checks one page of the reads of a serializable transaction between the two phases of its commit. It compares the
 * versions that are visible at read_ts and at commit_ts, and loads no value. It takes the steps of a read at commit_ts
 * (prepare.ts), so no write can commit at or below that timestamp afterwards. A lock does not end the page: its key is
 * left to the client, which can resolve the lock or wait for it.
 */
import { compareBytes, type KeyRange, ok } from "../../../base/index.js";
import { hasExpired, keyToRaw, type Lock, mayBeInternalKey, type Write } from "../../../format/codec/index.js";
import type { CheckedPage, CheckRequest, ReadChange, ReadItem } from "../../../rpc/link/index.js";
import { belowSafePoint, lockConflict, MvccReader, type MvccSnapshot, Statistics } from "../../mvcc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { Failure } from "../errors.js";
import { keysFailure, rangeFailure, txnScanStartFailure } from "../region/key_check.js";
import { partOf } from "../region/span.js";
import { failed, invalidRequest } from "../txn/errors.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { TxnContext, TxnReply } from "../txn/types.js";
import { answered, type ReadPreparer, type ReadPreparerDeps, refuseRange, refuseRead, unwrap } from "./prepare.js";

/** The records that one page reads. It runs in one turn. */
const PAGE_RECORDS = 4096;
/** A page ends when it has about so many keys for the client. */
const DOUBTS_MAX = 256;

const COMMAND = "check_reads";
const NOT_ON_LEADER = invalidRequest("only a leader checks the reads of a transaction");

/** The keys of `request` are encoded, and those of the page are not. */
export function checkPage(
  deps: ReadPreparerDeps,
  preparer: ReadPreparer,
  ctx: TxnContext,
  request: CheckRequest,
): TxnReply<CheckedPage> | Promise<TxnReply<CheckedPage>> {
  const { commitTs, items, readTs } = request;
  if (ctx.replicaRead || ctx.staleRead) return NOT_ON_LEADER;
  for (const { end, key } of items) {
    const refused = end ? refuseRange(deps, COMMAND, ctx, key, end) : refuseRead(deps, COMMAND, ctx, [key]);
    if (refused !== undefined) return refused;
  }
  const { span } = ctx;
  // The snapshot of a span also has the Regions between its parts, which this store may not lead.
  const failureOf = ({ end, key }: ReadItem, named: ReadDelegate): Failure | undefined => {
    const peer = span?.[partOf(span, key, 0, key.length)]?.peer ?? named;
    return keysFailure([key], peer) ?? (end && endFailure({ start: key, end }, peer));
  };
  const outside = (peer: ReadDelegate) =>
    (span && deps.kv.spanFailure(span)) ?? items.map((item) => failureOf(item, peer)).find(Boolean);
  // The cursor for single keys has no bounds, and would read so far ahead from each.
  const ahead = items.every(({ end }) => end) ? PAGE_RECORDS : undefined;
  return preparer.raised<CheckedPage>(ctx, commitTs, () => {
    const check = new PageCheck(request);
    const guarded = items.map((item) => check.guardedIn(deps, item));
    const { waits } = deps.kv;
    const opened = preparer.open<TxnReply<CheckedPage>>(
      ctx,
      commitTs,
      { keys: [] },
      {
        outside,
        onBlocked: () => answered<CheckedPage>(NOT_ON_LEADER),
        use: (snapshot) => {
          const read = (): TxnReply<CheckedPage> => {
            const view = new TxnSnapshot(snapshot, ctx.fillCache);
            const tooEarly = belowSafePoint(view, readTs);
            return tooEarly === undefined ? ok(check.inRecords(view, guarded)) : failed(tooEarly);
          };
          return waits.read(snapshot, waits.deadlineOf(ctx), () => answered(read()), ahead);
        },
      },
    );
    return unwrap(opened);
  });
}

/** If a Region ends at a raw key, a client ends a range where it would begin a reverse scan. */
function endFailure({ end, start }: KeyRange, peer: ReadDelegate): Failure | undefined {
  return end.length === 0 ? rangeFailure(start, end, peer.region) : txnScanStartFailure(end, true, peer);
}

/** What the check of one item has found. Only the key of `change` is not encoded. */
interface ItemCheck {
  readonly change?: ReadChange | undefined;
  readonly doubts: readonly Uint8Array[];
  readonly nextKey?: Uint8Array | undefined;
}

class PageCheck {
  private recordsLeft = 0;

  constructor(private readonly request: CheckRequest) {}

  /** Returns the keys of an item that commits in progress may change. It must precede the snapshot. */
  guardedIn({ concurrencyManager }: ReadPreparerDeps, { end, key }: ReadItem): Uint8Array[] {
    const keys: Uint8Array[] = [];
    const note = (guarded: Uint8Array, lock: Lock): true | undefined => {
      if (this.mayChange(guarded, lock)) keys.push(guarded);
      // The page ends before any further key.
      return keys.length > DOUBTS_MAX || undefined;
    };
    if (end === undefined) concurrencyManager.readKeyCheck(key, (lock) => note(key, lock));
    else concurrencyManager.readRangeCheck(key, end, note);
    return keys;
  }

  /** `guarded` has the result of guardedIn() for each item. */
  inRecords(snapshot: MvccSnapshot, guarded: readonly Uint8Array[][]): CheckedPage {
    this.recordsLeft = PAGE_RECORDS;
    const doubts: Uint8Array[][] = [];
    let doubtsCount = 0;
    const points = new MvccReader(snapshot, new Statistics());
    try {
      for (const [i, { end, key }] of this.request.items.entries()) {
        const known = guarded[i] as Uint8Array[];
        const found = end ? this.ofRange(snapshot, { start: key, end }, known) : this.ofKey(points, key, known);
        if (found.change !== undefined) return { change: found.change, doubts: [] };
        doubts.push(found.doubts.map((doubt) => keyToRaw(doubt)));
        doubtsCount += found.doubts.length;
        if (found.nextKey !== undefined) return { doubts, nextKey: keyToRaw(found.nextKey) };
        if (--this.recordsLeft <= 0 || doubtsCount >= DOUBTS_MAX) break;
      }
      return { doubts };
    } finally {
      points.close();
    }
  }

  private ofKey(reader: MvccReader, key: Uint8Array, guarded: readonly Uint8Array[]): ItemCheck {
    const lock = reader.loadLock(key);
    return { change: this.changeOf(reader, key), doubts: lock && this.mayChange(key, lock) ? [key] : guarded };
  }

  private ofRange(snapshot: MvccSnapshot, range: KeyRange, guarded: readonly Uint8Array[]): ItemCheck {
    const { commitTs, readTs } = this.request;
    const { end, start } = range;
    const recordsMax = this.recordsLeft;
    const mayDiffer = (newestTs: bigint, write: Write): boolean => {
      this.recordsLeft--;
      return newestTs > readTs || hasExpired(write, commitTs) !== hasExpired(write, readTs);
    };
    const isInTheWay = (key: Uint8Array, lock: Lock): boolean => {
      this.recordsLeft--;
      return this.mayChange(key, lock);
    };
    const reader = new MvccReader(snapshot, new Statistics(), range);
    try {
      const newer = reader.scanChanged(start, end, mayDiffer, DOUBTS_MAX, recordsMax);
      const stored = reader.scanLocks(start, newer.nextKey ?? end, isInTheWay, DOUBTS_MAX, recordsMax);
      const doubts = [...guarded, ...stored.locks.map(({ key }) => key)];
      for (const key of newer.keys) {
        const change = this.changeOf(reader, key);
        if (change === undefined) continue;
        // A program's scans pass over the keys of queues and locks. Only the client knows whether this one has.
        if (!mayBeInternalKey(change.key)) return { change, doubts: [] };
        doubts.push(key);
      }
      return below(stored.hasRemaining ? stored.nextKey : newer.nextKey, doubts, guarded[DOUBTS_MAX]);
    } finally {
      reader.close();
    }
  }

  /** A change that was undone in between, such as a key that was added and then deleted, is none. */
  private changeOf(reader: MvccReader, key: Uint8Array): ReadChange | undefined {
    const { commitTs, readTs } = this.request;
    const visibleAt = (ts: bigint) => {
      const version = reader.getWrite(key, ts);
      return version && !hasExpired(version.write, ts) ? version : undefined;
    };
    // The newer version comes first in the engine's order.
    const is = visibleAt(commitTs);
    if (is !== undefined && is.commitTs <= readTs) return undefined;
    const was = visibleAt(readTs);
    if (is === undefined && was === undefined) return undefined;
    const isGone = is === undefined && was !== undefined && hasExpired(was.write, commitTs);
    return { key: keyToRaw(key), commitTs: is?.commitTs ?? 0n, hasExpired: isGone };
  }

  /** Whether the lock is another transaction's write that may commit at or below commit_ts. */
  private mayChange(key: Uint8Array, lock: Lock): boolean {
    const { commitTs: ts, lockTs } = this.request;
    return lockConflict(key, lock, { ts, isolation: "si", bypassLocks: [lockTs], isReplicaRead: false }) !== undefined;
  }
}

/** Ends the check of a range where its records or its guards were not read any further. */
function below(
  recordsEnd: Uint8Array | undefined,
  doubts: readonly Uint8Array[],
  guardsEnd: Uint8Array | undefined,
): ItemCheck {
  const [nextKey] = [recordsEnd, guardsEnd].filter((key) => key !== undefined).sort(compareBytes);
  return { nextKey, doubts: doubts.filter((key) => nextKey === undefined || compareBytes(key, nextKey) < 0) };
}
