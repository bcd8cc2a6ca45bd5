/**
 * The transactions of one call of lock(): it enters the line, takes the lock, renews it and leaves. Each can
 * be repeated after an unknown outcome, because the ticket tells what this call has written.
 */

import type { KeyPart } from "../../codec/index.js";
import { JSON_TEXT, type JsonForm } from "../coding.js";
import { leaseTimeOf } from "../lease_time.js";
import type { ClientTime } from "../ports.js";
import type { Transaction } from "../txn/transaction.js";
import type { Transactions } from "../txn/transactions.js";
import type { KeyLike } from "../types.js";
import { type Lease, type LockLayout, readLease } from "./layout.js";
import type { Sightings } from "./sightings.js";
import { LEAP_MAX_SECONDS, retryMs } from "./times.js";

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
  readonly key: KeyLike;
  readonly seenTs: bigint;
  /** From this time on it no longer counts, unless it has changed. */
  readonly endMs: number;
}

export class LockClaim {
  readonly keys: LockLayout;
  readonly ttlSeconds: number;
  readonly time: ClientTime;
  readonly #transactions: Transactions;
  /** start_ts of the first transaction: it is unique, and orders the line. */
  #ticket = 0n;
  #mayWait = false;
  #mayHold = false;

  constructor(transactions: Transactions, keys: LockLayout, ttlSeconds: number) {
    this.keys = keys;
    this.ttlSeconds = ttlSeconds;
    this.time = transactions.machinery.context.parts.time;
    this.#transactions = transactions;
  }

  /** Enters the line, or stays in it. A place that has expired comes back where it was. */
  enter(signal: AbortSignal): Promise<void> {
    return this.#run(signal, (txn) => {
      this.#mayWait = true;
      return txn.put(this.#place, true, { ttlSeconds: this.ttlSeconds });
    });
  }

  /** Takes the lock, unless another holds it or waits ahead. */
  take(sightings: Sightings, signal: AbortSignal): Promise<Taken | Obstacle> {
    return this.#run(signal, async (txn) => {
      const { keys, time } = this;
      const [lease, ahead] = await Promise.all([readLease(txn, keys.lease), this.#ahead(txn)]);
      if (!this.#owns(lease)) {
        const seenTs = txn.startTs;
        const endMs = lease ? sightings.endMs(lease, time.nowMs()) : -Infinity;
        if (ahead !== undefined) return { kind: "waiter", key: ahead, seenTs, endMs: Infinity };
        if (time.nowMs() < endMs) return { kind: "holder", key: keys.lease, seenTs, endMs };
      }
      this.#mayHold = true;
      if (this.#mayWait) await txn.delete(this.#place);
      // This write is a conflict unless start_ts is above the commit of the holder before.
      const token = txn.startTs;
      await txn.put(keys.token, `${token}`);
      return { kind: "taken", token, sentMs: await this.#putLease(txn) };
    });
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

  async #ahead(txn: Txn): Promise<KeyPart[] | undefined> {
    const range = { start: this.keys.place(0n), end: this.#place, limit: 1, keyOnly: true };
    const [nearest] = await txn.reverseScan(range).toArray();
    return nearest?.key;
  }

  async #putLease(txn: Txn): Promise<number> {
    const { ttlSeconds } = this;
    const lease: Lease = { ticket: `${this.#ticket}`, ttlSeconds, renewed: `${txn.startTs}` };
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
