/** Collects writes, and sends them together. */
import { checkCovered, mapKey, toCoveredKey } from "../arguments.js";
import type { Coding, Form } from "../coding.js";
import { checkOptions, NO_RANGE } from "../option_rules.js";
import type { Keyed } from "../region/chunks.js";
import type { KeyLike, OperationOptions, PutOptions } from "../types.js";
import type { PairAccess } from "./access.js";
import { toWirePair, type WirePair } from "./arguments.js";
import type { RawPair } from "./types.js";

export class Batch<F extends Form> {
  readonly #pairs: PairAccess;
  readonly #coding: Coding<F>;
  readonly #ttlSeconds: number;
  /** By map key: the last write of a key counts. */
  readonly #puts = new Map<string, WirePair>();
  readonly #deletes = new Map<string, Keyed>();

  /** Not for applications: batch() of a client returns batches. */
  constructor(pairs: PairAccess, coding: Coding<F>, options: Pick<RawPair, "ttlSeconds">) {
    checkOptions(options, NO_RANGE);
    this.#ttlSeconds = options.ttlSeconds ?? 0;
    this.#pairs = pairs;
    this.#coding = coding;
  }

  /** How many keys write() will write or delete. */
  get size(): number {
    return this.#puts.size + this.#deletes.size;
  }

  /** Adds a pair. */
  put(key: KeyLike, value: F["given"], options: Pick<RawPair, "ttlSeconds"> = {}): this {
    checkOptions(options);
    const pair = toWirePair({ ...options, key, value }, this.size, this.#pairs.mode, this.#coding);
    checkCovered(this.#pairs.mode, [pair.key], options);
    const name = mapKey(pair.key);
    this.#deletes.delete(name);
    this.#puts.set(name, pair);
    return this;
  }

  /** Adds a deletion. */
  delete(key: KeyLike, options: OperationOptions = {}): this {
    checkOptions(options);
    const wire = toCoveredKey(this.#pairs.mode, key, options);
    const name = mapKey(wire);
    this.#puts.delete(name);
    this.#deletes.set(name, { key: wire });
    return this;
  }

  /**
   * Sends all writes. After open(), they are committed at once or not at all. Raw pairs go in batches
   * for each region, so after an error some may be done. After an error the batch still holds all, and
   * write() may be called again. `ttlSeconds` is for the pairs that were added without it.
   */
  async write(options: PutOptions = {}): Promise<void> {
    checkOptions(options);
    const [puts, deletes] = [new Map(this.#puts), new Map(this.#deletes)];
    const keys = [...puts.values(), ...deletes.values()].map(({ key }) => key);
    checkCovered(this.#pairs.mode, keys, options);
    const ttlSeconds = options.ttlSeconds ?? this.#ttlSeconds;
    await this.#pairs.write([...puts.values()], [...deletes.values()], { ...options, ttlSeconds });
    // What was added meanwhile stays.
    for (const [name, pair] of puts) if (this.#puts.get(name) === pair) this.#puts.delete(name);
    for (const [name, key] of deletes) {
      if (this.#deletes.get(name) === key) this.#deletes.delete(name);
    }
  }
}
