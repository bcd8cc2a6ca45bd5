/** The public reads that snapshots and transactions share. */
import { type ScanArguments, scanCaller, toCoveredKey, toCoveredKeys } from "../arguments.js";
import type { BytesForm, Coding, Form } from "../coding.js";
import type { KeyMode } from "../key_mode.js";
import { checkOptions, type OptionRule, WITH_VALUES } from "../option_rules.js";
import { type Spans, traced } from "../spans.js";
import type { BytesLike, KvPair, OperationOptions } from "../types.js";
import type { TxnClientContext } from "./context.js";
import { type ReadView, readEntry, readMany, readOne, readRange } from "./own_reads.js";

export abstract class KeyReads<F extends Form = BytesForm> {
  readonly #coding: Coding<F>;
  readonly #spans: Spans | undefined;
  readonly #mode: KeyMode;
  readonly #rule: OptionRule;

  /** `rule` refuses options that ask for another way to read. */
  constructor(coding: Coding<F>, { mode, spans }: TxnClientContext["parts"], rule: OptionRule) {
    this.#coding = coding;
    this.#spans = spans;
    this.#mode = mode;
    this.#rule = rule;
  }

  /** Returns the view through which one read reads. */
  protected abstract readView(options: OperationOptions): ReadView;

  /** Returns the value of a key; undefined if there is none. Throws ClientError. */
  async get<V extends F["value"] = F["value"]>(
    key: BytesLike,
    options: OperationOptions = {},
  ): Promise<NoInfer<V> | undefined> {
    checkOptions(options, this.#rule, WITH_VALUES);
    const view = this.readView(options);
    const wire = toCoveredKey(view.mode, key, options);
    const value = await traced(this.#spans, "Get", () => readOne(view, wire));
    return value && (this.#coding.value(value, wire, view.mode) as V);
  }

  /**
   * Returns the seconds until a key expires, rounded up; 0 if it never does; undefined if there is no
   * such key. They count from the timestamp of the read. A value that the transaction has written itself
   * has all its seconds left, because they count from the commit.
   */
  async ttl(key: BytesLike, options: OperationOptions = {}): Promise<number | undefined> {
    checkOptions(options, this.#rule);
    const view = this.readView(options);
    const wire = toCoveredKey(view.mode, key, options);
    return (await traced(this.#spans, "Get", () => readEntry(view, wire)))?.ttlSeconds;
  }

  /** Returns one value for each key, in the same order; undefined where there is none. */
  async batchGet<V extends F["value"] = F["value"]>(
    keys: readonly BytesLike[],
    options: OperationOptions = {},
  ): Promise<(NoInfer<V> | undefined)[]> {
    checkOptions(options, this.#rule, WITH_VALUES);
    const view = this.readView(options);
    const wires = toCoveredKeys(view.mode, keys, options);
    const values = await traced(this.#spans, "BatchGet", () => readMany(view, wires));
    return values.map(
      (value, i) => value && (this.#coding.value(value, wires[i] as Uint8Array, view.mode) as V),
    );
  }

  /**
   * Yields the pairs of `[start, end)` in key order. Pages are read as they are needed; a
   * transaction's own writes after the first page may be missed.
   */
  scan(...given: ScanArguments): AsyncGenerator<KvPair<F["key"], F["value"]>, void> {
    return this.#scan(given, false);
  }

  /** Yields the pairs of `[start, end)` from the last to the first. */
  reverseScan(...given: ScanArguments): AsyncGenerator<KvPair<F["key"], F["value"]>, void> {
    return this.#scan(given, true);
  }

  #scan(
    given: ScanArguments,
    reverse: boolean,
  ): AsyncGenerator<KvPair<F["key"], F["value"]>, void> {
    const toCall = scanCaller(this.#mode, given, this.#rule);
    const pairs = readRange((options) => this.readView(options), toCall, reverse, this.#coding);
    return this.#spans === undefined ? pairs : this.#spans.over("Scan", pairs);
  }
}
