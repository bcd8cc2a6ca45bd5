/** What a transaction has read from its snapshot without a lock, whether it found values there or not. Pure. */
import { mapKey } from "../../arguments.js";
import type { KeySpan } from "../order/key_turns.js";
import { namedRange, RangeMap } from "../order/range_map.js";

export class ReadSet {
  readonly #keys = new Set<string>();
  readonly #ranges = new RangeMap<true>();
  /** Locked keys whose newest value the transaction has seen. */
  readonly #fresh = new Set<string>();

  add(span: KeySpan): void {
    if ("start" in span) this.#ranges.set(namedRange(span), true);
    else for (const key of span) this.#keys.add(mapKey(key));
  }

  /** Records that the transaction has read locked keys at their newest. */
  refresh(keys: readonly Uint8Array[]): void {
    for (const key of keys) this.#fresh.add(mapKey(key));
  }

  /** Returns whether the transaction knows a key only from its snapshot. */
  mayBeStale(key: Uint8Array): boolean {
    const name = mapKey(key);
    return !this.#fresh.has(name) && (this.#keys.has(name) || this.#ranges.get(name) === true);
  }
}
