/**
 * The locking operations of a pessimistic transaction: take locks, read the newest values, and refuse a write that
 * would overwrite another transaction's change unseen. One call runs at a time. The locks are in locks.ts.
 */

import { mapKey } from "../../arguments.js";
import type { LockKeysOptions, LockOptions } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { KeyExistsError, WriteConflictError } from "../errors.js";
import type { Entry } from "../expiry.js";
import { changed, checkKeys } from "../isolation/changes.js";
import type { Isolation } from "../isolation/isolation.js";
import type { UnionStore } from "../union_store.js";
import type { LockedValues, LockRequest } from "./lock_pass.js";
import type { PessimisticLocks } from "./locks.js";

/** How many keys of a batch are checked for newer versions concurrently. */
const CHECKS_AT_ONCE = 64;

/** The parts of the transaction. */
export interface LockedKeysDeps {
  readonly context: TxnClientContext;
  readonly own: UnionStore;
  readonly isolation: Isolation;
  /** The default for calls without their own `lockWaitMs`. */
  readonly lockWaitMs: number;
  /**
   * Whether the write of a changed key fails only the commit. A retry's function then shows all its writes, which the
   * next attempt locks. Otherwise each attempt would learn only one more of them.
   */
  readonly defersConflict: boolean;
}

/** The options of a call in a group of lock calls. `waitedMs` is how long the call has already waited in the group. */
type GroupedOptions = LockKeysOptions & Pick<LockRequest, "ahead"> & { readonly waitedMs?: number };

export class LockedKeys {
  readonly locks: PessimisticLocks;
  readonly #deps: LockedKeysDeps;
  readonly #unchanged = new Map<string, Uint8Array>();
  #conflict: WriteConflictError | undefined;

  constructor(locks: PessimisticLocks, deps: LockedKeysDeps) {
    this.locks = locks;
    this.#deps = deps;
  }

  /** The locked keys that checkNotStale() has found unchanged since the snapshot. */
  get unchanged(): Uint8Array[] {
    return [...this.#unchanged.values()];
  }

  /**
   * The conflict that checkNotStale() has deferred, if any. It is the outcome of the attempt, however its function
   * ends: that has gone on with a value which is no longer true.
   */
  get conflict(): WriteConflictError | undefined {
    return this.#conflict;
  }

  /** Locks keys; returns their newest values with `returnValues`, and otherwise none. */
  async lock(keys: readonly Uint8Array[], options: GroupedOptions, op: Backoffer): Promise<(Uint8Array | undefined)[]> {
    const known = await this.#lock(keys, options, false, op);
    return options.returnValues ? this.#newest(keys, known, op) : [];
  }

  /** Locks a key, and returns its newest value with the expiry. Throws what `checkNotStale` throws. */
  async lockEntry(key: Uint8Array, options: LockOptions, op: Backoffer): Promise<Entry | undefined> {
    const { isolation, own } = this.#deps;
    const [value] = await this.lock([key], { ...options, returnValues: true }, op);
    await this.checkNotStale(key, op);
    if (value === undefined) return undefined;
    if (own.get(key) !== undefined) return { value, expiry: own.expiryOf(key) };
    return isolation.readerAt(this.locks.forUpdateTs).getEntry(key, op);
  }

  /** Locks the keys of a batch. Throws what `checkNotStale` throws. */
  async lockToWrite(keys: readonly Uint8Array[], options: LockOptions, op: Backoffer): Promise<void> {
    await this.#lock(keys, options, false, op);
    for (let at = 0; at < keys.length; at += CHECKS_AT_ONCE) {
      await Promise.all(keys.slice(at, at + CHECKS_AT_ONCE).map((key) => this.checkNotStale(key, op)));
    }
  }

  /** Locks a key that must have no value. Throws KeyExists, and WriteConflict if serializable. */
  async lockAbsent(key: Uint8Array, options: LockOptions, op: Backoffer): Promise<void> {
    if (!this.locks.has(key)) {
      await this.#lock([key], options, true, op).catch(async (error: unknown) => {
        if (error instanceof KeyExistsError) await this.#checkInSnapshot(key, op);
        throw error;
      });
      return;
    }
    const [value] = await this.lock([key], { returnValues: true }, op);
    if (value !== undefined) throw new KeyExistsError(this.#deps.context.parts.mode.fromWire(key));
  }

