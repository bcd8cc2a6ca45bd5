/** The public reads that snapshots and transactions share. */

import { limitOf, type ScanCall, toCoveredKey, toCoveredKeys, toReadRange } from "../arguments.js";
import type { BytesForm, Coding, Form, Named } from "../coding.js";
import { checkOptions, type OptionRule, WITH_VALUES } from "../options/rules.js";
import { fromWireTtl } from "../options/ttl.js";
import { checkNoSingleKey, rangeCall } from "../pairs/arguments.js";
import type { RangeArguments, SummedRange } from "../pairs/types.js";
import { Scans, scanOf } from "../scans.js";
import { type Spans, traced } from "../spans.js";
import type { KeyLike, OperationOptions, OrNull, Scan } from "../types.js";
import type { TxnClientContext } from "./context.js";
import { type ReadView, readEntry, readMany, readOne, readRange } from "./own_reads.js";
import { countKeys } from "./range_keys.js";

/** Returns the view through which a snapshot or a transaction reads; not for applications. */
export let readViewOf: (reads: KeyReads) => ReadView;

export abstract class KeyReads<F extends Form = BytesForm> extends Scans<F> {
  readonly #coding: Coding<F>;
  readonly #spans: Spans | undefined;
  readonly #rule: OptionRule;

  /** `rule` refuses options that ask for another way to read. */
  constructor(coding: Coding<F>, { mode, spans }: TxnClientContext["parts"], rule: OptionRule) {
    super(mode, rule);
    this.#coding = coding;
    this.#spans = spans;
    this.#rule = rule;
  }

  static {
    readViewOf = (reads) => reads.readView({});
  }

  /** Returns the view for one read. */
  protected abstract readView(options: OperationOptions): ReadView;

  /** Returns the value of a key; undefined if there is none. Throws ClientError. */
  async get<V extends Named<F> = F["value"]>(
    key: KeyLike,
    options: OperationOptions = {},
  ): Promise<NoInfer<V> | undefined> {
    checkOptions(options, this.#rule, WITH_VALUES);
    const view = this.readView(options);
    const wire = toCoveredKey(view.mode, key, options);
    const value = await this.#step(view, "Get", () => readOne(view, wire));
    return value && (this.#coding.value(value, wire, view.mode) as V);
  }

  /**
   * Returns the number of seconds until a key expires, rounded up; Infinity if it never expires; undefined if the key
   * does not exist. The seconds are measured from the timestamp of the read. A value that the transaction itself has
   * written has its full TTL left, because that TTL starts at the commit.
   */
  async ttl(key: KeyLike, options: OperationOptions = {}): Promise<number | undefined> {
    checkOptions(options, this.#rule);
    const view = this.readView(options);
    const wire = toCoveredKey(view.mode, key, options);
    return fromWireTtl((await this.#step(view, "Get", () => readEntry(view, wire)))?.ttlSeconds);
  }

  /** Returns one value for each key, in the order of the keys. The entry for a missing key is undefined. */
  async batchGet<V extends Named<F> = F["value"]>(
    keys: readonly KeyLike[],
    options: OperationOptions = {},
  ): Promise<(NoInfer<V> | undefined)[]> {
    checkOptions(options, this.#rule, WITH_VALUES);
    const view = this.readView(options);
    const wires = toCoveredKeys(view.mode, keys, options);
    const values = await this.#step(view, "BatchGet", () => readMany(view, wires), wires.length);
    return values.map((value, i) => value && (this.#coding.value(value, wires[i] as Uint8Array, view.mode) as V));
  }

  /** Returns the number of keys that a scan of a range would find, up to `limit`. Without a range, counts all keys. */
  async count(...given: RangeArguments<OrNull<SummedRange>> | [range?: OrNull<SummedRange>]): Promise<number> {
    checkNoSingleKey(given);
    const call = rangeCall(given, this.#rule);
    const view = this.readView(call);
    const range = toReadRange(view.mode, call);
    return this.#step(view, "Count", () => countKeys(view, range, limitOf(call), call));
  }

  protected override readPairs(toCall: () => ScanCall): Scan<unknown, F["value"]> {
    const pairs = readRange((options) => this.readView(options), toCall, this.#coding);
    return scanOf(this.#spans === undefined ? pairs : this.#spans.over("Scan", pairs));
  }

  #step<T>(view: ReadView, operation: string, read: () => Promise<T>, keysCount = 0): Promise<T> {
    return view.admission.run("step", () => traced(this.#spans, operation, read), keysCount);
  }
}
