/**
 * The transactions of one lock() call: it enters the waiting line, takes the lock, renews it and leaves. Each can be
 * retried after an unknown outcome, because the call's ticket identifies what it has written.
 */

import { JSON_TEXT, type JsonForm } from "../coding.js";
import { leaseTimeOf } from "../lease_time.js";
import type { ClientTime } from "../ports.js";
import { isGone, type Presence } from "../records/presence.js";
import { isRetryable } from "../txn/errors.js";
import type { Transaction } from "../txn/transaction.js";
import type { Transactions } from "../txn/transactions.js";
import type { WatchOptions } from "../watch/arguments.js";
import { type Lease, type LockLayout, readLease } from "./layout.js";
import type { LocalWaiters } from "./local_waiters.js";
import type { ObservedLeases } from "./observed_leases.js";
import { LEAP_MAX_SECONDS, placeSeconds, retryMs } from "./times.js";
import { WaitingLine } from "./waiting_line.js";

type Txn = Transaction<JsonForm>;

export interface Taken {
  readonly kind: "taken";
  readonly token: bigint;
  /** The lease time just before the commit was sent. Nobody can have seen the lease earlier. */
  readonly sentMs: number;
}

/** What stands in the way: the holder's lease, or the place of the waiter just ahead. */
export interface Obstacle {
  readonly kind: "obstacle";
  /** The keys whose change may end the wait. */
  readonly keys: WatchOptions;
  readonly seenTs: bigint;
  /** When to check again even if nothing has changed. */
  readonly endMs: number;
  /** Whether this call has a place in the line. */
  readonly isPlaced: boolean;
  /** Returns whether the process that stands in the way has ended. */
  readonly isDead: () => boolean;
}

export class LockClaim {
  readonly keys: LockLayout;
  readonly ttlSeconds: number;
  readonly time: ClientTime;
  readonly #transactions: Transactions;
  readonly #presence: Presence;
  readonly #localWaiters: LocalWaiters<LockClaim>;
  /** The first timestamp of the call: it is unique, and orders the line. 0 until then. */
  #ticket = 0n;
  /** Whether a place with the ticket may have been written, by this call or by an earlier one of the client. */
  #mayWait = false;
  #mayHold = false;
  /** Whether the latest attempt took the lock, and so has put the client's next call in the line. */
  #hasTaken = false;

  /** `localWaiters`: the calls of this client that wait for the same lock. */
  constructor(
    transactions: Transactions,
    keys: LockLayout,
    ttlSeconds: number,
    presence: Presence,
    localWaiters: LocalWaiters<LockClaim>,
  ) {
    this.keys = keys;
    this.ttlSeconds = ttlSeconds;
    this.time = transactions.machinery.context.parts.time;
    this.#transactions = transactions;
    this.#presence = presence;
    this.#localWaiters = localWaiters;
  }

  /** Waits until this is the first call of its client, or the signal fires. Its ticket keeps its position meanwhile. */
  async awaitTurn(signal: AbortSignal): Promise<void> {
    if (!this.#localWaiters.isBehind(this)) return;
    this.#ticket ||= await this.#transactions.timestamp({ signal });
    await this.#localWaiters.reached(this, signal);
  }

  /** Enters the line, or stays in it. A place that has expired comes back where it was. */
  enter(signal: AbortSignal): Promise<void> {
    return this.#run(signal, (txn) => this.#putPlace(txn));
  }

  /** Takes the lock, unless another holds it or waits ahead. */
  async take(observedLeases: ObservedLeases, signal: AbortSignal): Promise<Taken | Obstacle> {
    const mayHaveHeld = this.#mayHold;
    try {
      const found = await this.#run(
        signal,
        async (txn) => (await this.#obstacle(txn, observedLeases)) ?? this.#acquire(txn),
      );
      this.#hasTaken = found.kind === "taken";
      return found;
    } catch (error) {
      // After a conflict nothing was written. If every such caller locked the lease key when it gives up, they would
      // conflict again.
      if (isRetryable(error)) this.#mayHold = mayHaveHeld;
      throw error;
    }
  }

  /** Returns the time from which the new lease counts; undefined if the lock is no longer ours. */
  renew(signal: AbortSignal): Promise<number | undefined> {
    return this.#run(signal, async (txn) =>
      this.#owns(await readLease(txn, this.keys.lease)) ? this.#putLease(txn) : undefined,
    );
  }

