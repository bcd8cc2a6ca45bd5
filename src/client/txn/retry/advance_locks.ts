/** The locks with which a retry has begun, while its function runs and when it commits. */

import type { KeyMode } from "../../key_mode.js";
import { WriteConflictError } from "../errors.js";
import type { PessimisticLocks } from "../pessimistic/locks.js";
import type { UnionStore } from "../union_store.js";

export class AdvanceLocks {
  readonly #locks: PessimisticLocks;
  readonly #own: UnionStore;
  readonly #isPessimistic: boolean;
  #isHeld = true;
  /** The primary, if it is part of the commit although the function has not asked for it. */
  unaskedKey: Uint8Array | undefined;
  #leaseError: WriteConflictError | undefined;

  constructor(locks: PessimisticLocks, own: UnionStore, isPessimistic: boolean) {
    this.#locks = locks;
    this.#own = own;
    this.#isPessimistic = isPessimistic;
  }

  /** Undefined once endLease() has begun to release them. */
  get held(): PessimisticLocks | undefined {
    return this.#isHeld ? this.#locks : undefined;
  }

  /** Set once endLease() has released the locks of a pessimistic retry. Its lock calls and its commit throw this. */
  get leaseError(): WriteConflictError | undefined {
    return this.#leaseError;
  }

  /**
   * Gives the locks up. An optimistic retry can still commit, because the stores check unlocked keys for conflicts. A
   * pessimistic retry keeps its locks if its function has asked for all of them by now. Otherwise it fails, because its
   * other locks depend on its primary.
   */
  endLease(mode: KeyMode): void {
    if (this.#isPessimistic) {
      if (this.#locks.holdsOnly(this.#own.writes().map(({ key }) => key))) return;
      const key = mode.fromWire(this.#locks.primary as Uint8Array);
      this.#leaseError = new WriteConflictError(key, 0n, 0n, "the retry has outlasted the lease of its locks");
    }
    this.#isHeld = false;
    void this.#locks.unlock();
  }

  /**
   * Before a commit that has something to write, reconciles the locks with the writes that the function has made.
   * Returns the keys that the caller must verify to be absent in its snapshot.
   */
  reconcile(): Uint8Array[] {
    const [locks, own] = [this.#locks, this.#own];
    if (this.#leaseError) throw this.#leaseError;
    // While other locks name the primary, it is part of the commit even if this attempt has not written it.
    const primary = locks.primary as Uint8Array;
    if (this.#isHeld && !own.has(primary)) {
      own.lock(primary);
      this.unaskedKey = primary;
    }
    if (this.#isPessimistic) return [];
    // A store does not check the versions of a locked key, so the client must check that it can be inserted. No version
    // can be newer than the snapshot, which was taken under the lock.
    return lockInserts(own).filter((key) => locks.has(key));
  }
}

/**
 * Marks all inserted keys as locked, and returns them. An insert that was deleted again must still be checked, and a
 * pessimistic prewrite can only check keys that it locks.
 */
export function lockInserts(own: UnionStore): Uint8Array[] {
  const inserts = own.writes().flatMap(({ key, mustBeAbsent }) => (mustBeAbsent ? [key] : []));
  for (const key of inserts) own.lock(key);
  return inserts;
}
