/** Collects writes, and sends them together. */

import { checkCovered, mapKey, toCoveredKey } from "../arguments.js";
import type { Coding, Form } from "../coding.js";
import { throwToCaller } from "../errors.js";
import { checkOptions, NO_RANGE, TAKES_TTL } from "../options/rules.js";
import type { Keyed } from "../region/chunks.js";
import type { KeyLike, OperationOptions, PutOptions } from "../types.js";
import type { PairAccess } from "./access.js";
import { toWirePair, type WirePair } from "./arguments.js";
import type { RawPair } from "./types.js";

/** Collects writes until write() sends them. */
export class Batch<F extends Form> {
  readonly #pairs: PairAccess;
  readonly #coding: Coding<F>;
  readonly #ttlSeconds: number;
  /** By map key. The last write of a key wins. */
  readonly #writes = new Map<string, WirePair | Keyed>();

  /** Not for applications: batch() of a client returns batches. */
  constructor(pairs: PairAccess, coding: Coding<F>, options: Pick<RawPair, "ttlSeconds">) {
    checkOptions(options, NO_RANGE, TAKES_TTL);
    this.#ttlSeconds = options.ttlSeconds ?? Infinity;
    this.#pairs = pairs;
    this.#coding = coding;
  }

  /** How many keys write() will write or delete. */
  get size(): number {
    return this.#writes.size;
  }

  /** Adds a pair. */
  put(key: KeyLike, value: F["given"], options: Pick<RawPair, "ttlSeconds"> = {}): this {
    checkOptions(options, TAKES_TTL);
    const pair = toWirePair({ key, value, ttlSeconds: options.ttlSeconds }, this.size, this.#pairs.mode, this.#coding);
    checkCovered(this.#pairs.mode, [pair.key], options);
    this.#writes.set(mapKey(pair.key), pair);
    return this;
  }

  /** Adds a deletion. */
  delete(key: KeyLike, options: OperationOptions = {}): this {
    checkOptions(options);
    const wire = toCoveredKey(this.#pairs.mode, key, options);
    this.#writes.set(mapKey(wire), { key: wire });
    return this;
  }

  /**
   * Sends all writes. With a client from open(), they are committed atomically. Raw pairs are sent in separate batches
   * for each region, so after an error some of the writes may have been applied. After an error, the batch still
   * contains all its writes, and write() may be called again. `ttlSeconds` applies to the pairs that were added without
   * their own `ttlSeconds`.
   */
  async write(options: PutOptions = {}): Promise<void> {
    checkOptions(options, TAKES_TTL);
    const [names, writes] = [[...this.#writes.keys()], [...this.#writes.values()]];
    checkCovered(
      this.#pairs.mode,
      writes.map(({ key }) => key),
      options,
    );
    const ttlSeconds = options.ttlSeconds ?? this.#ttlSeconds;
    const deletes = writes.filter((write) => !isPut(write));
    await this.#pairs.write(writes.filter(isPut), deletes, { ...options, ttlSeconds }).catch(throwToCaller);
    // Keep the writes that were added while this call was in flight.
    for (const [i, name] of names.entries()) {
      if (this.#writes.get(name) === writes[i]) this.#writes.delete(name);
    }
  }
}

function isPut(write: WirePair | Keyed): write is WirePair {
  return "value" in write;
}
