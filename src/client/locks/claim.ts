/**
 * The transactions of one call of lock(): it enters the line, takes the lock, renews it and leaves. Each can
 * be repeated after an unknown outcome, because the ticket tells what this call has written.
 */

import type { KeyPart } from "../../format/codec/index.js";
import { JSON_TEXT, type JsonForm } from "../coding.js";
import { leaseTimeOf } from "../lease_time.js";
import type { ClientTime } from "../ports.js";
import { isGone, type Presence } from "../records/presence.js";
import type { Transaction } from "../txn/transaction.js";
import type { Transactions } from "../txn/transactions.js";
import type { WatchOptions } from "../watch/arguments.js";
import { type Lease, type LockLayout, placeValue, readLease } from "./layout.js";
import { WaitingLine } from "./line.js";
import type { Sightings } from "./sightings.js";
import { ANSWER_SECONDS, LEAP_MAX_SECONDS, retryMs, TAKE_MS } from "./times.js";

type Txn = Transaction<JsonForm>;

export interface Taken {
  readonly kind: "taken";
  readonly token: bigint;
  /** Nobody has seen the lease before this lease time. */
  readonly sentMs: number;
}

/** What stands in the way: the holder's lease, or the place of the waiter just ahead. */
export interface Obstacle {
  readonly kind: "holder" | "waiter";
  /** The keys whose change may end the wait. */
  readonly keys: WatchOptions;
  readonly seenTs: bigint;
  /** When to look again, though nothing has changed. */
  readonly endMs: number;
  /** Whether the own place is there, and owes no answer to a roll call. */
  readonly isPlaced: boolean;
  /** Whether this call has just called the roll, or found its own place called. */
  readonly isRollCalled: boolean;
  /** Returns whether the holder's process has ended. */
  readonly isDead: () => boolean;
}

export class LockClaim {
  readonly keys: LockLayout;
  readonly ttlSeconds: number;
  readonly time: ClientTime;
  readonly #transactions: Transactions;
  readonly #presence: Presence;
  /** start_ts of the first transaction: it is unique, and orders the line. */
  #ticket = 0n;
  #mayWait = false;
  #mayHold = false;
  /**
   * Until then, the waiters ahead have time to answer a roll call. A further one would reach only those who have
   * answered, and each answer would set off more, until living waiters miss their time among the conflicts.
   */
  #answersDueMs = -Infinity;

  constructor(transactions: Transactions, keys: LockLayout, ttlSeconds: number, presence: Presence) {
    this.keys = keys;
    this.ttlSeconds = ttlSeconds;
    this.time = transactions.machinery.context.parts.time;
    this.#transactions = transactions;
    this.#presence = presence;
  }

  /** Enters the line, or stays in it. A place that has expired comes back where it was. */
  enter(signal: AbortSignal): Promise<void> {
    return this.#run(signal, (txn) => {
      this.#mayWait = true;
      return txn.put(this.#place, placeValue(this.#presence.mark()), {
        ttlSeconds: this.ttlSeconds,
      });
    });
  }

  /** Takes the lock, unless another holds it or waits ahead. */
  async take(sightings: Sightings, signal: AbortSignal): Promise<Taken | Obstacle> {
    const found = await this.#run<Taken | Obstacle>(signal, async (txn) => {
      const obstacle = await this.#obstacle(txn, sightings);
      if (obstacle !== undefined) return obstacle;
      this.#mayHold = true;
      if (this.#mayWait) await txn.delete(this.#place);
      // This write is a conflict unless start_ts is above the commit of the holder before.
      const token = txn.startTs;
      await txn.put(this.keys.token, `${token}`);
      return { kind: "taken", token, sentMs: await this.#putLease(txn) };
    });
    if (found.kind !== "taken" && found.isRollCalled) this.#answersDueMs = this.time.nowMs() + ANSWER_SECONDS * 1000;
    return found;
  }

  /** Returns the time from which the new lease counts; undefined if the lock is no longer ours. */
  renew(signal: AbortSignal): Promise<number | undefined> {
    return this.#run(signal, async (txn) =>
      this.#owns(await readLease(txn, this.keys.lease)) ? this.#putLease(txn) : undefined,
    );
  }

  /** Removes all that this call may have written. A write that is still on its way will meet a conflict. */
  async leave(signal: AbortSignal): Promise<void> {
    if (!this.#mayWait && !this.#mayHold) return;
    await this.#run(signal, async (txn) => {
      const { keys } = this;
      if (this.#mayWait) await txn.delete(this.#place);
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

  get #place(): KeyPart[] {
    return this.keys.place(this.#ticket);
  }

  #owns(lease: Lease | undefined): boolean {
    return lease?.ticket === `${this.#ticket}`;
  }

  async #obstacle(txn: Txn, sightings: Sightings): Promise<Obstacle | undefined> {
    const { keys, time } = this;
    const line = new WaitingLine(txn, keys, this.#ticket, this.#presence);
    const [lease, { ahead, isCalled, isPlaced }] = await Promise.all([readLease(txn, keys.lease), line.neighbours()]);
    if (this.#owns(lease)) return undefined;
    const isDead = (): boolean => isGone(this.#presence, lease?.process);
    const freeMs = lease && !isDead() ? sightings.endMs(lease, time.nowMs()) : -Infinity;
    const isFree = time.nowMs() >= freeMs;
    const seen = { seenTs: txn.startTs, isPlaced, isRollCalled: isCalled, isDead };
    if (ahead === undefined)
      return isFree ? undefined : { kind: "holder", keys: { key: keys.lease }, endMs: freeMs, ...seen };
    const hurried = isFree && !isCalled ? await this.#hurry(line, sightings) : { endMs: Infinity };
    return {
      kind: "waiter",
      keys: { start: ahead, end: keys.place(this.#ticket + 1n) },
      ...seen,
      ...hurried,
    };
  }

  /** Calls the roll if the first in line is late to take the free lock. If that is not due yet, `endMs` says when. */
  async #hurry(line: WaitingLine, sightings: Sightings): Promise<{ endMs: number; isRollCalled?: true }> {
    const front = await line.front();
    const nowMs = this.time.nowMs();
    const overMs = sightings.firstSinceMs(`${front[0]?.key.at(-1)}`, nowMs) + TAKE_MS;
    const endMs = Math.max(overMs, this.#answersDueMs);
    if (nowMs < endMs) return { endMs };
    await line.callRoll(front);
    return { endMs: Infinity, isRollCalled: true };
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
