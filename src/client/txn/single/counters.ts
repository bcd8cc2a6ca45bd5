/**
 * Increments of transactional keys. Those of one key that wait at the same time share a transaction, so a
 * hot key costs one commit for all of them.
 */
import { utf8 } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import { type Addend, addUp } from "../../pairs/sums.js";
import type { PutOptions } from "../../types.js";
import { expiryAfter } from "../expiry.js";
import type { OpenTransaction } from "../open_transaction.js";
import type { OneTrip } from "./one_trip.js";
import type { Shortcut, SingleWriter } from "./writer.js";

export class TxnCounters {
  readonly #writer: SingleWriter;
  readonly #oneTrip: OneTrip | undefined;
  /** By map key: the round that has not read its key yet, and so takes more increments. */
  readonly #gathering = new Map<string, Addend[]>();

  constructor(writer: SingleWriter, oneTrip?: OneTrip) {
    this.#oneTrip = oneTrip;
    this.#writer = writer;
  }

  /** Adds `by` to the number of a key, 0 if it has none; returns the sum. */
  add(key: Uint8Array, by: number, options: PutOptions): Promise<number> {
    return new Promise((resolve, reject) => {
      const addend = { by, ttl: options.ttlSeconds ?? undefined, resolve, reject };
      // In a shared round, an increment that has timed out or was aborted could still be committed.
      if (Object.keys(options).some((name) => name !== "ttlSeconds")) {
        this.endRound(key);
        void this.#run(key, [addend], options);
        return;
      }
      const name = mapKey(key);
      const round = this.#gathering.get(name) ?? [];
      this.#writer.admit(round.length);
      if (round.push(addend) > 1) return;
      this.#gathering.set(name, round);
      void this.#run(key, round, {});
    });
  }

  /** Keeps later increments behind another write of `key` that is called now. */
  endRound(key: Uint8Array): void {
    if (this.#gathering.size > 0) this.#gathering.delete(mapKey(key));
  }

  /** The same for a write of a range. */
  endRounds(): void {
    this.#gathering.clear();
  }

  async #run(key: Uint8Array, round: readonly Addend[], options: PutOptions): Promise<void> {
    const close = (): void => {
      if (this.#gathering.get(mapKey(key)) === round) this.endRound(key);
    };
    const work = async (txn: OpenTransaction) => {
      close();
      const entry = await txn.entryForUpdate(key);
      const { answer, total, ttl } = addUp(entry?.value, round);
      const expiry = ttl === undefined ? entry?.expiry : expiryAfter(ttl);
      await txn.put(key, utf8(String(total)), {}, expiry);
      return { result: answer, isChanged: true };
    };
    const shortcut: Shortcut<() => void> = async (op) => {
      // The increments that are called before the next await join the round.
      await undefined;
      close();
      return this.#oneTrip?.add(key, round, op);
    };
    try {
      const answer = await this.#writer.run([key], options, work, this.#oneTrip && shortcut);
      answer();
    } catch (error) {
      close();
      for (const { reject } of round) reject(error);
    }
  }
}
