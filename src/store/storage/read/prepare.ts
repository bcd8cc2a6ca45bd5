/**
 * The steps of every transactional read before it sees data, in this order: raise max_ts, check the
 * memory locks, take the snapshot. A prewrite that chooses its min_commit_ts either sees the raised
 * max_ts or has published its lock before. Stale reads skip the first two: they stay at or below
 * safe_ts, which is compared before and after the snapshot.
 * Source: tikv src/storage/mod.rs prepare_snap_ctx, check_memory_locks.
 */

import { assert, type KeyRange, nextKey, ok, U64_MAX } from "../../../base/index.js";
import { dataIsNotReady } from "../../../format/region/index.js";
import { lockConflict, type ReadError, type ReadPoint } from "../../mvcc/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { LockInfo } from "../../txn/index.js";
import { type Failure, regionFailure } from "../errors.js";
import type { CommitWaits } from "../lock/commit_waits.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import type { ReadCheck } from "../region/read_check.js";
import { halfRestoredError } from "../region/restore_fence.js";
import type { ReadReply, Reply } from "../request.js";
import { checkTxnRange, checkTxnVersion } from "../txn/check.js";
import type { TxnDeps } from "../txn/deps.js";
import { fromFailure, type TxnFailure, txnFailure } from "../txn/errors.js";
import type { MaxTs } from "../txn/max_ts.js";
import type { Readers } from "../txn/readers.js";
import type { TxnContext, TxnReply } from "../txn/types.js";
import type { ReadRun } from "./run.js";

/** The timestamps up to which replicas answer stale reads. */
export interface SafeTsSource {
  /** 0n: none is safe yet. */
  safeTs(peer: ReadDelegate): bigint;
}

/** The keys or the range of a read, encoded. */
export type ReadPlace =
  | { readonly keys: readonly Uint8Array[] }
  /** `[start, end)`, empty end = +inf. */
  | KeyRange
  | { readonly ranges: readonly KeyRange[] };

/** The callbacks of a read. */
export interface SnapshotCallbacks<T> {
  /** Returns the error if the place is not in the peer's region. */
  readonly outside: (peer: ReadDelegate) => Failure | undefined;
  /** Reads. The snapshot belongs to the callee, which must close it. */
  readonly use: (snapshot: RegionSnapshot) => ReadReply<T>;
  /** Answers a replica read that a memory lock of the leader blocks. */
  readonly onBlocked: (lock: LockInfo) => Reply<T>;
}

/** Returns the ranges that a place covers; a key is a range of its own. */
function rangesOf(place: ReadPlace): ReadCheck["ranges"] {
  if ("ranges" in place) return place.ranges;
  if (!("keys" in place)) return [place];
  return place.keys.map((start) => ({ start, end: nextKey(start) }));
}

export interface ReadPreparerDeps extends TxnDeps {
  readonly maxTs: MaxTs;
  readonly readers: Readers;
  readonly commitWaits: Pick<CommitWaits, "around">;
  readonly safeTs: SafeTsSource;
}

/** Returns the timestamp and the lock rules by which a request reads. */
export function readPointOf(ctx: TxnContext, ts: bigint): ReadPoint {
  return {
    ts,
    isolation: ctx.isolation,
    bypassLocks: ctx.resolvedLocks,
    accessLocks: ctx.committedLocks,
    isReplicaRead: ctx.replicaRead,
  };
}

export class ReadPreparer {
  constructor(private readonly deps: ReadPreparerDeps) {}

  /**
   * Returns the context by which to read. A leader serves a stale read above safe_ts as an ordinary read (tikv#15726):
   * client-go never asks it again without the flag, and with one replica would wait until safe_ts has advanced. The
   * flag must go before the first step, or an async commit could still take a timestamp below the read's.
   */
  contextAt(ctx: TxnContext, ts: bigint): TxnContext {
    const peer = ctx.staleRead ? this.deps.router.delegate(ctx.regionId) : undefined;
    if (peer?.isLeader !== true || ts <= this.deps.safeTs.safeTs(peer)) return ctx;
    return { ...ctx, staleRead: false, replicaRead: false };
  }

  /**
   * Raises max_ts, then returns the result of `next`. A promise only if the read is ahead of PD's
   * clock or `next` returns one.
   */
  raised<T>(
    ctx: TxnContext,
    ts: bigint,
    next: () => TxnReply<T> | Promise<TxnReply<T>>,
  ): TxnReply<T> | Promise<TxnReply<T>> {
    if (ctx.staleRead) return next();
    const asking = this.deps.maxTs.raise(ts);
    if (asking === undefined) return next();
    return asking.then((refused) => refused ?? next());
  }

