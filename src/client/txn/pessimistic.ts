/**
 * The locks of a pessimistic transaction. They are taken on the newest state; the store queues
 * requests for locked keys; a call that fails releases its locks again. Source: client-go
 * txnkv/transaction/pessimistic.go.
 *
 * A direct call locks fairly: its keys one after the other, each as soon as its turn comes (tikv#13298). A request by
 * Region takes all its keys or none, and has to ask again after each wait.
 */

import { assert } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import { fromBigInt, fromMs, kvrpcpb, toBigInt } from "../../format/pb/index.js";
import { DIRECT, lockAnswerOf, RESERVED_KEYS_MAX } from "../../rpc/link/index.js";
import { mapKey } from "../arguments.js";
import type { Backoffer } from "../region/backoff.js";
import type { CachedRegion } from "../region/cache.js";
import { RELOAD } from "../region/request.js";
import { freshAttempts, type TxnClientContext } from "./context.js";
import { noteFailure } from "./direct/calls.js";
import { withContext } from "./direct/prewrite_bytes.js";
import { storeParts } from "./direct/routes.js";
import { LockTimeoutError, WriteConflictError } from "./errors.js";
import type { OnExpiry } from "./isolation/read_set.js";
import { errorOf, locksOf } from "./key_error.js";
import { rollbackPessimistic } from "./lock/pessimistic_rollback.js";
import type { LockResolver } from "./lock/resolver.js";
import type { LockView } from "./lock/view.js";

/** The keys to lock, and how. */
export interface LockRequest {
  /** Distinct keys that are not locked yet; the first becomes the primary if there is none. */
  readonly keys: readonly Uint8Array[];
  /** The keys of the next requests, which ask for the same. They may be locked along with a single key. */
  readonly ahead?: readonly Uint8Array[] | undefined;
  readonly waitMs: number;
  readonly returnValues: boolean;
  readonly mustBeAbsent: boolean;
  /** Whether readers may push the commit above their timestamps; a prewrite inherits that from the lock. */
  readonly isPushable: boolean;
  readonly onExpiry: OnExpiry | undefined;
}

/** Newest values by map key, undefined for missing keys; empty unless `returnValues` was set. */
export type LockedValues = Map<string, Uint8Array | undefined>;

/** An answer that took longer comes from the store's queue of waiters, ms. */
const SERVER_WAITED_MS = 100;
/** wait_timeout of a request that does not wait. */
const NO_WAIT = -1;
/** A request by Region that has met others so often goes on key by key. */
const UNFAIR_TRIES = 2;

export class PessimisticLocks {
  readonly startTs: bigint;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #elapsedMs: () => number;
  readonly #locked = new Map<string, Uint8Array>();
  #primary: Uint8Array | undefined;
  /** At least the for_update_ts of every lock: commits up to it have been seen. */
  #forUpdateTs: bigint;
  /** Whether locks up to for_update_ts are being released: new locks need a newer for_update_ts. */
  #isReleasing = false;
  /** Keys that were locked for a request that has yet to come. */
  readonly #ahead = new Map<
    string,
    { readonly key: Uint8Array; readonly value: Uint8Array | undefined }
  >();
  #expected: Map<string, bigint> | undefined;
  /** Ends when the locks of the direct calls that were given up are released. */
  #abandoned: Promise<unknown> | undefined;

  constructor(
    startTs: bigint,
    context: TxnClientContext,
    resolver: LockResolver,
    elapsedMs: () => number,
  ) {
    this.startTs = startTs;
    this.#context = context;
    this.#resolver = resolver;
    this.#elapsedMs = elapsedMs;
    this.#forUpdateTs = startTs;
  }

  /** The key whose lock decides whether the transaction is alive. */
  get primary(): Uint8Array | undefined {
    return this.#primary;
  }

  get forUpdateTs(): bigint {
    return this.#forUpdateTs;
  }

