/**
 * The waiters ahead of one call, as a transaction sees them, and how dead ones lose their places. If the first does
 * not take a free lock, a later one calls the roll: it lets the places ahead expire soon. Living waiters see that,
 * and write theirs again, so they keep their order.
 */
import type { KeyPart } from "../../format/codec/index.js";
import type { JsonForm } from "../coding.js";
import { isGone, type Presence } from "../records/presence.js";
import type { Transaction } from "../txn/transaction.js";
import type { KvPair } from "../types.js";
import { CALLED, type LockLayout, processIn } from "./layout.js";
import { ANSWER_SECONDS } from "./times.js";

/** The most places that one transaction calls or removes. */
const PLACES_MAX = 256;

type Place = KvPair<KeyPart[], unknown>;

export interface Neighbours {
  readonly ahead: KeyPart[] | undefined;
  /** Whether the own place is there, and owes no answer. */
  readonly isPlaced: boolean;
  /** Whether it owes an answer. */
  readonly isCalled: boolean;
}

export class WaitingLine {
  readonly #txn: Transaction<JsonForm>;
  readonly #keys: LockLayout;
  readonly #ticket: bigint;
  readonly #presence: Presence;

  constructor(txn: Transaction<JsonForm>, keys: LockLayout, ticket: bigint, presence: Presence) {
    this.#txn = txn;
    this.#keys = keys;
    this.#ticket = ticket;
    this.#presence = presence;
  }

  /** Finds the waiter just ahead. It removes those in between whose processes have ended. */
  async neighbours(): Promise<Neighbours> {
    const range = { start: this.#keys.place(0n), end: this.#keys.place(this.#ticket + 1n) };
    let [isPlaced, isCalled, removed] = [false, false, 0];
    for await (const { key, value } of this.#txn.reverseScan(range, { pageSize: 2 })) {
      if (key.at(-1) === this.#ticket) [isPlaced, isCalled] = [value !== CALLED, value === CALLED];
      else if (removed++ < PLACES_MAX && this.#isDead(value)) await this.#txn.delete(key);
      else return { ahead: key, isCalled, isPlaced };
    }
    return { ahead: undefined, isCalled, isPlaced };
  }

  /** Returns the first places ahead. */
  front(): Promise<Place[]> {
    const range = { start: this.#keys.place(0n), end: this.#keys.place(this.#ticket) };
    return this.#txn.scan(range, { limit: PLACES_MAX }).toArray();
  }

  async callRoll(places: readonly Place[]): Promise<void> {
    for (const { key, value } of places) {
      if (value !== CALLED) await this.#txn.put(key, CALLED, { ttlSeconds: ANSWER_SECONDS });
    }
  }

  #isDead(place: unknown): boolean {
    return isGone(this.#presence, processIn(place));
  }
}
