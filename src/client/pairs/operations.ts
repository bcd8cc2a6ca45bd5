/**
 * The single calls of a client, which need no surrounding transaction. They check and copy their arguments, and convert
 * their results to the form of the view. The PairAccess behind them determines whether the pairs are raw or
 * transactional.
 *
 * Every call retries temporary failures (see region/backoff.ts), then throws a ClientError. Results are copies: the
 * caller may keep and change them.
 */

import { utf8 } from "../../base/index.js";
import { ADMISSION } from "../admission.js";
import {
  limitOf,
  mapKey,
  type ScanCall,
  toCoveredKey,
  toCoveredKeys,
  toExpirySeconds,
  toReadRange,
} from "../arguments.js";
import { type BytesForm, type Coding, type Form, type Named, pairReader } from "../coding.js";
import { throwToCaller } from "../errors.js";
import { checkOptions, FROM_FIRST, NO_TTL_OPTION, TAKES_TTL, WITH_VALUES } from "../options/rules.js";
import { fromWireTtl } from "../options/ttl.js";
import type { PagePair, ScanPages } from "../region/scan.js";
import { Scans } from "../scans.js";
import type { IncrementOptions, KeyLike, OperationOptions, OrNull, PutOptions, Scan, Sum } from "../types.js";
import type { PairAccess, Swap } from "./access.js";
import {
  checkNoSingleKey,
  deletionCall,
  rangeCall,
  sumFor,
  toAddition,
  toCoveredPairs,
  toDeletedRange,
} from "./arguments.js";
import { Batch } from "./batch.js";
import { itemsOfPages } from "./page_items.js";
import type {
  CasResult,
  DeletedRange,
  DeleteResult,
  RangeArguments,
  RawChecksum,
  RawPair,
  SummedRange,
} from "./types.js";

/** A value that every view can read. */
const READABLE = utf8("0");

type Condition = Pick<Swap, "expected" | "matches">;

export abstract class PairOperations<F extends Form = BytesForm> extends Scans<F> {
  readonly #pairs: PairAccess;
  readonly #coding: Coding<F>;

  /** Views of one client share its `pairs`. */
  protected constructor(pairs: PairAccess, coding: Coding<F>) {
    super(pairs.mode, pairs.readRule);
    this.#pairs = admittedPairs(pairs);
    this.#coding = coding;
  }

  /** Returns the value of a key; undefined if there is none. */
  async get<V extends Named<F> = F["value"]>(
    key: KeyLike,
    options: OperationOptions = {},
  ): Promise<NoInfer<V> | undefined> {
    checkOptions(options, WITH_VALUES);
    const wire = this.#key(key, options);
    return this.#value(await this.#pairs.get(wire, options), wire) as V | undefined;
  }

  /** Writes a pair. */
  async put(key: KeyLike, value: F["given"], options: PutOptions = {}): Promise<void> {
    checkOptions(options, TAKES_TTL);
    const wire = this.#key(key, options);
    try {
      await this.#pairs.put(wire, this.#coding.stored("the value", value, wire, this.#pairs.mode), options);
    } catch (error) {
      throwToCaller(error);
    }
  }

  /** Deletes a key; a missing key is not an error. */
  async delete(key: KeyLike, options: OperationOptions = {}): Promise<void> {
    checkOptions(options);
    try {
      await this.#pairs.delete(this.#key(key, options), options);
    } catch (error) {
      throwToCaller(error);
    }
  }

