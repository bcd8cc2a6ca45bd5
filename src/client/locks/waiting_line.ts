/**
 * The stored waiting line of a lock, as one transaction of one call sees it. Each waiter has a *place*, a key ordered
 * by its ticket. A place expires unless its client renews it, so dead waiters drop out by themselves, all at the same
 * time, and nobody has to check who is alive.
 *
 * Deleted places stay in the store until GC, and a scan steps over each of them. So the key `front` marks where the
 * line begins: at the ticket of a waiter that took the lock after reading the line from its start.
 *
 * A call can be ahead of the front, if it was slow to enter or its place had expired. Later waiters do not see it until
 * it has removed the front, or the front has expired. The front is never moved or extended, because a write at each
 * hand-over would conflict with every removal by a slower client.
 */
import type { KeyPart } from "../../format/codec/index.js";
import type { JsonForm } from "../coding.js";
import { isGone, type Presence } from "../records/presence.js";
import type { Transaction } from "../txn/transaction.js";
import { type LockLayout, placeValue, processIn, timestampIn } from "./layout.js";
import { FRONT_SECONDS } from "./times.js";

/** The most places that one transaction removes. */
const PLACES_MAX = 256;

export interface Neighbours {
  /** The place just ahead, and the mark of its process. */
  readonly ahead: { readonly key: KeyPart[]; readonly process: string | undefined } | undefined;
  /** Whether this call's place exists. */
  readonly isPlaced: boolean;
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

  /** Writes this call's place. */
  enter(ttlSeconds: number): Promise<void> {
    return this.#txn.put(this.#keys.place(this.#ticket), placeValue(this.#presence.mark()), { ttlSeconds });
  }

  /**
   * Finds the waiter just ahead. It removes the places in between whose processes have ended, and a front that hides
   * this call's place. If a holder's commit writes such a front later, the new lease wakes the first hidden call, which
   * removes it.
   */
  async neighbours(): Promise<Neighbours> {
    const front = timestampIn(await this.#txn.get(this.#keys.front)) ?? 0n;
    const isHidden = front > this.#ticket;
    const range = { start: this.#keys.place(isHidden ? 0n : front), end: this.#keys.place(this.#ticket + 1n) };
    let [isPlaced, removed] = [false, 0];
    for await (const { key, value } of this.#txn.reverseScan(range, { pageSize: 2 })) {
      const process = processIn(value);
      if (key.at(-1) === this.#ticket) {
        isPlaced = true;
        if (isHidden) await this.#txn.delete(this.#keys.front);
      } else if (removed++ < PLACES_MAX && isGone(this.#presence, process)) await this.#txn.delete(key);
      else return { ahead: { key, process }, isPlaced };
    }
    return { ahead: undefined, isPlaced };
  }

  /** Sets the front to this call's ticket, unless a front exists. Nobody may be waiting ahead of this call. */
  async markFront(): Promise<void> {
    if ((await this.#txn.get(this.#keys.front)) !== undefined) return;
    await this.#txn.put(this.#keys.front, `${this.#ticket}`, { ttlSeconds: FRONT_SECONDS });
  }

  /** Removes the front if nobody waits behind this call, so that a released lock leaves no key. */
  async endIfLast(): Promise<void> {
    const behind = await this.#txn.scan(this.#keys.behind(this.#ticket), { limit: 1 }).toArray();
    if (behind.length > 0 || (await this.#txn.get(this.#keys.front)) === undefined) return;
    await this.#txn.delete(this.#keys.front);
  }
}
