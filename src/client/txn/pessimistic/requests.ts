/**
 * Sends a transaction's requests for pessimistic locks, and keeps the for_update_ts that orders them. A direct call
 * locks fairly: it takes each key as soon as that key is granted (tikv#13298). A request by Region takes all its keys
 * or none, and must be sent again after each wait.
 */

import { keyInRange } from "../../../base/index.js";
import { tsPhysical } from "../../../format/codec/index.js";
import { fromBigInt, fromMs, kvrpcpb } from "../../../format/pb/index.js";
import {
  DIRECT,
  LOCKED_KEYS_MAX,
  type LockResponse,
  lockResponseOf,
  type Part,
  packLockRead,
} from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { TXN_BATCH_BYTES_MAX } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import { RELOAD } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import { noteFailure } from "../direct/calls.js";
import { withContext } from "../direct/prewrite_bytes.js";
import { hasDirectCalls, leadingPart } from "../direct/routes.js";
import { TxnAbortedError } from "../errors.js";
import { rollbackPessimistic } from "../lock/pessimistic_rollback.js";

/** What the caller of a lock asks of the store. */
export interface LockKind {
  readonly returnValues?: boolean;
  readonly mustBeAbsent?: boolean;
  /** Whether readers may push the commit above their timestamps; a prewrite inherits that from the lock. */
  readonly isPushable?: boolean;
}

/** The terms of one request. */
export interface LockTerms {
  readonly kind: LockKind;
  readonly primary: Uint8Array;
  /** If nobody can be waiting for this transaction, its wait cannot be part of a deadlock. */
  readonly isFirstLock: boolean;
  readonly waitMs: number;
  /** The holders of the first key that were alive at the last check. */
  readonly liveTxns: readonly bigint[];
}

/** Returns the terms for `keys`. It is called once their route is known, because that may take part of the wait. */
export type TermsOf = (keys: readonly Uint8Array[]) => LockTerms;

/** The response to one request. */
export interface LockStep {
  /** How many keys the request has locked, counted from its first key. */
  readonly count: number;
  readonly response: kvrpcpb.PessimisticLockResponse;
  /** The response to the read at the new for_update_ts, if the store has taken one. */
  readonly read?: Part;
}

/** wait_timeout of a request that does not wait. */
const NO_WAIT = -1;

export class LockRequests {
  readonly startTs: bigint;
  readonly ttlMs: number;
  readonly #context: TxnClientContext;
  readonly #beganMs: number;
  /** At least the for_update_ts of every lock: commits up to it have been seen. */
  #forUpdateTs: bigint;
  /** Whether locks up to for_update_ts are being released: new locks need a newer for_update_ts. */
  #isReleasing = false;
  #expected: Map<string, bigint> | undefined;
  /** Resolves when the locks that abandoned direct calls may have taken are released. */
  #abandoned: Promise<unknown> | undefined;

  /** PD has issued `startTs` `ageMs` ago. If the client dies, the locks expire within `ttlMs`. */
  constructor(startTs: bigint, context: TxnClientContext, ttlMs: number, ageMs: number) {
    this.startTs = startTs;
    this.ttlMs = ttlMs;
    this.#context = context;
    this.#beganMs = context.parts.time.nowMs() - ageMs;
    this.#forUpdateTs = startTs;
  }

  /** Returns the time since start_ts, from which the TTL of a lock counts. */
  readonly elapsedMs = (): number => this.#context.parts.time.nowMs() - this.#beganMs;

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

