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
import type { Keyed } from "../../region/chunks.js";
import type { TxnClientContext } from "../context.js";
import { shareOf, storeParts } from "../direct/routes.js";
import { isRetryable, WriteConflictError } from "../errors.js";
import type { LockResolver } from "../lock/resolver.js";
import { PessimisticLocks } from "../pessimistic/locks.js";
import type { KnownValues } from "../snapshot_reader.js";

export interface WantedLocks {
  /** Distinct, and not empty. */
  readonly keys: readonly Uint8Array[];
  /** Keys that the attempt is likely to read. They are fetched together with the last lock. */
  readonly reads: readonly Uint8Array[];
  /** Whether the locks belong to a pessimistic transaction, and so get its longer TTL. */
  readonly isPessimistic: boolean;
  /** The longest wait for each lock. `op` bounds the total. */
  readonly waitMs: number;
  /** How long it keeps its first locks while one holder blocks a later key. The default is no limit. */
  readonly leaseMs?: number;
  /** As in LockRequest. */
  readonly isLeaseFixed?: boolean;
  /** How long the locks must live without a heartbeat, if that is longer than usual. At most managedTtlMs counts. */
  readonly ttlMinMs?: number;
  /** Whether the attempt first queues in the client, behind other retries with the same primary key. */
  readonly queuesHere?: boolean;
}

export interface LockedStart {
  readonly locks: PessimisticLocks;
  /** The values of `reads` that a store has returned, at the locks' for_update_ts. */
  readonly known: KnownValues | undefined;
}

/** Waits for the locks. After an error, no lock is held and no request is left waiting. */
export async function lockThenBegin(
  wanted: WantedLocks,
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<LockedStart> {
  // All retries lock in key order, and so never deadlock each other.
  const keys = wanted.keys.toSorted(compareBytes);
  for (;;) {
    try {
      return await attempt({ ...wanted, keys }, context, resolver, op);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (!isRetryable(error)) throw explained(error, keys[0] as Uint8Array, keys.length, context);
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

async function attempt(
  { isLeaseFixed, isPessimistic, keys, leaseMs, queuesHere, reads: likelyReads, ttlMinMs = 0, waitMs }: WantedLocks,
  context: TxnClientContext,
  resolver: LockResolver,
  op: Backoffer,
): Promise<LockedStart> {
  const { managedTtlMs } = context.options;
  const ttlMs = isPessimistic ? managedTtlMs : Math.min(managedTtlMs, Math.max(RETRY_LOCK_TTL_MS, ttlMinMs));
  const locks = new PessimisticLocks(await context.timestamp(op), context, resolver, ttlMs);
  locks.holdGcUntilRelease();
  try {
    context.holders.add(locks);
    if (queuesHere) await locks.queueAsRetry(keys[0] as Uint8Array, op);
    const reads = readsOnSameStore(keys.at(-1) as Uint8Array, likelyReads, context);
    // Other retries make up the queue, so it must fail only a program that has chosen to wait less than the default.
    const isPerHolder = isPessimistic && waitMs >= TXN_CLIENT_DEFAULTS.lockWaitMs;
    const read = await locks.lockBeforeReading({ keys, leaseMs, isLeaseFixed, waitMs, isPerHolder }, reads, op);
    return { locks, known: read && knownValues(reads, read) };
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
 * Throws WriteConflict if retries of this client hold or wait for the key of one of the `writes`. The store would
 * report the same conflict, so this only saves a request: nothing has been sent, and the next attempt queues for that
 * key.
 */
export function checkNoQueue(writes: readonly Keyed[], { parts, retrying }: TxnClientContext): void {
  const key = writes.find((it) => retrying.has(it.key))?.key;
  if (key !== undefined)
    throw new WriteConflictError(parts.mode.fromWire(key), 0n, 0n, "locked by another transaction");
}
