/**
 * The pessimistic locks that a transaction holds, from the first until their release. They are taken on the newest
 * state (lock_pass.ts). A call that fails releases the locks that it took. Source: client-go
 * txnkv/transaction/pessimistic.go.
 */

import { assert } from "../../../base/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import type { Part } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { ClientError, closedError } from "../../errors.js";
import { RETRY_LOCK_TTL_MS, UNDO_WAIT_MS } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import { Heartbeat } from "../commit/heartbeat.js";
import type { TxnClientContext } from "../context.js";
import type { LockResolver } from "../lock/resolver.js";
import type { Place } from "../order/places.js";
import { type LockCall, type LockedValues, type LockOwner, LockPass, type LockRequest } from "./lock_pass.js";
import { LockRequests } from "./requests.js";

export class PessimisticLocks {
  readonly startTs: bigint;
  /** Returns the time since start_ts. */
  readonly elapsedMs: () => number;
  readonly #context: TxnClientContext;
  readonly #requests: LockRequests;
  readonly #owner: LockOwner;
  #releaseGc: (() => void) | undefined;
  /** By map key. */
  readonly #locked = new Map<string, Uint8Array>();
  /** The pass that is running, and its keys. */
  #pass: LockPass | undefined;
  #pending: readonly Uint8Array[] = [];
  /** The place of a retry among its client's retries with the same primary, until its locks are released. */
  #retryPlace: Place | undefined;
  #primary: Uint8Array | undefined;
  /** Runs from when the primary is locked. */
  #heartbeat: Heartbeat | undefined;
  #isEnded = false;

