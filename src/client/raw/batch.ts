/** Collects writes of raw pairs, and sends them together. */
import { mapKey, toWireKey } from "../arguments.js";
import type { Coding, Form } from "../coding.js";
import { checkOptions } from "../option_kinds.js";
import type { Keyed } from "../region/chunks.js";
import type { BytesLike, OperationOptions } from "../types.js";
import { toWirePair, type WirePair } from "./arguments.js";
import type { RawRequests } from "./requests.js";
import type { RawPair } from "./types.js";
import { deleteAll, putAll } from "./writes.js";

export class Batch<F extends Form> {
  readonly #requests: RawRequests;
  readonly #coding: Coding<F>;
  /** By map key: the last write of a key counts. */
  readonly #puts = new Map<string, WirePair>();
  readonly #deletes = new Map<string, Keyed>();

  /** Not for applications: batch() of a client returns batches. */
  constructor(requests: RawRequests, coding: Coding<F>) {
    this.#requests = requests;
    this.#coding = coding;
  }

  /** How many keys write() will write or delete. */
  get size(): number {
    return this.#puts.size + this.#deletes.size;
  }

  /** Adds a pair. */
  put(key: BytesLike, value: F["given"], options: Pick<RawPair, "ttlSeconds"> = {}): this {
    checkOptions(options);
    const pair = toWirePair({ ...options, key, value }, this.size, this.#mode, this.#coding);
    const name = mapKey(pair.key);
    this.#deletes.delete(name);
    this.#puts.set(name, pair);
    return this;
  }

  /** Adds a deletion. */
  delete(key: BytesLike): this {
    const wire = toWireKey(this.#mode, key);
    const name = mapKey(wire);
    this.#puts.delete(name);
    this.#deletes.set(name, { key: wire });
    return this;
  }

  /**
   * Sends all writes, in batches for each region. Not atomic as a whole: after an error some may be
   * done; then the batch still holds all, and write() may be called again.
   */
  async write(options: OperationOptions = {}): Promise<void> {
    checkOptions(options);
    const [puts, deletes] = [new Map(this.#puts), new Map(this.#deletes)];
    const done = await Promise.allSettled([
      putAll(this.#requests, [...puts.values()], options),
      deleteAll(this.#requests, [...deletes.values()], options),
    ]);
    for (const result of done) if (result.status === "rejected") throw result.reason;
    // What was added meanwhile stays.
    for (const [name, pair] of puts) if (this.#puts.get(name) === pair) this.#puts.delete(name);
    for (const [name, key] of deletes) {
      if (this.#deletes.get(name) === key) this.#deletes.delete(name);
    }
  }

  get #mode(): RawRequests["parts"]["mode"] {
    return this.#requests.parts.mode;
  }
}