  /**
   * Set once a direct call is unanswered. Should it arrive after a lock was lost, it would take the lock again over
   * a newer version. So the prewrite checks the for_update_ts of each later lock, which this has by map key.
   */
  get expected(): ReadonlyMap<string, bigint> | undefined {
    return this.#expected;
  }

  /** Map keys of the locked keys. */
  get keys(): ReadonlySet<string> {
    return new Set(this.#locked.keys());
  }

  has(key: Uint8Array): boolean {
    return this.#locked.has(mapKey(key));
  }

  /**
   * Takes the locks. Throws LockTimeout, Deadlock, KeyExists, TxnAborted; then none of the
   * request's keys stays locked. Only one call may run at a time.
   */
  async lock(request: LockRequest, op: Backoffer): Promise<LockedValues> {
    const isFirst = this.#primary === undefined;
    assert(request.keys.length > 0, "a lock request names a key");
    assert(isFirst === (this.#locked.size === 0), "the primary is locked before all other keys");
    const primary = this.#primary ?? (request.keys[0] as Uint8Array);
    const values: LockedValues = new Map();
    const beganMs = this.#elapsedMs();
    if (this.#abandoned !== undefined) await op.join(this.#abandoned);
    this.#abandoned = undefined;
    if (this.#isReleasing) await this.#renew(op);
    try {
      const [first, ...others] = request.keys as [Uint8Array, ...Uint8Array[]];
      // The primary is locked first: other clients ask there whether a lock is valid.
      if (isFirst) await this.#lockAll([first], primary, request, values, beganMs, op);
      const left = isFirst ? others : request.keys;
      await this.#lockAll(left, primary, request, values, beganMs, op);
    } catch (error) {
      this.#isReleasing = true;
      await this.#release([...request.keys, ...this.#dropAhead()], this.#forUpdateTs);
      throw error;
    }
    for (const key of request.keys) this.#locked.set(mapKey(key), key);
    this.#primary = primary;
    return values;
  }

  /** Removes all locks, in the background. */
  async release(): Promise<void> {
    const keys = [...this.#locked.values(), ...this.#dropAhead()];
    this.#locked.clear();
    await this.#release(keys, TS_MAX);
  }

  #dropAhead(): Uint8Array[] {
    const keys = Array.from(this.#ahead.values(), ({ key }) => key);
    this.#ahead.clear();
    return keys;
  }

  async #lockAll(
    keys: readonly Uint8Array[],
    primary: Uint8Array,
    request: LockRequest,
    values: LockedValues,
    beganMs: number,
    op: Backoffer,
  ): Promise<void> {
    if (keys.length === 0) return;
    const name = mapKey(keys[0] as Uint8Array);
    const early = request.ahead && this.#ahead.get(name);
    if (early !== undefined) {
      this.#ahead.delete(name);
      values.set(name, early.value);
      return;
    }
    if (
      keys.length === 1 &&
      (await this.#lockFairly({ keys, primary, request, beganMs }, values, op))
    )
      return;
    const send = (
      region: CachedRegion,
      part: Uint8Array[],
      partOp: Backoffer,
    ): Promise<object | typeof RELOAD> =>
      this.#lockChunk(region, { keys: part, primary, request, beganMs }, values, partOp);
    return this.#context.sendKeys(keys, op, send, true);
  }

  async #lockChunk(
    region: CachedRegion,
    chunk: Chunk,
    values: LockedValues,
    op: Backoffer,
  ): Promise<object | typeof RELOAD> {
    const attempts = freshAttempts();
    for (let tries = 0; ; tries++) {
      if (tries === UNFAIR_TRIES && (await this.#lockFairly(chunk, values, op))) return chunk;
      const [leftMs, forUpdateTs] = [this.#leftMs(chunk), this.#forUpdateTs];
      const body = this.#body(chunk, leftMs);
      const sentMs = this.#elapsedMs();
      const { sender } = this.#context.parts;
      const response = await sender.send(region, "PessimisticLock", body, op, attempts);
      if (response === RELOAD) return RELOAD;
      if (await this.#hasExpired(response, chunk, op)) continue;
      if (response.errors.length === 0) {
        for (const key of chunk.keys) this.#expected?.set(mapKey(key), forUpdateTs);
        if (chunk.request.returnValues) takeValues(chunk.keys, response, values);
        return response;
      }
      const hasWaited = this.#elapsedMs() - sentMs >= SERVER_WAITED_MS;
      await this.#onErrors(response.errors, chunk, hasWaited, op);
    }
  }

  /** Returns false if requests by Region must lock the keys. */
  async #lockFairly(chunk: Chunk, values: LockedValues, op: Backoffer): Promise<boolean> {
    const own = new Set(chunk.keys.map(mapKey));
    const ahead =
      chunk.request.ahead?.filter((key) => !this.has(key) && !own.has(mapKey(key))) ?? [];
    for (let left = [...chunk.keys, ...ahead]; left.length > ahead.length; ) {
      const sentMs = this.#elapsedMs();
      const response = await this.#sendDirect(
        { ...chunk, keys: left.slice(0, RESERVED_KEYS_MAX) },
        op,
      );
      if (response === undefined) return false;
      const locked = left.slice(0, response.notFounds.length);
      takeValues(locked, response, values);
      for (const key of locked)
        if (!own.has(mapKey(key)))
          this.#ahead.set(mapKey(key), { key, value: values.get(mapKey(key)) });
      if (await this.#hasExpired(response, chunk, op)) {
        // The requests of the other keys read them again.
        for (const key of locked) this.#ahead.delete(mapKey(key));
        continue;
      }
      left = left.slice(locked.length);
      // A later request meets the error of its key itself.
      if (response.errors.length > 0 && left.length > ahead.length)
        await this.#onErrors(
          response.errors,
          chunk,
          this.#elapsedMs() - sentMs >= SERVER_WAITED_MS,
          op,
        );
    }
    return true;
  }

  /** Asks for the first keys, as far as one store leads them. Returns undefined if that has not served the call. */
  async #sendDirect(
    chunk: Chunk,
    op: Backoffer,
  ): Promise<kvrpcpb.PessimisticLockResponse | undefined> {
    const context = this.#context;
    const [part] = (this.#expected ? undefined : storeParts(context, chunk.keys)) ?? [];
    if (part === undefined) return undefined;
    op.check();
    const keys = chunk.keys.filter((_, i) => part.items[i] === i);
    const waitMs = Math.min(this.#leftMs(chunk), op.leftMs());
    const body = kvrpcpb.PessimisticLockRequest.encode(
      this.#body({ ...chunk, keys }, waitMs),
    ).finish();
    // The store takes the locks whether or not the caller still waits, so the call outlasts a caller that may give up.
    const mayGiveUp = op.signal !== undefined || op.leftMs() <= 2 * waitMs;
    const sent = context.parts.sender
      .sendDirect(
        part.route,
        DIRECT.lock,
        withContext(part.route, body),
        keys[0] as Uint8Array,
        mayGiveUp ? context.backgroundOp() : op,
      )
      .then((reply) => {
        if (!reply.ok && reply.error.sent) this.#expected ??= new Map();
        return reply.ok ? lockAnswerOf(reply.value) : noteFailure(op, part.route, reply.error);
      });
    try {
      const answer = await (mayGiveUp ? op.join(sent) : sent);
      if (this.#expected !== undefined || answer?.forUpdateTs === 0n) await this.#renew(op);
      if (answer?.forUpdateTs && answer.forUpdateTs > this.#forUpdateTs)
        this.#forUpdateTs = answer.forUpdateTs;
      return answer && kvrpcpb.PessimisticLockResponse.decode(answer.response);
    } catch (error) {
      const released = sent.then(async () => {
        const undo = context.backgroundOp();
        await rollbackPessimistic(context, keys, this.startTs, await context.timestamp(undo), undo);
      });
      this.#abandoned = Promise.allSettled([this.#abandoned, released]);
      await context.background.run("release locks", () => released);
      throw error;
    }
  }

  /** A lock reads the newest state, and for a value that expires, that depends on the time. */
  async #hasExpired(
    response: kvrpcpb.PessimisticLockResponse,
    { keys, request }: Chunk,
    op: Backoffer,
  ): Promise<boolean> {
    const expiresTs = firstExpiryIn(response);
    if (expiresTs === 0n) return false;
    await this.#renew(op);
    if (expiresTs > this.#forUpdateTs) request.onExpiry?.(keys[0] as Uint8Array, expiresTs);
    return expiresTs <= this.#forUpdateTs;
  }

  #leftMs({ beganMs, request }: Chunk): number {
    return Math.max(0, request.waitMs - (this.#elapsedMs() - beganMs));
  }

  #body({ keys, primary, request }: Chunk, leftMs: number): kvrpcpb.IPessimisticLockRequest {
    const { NotExist, None } = kvrpcpb.Assertion;
    const assertion = request.mustBeAbsent ? NotExist : None;
    return {
      mutations: keys.map((key) => ({ op: kvrpcpb.Op.PessimisticLock, key, assertion })),
      primaryLock: primary,
      startVersion: fromBigInt(this.startTs),
      lockTtl: fromMs(this.#elapsedMs() + this.#context.options.managedTtlMs),
      forUpdateTs: fromBigInt(this.#forUpdateTs),
      isFirstLock: this.#locked.size === 0 && request.keys.length === 1,
      waitTimeout: leftMs === 0 ? NO_WAIT : fromMs(leftMs),
      returnValues: request.returnValues,
      minCommitTs: fromBigInt(request.isPushable ? this.#forUpdateTs + 1n : 0n),
    };
  }

  /** Prepares another attempt after a conflict or a lock of others; throws other errors. */
  async #onErrors(
    errors: readonly kvrpcpb.KeyError[],
    chunk: Chunk,
    hasWaited: boolean,
    op: Backoffer,
  ): Promise<void> {
    const { mode } = this.#context.parts;
    const conflict = errors.find((error) => error.conflict !== null);
    if (conflict !== undefined) {
      const error = errorOf(conflict, this.startTs, mode);
      if (!(error instanceof WriteConflictError)) throw error;
      await this.#onConflict(error, op);
      return;
    }
    const locks = locksOf(errors, this.startTs, mode);
    const waitMs = await this.#resolver.forWrite(locks, op);
    if (waitMs === 0) return;
    const [first] = locks as [LockView];
    if (this.#leftMs(chunk) <= 0) {
      const waitedMs = this.#elapsedMs() - chunk.beganMs;
      throw new LockTimeoutError(mode.fromWire(first.key), first.startTs, waitedMs);
    }
    const reason = `locked by transaction ${first.startTs}`;
    const mostMs = Math.min(waitMs, this.#leftMs(chunk));
    // A request that has waited in the store's queue returns there at once: the store wakes it.
    if (hasWaited) op.note(reason);
    else await op.wait("txnLockFast", reason, 0, mostMs);
  }

  /** Takes a newer for_update_ts, because the key was written after the current one. */
  async #onConflict(error: WriteConflictError, op: Backoffer): Promise<void> {
    op.note(error.message);
    await this.#renew(op);
  }

  async #renew(op: Backoffer): Promise<void> {
    const nowTs = await this.#context.timestamp(op);
    if (nowTs > this.#forUpdateTs) this.#forUpdateTs = nowTs;
    this.#isReleasing = false;
  }

  /** Removes the locks whose for_update_ts is at most `newest`, in the background. */
  #release(keys: readonly Uint8Array[], newest: bigint): Promise<void> {
    if (keys.length === 0) return Promise.resolve();
    const context = this.#context;
    return context.background.run("release locks", async () =>
      rollbackPessimistic(context, keys, this.startTs, newest, context.backgroundOp()),
    );
  }
}

interface Chunk {
  readonly keys: readonly Uint8Array[];
  readonly primary: Uint8Array;
  readonly request: LockRequest;
  /** When the call began, ms since the transaction began. */
  readonly beganMs: number;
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
