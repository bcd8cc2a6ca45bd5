/** What the commit of a run does first, because of the locks that retries take in advance. */

import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { WriteConflictError } from "../errors.js";
import type { PessimisticLocks } from "../pessimistic.js";
import type { UnionStore } from "../union_store.js";

/**
 * Makes the locks of an optimistic retry fit the writes that it has made. Returns the keys that the caller must find
 * absent in its snapshot.
 */
export async function joinLocks(locks: PessimisticLocks, own: UnionStore, op: Backoffer): Promise<Uint8Array[]> {
  const writes = own.writes();
  await locks.unshare(
    writes.map(({ key }) => key),
    op,
  );
  const inserts = writes.filter(({ mustBeAbsent }) => mustBeAbsent).map(({ key }) => key);
  // A pessimistic prewrite cannot check a key without locking it, as it must if the insert was deleted again.
  for (const key of inserts) own.lock(key);
  // A store does not look at the versions of a locked key, so the client has to find out whether it may be inserted.
  // No version can be newer than the snapshot, which was taken under the lock.
  return inserts.filter((key) => locks.has(key));
}

/**
 * Throws WriteConflict if retries of this client hold one of the written `keys` or wait for it. The store would give
 * the same answer, so this only saves a request: nothing has been sent, and the next run queues for that key. Keys
 * that were only read must not be passed, because a lock is no conflict for them.
 */
export function checkNoQueue(keys: readonly Uint8Array[], { parts, retrying }: TxnClientContext): void {
  const key = keys.find((it) => retrying.has(it));
  if (key !== undefined)
    throw new WriteConflictError(parts.mode.fromWire(key), 0n, 0n, "locked by another transaction");
}