  /**
   * Removes everything that this call may have written. An earlier write that is still in flight will then conflict.
   */
  async leave(signal: AbortSignal): Promise<void> {
    if (!this.#mayWait && !this.#mayHold) return;
    await this.#run(signal, async (txn) => {
      const { keys } = this;
      if (this.#mayWait) {
        await txn.delete(keys.place(this.#ticket));
        if (!this.#hasTaken) await this.#placeNext(txn);
        await this.#line(txn).endIfLast();
      }
      if (!this.#mayHold) return;
      await txn.lockKeys([keys.lease]);
      if (!this.#owns(await readLease(txn, keys.lease))) return;
      await txn.delete(keys.lease);
      await txn.delete(keys.token);
    });
  }

  /** Waits before a transaction is repeated. */
  pause(failures: number, signal: AbortSignal): Promise<void> {
    return this.time.sleep(retryMs(this.ttlSeconds, failures, this.time.random()), [signal]);
  }

  #line(txn: Txn): WaitingLine {
    return new WaitingLine(txn, this.keys, this.#ticket, this.#presence);
  }

  #putPlace(txn: Txn): Promise<void> {
    this.#mayWait = true;
    return this.#line(txn).enter(placeSeconds(this.ttlSeconds));
  }

  /**
   * Puts the client's next call in the line, in the commit in which this one leaves it. So the line always has the
   * least ticket of each client, and its first place is the first of all calls. If the next call gives up meanwhile, it
   * deletes the place in a later transaction, which either follows this commit or makes it conflict.
   */
  async #placeNext(txn: Txn): Promise<void> {
    const next = this.#localWaiters.firstBesides(this);
    if (next !== undefined && next.#ticket !== 0n) await next.#putPlace(txn);
  }

  #owns(lease: Lease | undefined): boolean {
    return lease?.ticket === `${this.#ticket}`;
  }

  async #obstacle(txn: Txn, observedLeases: ObservedLeases): Promise<Obstacle | undefined> {
    const { keys, time } = this;
    const line = this.#line(txn);
    const [lease, { ahead, isPlaced }] = await Promise.all([readLease(txn, keys.lease), line.neighbours()]);
    if (this.#owns(lease)) return undefined;
    // Waiters further back also record the lease, so that its TTL already counts while the waiters ahead of them give
    // up.
    const freeMs = lease ? observedLeases.endMs(lease, time.nowMs()) : -Infinity;
    const isFree = time.nowMs() >= freeMs || isGone(this.#presence, lease?.process);
    const isDead = (): boolean => isGone(this.#presence, (ahead ?? lease)?.process);
    const seen = { kind: "obstacle", seenTs: txn.startTs, isPlaced, isDead } as const;
    if (ahead === undefined) return isFree ? undefined : { keys: { key: keys.lease }, endMs: freeMs, ...seen };
    return { keys: { start: ahead.key, end: keys.place(this.#ticket + 1n) }, endMs: Infinity, ...seen };
  }

  async #acquire(txn: Txn): Promise<Taken> {
    this.#mayHold = true;
    if (this.#mayWait) {
      await txn.delete(this.keys.place(this.#ticket));
      await this.#line(txn).markFront();
    }
    await this.#placeNext(txn);
    // This write conflicts unless start_ts is above the previous holder's commit, so tokens always increase.
    const token = txn.startTs;
    await txn.put(this.keys.token, `${token}`);
    return { kind: "taken", token, sentMs: await this.#putLease(txn) };
  }

  async #putLease(txn: Txn): Promise<number> {
    const { ttlSeconds } = this;
    const [ticket, renewed] = [`${this.#ticket}`, `${txn.startTs}`];
    const lease: Lease = { ticket, ttlSeconds, renewed, process: this.#presence.mark() };
    await txn.put(this.keys.lease, lease, { ttlSeconds: ttlSeconds + LEAP_MAX_SECONDS });
    return leaseTimeOf(this.time);
  }

  #run<T>(signal: AbortSignal, work: (txn: Txn) => Promise<T>): Promise<T> {
    return this.#transactions.runAhead(JSON_TEXT, signal, (txn) => {
      this.#ticket ||= txn.startTs;
      return work(txn);
    });
  }
}
