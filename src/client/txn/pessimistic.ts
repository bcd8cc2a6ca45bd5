/**
 * The pessimistic locks of a transaction. They are taken on the newest state, and the store queues requests for keys
 * that are already locked. A call that fails releases the locks that it took. Source: client-go
 * txnkv/transaction/pessimistic.go.
 *
 * The keys of a call are locked in the given order, so calls that sort them never deadlock each other. A direct call
 * locks fairly: it takes each key as soon as that key is granted (tikv#13298). A request by Region takes all its keys
 * or none, and must be sent again after each wait.
 *
 * A request waits in a store for at most STORE_WAIT_MS. If each of N waiters then sent it again, the work would grow
 * with N², so all but the first few wait in the client (order/places.ts). The deadlock detector does not see those
 * waiters, so this is only done for waits that cannot be part of a cycle.
 */

import { assert, keyInRange } from "../../base/index.js";
import { TS_MAX, tsPhysical } from "../../format/codec/index.js";
import { fromBigInt, fromMs, kvrpcpb, toBigInt } from "../../format/pb/index.js";
import {
  DIRECT,
  HOLD_PATIENCE_MS,
  LOCKED_KEYS_MAX,
  lockResponseOf,
  type Part,
  packLockRead,
} from "../../rpc/link/index.js";
import { mapKey } from "../arguments.js";
import { ClientError } from "../errors.js";
import { RETRY_LOCK_TTL_MS, STORE_WAIT_MS, TXN_BATCH_BYTES_MAX, UNDO_WAIT_MS } from "../options/txn.js";
import type { Backoffer } from "../region/backoff.js";
import { RELOAD } from "../region/request.js";
import { Heartbeat } from "./commit/heartbeat.js";
import type { TxnClientContext } from "./context.js";
import { noteFailure } from "./direct/calls.js";
import { withContext } from "./direct/prewrite_bytes.js";
import { hasDirectCalls, leadingPart } from "./direct/routes.js";
import { LockTimeoutError, TxnAbortedError, WriteConflictError } from "./errors.js";
import type { OnExpiry } from "./isolation/read_set.js";
import { errorOf, isInUse, isLongHold, locksOf } from "./key_error.js";
import { rollbackPessimistic } from "./lock/pessimistic_rollback.js";
import type { LockResolver } from "./lock/resolver.js";
import type { LockView } from "./lock/view.js";
import type { Place } from "./order/places.js";
import { AttemptHold, type HoldRound } from "./retry/range_holds.js";

/** The keys to lock, and how. */
export interface LockRequest {
  /** Distinct keys that are not locked yet; the first becomes the primary if there is none. */
  readonly keys: readonly Uint8Array[];
  /**
   * The keys of the following calls, which have the same options. They may be locked ahead, together with a single key.
   */
  readonly ahead?: readonly Uint8Array[] | undefined;
  /** A primary other than the first key. While it has no lock, no heartbeat can prolong the others. */
  readonly primary?: Uint8Array | undefined;
  readonly waitMs: number;
  /** Whether `waitMs` counts anew for each holder of a key, and from the end of a range's hold. */
  readonly isPerHolder?: boolean;
  /**
   * How long the transaction keeps its locks while one holder blocks a later key. Then it releases them and takes them
   * again. If it has locks from an earlier call, it cannot do that, and the call throws LockTimeout.
   */
  readonly leaseMs?: number | undefined;
  /** Only with `leaseMs`: a much shorter lease for the first try, which the stores measure. */
  readonly firstLeaseMs?: number | undefined;
  /** Only with `leaseMs`: one of `keys` that is known to be taken. The call first waits for that key alone. */
  readonly awaited?: Uint8Array | undefined;
  readonly returnValues?: boolean;
  readonly mustBeAbsent?: boolean;
  /** Whether readers may push the commit above their timestamps; a prewrite inherits that from the lock. */
  readonly isPushable?: boolean;
  readonly onExpiry?: OnExpiry | undefined;
}

/** Newest values by map key, undefined for missing keys; empty unless `returnValues` was set. */
export type LockedValues = Map<string, Uint8Array | undefined>;

