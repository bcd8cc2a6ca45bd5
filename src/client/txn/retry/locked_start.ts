/**
 * Starts the next attempt after a conflict: it takes pessimistic locks first, and only then its snapshot. Nobody can
 * write a locked key above that snapshot, so the attempt cannot conflict on the key again, however long it takes.
 *
 * Such a transaction has two timestamps. Its locks and records have the start_ts that it took before it waited, which
 * also determines its position in the lock queues. It reads at for_update_ts.
 */

import { compareBytes } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";
import { readResponseOf } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { ClientError } from "../../errors.js";
import { RETRY_LOCK_TTL_MS, TXN_CLIENT_DEFAULTS } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { shareOf, storeParts } from "../direct/routes.js";
import { DeadlockError, isRetryable, WriteConflictError } from "../errors.js";
import type { LockResolver } from "../lock/resolver.js";
import { PessimisticLocks } from "../pessimistic.js";
import type { KnownValues } from "../snapshot_reader.js";
import type { UnionStore } from "../union_store.js";
import { type AttemptHold, DrainRounds, type HeldRanges } from "./range_holds.js";

/**
 * A holder that keeps a key for longer is running its function. The attempt's other keys are usually still free after
 * that, so it does not keep their writers waiting meanwhile.
 */
const FIRST_LEASE_MS = 70;

export interface WantedLocks {
  /** Not empty. No key is in both lists, or twice in one. */
  readonly exclusive: readonly Uint8Array[];
  readonly shared: readonly Uint8Array[];
  /** Ranges that nobody may write during the attempt. */
  readonly held?: HeldRanges | undefined;
  /** Keys that the attempt is likely to read. They are fetched together with the last lock. */
  readonly reads: readonly Uint8Array[];
  /** Whether the locks belong to a pessimistic transaction, and so get its longer TTL. */
  readonly isPessimistic: boolean;
  /** The longest wait for each lock. `op` bounds the total. */
  readonly waitMs: number;
  /** How long it keeps its first locks while one holder blocks a later key. The default is no limit. */
  readonly leaseMs?: number;
  /** How long the locks must live without a heartbeat, if that is longer than usual. At most managedTtlMs counts. */
  readonly ttlMinMs?: number;
  /** Whether the attempt first queues in the client, behind other retries with the same primary key. */
  readonly queuesHere?: boolean;
}

export interface LockedStart {
  readonly locks: PessimisticLocks;
  /** The values of `reads` that a store has returned, at the locks' for_update_ts. */
  readonly known: KnownValues | undefined;
  readonly hold?: AttemptHold;
}

