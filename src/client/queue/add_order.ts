/**
 * Gives the adds of a client their timestamps, and so their positions in a queue, in call order.
 *
 * PD issues timestamps to transactions in the order of their requests, but a timestamp that a store takes could be out
 * of order with those. So a direct add runs only while no other add to its queue is in flight, and later adds wait for
 * its response.
 */
import { mapKey } from "../arguments.js";
import type { Backoffer } from "../region/backoff.js";
import { KeyLatches } from "../txn/order/latches.js";

export class AddOrder {
  readonly #line: KeyLatches;
  /** By queue: the calls of run() that have not ended. */
  readonly #running = new Map<string, number>();

  constructor(pendingMax: number) {
    this.#line = new KeyLatches(pendingMax);
  }

  /**
   * `queue` is any key that identifies the queue. `direct` returns undefined if it has added nothing. `transact` must
   * request its timestamp synchronously.
   */
  async run<T>(
    queue: Uint8Array,
    op: Backoffer,
    direct: () => Promise<T | undefined> | undefined,
    transact: () => Promise<T>,
  ): Promise<T> {
    const { leave, ready } = this.#line.enter([queue]);
    const name = mapKey(queue);
    this.#count(name, 1);
    try {
      let transaction: Promise<T>;
      try {
        // The adds that are called before the next await may still join this one.
        await (ready && op.join(ready));
        // If more adds are pending, transactions are faster, because they run concurrently.
        const added = this.#running.get(name) === 1 ? await direct() : undefined;
        if (added !== undefined) return added;
        transaction = transact();
      } finally {
        leave();
      }
      return await transaction;
    } finally {
      this.#count(name, -1);
    }
  }

  #count(name: string, change: number): void {
    const count = (this.#running.get(name) ?? 0) + change;
    if (count === 0) this.#running.delete(name);
    else this.#running.set(name, count);
  }
}
