/**
 * The adds of a transaction that nothing has evaluated yet. They follow all its other calls on their keys: a later call
 * on such a key first takes them out, and turns them into a read and a put.
 */
import { EMPTY_BYTES, rethrowAssertion } from "../../../base/index.js";
import { type Addition, COUNTER_BYTES_MAX } from "../../../format/codec/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import { mapKey } from "../../arguments.js";
import { counterAt, NotANumberError, refusalOf } from "../../pairs/sums.js";
import type { CommitMutation } from "../commit/plan.js";
import { entryToChange, type LatchedCall, putCounter } from "../compound_writes.js";
import type { Entry } from "../expiry.js";
import type { KeySpan } from "../order/latches.js";
import { namedRange } from "../order/range_map.js";
import { SortedNames } from "../order/sorted_names.js";
import { readEntries } from "../own_reads.js";

/** The adds to one key, in call order. */
export interface KeyAdds {
  readonly key: Uint8Array;
  readonly additions: Addition[];
}

const READS_AT_ONCE = 256;
const NONE: readonly KeyAdds[] = [];

export class PendingAdds {
  readonly #adds = new Map<string, KeyAdds>();
  /** Its map keys, from the first call on a range onward. */
  #order: SortedNames | undefined;
  #bytes = 0;
  /** The first add that has broken a bound, or has found no number. */
  #refusal: Error | undefined;
  /** Why some adds could not be evaluated. Without them, every later read could be wrong. */
  #loss: { readonly error: unknown } | undefined;

  get isEmpty(): boolean {
    return this.#adds.size === 0;
  }

  /** Number of keys. */
  get size(): number {
    return this.#adds.size;
  }

  /** Counts each addition as a value of its own. */
  get sizeBytes(): number {
    return this.#bytes;
  }

  has(key: Uint8Array): boolean {
    return this.#adds.has(mapKey(key));
  }

  push(key: Uint8Array, addition: Addition): void {
    const name = mapKey(key);
    const adds = this.#adds.getOrInsertComputed(name, () => {
      this.#order?.add(name);
      return { key: new Uint8Array(key), additions: [] };
    });
    const last = adds.additions.at(-1);
    if (last !== undefined && last.kind === addition.kind && isPlain(last) && isPlain(addition)) {
      const by = last.by + addition.by;
      // A sum that could be too large on the way is not hidden by a later add.
      if (last.by * addition.by >= 0n && by === BigInt.asIntN(64, by)) {
        adds.additions[adds.additions.length - 1] = { ...last, by };
        return;
      }
    }
    adds.additions.push(addition);
    this.#bytes += key.length + COUNTER_BYTES_MAX;
  }

  /** Removes and returns the adds to the keys of a call. */
  take(span: KeySpan): readonly KeyAdds[] {
    if (this.isEmpty) return NONE;
    if (!("start" in span)) return span.flatMap((key) => this.#remove(mapKey(key)));
    this.#order ??= new SortedNames(this.#adds.keys());
    return [...this.#order.within(namedRange(span))].flatMap((name) => this.#remove(name));
  }

  takeIf(isTaken: (key: Uint8Array) => boolean): readonly KeyAdds[] {
    return [...this.#adds].flatMap(([name, { key }]) => (isTaken(key) ? this.#remove(name) : []));
  }

  /**
   * Applies adds to what the transaction sees. The program learns of a refusal only at the commit, as it does when a
   * store evaluates the add.
   */
  async apply(call: LatchedCall, taken: readonly KeyAdds[]): Promise<void> {
    for (let at = 0; at < taken.length; at += READS_AT_ONCE) {
      const part = taken.slice(at, at + READS_AT_ONCE);
      const keys = part.map(({ key }) => key);
      const entries = await (call.locked
        ? Promise.all(keys.map((key) => entryToChange(call, key)))
        : readEntries(call.view, keys));
      for (const [i, adds] of part.entries()) this.#apply(call, adds, entries[i]);
    }
  }

  /** Records that adds which were taken out have not been applied. */
  readonly lose = (error: unknown): void => {
    rethrowAssertion(error);
    this.#loss ??= { error };
  };

  checkNotLost(): void {
    if (this.#loss !== undefined) throw this.#loss.error;
  }

  /** Throws what the commit must throw. */
  checkCommit(): void {
    this.checkNotLost();
    if (this.#refusal !== undefined) throw this.#refusal;
  }

  /** Returns a put without a value for each key. */
  mutations(): CommitMutation[] {
    const put = { op: kvrpcpb.Op.Put, value: EMPTY_BYTES, assertion: kvrpcpb.Assertion.None, isLocked: false };
    return Array.from(this.#adds.values(), ({ additions, key }) => ({ key, additions, ...put }));
  }

  #apply(call: LatchedCall, { additions, key }: KeyAdds, entry: Entry | undefined): void {
    const userKey = call.view.mode.fromWire(key);
    try {
      const counter = counterAt(userKey, entry?.value);
      for (const addition of additions) {
        this.#refusal ??= refusalOf(userKey, counter, addition);
        counter.add(addition);
      }
      putCounter(call, key, counter, entry);
    } catch (error) {
      if (!(error instanceof NotANumberError)) throw error;
      this.#refusal ??= error;
    }
  }

  #remove(name: string): KeyAdds[] {
    const adds = this.#adds.get(name);
    if (adds === undefined) return [];
    this.#adds.delete(name);
    this.#order?.delete(name);
    this.#bytes -= adds.additions.length * (adds.key.length + COUNTER_BYTES_MAX);
    return [adds];
  }
}

function isPlain({ initialTtl, max, min, ttl }: Addition): boolean {
  return (min ?? max ?? ttl ?? initialTtl) === undefined;
}