  /**
   * Returns the failure if a memory lock of the place blocks the read. max_ts must have been
   * raised.
   */
  blocked({ ctx, tag }: Pick<ReadRun, "ctx" | "tag">, point: ReadPoint, place: ReadPlace): TxnFailure | undefined {
    if (ctx.staleRead || point.isolation === "rc") return undefined;
    const { clock, txnMetrics } = this.deps;
    const startedMs = clock.turnMs();
    const error = memoryConflict(this.deps, point, place);
    txnMetrics.onMemoryCheck(tag, clock.monotonicMs() - startedMs, error !== undefined);
    return error === undefined ? undefined : txnFailure(error, ctx.regionId);
  }

  /** Calls `reader.use` with a snapshot, when the read may take it. */
  open<T>(ctx: TxnContext, ts: bigint, place: ReadPlace, reader: SnapshotCallbacks<T>): ReadReply<T> {
    const { kv, router } = this.deps;
    const halfRestored = halfRestoredError(router, ctx, ts);
    if (halfRestored !== undefined) return regionFailure(halfRestored);
    const read = (peer: ReadDelegate): ReadReply<T> => {
      const refused = reader.outside(peer) ?? this.notSafe(ctx, ts, peer);
      if (refused !== undefined) return refused;
      const snapshot = kv.snapshot(peer, ctx.span);
      const late = this.notSafe(ctx, ts, peer);
      if (late === undefined) return reader.use(snapshot);
      snapshot.close();
      return late;
    };
    const isUnchecked = !ctx.replicaRead || ctx.staleRead || ctx.isolation === "rc";
    const check = isUnchecked ? undefined : { asked: { ts, ranges: rangesOf(place) }, onBlocked: reader.onBlocked };
    const reply = kv.read(ctx, read, check);
    // A flashback changes nothing below its start_ts; only then the region looks at the timestamp.
    const isStopped = !(reply instanceof Promise) && isInFlashback(reply);
    return isStopped && ctx.readTs === undefined ? kv.read({ ...ctx, readTs: ts }, read, check) : reply;
  }

  private notSafe({ staleRead }: TxnContext, ts: bigint, peer: ReadDelegate): Failure | undefined {
    if (!staleRead) return undefined;
    const { region, peerId } = peer;
    const safeTs = this.deps.safeTs.safeTs(peer);
    if (ts <= safeTs) return undefined;
    return regionFailure(dataIsNotReady(region.id, peerId, safeTs));
  }
}

function isInFlashback(reply: Reply<unknown>): boolean {
  if (reply.ok || reply.error.type !== "region") return false;
  return reply.error.error.kind === "flashbackInProgress";
}

/** Returns the first memory lock that blocks a read. */
export function memoryConflict(
  { concurrencyManager }: Pick<TxnDeps, "concurrencyManager">,
  point: ReadPoint,
  place: ReadPlace,
): ReadError | undefined {
  const isRaised = point.ts <= concurrencyManager.maxTs || point.ts === U64_MAX;
  assert(isRaised, "a read raises max_ts before it checks the memory locks");
  if (concurrencyManager.size === 0) return undefined;
  if ("keys" in place) {
    for (const key of place.keys) {
      const checked = concurrencyManager.readKeyCheck(key, (lock) => lockConflict(key, lock, point));
      if (!checked.ok) return checked.error;
    }
    return undefined;
  }
  for (const { start, end } of "ranges" in place ? place.ranges : [place]) {
    const checked = concurrencyManager.readRangeCheck(start, end, (key, lock) => lockConflict(key, lock, point));
    if (!checked.ok) return checked.error;
  }
  return undefined;
}

/** Checks what needs neither context nor data. */
export function refuseRead(
  { options }: TxnDeps,
  command: string,
  { apiVersion }: TxnContext,
  keys: Iterable<Uint8Array>,
): TxnFailure | undefined {
  return checkTxnVersion({ storage: options.apiVersion, request: apiVersion, command }, keys);
}

/** As `refuseRead`, for a read of `[start, end)`. */
export function refuseRange(
  { options }: TxnDeps,
  command: string,
  { apiVersion }: TxnContext,
  start: Uint8Array,
  end: Uint8Array,
): TxnFailure | undefined {
  return checkTxnRange({ storage: options.apiVersion, request: apiVersion, command }, start, end);
}

/** Unwraps the reply of a read whose own answer is a TxnReply. */
export function unwrap<T>(reply: ReadReply<TxnReply<T>>): TxnReply<T> | Promise<TxnReply<T>> {
  return reply instanceof Promise ? reply.then(unwrapSettled) : unwrapSettled(reply);
}

/** As `unwrap`, for a settled reply. */
export function unwrapSettled<T>(reply: Reply<TxnReply<T>>): TxnReply<T> {
  return reply.ok ? reply.value : fromFailure(reply);
}

/** Wraps the answer of a read that reached its data. */
export function answered<T>(reply: TxnReply<T>): Reply<TxnReply<T>> {
  return ok(reply);
}