  /**
   * Throws WriteConflict if the latest read of a locked key was from the snapshot, and the key has changed
   * since. A write that is computed from the old value would undo that change. See `defersConflict`.
   */
  async checkNotStale(key: Uint8Array, op: Backoffer): Promise<void> {
    const { context, defersConflict, isolation, own } = this.#deps;
    const { reads, snapshot } = isolation;
    const { forUpdateTs } = this.locks;
    if (this.#conflict || own.get(key) !== undefined || !reads?.mayBeStale(key)) return;
    // If the key was locked at start_ts, the store has already verified that there is no newer version.
    if (forUpdateTs !== snapshot.ts) {
      const { mode } = context.parts;
      const times = { earlier: isolation.readerAt(snapshot.ts), later: isolation.readerAt(forUpdateTs), mode };
      try {
        await checkKeys([key], times, op);
      } catch (error) {
        if (!(defersConflict && error instanceof WriteConflictError)) throw error;
        this.#conflict ??= error;
        return;
      }
    }
    this.#unchanged.set(mapKey(key), key);
  }

  /**
   * Throws WriteConflict if a serializable transaction has found a key that is not in its snapshot. The commit would
   * not notice: it checks nothing if nothing is locked, and the key may have been deleted again by then.
   */
  async #checkInSnapshot(key: Uint8Array, op: Backoffer): Promise<void> {
    const { context, isolation } = this.#deps;
    if (!isolation.isSerializable) return;
    const value = await isolation.readerAt(isolation.snapshot.ts).get(key, op);
    if (value === undefined) throw changed(key, undefined, context.parts.mode);
  }

  /** Locks those of `wanted` that are not locked yet. */
  async #lock(
    wanted: readonly Uint8Array[],
    options: GroupedOptions,
    mustBeAbsent: boolean,
    op: Backoffer,
  ): Promise<LockedValues> {
    const { own } = this.#deps;
    const distinct = new Map(wanted.map((key) => [mapKey(key), key]));
    const keys = [...distinct.values()].filter((key) => !this.locks.has(key));
    const values: LockedValues = keys.length === 0 ? new Map() : await this.#take(keys, options, mustBeAbsent, op);
    // This includes keys that a retry locked in advance: from now on they are part of the commit.
    for (const key of wanted) own.lock(key);
    return values;
  }

  #take(
    keys: readonly Uint8Array[],
    options: GroupedOptions,
    mustBeAbsent: boolean,
    op: Backoffer,
  ): Promise<LockedValues> {
    const { isolation, lockWaitMs } = this.#deps;
    const request = {
      keys,
      waitMs: Math.max(0, (options.lockWaitMs ?? lockWaitMs) - (options.waitedMs ?? 0)),
      returnValues: options.returnValues ?? false,
      mustBeAbsent,
      ahead: options.ahead,
      isPushable: !isolation.isSerializable,
      onExpiry: isolation.reads?.onExpiry,
    };
    return this.locks.lock(request, op);
  }

  /**
   * Returns the newest values of locked keys: own writes first, then `known` values from the responses to lock
   * requests, then reads.
   */
  async #newest(keys: readonly Uint8Array[], known: LockedValues, op: Backoffer): Promise<(Uint8Array | undefined)[]> {
    const { isolation, own } = this.#deps;
    const unknown = keys.filter((key) => !known.has(mapKey(key)) && own.get(key) === undefined);
    // No commit can change a locked key, but its value may have expired since it was locked. At the old for_update_ts,
    // `expire` or `increment` would restore a key that a get has already found gone.
    if (unknown.length > 0) await this.locks.renew(op);
    const read = await isolation.readerAt(this.locks.forUpdateTs).batchGet(unknown, op);
    return keys.map((key) => {
      const written = own.get(key);
      if (written !== undefined) return written.value;
      return known.get(mapKey(key)) ?? read.get(mapKey(key));
    });
  }
}