/** Waits for the locks. After an error, no lock is held and no request is left waiting. */
export async function lockThenBegin(
  wanted: WantedLocks,
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<LockedStart> {
  const all = [...wanted.exclusive, ...wanted.shared].sort(compareBytes);
  // All retries lock in key order, and so never deadlock each other. The exception is a shared key below the first
  // exclusive key, because the primary is locked first and cannot be shared. After a deadlock, the lowest key becomes
  // the primary.
  let primary = wanted.exclusive.reduce((a, b) => (compareBytes(a, b) <= 0 ? a : b));
  const rounds = wanted.held && new DrainRounds(wanted.held, context, op);
  for (;;) {
    try {
      const start = await attempt(primary, all, wanted, { context, rounds, resolver, op });
      if (!(start.hold && rounds?.mustYield(start.hold))) return start;
      await start.locks.release();
      await rounds.yield(start.hold, resolver);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (!isRetryable(error)) throw explained(error, primary, all.length, context);
      if (error instanceof DeadlockError) primary = all[0] as Uint8Array;
      // The pause lets the other transaction get ahead.
      await op.wait("txnLockFast", error.withoutRemedy);
    }
  }
}

/** Rewrites Timeout and Aborted to say that nothing was written, which their usual remedy leaves open. */
function explained(error: ClientError, first: Uint8Array, count: number, { parts }: TxnClientContext): ClientError {
  const isTimeout = error.code === "RUTILE:Client:Timeout";
  if (!isTimeout && error.code !== "RUTILE:Client:Aborted") return error;
  const keys = `${quoteKey(parts.mode.fromWire(first))}${count > 1 ? ` and ${count - 1} more` : ""}`;
  const text = `${isTimeout ? "timed out" : "aborted"} while waiting to lock ${keys}; nothing was written`;
  const remedy = isTimeout ? "Raise timeoutMs, or shorten the transactions that hold the key." : "";
  return new ClientError(error.code, text, {
    attempts: error.attempts,
    cause: error.cause,
    remedy,
  });
}

interface Surroundings {
  readonly context: TxnClientContext;
  readonly resolver: LockResolver;
  readonly op: Backoffer;
  /** Only with held ranges. */
  readonly rounds: DrainRounds | undefined;
}

async function attempt(
  primary: Uint8Array,
  all: readonly Uint8Array[],
  { isPessimistic, leaseMs = Infinity, queuesHere, reads: likelyReads, shared, ttlMinMs = 0, waitMs }: WantedLocks,
  { context, op, rounds, resolver }: Surroundings,
): Promise<LockedStart> {
  const { managedTtlMs } = context.options;
  const ttlMs = isPessimistic ? managedTtlMs : Math.min(managedTtlMs, Math.max(RETRY_LOCK_TTL_MS, ttlMinMs));
  const locks = new PessimisticLocks(await context.timestamp(op), context, resolver, ttlMs);
  locks.holdGcUntilRelease();
  const keys = [primary, ...all.filter((key) => key !== primary)];
  try {
    if (queuesHere) await locks.queueAsRetry(primary, op);
    const reads = rounds ? [] : readsOnSameStore(keys.at(-1) as Uint8Array, likelyReads, context);
    const sharedKeys = shared.filter((key) => key !== primary);
    const firstLeaseMs = leaseMs < Infinity ? FIRST_LEASE_MS : undefined;
    // Other retries make up the queue, so it must fail only a program that has chosen to wait less than the default.
    const isPerHolder = isPessimistic && waitMs >= TXN_CLIENT_DEFAULTS.lockWaitMs;
    const read = await locks.lockBeforeReading(
      { keys, leaseMs, firstLeaseMs, waitMs, isPerHolder },
      sharedKeys,
      reads,
      op,
    );
    if (rounds === undefined) return { locks, known: read && knownValues(reads, read) };
    return { locks, known: undefined, hold: await locks.hold(rounds.next(), op) };
  } catch (error) {
    await locks.release();
    throw error;
  }
}

/** Returns the keys of `reads` that have the same leader store as `key`. */
function readsOnSameStore(
  key: Uint8Array,
  reads: readonly Uint8Array[],
  context: TxnClientContext,
): readonly Uint8Array[] {
  const keys = [key, ...reads];
  const part = storeParts(context, keys)?.[0];
  return part === undefined ? [] : shareOf(part, keys).slice(1);
}

function knownValues(keys: readonly Uint8Array[], read: Uint8Array): KnownValues | undefined {
  const response = readResponseOf(read, keys.length);
  return (
    response &&
    new Map(keys.map((key, i) => [mapKey(key), { value: response.values[i], expiresTs: response.expiries[i] ?? 0n }]))
  );
}

/**
 * Before the commit of an optimistic retry, reconciles the locks that it took in advance with the writes that it has
 * made. Returns the keys that the caller must verify to be absent in its snapshot.
 */
export async function reconcileLocks(locks: PessimisticLocks, own: UnionStore, op: Backoffer): Promise<Uint8Array[]> {
  const writes = own.writes();
  await locks.unshare(
    writes.map(({ key }) => key),
    op,
  );
  const inserts = writes.filter(({ mustBeAbsent }) => mustBeAbsent).map(({ key }) => key);
  // An insert that was deleted again must still be checked, and a pessimistic prewrite can only check keys that it
  // locks.
  for (const key of inserts) own.lock(key);
  // A store does not check the versions of a locked key, so the client must check that it can be inserted. No version
  // can be newer than the snapshot, which was taken under the lock.
  return inserts.filter((key) => locks.has(key));
}

/**
 * Throws WriteConflict if retries of this client hold or wait for one of the written `keys`. The store would report the
 * same conflict, so this only saves a request: nothing has been sent, and the next attempt queues for that key. Do not
 * pass keys that were only read, because a lock does not conflict with a read.
 */
export function checkNoQueue(keys: readonly Uint8Array[], { parts, retrying }: TxnClientContext): void {
  const key = keys.find((it) => retrying.has(it));
  if (key !== undefined)
    throw new WriteConflictError(parts.mode.fromWire(key), 0n, 0n, "locked by another transaction");
}