  /** Returns one value for each key, in the order of the keys. The entry for a missing key is undefined. */
  async batchGet<V extends Named<F> = F["value"]>(
    keys: readonly KeyLike[],
    options: OperationOptions = {},
  ): Promise<(NoInfer<V> | undefined)[]> {
    checkOptions(options, WITH_VALUES, this.#pairs.readRule);
    const wires = toCoveredKeys(this.#pairs.mode, keys, options);
    const found = await this.#pairs.batchGet(wires, options);
    return wires.map((key) => this.#value(found.get(mapKey(key)), key) as V | undefined);
  }

  /**
   * Writes pairs. If two pairs have the same key, the later one wins. `ttlSeconds` applies to the pairs that do not
   * specify their own. With a client from open(), all pairs are written atomically. Raw pairs are written in batches of
   * 16 KiB per region, so after an error some pairs may have been written.
   */
  async batchPut(pairs: readonly RawPair<KeyLike, F["given"]>[], options: PutOptions = {}): Promise<void> {
    checkOptions(options, TAKES_TTL);
    if (Array.isArray(pairs)) this.#pairs.checkCount?.(pairs.length);
    const puts = toCoveredPairs(this.#pairs.mode, pairs, this.#coding, options);
    await this.#pairs.write(puts, [], options).catch(throwToCaller);
  }

  /** Deletes keys. With a client from open(), all keys are deleted atomically. Raw keys are not deleted atomically. */
  async batchDelete(keys: readonly KeyLike[], options: OperationOptions = {}): Promise<void> {
    checkOptions(options);
    if (Array.isArray(keys)) this.#pairs.checkCount?.(keys.length);
    const deletes = toCoveredKeys(this.#pairs.mode, keys, options).map((key) => ({ key }));
    await this.#pairs.write([], deletes, options).catch(throwToCaller);
  }

  /** Returns an empty batch of writes: `batch().put("a", 1).delete("b").write()`. */
  batch(options: Pick<RawPair, "ttlSeconds"> = {}): Batch<F> {
    return new Batch(this.#pairs, this.#coding, options);
  }

  /**
   * Adds the integer `by` to the number that a key holds, and returns the sum, which is a bigint if `by` is one. A
   * missing key counts as 0. The call is atomic, and is fast on a hot key. The key keeps its expiry unless `ttlSeconds`
   * is given; `initialTtlSeconds` sets the expiry only for a new key. Throws NotANumber or OutOfBounds.
   */
  async increment<N extends number | bigint = number>(
    key: KeyLike,
    by: N = 1 as N,
    options: IncrementOptions = {},
  ): Promise<Sum<N>> {
    const addition = toAddition(by, options, this.#coding);
    return sumFor<N>(
      addition,
      await this.#pairs.increment(this.#key(key, options), addition, options).catch(throwToCaller),
    );
  }

  /**
   * Deletes the keys in `[start, end)`, or the keys with a prefix, one part of the range at a time. An empty end means
   * no upper bound, and must be given explicitly. A bound that is undefined is refused. With `limit`, deletes only the
   * first `limit` keys. The call as a whole is not atomic.
   */
  async deleteRange(...given: RangeArguments<DeletedRange>): Promise<void> {
    const call = deletionCall(given, FROM_FIRST);
    await this.#pairs.deleteRange(toDeletedRange(this.#pairs.mode, call), limitOf(call), call).catch(throwToCaller);
  }

  /**
   * Writes `value` if the key's current value is `expected`. If `expected` is undefined, the key must have no value.
   * The call is atomic with respect to all other writes.
   */
  async compareAndSwap(
    key: KeyLike,
    expected: F["given"] | undefined,
    value: F["given"],
    options: PutOptions = {},
  ): Promise<CasResult<F["value"]>> {
    checkOptions(options, WITH_VALUES, TAKES_TTL);
    const wire = this.#key(key, options);
    const swap = {
      key: wire,
      value: this.#coding.stored("the value", value, wire, this.#pairs.mode),
      ...(expected === undefined ? this.#ifUndefined() : this.#ifEqual(expected, wire)),
    };
    return this.#swap(swap, options);
  }

  /** Deletes a key if its current value is `expected`. The call has the same atomicity as compareAndSwap. */
  async compareAndDelete(
    key: KeyLike,
    expected: F["given"],
    options: OperationOptions = {},
  ): Promise<DeleteResult<F["value"]>> {
    checkOptions(options, WITH_VALUES);
    const wire = this.#key(key, options);
    const swap = { key: wire, value: undefined, ...this.#ifEqual(expected, wire) };
    const { previous, swapped } = await this.#swap(swap, { ...options, ttlSeconds: Infinity });
    return { deleted: swapped, previous };
  }

  /**
   * Deletes a key and returns its previous value, or undefined if it had none. The call has the same atomicity as
   * compareAndSwap, so only one of several callers gets the value. A value that the view cannot decode is not deleted.
   */
  async getAndDelete<V extends Named<F> = F["value"]>(
    key: KeyLike,
    options: OperationOptions = {},
  ): Promise<NoInfer<V> | undefined> {
    checkOptions(options, WITH_VALUES);
    const wire = this.#key(key, options);
    const matches: Swap["matches"] = (present) => {
      // Throws if the view cannot decode the value, which prevents the deletion.
      this.#value(present, wire);
      return present !== undefined;
    };
    const swap = { key: wire, matches, expected: READABLE, value: undefined };
    return (await this.#swap(swap, { ...options, ttlSeconds: Infinity })).previous as V | undefined;
  }

  /**
   * Returns the number of seconds until a key expires, Infinity if it never expires, or undefined if the key does not
   * exist.
   */
  async ttl(key: KeyLike, options: OperationOptions = {}): Promise<number | undefined> {
    checkOptions(options);
    return fromWireTtl(await this.#pairs.ttl(this.#key(key, options), options));
  }

  /**
   * Sets a key to expire after `seconds`, which must be above 0. With Infinity or null, the key never expires. Returns
   * whether the key exists. The call has the same atomicity as compareAndSwap.
   */
  async expire(key: KeyLike, seconds: number | null, options: OperationOptions = {}): Promise<boolean> {
    checkOptions(options, NO_TTL_OPTION);
    return await this.#pairs.expire(this.#key(key, options), toExpirySeconds(seconds), options).catch(throwToCaller);
  }

  /** Returns the number of keys in a range, up to `limit`. Without a range, counts all keys. */
  async count(...given: RangeArguments<OrNull<SummedRange>> | [range?: OrNull<SummedRange>]): Promise<number> {
    checkNoSingleKey(given);
    const call = rangeCall(given, this.#pairs.readRule);
    return this.#pairs.count(toReadRange(this.#pairs.mode, call), limitOf(call), call);
  }

  /**
   * Returns a checksum of all pairs in `[start, end)`, or of all pairs with a prefix, together with their count and
   * total size in bytes. With `limit`, covers only the first `limit` pairs. With a client from open(), any change
   * shows. Raw pairs get TiKV's XOR of CRC-64, in which equal changes of two pairs cancel out.
   */
  async checksum(...given: RangeArguments<OrNull<SummedRange>>): Promise<RawChecksum> {
    checkNoSingleKey(given);
    const call = rangeCall(given, WITH_VALUES, this.#pairs.readRule, FROM_FIRST);
    return this.#pairs.checksum(toReadRange(this.#pairs.mode, call), limitOf(call), call);
  }

  protected override readPairs(toCall: () => ScanCall): Scan<unknown, F["value"]> {
    return itemsOfPages(() => {
      const call = toCall();
      const pairOf = pairReader(this.#coding, this.#pairs.mode, call);
      const pages = this.#pairs.scan(call.plan, call.options, call.reverse);
      return { pages, convert: ({ key, value }: PagePair) => pairOf(key, value) };
    });
  }

  #key(key: KeyLike, options: OperationOptions): Uint8Array {
    return toCoveredKey(this.#pairs.mode, key, options);
  }

  /** A stored undefined matches too, or a loop of get and swap would never end on it. */
  #ifUndefined(): Condition {
    return {
      expected: undefined,
      matches: (present) => present === undefined || this.#coding.isUndefined?.(present) === true,
    };
  }

  #ifEqual(given: F["given"], wire: Uint8Array): Condition {
    const expected = this.#coding.stored("the expected value", given, wire, this.#pairs.mode);
    return {
      expected,
      matches: (present) => present !== undefined && this.#coding.isSame(present, expected),
    };
  }

  #value(bytes: Uint8Array | undefined, wireKey: Uint8Array): F["value"] | undefined {
    return bytes && this.#coding.value(bytes, wireKey, this.#pairs.mode);
  }

  async #swap(swap: Swap, options: PutOptions): Promise<CasResult<F["value"]>> {
    const { previous, swapped } = await this.#pairs.swap(swap, options).catch(throwToCaller);
    return { swapped, previous: this.#value(previous, swap.key) };
  }
}

/**
 * Wraps `pairs` in the limit on waiting calls (../admission.ts). Its calls may throw TooManyPending synchronously. Hot
 * path.
 */
function admittedPairs(pairs: PairAccess): PairAccess {
  /** The map keys with an increment in flight. Further increments of such a key share its write, or the next one. */
  const incremented = new Set<string>();
  return {
    mode: pairs.mode,
    readRule: pairs.readRule,
    checkCount: pairs.checkCount?.bind(pairs),
    get: (key, options) => ADMISSION.run("read", () => pairs.get(key, options), 0, key.length),
    ttl: (key, options) => ADMISSION.run("read", () => pairs.ttl(key, options), 0, key.length),
    batchGet: (keys, options) => {
      const bytes = keys.reduce((sum, key) => sum + key.length, 0);
      return ADMISSION.run("read", () => pairs.batchGet(keys, options), keys.length, bytes);
    },
    put: (key, value, options) =>
      ADMISSION.run("write", () => pairs.put(key, value, options), 0, key.length + value.length),
    delete: (key, options) => ADMISSION.run("write", () => pairs.delete(key, options), 0, key.length),
    expire: (key, seconds, options) => ADMISSION.run("write", () => pairs.expire(key, seconds, options), 0, key.length),
    write: (puts, deletes, options) => {
      let bytes = 0;
      for (const { key, value } of puts) bytes += key.length + value.length;
      for (const { key } of deletes) bytes += key.length;
      return ADMISSION.run("write", () => pairs.write(puts, deletes, options), puts.length + deletes.length, bytes);
    },
    swap: (swap, options) => {
      const bytes = swap.key.length + (swap.expected?.length ?? 0) + (swap.value?.length ?? 0);
      return ADMISSION.run("write", () => pairs.swap(swap, options), 0, bytes);
    },
    increment: (key, addition, options) => {
      const name = mapKey(key);
      const add = (): Promise<bigint> => pairs.increment(key, addition, options);
      if (incremented.has(name)) return ADMISSION.run("joined", add, 0, key.length);
      const sum = ADMISSION.run("counter", add, 0, key.length);
      incremented.add(name);
      return sum.finally(() => incremented.delete(name));
    },
    scan: (plan, options, reverse) => admittedPages(ADMISSION.enter("range"), () => pairs.scan(plan, options, reverse)),
    deleteRange: (...given) => ADMISSION.run("transaction", () => pairs.deleteRange(...given)),
    count: (...given) => ADMISSION.run("range", () => pairs.count(...given)),
    checksum: (...given) => ADMISSION.run("range", () => pairs.checksum(...given)),
  };
}

/**
 * A scan counts as a waiting call until its first page, which is requested at once. After that, its reader sets the
 * pace.
 */
async function* admittedPages(leave: () => void, begin: () => ScanPages): ScanPages {
  try {
    for await (const page of begin()) {
      leave();
      yield page;
    }
  } finally {
    leave();
  }
}