/** A request in flight. */
interface Call {
  readonly request: LockRequest;
  readonly primary: Uint8Array;
  readonly values: LockedValues;
  /** When the call began, measured by `elapsedMs`. */
  readonly beganMs: number;
  /** How long the next request may wait in a store: no longer than the remaining TTL of the lock that blocks it. */
  storeWaitMs: number;
  /** The holders of that lock that were alive at the last check. */
  liveTxns: readonly bigint[];
  /** The keys to read at a new timestamp once all locks are held. */
  readonly reads?: readonly Uint8Array[];
  /** The response to that read. If it is missing, no store has taken the new timestamp. */
  read?: Part;
  /** Whether a direct call got neither a response nor an error from its store. */
  isUnanswered?: boolean;
  /** How long it may wait for one holder while its transaction has other locks. */
  readonly leaseMs: number;
  /** When it first met one of `liveTxns`, measured by `elapsedMs`. */
  metMs: number;
  /** Set if it has stopped at this key because `leaseMs` was over. */
  awaited?: Uint8Array;
  /** Whether its last request has ended at a held range. */
  isHeld?: boolean;
}

/** The response to one request. */
interface Step {
  /** How many keys the request has locked, counted from its first key. */
  readonly count: number;
  readonly response: kvrpcpb.PessimisticLockResponse;
}

/** A response that took longer than this is assumed to have waited in the store's lock queue. */
const SERVER_WAITED_MS = 100;
/**
 * How long a call that can give its other locks back waits for a held range with them, and how often it does so.
 * Several ranges may never be free at once.
 */
const GIVE_BACK = { afterMs: 25, times: 2 };
/** Longer than any hold. */
const PATIENT_MS = 2 ** 30;
/** wait_timeout of a request that does not wait. */
const NO_WAIT = -1;

export class PessimisticLocks {
  readonly startTs: bigint;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #ttlMs: number;
  readonly #beganMs: number;
  #releaseGc: (() => void) | undefined;
  /** This map and the next two are keyed by mapKey(). */
  readonly #locked = new Map<string, Uint8Array>();
  /** Keys that may have a shared lock. They are not part of the commit. */
  readonly #shared = new Map<string, Uint8Array>();
  /** Keys that were locked ahead, for a call that has not started yet. */
  readonly #ahead = new Map<string, { readonly key: Uint8Array; readonly value: Uint8Array | undefined }>();
  /** The keys of the call that is running. */
  #pending: readonly Uint8Array[] = [];
  /** The call's place among this client's waiters for its first key, until the transaction holds a lock. */
  #place: Place | undefined;
  /** The place of a retry among its client's retries with the same primary, until its locks are released. */
  #retryPlace: Place | undefined;
  #primary: Uint8Array | undefined;
  /** Runs from when the primary is locked. */
  #heartbeat: Heartbeat | undefined;
  /** At least the for_update_ts of every lock: commits up to it have been seen. */
  #forUpdateTs: bigint;
  /** Whether locks up to for_update_ts are being released: new locks need a newer for_update_ts. */
  #isReleasing = false;
  #expected: Map<string, bigint> | undefined;
  /** Resolves when the locks that abandoned direct calls may have taken are released. */
  #abandoned: Promise<unknown> | undefined;
  #hold: AttemptHold | undefined;
  /** How often it has given its locks back at a held range. */
  #givenBack = 0;
  /** How long its earlier calls have taken. Those who wait for its locks may have waited as long. */
  #waitedMs = 0;
  #isEnded = false;

  /** PD has issued `startTs` `ageMs` ago. If the client dies, the locks expire within `ttlMs`. */
  constructor(startTs: bigint, context: TxnClientContext, resolver: LockResolver, ttlMs: number, ageMs = 0) {
    this.startTs = startTs;
    this.#context = context;
    this.#resolver = resolver;
    this.#ttlMs = ttlMs;
    this.#beganMs = context.parts.time.nowMs() - ageMs;
    this.#forUpdateTs = startTs;
  }

