/**
 * One pass over some keys: it locks them in the given order, and waits for their holders. So calls that sort their keys
 * never deadlock each other.
 *
 * A request waits in a store for at most STORE_WAIT_MS. If each of N waiters then sent it again, the work would grow
 * with N², so all but the first few wait in the client (../order/places.ts). The deadlock detector does not see those
 * waiters, so this is only done for waits that cannot be part of a cycle.
 */

import { type kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import type { Part } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { STORE_WAIT_MS } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { LockTimeoutError, WriteConflictError } from "../errors.js";
import type { OnExpiry } from "../isolation/read_set.js";
import { errorOf, isInUse, locksOf } from "../key_error.js";
import type { LockResolver } from "../lock/resolver.js";
import type { LockView } from "../lock/view.js";
import type { Place } from "../order/places.js";
import type { LockKind, LockRequests, LockStep, LockTerms } from "./requests.js";

/** The keys to lock, and how. */
export interface LockRequest extends LockKind {
  /** Distinct keys that are not locked yet; the first becomes the primary if there is none. */
  readonly keys: readonly Uint8Array[];
  /**
   * The keys of the following calls, which have the same options. They may be locked ahead, together with a single key.
   */
  readonly ahead?: readonly Uint8Array[] | undefined;
  /** A primary other than the first key. While it has no lock, no heartbeat can prolong the others. */
  readonly primary?: Uint8Array | undefined;
  readonly waitMs: number;
  /** Whether `waitMs` counts anew for each holder of a key. */
  readonly isPerHolder?: boolean;
  /**
   * How long the transaction keeps its locks while one holder blocks a later key. Then it releases them and takes them
   * again. If it has locks from an earlier call, it cannot do that, and the call throws LockTimeout.
   */
  readonly leaseMs?: number | undefined;
  /** Whether the lease counts from the first lock, however many holders follow each other, and never grows. */
  readonly isLeaseFixed?: boolean | undefined;
  readonly onExpiry?: OnExpiry | undefined;
}

/** Newest values by map key, undefined for missing keys; empty unless `returnValues` was set. */
export type LockedValues = Map<string, Uint8Array | undefined>;

/** What all passes of a call share. */
export interface LockCall {
  readonly request: LockRequest;
  readonly primary: Uint8Array;
  readonly values: LockedValues;
  /** When the call began, measured by `elapsedMs`. */
  readonly beganMs: number;
  /** The keys to read at a new timestamp once all locks are held. */
  readonly reads: readonly Uint8Array[] | undefined;
  readonly op: Backoffer;
}

/** The transaction for which a pass locks. */
export interface LockOwner {
  readonly context: TxnClientContext;
  readonly resolver: LockResolver;
  readonly requests: LockRequests;
  /** By map key: the keys that were locked ahead, for a call that has not started yet. */
  readonly ahead: Map<string, { readonly key: Uint8Array; readonly value: Uint8Array | undefined }>;
  hasLocks(): boolean;
  /** Called after each response, with the primary if that has locked a key. Throws if the transaction has ended. */
  onResponse(primary: Uint8Array | undefined): void;
}

/** A response that took longer than this is assumed to have waited in the store's lock queue. */
const SERVER_WAITED_MS = 100;

export class LockPass {
  /** Set if it has stopped at this key because its lease was over. */
  stoppedAt: Uint8Array | undefined;
  /** The response to the call's reads. If it is missing, no store has taken the new timestamp. */
  read: Part;
  readonly #owner: LockOwner;
  readonly #call: LockCall;
  /** How long it may wait for one holder while its transaction has other locks. */
  readonly #leaseMs: number;
  /** Its place among this client's waiters for its first key, until the transaction holds a lock. */
  #place: Place | undefined;
  /** How long the next request may wait in a store: no longer than the remaining TTL of the lock that blocks it. */
  #storeWaitMs = STORE_WAIT_MS;
  /** The holders of that lock that were alive at the last check. */
  #liveTxns: readonly bigint[] = [];
  /** When it first met one of them, measured by `elapsedMs`. */
  #metMs = 0;
  /** When it got its first lock. */
  #lockedMs: number | undefined;

  constructor(owner: LockOwner, call: LockCall, leaseMs: number) {
    this.#owner = owner;
    this.#call = call;
    this.#leaseMs = leaseMs;
  }

  /** Locks `keys`, and those of `ahead` that the same requests can take. */
  async run(keys: readonly Uint8Array[], ahead: readonly Uint8Array[]): Promise<void> {
    const { context, hasLocks } = this.#owner;
    // Nobody waits for a transaction that holds no lock, so its wait cannot be part of a deadlock.
    this.#place = hasLocks() ? undefined : context.locking.enter(keys[0] as Uint8Array);
    try {
      await this.#lockInOrder([...keys, ...ahead], ahead.length);
    } finally {
      this.leavePlace();
    }
  }

  leavePlace(): void {
    this.#place?.leave();
  }

  /** Returns the error for a wait that has ended at `key`. */
  timeoutAt(key: Uint8Array): LockTimeoutError {
    const userKey = this.#owner.context.parts.mode.fromWire(key);
    return new LockTimeoutError(userKey, this.#liveTxns[0] as bigint, this.#elapsedMs - this.#call.beganMs);
  }

  /**
   * The primary is the first key, so it is locked before all others. Other clients check it to learn whether a lock is
   * valid.
   */
  async #lockInOrder(all: readonly Uint8Array[], aheadCount: number): Promise<void> {
    const [owner, { primary, request, values }] = [this.#owner, this.#call];
    for (let left = all; left.length > aheadCount && !this.stoppedAt;) {
      const sentMs = this.#elapsedMs;
      const step = await this.#send(left, aheadCount);
      if (step === undefined) continue;
      const { count, response } = step;
      this.read = step.read;
      const locked = left.slice(0, count);
      if (request.returnValues) takeValues(locked, response, values);
      const early = locked.slice(left.length - aheadCount);
      for (const key of early) owner.ahead.set(mapKey(key), { key, value: values.get(mapKey(key)) });
      if (count > 0) {
        this.leavePlace();
        this.#lockedMs ??= this.#elapsedMs;
      }
      owner.onResponse(count > 0 ? primary : undefined);
      if (await this.#hasExpired(response)) {
        // A value has expired meanwhile. Discard the values that were read ahead; their own calls read them again.
        for (const key of early) owner.ahead.delete(mapKey(key));
        continue;
      }
      left = left.slice(count);
      const metBefore = this.#liveTxns;
      this.#storeWaitMs = STORE_WAIT_MS;
      this.#liveTxns = [];
      // An error on a key that was only locked ahead is ignored here. That key's own call will get it.
      if (response.errors.length === 0 || left.length <= aheadCount) continue;
      await this.#onErrors(response.errors, metBefore, this.#elapsedMs - sentMs >= SERVER_WAITED_MS);
      await this.#awaitPlace();
    }
  }

  async #send(left: readonly Uint8Array[], aheadCount: number): Promise<LockStep | undefined> {
    const [{ requests }, { op, reads }] = [this.#owner, this.#call];
    const byRegion = (keys: readonly Uint8Array[]): LockTerms => {
      // Leave the place to the next waiter: this request may wait for a later key while the first key is free.
      if (keys.length > 1) this.leavePlace();
      return this.#terms();
    };
    return (
      (await requests.sendDirect(left, () => this.#terms(), reads, op)) ??
      requests.sendByRegion(left.slice(0, left.length - aheadCount), byRegion, op)
    );
  }

  #terms(): LockTerms {
    const { op, primary, request } = this.#call;
    const waitMs = Math.min(this.#leftMs, op.leftMs(), this.#storeWaitMs, this.#presentLeaseMs);
    return { kind: request, primary, isFirstLock: !this.#owner.hasLocks(), waitMs, liveTxns: this.#liveTxns };
  }

  /**
   * Waits for the call's turn in the client. When its lock wait ends, it sends one more request, to learn who holds the
   * lock.
   */
  async #awaitPlace(): Promise<void> {
    const place = this.#place;
    if (place?.ready === undefined) return;
    const cancel = this.#owner.context.parts.time.after(this.#leftMs, place.leave);
    await this.#call.op.join(place.ready).finally(cancel);
    this.#owner.onResponse(undefined);
  }

  /**
   * Returns whether a value in the response has expired by now. A lock reads the newest state, which for such a value
   * depends on the current time.
   */
  async #hasExpired({ errors, firstExpiresTs }: kvrpcpb.PessimisticLockResponse): Promise<boolean> {
    const [{ requests }, { op, request }] = [this.#owner, this.#call];
    const expiresTs = toBigInt(errors[0]?.alreadyExist?.expiresTs ?? firstExpiresTs);
    if (expiresTs === 0n) return false;
    await requests.renew(op);
    if (expiresTs > requests.forUpdateTs) request.onExpiry?.(request.keys[0] as Uint8Array, expiresTs);
    return expiresTs <= requests.forUpdateTs;
  }

  /** Prepares another request after a conflict or another transaction's lock. Throws all other errors. */
  async #onErrors(
    errors: readonly kvrpcpb.KeyError[],
    metBefore: readonly bigint[],
    hasWaited: boolean,
  ): Promise<void> {
    const [{ context, requests, resolver }, { op }] = [this.#owner, this.#call];
    const { mode } = context.parts;
    const conflict = errors.find((error) => error.conflict !== null || error.deadlock !== null);
    if (conflict !== undefined) {
      const error = errorOf(conflict, requests.startTs, mode);
      if (!(error instanceof WriteConflictError)) throw error;
      // The key was written after for_update_ts, or its wait has ended without the lock.
      op.note(error.message);
      if (isInUse(conflict)) this.#meet(mode.toWire(error.key), [error.conflictTs], metBefore);
      return requests.renew(op);
    }
    const locks = locksOf(errors, requests.startTs, mode);
    const [first] = locks as [LockView];
    // On a hot key, each holder has ended by the time that it is checked, so a call that cannot queue would never end.
    if (this.#presentLeaseMs === 0) {
      this.stoppedAt = first.key;
      return;
    }
    const live = await resolver.liveAmong(locks, op);
    if (live.size === 0) return;
    this.#meet(first.key, [...live.keys()], metBefore);
    if (this.stoppedAt) return;
    const [livesMs, reason] = [Math.min(...live.values()), `locked by transaction ${first.startTs}`];
    this.#storeWaitMs = Math.min(STORE_WAIT_MS, Math.max(livesMs, SERVER_WAITED_MS));
    // A request that waited in the store's queue is sent again at once, because the store wakes it when the lock is
    // free. So is a request that the store may have rejected only because a holder seemed dead.
    if (hasWaited || this.#liveTxns.some((ts) => !metBefore.includes(ts))) op.note(reason);
    else await op.wait("txnLockFast", reason, 0, Math.min(livesMs, this.#leftMs));
  }

  /** Notes who blocks the pass at `key`, and stops it if that has lasted for its lease. Throws LockTimeout. */
  #meet(key: Uint8Array, holders: readonly bigint[], metBefore: readonly bigint[]): void {
    this.#liveTxns = holders;
    if (!holders.some((ts) => metBefore.includes(ts))) this.#metMs = this.#elapsedMs;
    if (this.#leftMs <= 0) throw this.timeoutAt(key);
    const usedMs = this.#call.request.isLeaseFixed ? 0 : this.#elapsedMs - this.#metMs;
    if (usedMs >= this.#presentLeaseMs) this.stoppedAt = key;
  }

  get #elapsedMs(): number {
    return this.#owner.requests.elapsedMs();
  }

  /** What is left of the call's lock wait. */
  get #leftMs(): number {
    const { beganMs, request } = this.#call;
    const sinceMs = request.isPerHolder ? Math.max(beganMs, this.#metMs) : beganMs;
    return Math.max(0, request.waitMs - (this.#elapsedMs - sinceMs));
  }

  /** Nobody waits for a transaction that holds no lock, so it needs no lease. */
  get #presentLeaseMs(): number {
    if (!this.#owner.hasLocks()) return Infinity;
    if (!this.#call.request.isLeaseFixed || this.#lockedMs === undefined) return this.#leaseMs;
    return Math.max(0, this.#leaseMs - (this.#elapsedMs - this.#lockedMs));
  }
}

function takeValues(
  keys: readonly Uint8Array[],
  { notFounds, values }: kvrpcpb.PessimisticLockResponse,
  found: LockedValues,
): void {
  for (const [i, key] of keys.entries()) {
    const isMissing = notFounds[i] === true || values[i] === undefined;
    found.set(mapKey(key), isMissing ? undefined : new Uint8Array(values[i] as Uint8Array));
  }
}