  /** Advances for_update_ts to a new timestamp. */
  async renew(op: Backoffer): Promise<void> {
    const nowTs = await this.#context.timestamp(op);
    if (nowTs > this.#forUpdateTs) this.#forUpdateTs = nowTs;
    this.#isReleasing = false;
  }

  /** Waits until the releases of failed calls cannot remove the locks of later requests. */
  async outlastReleases(op: Backoffer): Promise<void> {
    if (this.#abandoned !== undefined) await op.join(this.#abandoned);
    this.#abandoned = undefined;
    if (this.#isReleasing) await this.renew(op);
  }

  /** Releases the locks of a call that has failed, in the background. */
  releaseLater(keys: readonly Uint8Array[]): Promise<void> {
    // The release may arrive after a later request for the same key, and must not remove that one's lock.
    this.#isReleasing = true;
    return this.#context.background.run("release locks", () => this.rollBack(keys, this.#forUpdateTs));
  }

  /** Removes the locks whose for_update_ts is at most `newest`. */
  async rollBack(keys: readonly Uint8Array[], newest: bigint, op?: Backoffer): Promise<void> {
    return rollbackPessimistic(this.#context, keys, this.startTs, newest, op ?? this.#context.backgroundOp());
  }

  /** Locks as many of the first keys as fit into one request. Returns undefined if their Region has changed. */
  async sendByRegion(wanted: readonly Uint8Array[], termsOf: TermsOf, op: Backoffer): Promise<LockStep | undefined> {
    const { locator, sender } = this.#context.parts;
    const region = await locator.locate(wanted[0] as Uint8Array, op);
    const keys: Uint8Array[] = [];
    let bytes = 0;
    for (const key of wanted) {
      if (bytes >= TXN_BATCH_BYTES_MAX || !keyInRange(key, region.startKey, region.endKey)) break;
      bytes += key.length;
      keys.push(key);
    }
    const forUpdateTs = this.#forUpdateTs;
    const response = await sender.send(region, "PessimisticLock", this.#body(keys, termsOf(keys)), op);
    if (response === RELOAD) return undefined;
    if (response.errors.length > 0) return { count: 0, response };
    for (const key of keys) this.#expected?.set(mapKey(key), forUpdateTs);
    return { count: keys.length, response };
  }

  /**
   * Locks as many of the first keys as one store leads, and reads `reads` if those are all. Returns undefined if the
   * call was not sent, was declined or failed. With `reads`, it throws TxnAborted if the call gets no response.
   */
  async sendDirect(
    wanted: readonly Uint8Array[],
    termsOf: TermsOf,
    reads: readonly Uint8Array[] | undefined,
    op: Backoffer,
  ): Promise<LockStep | undefined> {
    const context = this.#context;
    const { locator, sender } = context.parts;
    if (this.#expected !== undefined || !hasDirectCalls(context)) return undefined;
    const first = wanted.slice(0, LOCKED_KEYS_MAX);
    const part =
      leadingPart(context, first) ??
      (await locator.locate(wanted[0] as Uint8Array, op).then(() => leadingPart(context, first)));
    if (part === undefined) return undefined;
    const { route } = part;
    const keys = first.slice(0, part.count);
    op.check();
    const terms = termsOf(keys);
    const lock = withContext(route, kvrpcpb.PessimisticLockRequest.encode(this.#body(keys, terms)).finish());
    const [path, request] =
      reads && keys.length === wanted.length ? [DIRECT.lockRead, packLockRead({ lock, reads })] : [DIRECT.lock, lock];
    // The store takes the locks even if the caller stops waiting. So if the caller may time out or abort, the request
    // gets its own deadline, and its locks are released afterwards.
    const mayGiveUp = op.signal !== undefined || op.leftMs() <= 2 * terms.waitMs;
    let isUnanswered = false;
    const sent = sender
      .sendDirect(route, path, request, keys[0] as Uint8Array, mayGiveUp ? context.backgroundOp() : op)
      .then((reply) => {
        if (!reply.ok && reply.error.sent) {
          this.#expected ??= new Map();
          // A store would fail in the same way again, and only a request by Region reports its error.
          isUnanswered = reply.error.kind !== "protocol";
        }
        return reply.ok ? lockResponseOf(reply.value) : noteFailure(op, route, reply.error);
      });
    try {
      const result = await (mayGiveUp ? op.join(sent) : sent);
      if (this.#expected !== undefined || result?.forUpdateTs === 0n) await this.renew(op);
      if (result !== undefined) return this.#stepOf(result);
    } catch (error) {
      await this.#abandon(keys, sent);
      throw error;
    }
    // Under this start_ts, only requests by Region are safe now (see `expected`), and a distant client never wins
    // those. A transaction that has read nothing can queue again under a new start_ts instead.
    if (isUnanswered && reads) throw new TxnAbortedError(this.startTs, "its request for a lock got no response");
    return undefined;
  }

  #stepOf({ forUpdateTs, read, response: bytes }: LockResponse): LockStep {
    const response = kvrpcpb.PessimisticLockResponse.decode(bytes);
    const count = response.notFounds.length;
    if (!forUpdateTs || forUpdateTs < this.#forUpdateTs) return { count, response };
    this.#forUpdateTs = forUpdateTs;
    this.#context.onTimestamp(forUpdateTs);
    return { count, response, read };
  }

  /** Releases what a direct call locks after its caller has given up. */
  #abandon(keys: readonly Uint8Array[], sent: Promise<unknown>): Promise<void> {
    const context = this.#context;
    // A lock that was taken over a newer version has that version as its for_update_ts, so the release needs a new
    // timestamp.
    const released = sent.then(async () => this.rollBack(keys, await context.timestamp(context.backgroundOp())));
    // Assertions: the background task logs the errors of `released`.
    this.#abandoned = Promise.allSettled([this.#abandoned, released]);
    return context.background.run("release locks", () => released);
  }

  #body(keys: readonly Uint8Array[], terms: LockTerms): kvrpcpb.IPessimisticLockRequest {
    const { isFirstLock, kind, liveTxns, primary, waitMs } = terms;
    const assertion = kind.mustBeAbsent ? kvrpcpb.Assertion.NotExist : kvrpcpb.Assertion.None;
    return {
      mutations: keys.map((key) => ({ op: kvrpcpb.Op.PessimisticLock, key, assertion })),
      primaryLock: primary,
      startVersion: fromBigInt(this.startTs),
      lockTtl: fromMs(this.elapsedMs() + this.ttlMs),
      forUpdateTs: fromBigInt(this.#forUpdateTs),
      isFirstLock,
      waitTimeout: waitMs === 0 ? NO_WAIT : fromMs(waitMs),
      currentMs: fromMs(Number(tsPhysical(this.startTs)) + this.elapsedMs()),
      liveTxns: liveTxns.map((ts) => fromBigInt(ts)),
      returnValues: kind.returnValues ?? false,
      minCommitTs: fromBigInt(kind.isPushable ? this.#forUpdateTs + 1n : 0n),
    };
  }
}