  /** For the locks that a commit takes by itself. The program has not asked for them, so they expire soon. */
  static ofCommit(startTs: bigint, ageMs: number, context: TxnClientContext, resolver: LockResolver): PessimisticLocks {
    const ttlMs = Math.min(RETRY_LOCK_TTL_MS, context.options.managedTtlMs);
    return new PessimisticLocks(startTs, context, resolver, ttlMs, ageMs);
  }

  /** Returns the time since start_ts, from which the TTL of a lock counts. */
  readonly elapsedMs = (): number => this.#context.parts.time.nowMs() - this.#beganMs;

  /** The key whose lock decides whether the transaction is alive. */
  get primary(): Uint8Array | undefined {
    return this.#primary;
  }

  get forUpdateTs(): bigint {
    return this.#forUpdateTs;
  }

  /**
   * The for_update_ts that each lock must have at the prewrite, by map key. It is tracked once a direct call has got no
   * response: if that call arrives after a lock was lost, it takes the lock again over a newer version, and only the
   * different for_update_ts reveals this.
   */
  get expected(): ReadonlyMap<string, bigint> | undefined {
    return this.#expected;
  }

  /** Map keys of the keys that are locked exclusively. */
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

  /** Whether every lock is an exclusive lock on one of `keys`. */
  holdsOnly(keys: readonly Uint8Array[]): boolean {
    const names = new Set(keys.map(mapKey));
    return this.#shared.size === 0 && [...this.#locked.keys()].every((name) => names.has(name));
  }

  has(key: Uint8Array): boolean {
    return this.#locked.has(mapKey(key));
  }

  shares(key: Uint8Array): boolean {
    return this.#shared.size > 0 && this.#shared.has(mapKey(key));
  }

