/** The public scans, which clients, transactions and snapshots share. */
import type { KeyPart } from "../format/codec/index.js";
import { type KeyScanArguments, type ScanArguments, type ScanCall, scanCaller } from "./arguments.js";
import type { Form, Named } from "./coding.js";
import type { KeyMode } from "./key_mode.js";
import type { OptionRule } from "./options/rules.js";
import type { BytesLike, Scan } from "./types.js";

type BytesScanArguments = ScanArguments<BytesLike>;

export abstract class Scans<F extends Form> {
  readonly #mode: KeyMode;
  readonly #rule: OptionRule;

  /** `rule` refuses options that ask for another way to read. */
  constructor(mode: KeyMode, rule: OptionRule) {
    this.#mode = mode;
    this.#rule = rule;
  }

  /** Yields the pairs of a scan in the form of the view. `toCall` throws if its arguments are invalid. */
  protected abstract readPairs(toCall: () => ScanCall): Scan<unknown, F["value"]>;

  /** With `keyOnly`, the pairs have no values. */
  scan<_V extends Named<F> = F["value"], K = F["key"]>(
    ...given: KeyScanArguments<BytesLike>
  ): Scan<NoInfer<K>, F["noValue"]>;
  /** With `keyOnly`, for a range that is given as arrays. */
  scan<_V extends Named<F> = F["value"], K = KeyPart[]>(...given: KeyScanArguments): Scan<NoInfer<K>, F["noValue"]>;
  /**
   * Yields the pairs in `[start, end)`, or the pairs with a prefix, in key order. Pages are read on demand, so a
   * transaction's scan may miss writes that the transaction makes after the first page is read. With a client from
   * open(), array keys are returned as arrays unless the range is given in bytes. If the range contains array keys,
   * specify their type as `K`.
   */
  scan<V extends Named<F> = F["value"], K = F["key"]>(...given: BytesScanArguments): Scan<NoInfer<K>, NoInfer<V>>;
  /** Scans a range that is given as arrays. Keys are returned as arrays. */
  scan<V extends Named<F> = F["value"], K = KeyPart[]>(...given: ScanArguments): Scan<NoInfer<K>, NoInfer<V>>;
  scan(...given: ScanArguments): Scan<unknown, unknown> {
    return this.#scan(given, false);
  }

  /** With `keyOnly`, the pairs have no values. */
  reverseScan<_V extends Named<F> = F["value"], K = F["key"]>(
    ...given: KeyScanArguments<BytesLike>
  ): Scan<NoInfer<K>, F["noValue"]>;
  /** With `keyOnly`, for a range that is given as arrays. */
  reverseScan<_V extends Named<F> = F["value"], K = KeyPart[]>(
    ...given: KeyScanArguments
  ): Scan<NoInfer<K>, F["noValue"]>;
  /** Like scan() with `reverse`: yields the pairs from last to first. */
  reverseScan<V extends Named<F> = F["value"], K = F["key"]>(
    ...given: BytesScanArguments
  ): Scan<NoInfer<K>, NoInfer<V>>;
  /** Like scan() with `reverse`: yields the pairs from last to first. */
  reverseScan<V extends Named<F> = F["value"], K = KeyPart[]>(...given: ScanArguments): Scan<NoInfer<K>, NoInfer<V>>;
  reverseScan(...given: ScanArguments): Scan<unknown, unknown> {
    return this.#scan(given, true);
  }

  #scan(given: ScanArguments, isReverseScan: boolean): Scan<unknown, F["value"]> {
    return this.readPairs(scanCaller(this.#mode, given, this.#rule, isReverseScan));
  }
}

export function scanOf<T>(items: AsyncGenerator<T, void>): AsyncGenerator<T, void> & { toArray(): Promise<T[]> } {
  return Object.assign(items, { toArray: () => Array.fromAsync(items) });
}