  /** PD has issued `startTs` `ageMs` ago. If the client dies, the locks expire within `ttlMs`. */
  constructor(startTs: bigint, context: TxnClientContext, resolver: LockResolver, ttlMs: number, ageMs = 0) {
    const requests = new LockRequests(startTs, context, ttlMs, ageMs);
    this.startTs = startTs;
    this.elapsedMs = requests.elapsedMs;
    this.#context = context;
    this.#requests = requests;
    this.#owner = {
      context,
      resolver,
      requests,
      ahead: new Map(),
      hasLocks: () => this.#heartbeat !== undefined,
      onResponse: (primary) => this.#onResponse(primary),
    };
  }

  /** For the locks that a commit takes by itself. The program has not asked for them, so they expire soon. */
  static ofCommit(startTs: bigint, ageMs: number, context: TxnClientContext, resolver: LockResolver): PessimisticLocks {
    const ttlMs = Math.min(RETRY_LOCK_TTL_MS, context.options.managedTtlMs);
    return new PessimisticLocks(startTs, context, resolver, ttlMs, ageMs);
  }

  /** The key whose lock decides whether the transaction is alive. */
  get primary(): Uint8Array | undefined {
    return this.#primary;
  }

  get forUpdateTs(): bigint {
    return this.#requests.forUpdateTs;
  }

  /** See LockRequests.expected. */
  get expected(): ReadonlyMap<string, bigint> | undefined {
    return this.#requests.expected;
  }

  /** Map keys of the keys that are locked. */
  get keys(): ReadonlySet<string> {
    return new Set(this.#locked.keys());
  }

  /**
   * Holds GC back for locks that are older than the transaction's snapshot. Stores refuse a start_ts that GC has
   * passed.
   */
  holdGcUntilRelease(): void {
    this.#releaseGc = this.#context.gcHold.add(this, this.startTs);
  }

  /** Waits in the client, behind its other retries with the same `primary`. After an error, call `release`. */
  async queueAsRetry(primary: Uint8Array, op: Backoffer): Promise<void> {
    this.#retryPlace = this.#context.retrying.enter(primary);
    if (this.#retryPlace.ready !== undefined) await op.join(this.#retryPlace.ready);
  }

  /** Whether every lock is on one of `keys`. */
  holdsOnly(keys: readonly Uint8Array[]): boolean {
    return this.keys.isSubsetOf(new Set(keys.map(mapKey)));
  }

  has(key: Uint8Array): boolean {
    return this.#locked.has(mapKey(key));
  }

  /** Advances for_update_ts to a new timestamp. */
  renew(op: Backoffer): Promise<void> {
    return this.#requests.renew(op);
  }

  /**
   * Takes the locks. Throws LockTimeout, Deadlock, KeyExists, TxnAborted; then none of the request's keys stays locked.
   * Only one call may run at a time.
   */
  async lock(request: LockRequest, op: Backoffer): Promise<LockedValues> {
    const call = this.#newCall(request, undefined, op);
    await this.#requests.outlastReleases(op);
    try {
      await this.#lockWithLease(call);
    } catch (error) {
      if (this.#primary === undefined) this.#stopHeartbeat();
      await this.#requests.releaseLater([...request.keys, ...this.#dropAhead()]);
      throw error;
    } finally {
      this.#pending = [];
    }
    return call.values;
  }

  /**
   * Takes the first locks of a transaction, and then a new for_update_ts, at which the transaction can read. Returns
   * the response to a direct read of `reads` at that timestamp, if a store has given one. Throws TxnAborted if a direct
   * call gets no response. After an error, call `release`.
   */
  async lockBeforeReading(request: LockRequest, reads: readonly Uint8Array[], op: Backoffer): Promise<Part> {
    assert(this.#primary === undefined, "the snapshot follows the first locks");
    const { read } = await this.#lockWithLease(this.#newCall(request, reads, op));
    if (read === undefined) await this.renew(op);
    return read;
  }

  /** Like `unlock`, for a transaction that has ended. */
  release(committed: readonly { readonly key: Uint8Array }[] = []): Promise<void> {
    this.#releaseGc?.();
    return this.unlock(committed);
  }

  /**
   * Ends all locking, and removes all locks except on the keys in `committed`. It waits up to UNDO_WAIT_MS for the
   * removal, because a commit that met one of the locks would conflict. A lock call in flight releases what it acquires
   * later, and throws.
   */
  async unlock(committed: readonly { readonly key: Uint8Array }[] = []): Promise<void> {
    this.#isEnded = true;
    this.#context.holders.remove(this);
    this.#pass?.leavePlace();
    this.#retryPlace?.leave();
    this.#stopHeartbeat();
    for (const { key } of committed) this.#locked.delete(mapKey(key));
    const keys = [...this.#locked.values(), ...this.#pending, ...this.#dropAhead()];
    this.#locked.clear();
    if (keys.length === 0) return;
    await this.#context.background.runAwhile("release locks", UNDO_WAIT_MS, () =>
      this.#requests.rollBack(keys, TS_MAX),
    );
  }

  #newCall(request: LockRequest, reads: readonly Uint8Array[] | undefined, op: Backoffer): LockCall {
    const [first] = request.keys;
    assert(first !== undefined, "a lock request names a key");
    const primary = this.#primary ?? request.primary ?? first;
    return { request, primary, values: new Map(), beganMs: this.elapsedMs(), reads, op };
  }

  /**
   * The holder of a later key may be waiting for an earlier one, where no detector sees it. So if one holder blocks the
   * call for `request.leaseMs`, the call releases its locks and waits for that key alone. It then takes the other keys
   * only if they are free, because a wait out of key order could deadlock. Otherwise it begins again with twice the
   * lease, unless that is fixed. It keeps its start_ts, and so its position in every queue. Returns the pass that has
   * taken all locks.
   */
  async #lockWithLease(call: LockCall): Promise<LockPass> {
    const { op, request } = call;
    const hadLocks = this.#primary !== undefined;
    const lock = async (keys: readonly Uint8Array[], leaseMs: number): Promise<LockPass> => {
      const pass = await this.#runPass(call, keys, leaseMs);
      if (pass.stoppedAt === undefined) return pass;
      if (hadLocks) throw pass.timeoutAt(pass.stoppedAt);
      await this.#unlockForNow(request.keys, op);
      return pass;
    };
    for (let leaseMs = request.leaseMs ?? Infinity; ; leaseMs *= request.isLeaseFixed ? 1 : 2) {
      let pass = await lock(request.keys, leaseMs);
      if (pass.stoppedAt !== undefined) {
        await lock([pass.stoppedAt], Infinity);
        pass = await lock(request.keys, 0);
      }
      if (pass.stoppedAt === undefined) return pass;
    }
  }

  async #runPass(call: LockCall, keys: readonly Uint8Array[], leaseMs: number): Promise<LockPass> {
    const { primary, request, values } = call;
    this.#checkNotEnded();
    const pass = new LockPass(this.#owner, call, leaseMs);
    [this.#pass, this.#pending] = [pass, keys];
    const name = mapKey(keys[0] as Uint8Array);
    const early = request.ahead && this.#owner.ahead.get(name);
    if (early === undefined) {
      const ahead = request.ahead?.filter((key) => mapKey(key) !== name && !this.has(key)) ?? [];
      await pass.run(keys, ahead);
    } else {
      this.#owner.ahead.delete(name);
      values.set(name, early.value);
    }
    this.#checkNotEnded();
    for (const key of keys) this.#locked.set(mapKey(key), key);
    [this.#primary, this.#pending] = [primary, []];
    return pass;
  }

  /** Releases all locks, which are on some of `keys`. Unlike after `unlock`, they can be taken again. */
  async #unlockForNow(keys: readonly Uint8Array[], op: Backoffer): Promise<void> {
    this.#retryPlace?.leave();
    this.#stopHeartbeat();
    await this.#requests.rollBack(keys, this.forUpdateTs, op);
    this.#locked.clear();
    // A repetition of the release may arrive late, and must not remove the new locks.
    await this.renew(op);
  }

  #onResponse(primary: Uint8Array | undefined): void {
    this.#checkNotEnded();
    if (primary === undefined || this.#heartbeat !== undefined) return;
    // Start the heartbeat now, because the call may wait for its other keys for longer than the primary's TTL.
    this.#heartbeat = new Heartbeat(this.#context, this.startTs, this.elapsedMs, this.#requests.ttlMs);
    this.#heartbeat.start(primary);
  }

  #dropAhead(): Uint8Array[] {
    const keys = Array.from(this.#owner.ahead.values(), ({ key }) => key);
    this.#owner.ahead.clear();
    return keys;
  }

  #checkNotEnded(): void {
    if (!this.#isEnded) return;
    if (this.#context.commits.isClosed) throw closedError();
    throw new ClientError("RUTILE:Client:TxnFinished", "the transaction has released its locks");
  }

  #stopHeartbeat(): void {
    this.#heartbeat?.stop();
    this.#heartbeat = undefined;
  }
}