  /**
   * Takes the locks. Throws LockTimeout, Deadlock, KeyExists, TxnAborted; then none of the
   * request's keys stays locked. Only one call may run at a time.
   */
  async lock(request: LockRequest, op: Backoffer): Promise<LockedValues> {
    const call = this.#newCall(request);
    if (this.#abandoned !== undefined) await op.join(this.#abandoned);
    this.#abandoned = undefined;
    if (this.#isReleasing) await this.renew(op);
    await this.unshare(request.keys, op);
    try {
      await this.#lockWithLease(call, op);
    } catch (error) {
      // The release may arrive after a later request for the same key, and must not remove that one's lock.
      this.#isReleasing = true;
      if (this.#primary === undefined) this.#stopHeartbeat();
      const keys = [...request.keys, ...this.#dropAhead()];
      await this.#context.background.run("release locks", () => this.#rollBack(keys, this.#forUpdateTs));
      throw error;
    } finally {
      this.#pending = [];
      this.#waitedMs += this.elapsedMs() - call.beganMs;
    }
    return call.values;
  }

  /**
   * Takes the first locks of a transaction, and then a new for_update_ts, at which the transaction can read. Those of
   * `request.keys` that are in `shared` get shared locks where a store offers them, and otherwise none. Returns the
   * response to a direct read of `reads` at that timestamp, if a store has given one. Throws TxnAborted if a
   * direct call gets no response. After an error, call `release`.
   */
  async lockBeforeReading(
    request: LockRequest,
    shared: readonly Uint8Array[],
    reads: readonly Uint8Array[],
    op: Backoffer,
  ): Promise<Part> {
    assert(this.#primary === undefined, "the snapshot follows the first locks");
    for (const key of shared) this.#shared.set(mapKey(key), key);
    const first = this.#newCall(request);
    assert(!this.shares(first.primary), "a key that is shared is no transaction's primary");
    const { read } = await this.#lockWithLease({ ...first, reads }, op);
    if (read === undefined) await this.renew(op);
    return read;
  }

  /**
   * The holder of a later key may be waiting for an earlier one, where no detector sees it. So if one holder blocks the
   * call for `request.leaseMs`, the call releases its locks and waits for that key alone. It then takes the other keys
   * only if they are free, because a wait out of key order could deadlock. Otherwise it begins again with twice the
   * lease. It keeps its start_ts, and so its position in every queue. A held range ends the lease at once, because it
   * would otherwise delay the writers of the other keys too. Returns the call that has taken all locks.
   */
  async #lockWithLease(first: Call, op: Backoffer): Promise<Call> {
    const { request } = first;
    const hadLocks = this.#primary !== undefined;
    const lock = async (keys: readonly Uint8Array[], leaseMs: number, firstLeaseMs?: number): Promise<Call> => {
      const call: Call = { ...first, request: { ...request, keys, firstLeaseMs }, leaseMs };
      await this.#lockAll(call, op);
      this.#pending = [];
      if (call.awaited === undefined) return call;
      if (hadLocks) throw this.#timeoutAt(call.awaited, call.liveTxns[0] as bigint, call);
      await this.#giveBack(request.keys, op);
      return call;
    };
    for (let { awaited, firstLeaseMs, leaseMs = Infinity } = request; ; awaited = firstLeaseMs = undefined) {
      let call = awaited ? { ...first, awaited } : await lock(request.keys, leaseMs, firstLeaseMs);
      if (call.awaited !== undefined) {
        await lock([call.awaited], Infinity);
        call = await lock(request.keys, 0);
      }
      if (call.awaited === undefined) return call;
      if (firstLeaseMs === undefined) leaseMs *= 2;
    }
  }

  /** Releases all locks, which are on some of `keys`. Unlike after `unlock`, they can be taken again. */
  async #giveBack(keys: readonly Uint8Array[], op: Backoffer): Promise<void> {
    this.#retryPlace?.leave();
    this.#stopHeartbeat();
    await rollbackPessimistic(this.#context, keys, this.startTs, this.#forUpdateTs, op);
    this.#locked.clear();
    // A repetition of the release may arrive late, and must not remove the new locks.
    await this.renew(op);
  }

  /** Keeps writers out of ranges until the locks are released. Call it after them, and `release` if it throws. */
  async hold(round: HoldRound, op: Backoffer): Promise<AttemptHold> {
    const hold = new AttemptHold(this.startTs, round, this.#context);
    this.#hold = hold;
    await hold.begin(op);
    await this.renew(op);
    return hold;
  }

  readonly endHold = (): void => {
    const hold = this.#hold;
    if (hold !== undefined) void this.#context.background.run("end a hold", () => hold.end());
    this.#hold = undefined;
  };

  /** Releases the shared locks among `keys`. A store does not let the holder of a shared lock upgrade it. */
  unshare(keys: readonly Uint8Array[], op: Backoffer): Promise<void> | undefined {
    const held = keys.filter((key) => this.shares(key));
    if (held.length === 0) return undefined;
    return rollbackPessimistic(this.#context, held, this.startTs, this.#forUpdateTs, op).then(() => {
      for (const key of held) this.#shared.delete(mapKey(key));
      return this.renew(op);
    });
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
    this.#place?.leave();
    this.#retryPlace?.leave();
    this.#stopHeartbeat();
    this.endHold();
    for (const { key } of committed) this.#locked.delete(mapKey(key));
    const pending = this.#pending.filter((key) => !this.shares(key));
    const keys = [...this.#locked.values(), ...this.#shared.values(), ...pending, ...this.#dropAhead()];
    this.#locked.clear();
    this.#pending = [];
    if (keys.length === 0) return;
    await this.#context.background.runAwhile("release locks", UNDO_WAIT_MS, async () => {
      await this.#rollBack(keys, TS_MAX);
      // Not before: a store refuses a prewrite over a shared lock of its own transaction, so `unshare` must know them.
      this.#shared.clear();
    });
  }

  #newCall(request: LockRequest): Call {
    const [first] = request.keys;
    assert(first !== undefined, "a lock request names a key");
    const primary = this.#primary ?? request.primary ?? first;
    return {
      request,
      primary,
      values: new Map(),
      beganMs: this.elapsedMs(),
      storeWaitMs: STORE_WAIT_MS,
      liveTxns: [],
      leaseMs: Infinity,
      metMs: 0,
    };
  }

  #dropAhead(): Uint8Array[] {
    const keys = Array.from(this.#ahead.values(), ({ key }) => key);
    this.#ahead.clear();
    return keys;
  }

  async #lockAll(call: Call, op: Backoffer): Promise<void> {
    const { primary, request, values } = call;
    this.#checkNotEnded();
    this.#pending = request.keys;
    const first = request.keys[0] as Uint8Array;
    const name = mapKey(first);
    const early = request.ahead && this.#ahead.get(name);
    if (early === undefined) {
      // Nobody waits for a transaction that holds no lock, so its wait cannot be part of a deadlock.
      this.#place = this.#heartbeat === undefined ? this.#context.locking.enter(first) : undefined;
      try {
        await this.#lockInOrder(call, op);
      } finally {
        this.#place?.leave();
      }
    } else {
      this.#ahead.delete(name);
      values.set(name, early.value);
    }
    this.#checkNotEnded();
    for (const key of request.keys) if (!this.shares(key)) this.#locked.set(mapKey(key), key);
    this.#primary = primary;
  }

  /**
   * The primary is the first key, so it is locked before all others. Other clients check it to learn whether a lock is
   * valid.
   */
  async #lockInOrder(call: Call, op: Backoffer): Promise<void> {
    const { primary, request, values } = call;
    const own = new Set(request.keys.map(mapKey));
    const isAhead = (key: Uint8Array): boolean => !own.has(mapKey(key));
    const ahead = request.ahead?.filter((key) => isAhead(key) && !this.has(key) && !this.shares(key)) ?? [];
    for (let left = [...request.keys, ...ahead]; left.length > ahead.length && !call.awaited;) {
      const sentMs = this.elapsedMs();
      let step = await this.#sendDirect(call, left, op);
      // Under this start_ts, only requests by Region are safe now (see `expected`), and a distant client never wins
      // those. A transaction that has read nothing can queue again under a new start_ts instead.
      if (call.isUnanswered && call.reads !== undefined)
        throw new TxnAbortedError(this.startTs, "its request for a lock got no response");
      if (step === undefined && this.shares(left[0] as Uint8Array)) {
        left = left.filter((key) => !this.shares(key));
        continue;
      }
      step ??= await this.#sendByRegion(call, left.slice(0, left.length - ahead.length), op);
      if (step === undefined) continue;
      const { count, response } = step;
      const locked = left.slice(0, count);
      if (request.returnValues) takeValues(locked, response, values);
      const early = ahead.length > 0 ? locked.filter(isAhead) : [];
      for (const key of early) this.#ahead.set(mapKey(key), { key, value: values.get(mapKey(key)) });
      this.#checkNotEnded();
      if (count > 0 && this.#heartbeat === undefined) {
        this.#place?.leave();
        // Start the heartbeat now, because the call may wait for its other keys for longer than the primary's TTL.
        this.#heartbeat = new Heartbeat(this.#context, this.startTs, this.elapsedMs, this.#ttlMs);
        this.#heartbeat.start(primary);
      }
      if (await this.#hasExpired(response, call, op)) {
        // A value has expired meanwhile. Discard the values that were read ahead; their own calls read them again.
        for (const key of early) this.#ahead.delete(mapKey(key));
        continue;
      }
      left = left.slice(count);
      const { liveTxns } = call;
      call.storeWaitMs = STORE_WAIT_MS;
      call.liveTxns = [];
      call.isHeld = false;
      // An error on a key that was only locked ahead is ignored here. That key's own call will get it.
      if (response.errors.length === 0 || left.length <= ahead.length) continue;
      // A reader must not wait for a hold, nor be ahead of the writers that do. So it goes on without its shared lock.
      if (response.errors.some(isLongHold) && this.shares(left[0] as Uint8Array)) left = left.slice(1);
      else {
        await this.#onErrors(
          response.errors,
          call,
          { hasWaited: this.elapsedMs() - sentMs >= SERVER_WAITED_MS, liveTxns },
          op,
        );
        await this.#awaitPlace(call, op);
      }
    }
  }

  /**
   * Waits for the call's turn in the client. When its lock wait ends, it sends one more request, to learn who holds the
   * lock. It also sends one when its patience ends, in case that must end a hold.
   */
  async #awaitPlace(call: Call, op: Backoffer): Promise<void> {
    const place = this.#place;
    if (place?.ready === undefined) return;
    const [leftMs, patienceMs] = [this.#leftMs(call), this.#patienceMs(call)];
    const impatient = Promise.withResolvers<void>();
    const { time } = this.#context.parts;
    const asksEarly = patienceMs > 1 && patienceMs < leftMs;
    const cancel = asksEarly ? time.after(patienceMs, impatient.resolve) : time.after(leftMs, place.leave);
    await op.join(Promise.race([place.ready, impatient.promise])).finally(cancel);
    this.#checkNotEnded();
  }

  /** Locks as many of the first keys as fit into one request. Returns undefined if their Region has changed. */
  async #sendByRegion(call: Call, left: readonly Uint8Array[], op: Backoffer): Promise<Step | undefined> {
    const { locator, sender } = this.#context.parts;
    const region = await locator.locate(left[0] as Uint8Array, op);
    const keys: Uint8Array[] = [];
    let bytes = 0;
    for (const key of left) {
      if (bytes >= TXN_BATCH_BYTES_MAX || this.shares(key) || !keyInRange(key, region.startKey, region.endKey)) break;
      bytes += key.length;
      keys.push(key);
    }
    // Leave the place to the next waiter: this request may wait for a later key while the first key is free.
    if (keys.length > 1) this.#place?.leave();
    const forUpdateTs = this.#forUpdateTs;
    const body = this.#body(call, keys, this.#waitMs(call, op));
    const response = await sender.send(region, "PessimisticLock", body, op);
    if (response === RELOAD) return undefined;
    if (response.errors.length > 0) return { count: 0, response };
    for (const key of keys) this.#expected?.set(mapKey(key), forUpdateTs);
    return { count: keys.length, response };
  }

  /**
   * Locks as many of the first keys as one store leads. Returns undefined if the call was not sent, was declined or
   * failed.
   */
  async #sendDirect(call: Call, left: readonly Uint8Array[], op: Backoffer): Promise<Step | undefined> {
    const context = this.#context;
    const { locator, sender } = context.parts;
    if (this.#expected !== undefined || !hasDirectCalls(context)) return undefined;
    const wanted = left.slice(0, LOCKED_KEYS_MAX);
    const part =
      leadingPart(context, wanted) ??
      (await locator.locate(left[0] as Uint8Array, op).then(() => leadingPart(context, wanted)));
    if (part === undefined) return undefined;
    const { route } = part;
    const keys = wanted.slice(0, part.count);
    op.check();
    const waitMs = this.#waitMs(call, op);
    const body = kvrpcpb.PessimisticLockRequest.encode(this.#body(call, keys, waitMs)).finish();
    const lock = withContext(route, body);
    const reads = keys.length === left.length ? call.reads : undefined;
    const [path, request] = reads ? [DIRECT.lockRead, packLockRead({ lock, reads })] : [DIRECT.lock, lock];
    // The store takes the locks even if the caller stops waiting. So if the caller may time out or abort, the request
    // gets its own deadline, and its locks are released afterwards.
    const mayGiveUp = op.signal !== undefined || op.leftMs() <= 2 * waitMs;
    const sent = sender
      .sendDirect(route, path, request, keys[0] as Uint8Array, mayGiveUp ? context.backgroundOp() : op)
      .then((reply) => {
        if (!reply.ok && reply.error.sent) {
          this.#expected ??= new Map();
          // A store would fail in the same way again, and only a request by Region reports its error.
          call.isUnanswered = reply.error.kind !== "protocol";
        }
        return reply.ok ? lockResponseOf(reply.value) : noteFailure(op, route, reply.error);
      });
    try {
      const result = await (mayGiveUp ? op.join(sent) : sent);
      if (this.#expected !== undefined || result?.forUpdateTs === 0n) await this.renew(op);
      if (result === undefined) return undefined;
      if (result.forUpdateTs && result.forUpdateTs >= this.#forUpdateTs) {
        this.#forUpdateTs = result.forUpdateTs;
        context.onTimestamp(result.forUpdateTs);
        call.read = result.read;
      }
      const response = kvrpcpb.PessimisticLockResponse.decode(result.response);
      return { count: response.notFounds.length, response };
    } catch (error) {
      // A lock that was taken over a newer version has that version as its for_update_ts, so the release needs a new
      // timestamp.
      const released = sent.then(async () => this.#rollBack(keys, await context.timestamp(context.backgroundOp())));
      // Assertions: the background task logs the errors of `released`.
      this.#abandoned = Promise.allSettled([this.#abandoned, released]);
      await context.background.run("release locks", () => released);
      throw error;
    }
  }

  /**
   * Returns whether a value in the response has expired by now. A lock reads the newest state, which for such a value
   * depends on the current time.
   */
  async #hasExpired(response: kvrpcpb.PessimisticLockResponse, { request }: Call, op: Backoffer): Promise<boolean> {
    const expiresTs = firstExpiryIn(response);
    if (expiresTs === 0n) return false;
    await this.renew(op);
    if (expiresTs > this.#forUpdateTs) request.onExpiry?.(request.keys[0] as Uint8Array, expiresTs);
    return expiresTs <= this.#forUpdateTs;
  }

  #leftMs({ beganMs, metMs, request }: Call): number {
    const sinceMs = request.isPerHolder ? Math.max(beganMs, metMs) : beganMs;
    return Math.max(0, request.waitMs - (this.elapsedMs() - sinceMs));
  }

  #waitMs(call: Call, op: Backoffer): number {
    return Math.min(this.#leftMs(call), op.leftMs(), call.storeWaitMs, this.#leaseMs(call));
  }

  /** Nobody waits for a transaction that holds no lock, so it needs no lease. */
  #leaseMs({ leaseMs }: Call): number {
    return this.#heartbeat === undefined ? Infinity : leaseMs;
  }

  /** Whether the call waits for a held range without other locks. Those that the program has asked for must stay. */
  #waitsAlone({ reads, request }: Call): boolean {
    const isUnasked = reads !== undefined || request.leaseMs !== undefined;
    return isUnasked && (request.keys.length === 1 || this.#givenBack < GIVE_BACK.times);
  }

  /** Returns how long holds may still keep the call waiting. */
  #patienceMs(call: Call): number {
    if (this.#waitsAlone(call)) return PATIENT_MS;
    return Math.max(1, HOLD_PATIENCE_MS - this.#waitedMs - (this.elapsedMs() - call.beganMs));
  }

  #body(call: Call, keys: readonly Uint8Array[], waitMs: number): kvrpcpb.IPessimisticLockRequest {
    const { NotExist, None } = kvrpcpb.Assertion;
    const { PessimisticLock, SharedPessimisticLock } = kvrpcpb.Op;
    const { isHeld, liveTxns, primary, request } = call;
    const assertion = request.mustBeAbsent ? NotExist : None;
    return {
      mutations: keys.map((key) => ({
        op: this.shares(key) ? SharedPessimisticLock : PessimisticLock,
        key,
        assertion,
      })),
      primaryLock: primary,
      startVersion: fromBigInt(this.startTs),
      lockTtl: fromMs(this.elapsedMs() + this.#ttlMs),
      forUpdateTs: fromBigInt(this.#forUpdateTs),
      // If nobody can be waiting for this transaction, its wait cannot be part of a deadlock.
      isFirstLock: this.#heartbeat === undefined,
      waitTimeout: waitMs === 0 ? NO_WAIT : fromMs(waitMs),
      currentMs: fromMs(Number(tsPhysical(this.startTs)) + this.elapsedMs()),
      holderWaitMs: fromMs(request.firstLeaseMs ?? 0),
      longHoldMs: fromMs(this.#waitsAlone(call) && !isHeld ? GIVE_BACK.afterMs : 0),
      patienceMs: fromMs(this.#patienceMs(call)),
      liveTxns: liveTxns.map((ts) => fromBigInt(ts)),
      returnValues: request.returnValues ?? false,
      minCommitTs: fromBigInt(request.isPushable ? this.#forUpdateTs + 1n : 0n),
    };
  }

  /** Prepares another attempt after a conflict or another transaction's lock. Throws all other errors. */
  async #onErrors(
    errors: readonly kvrpcpb.KeyError[],
    call: Call,
    last: { readonly hasWaited: boolean; readonly liveTxns: readonly bigint[] },
    op: Backoffer,
  ): Promise<void> {
    const { mode } = this.#context.parts;
    const conflict = errors.find((error) => error.conflict !== null || error.deadlock !== null);
    if (conflict !== undefined) {
      const error = errorOf(conflict, this.startTs, mode);
      if (!(error instanceof WriteConflictError)) throw error;
      // The key was written after for_update_ts, or its wait has ended without the lock.
      op.note(error.message);
      // A held range blocks the call as a lock does.
      if (isInUse(conflict)) {
        const [key, isHeld] = [mode.toWire(error.key), isLongHold(conflict)];
        call.isHeld = isHeld;
        this.#meet(call, key, [error.conflictTs], last.liveTxns);
        if (isHeld) call.metMs = this.elapsedMs();
        if (this.#leftMs(call) <= 0) throw this.#timeoutAt(key, error.conflictTs, call);
        if (isHeld && this.#waitsAlone(call) && this.#heartbeat !== undefined) {
          call.awaited = key;
          this.#givenBack++;
        }
      }
      await this.renew(op);
      return;
    }
    const locks = locksOf(errors, this.startTs, mode);
    const [first] = locks as [LockView];
    const reason = `locked by transaction ${first.startTs}`;
    // On a hot key, each holder has ended by the time that it is checked, so a call that cannot queue would never end.
    if (this.#leaseMs(call) === 0) {
      call.awaited = first.key;
      return;
    }
    const live = await this.#resolver.liveAmong(locks, op);
    if (live.size === 0) return;
    const livesMs = Math.min(...live.values());
    this.#meet(call, first.key, [...live.keys()], last.liveTxns);
    if (this.#leftMs(call) <= 0) throw this.#timeoutAt(first.key, first.startTs, call);
    if (call.request.firstLeaseMs !== undefined && this.#heartbeat !== undefined) call.awaited = first.key;
    if (call.awaited !== undefined) return;
    call.storeWaitMs = Math.min(STORE_WAIT_MS, Math.max(livesMs, SERVER_WAITED_MS));
    // A request that waited in the store's queue is sent again at once, because the store wakes it when the lock is
    // free. So is a request that the store may have rejected only because a holder seemed dead.
    if (last.hasWaited || call.liveTxns.some((ts) => !last.liveTxns.includes(ts))) op.note(reason);
    else await op.wait("txnLockFast", reason, 0, Math.min(livesMs, this.#leftMs(call)));
  }

  #timeoutAt(key: Uint8Array, heldBy: bigint, { beganMs }: Call): LockTimeoutError {
    return new LockTimeoutError(this.#context.parts.mode.fromWire(key), heldBy, this.elapsedMs() - beganMs);
  }

  /** Notes who blocks the call at `key`, and stops the call if that has lasted for its lease. */
  #meet(call: Call, key: Uint8Array, holders: readonly bigint[], before: readonly bigint[]): void {
    call.liveTxns = holders;
    if (!holders.some((ts) => before.includes(ts))) call.metMs = this.elapsedMs();
    if (this.elapsedMs() - call.metMs >= this.#leaseMs(call)) call.awaited = key;
  }

  /** Advances for_update_ts to a new timestamp. */
  async renew(op: Backoffer): Promise<void> {
    const nowTs = await this.#context.timestamp(op);
    if (nowTs > this.#forUpdateTs) this.#forUpdateTs = nowTs;
    this.#isReleasing = false;
  }

  #checkNotEnded(): void {
    if (this.#isEnded) throw new ClientError("RUTILE:Client:TxnFinished", "the transaction has released its locks");
  }

  #stopHeartbeat(): void {
    this.#heartbeat?.stop();
    this.#heartbeat = undefined;
  }

  /** Removes the locks whose for_update_ts is at most `newest`. */
  async #rollBack(keys: readonly Uint8Array[], newest: bigint): Promise<void> {
    const context = this.#context;
    return rollbackPessimistic(context, keys, this.startTs, newest, context.backgroundOp());
  }
}

/** Returns the earliest expiry of the values that a lock request has found; 0n: none expires. */
function firstExpiryIn({ errors, firstExpiresTs }: kvrpcpb.PessimisticLockResponse): bigint {
  return toBigInt(errors[0]?.alreadyExist?.expiresTs ?? firstExpiresTs);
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
