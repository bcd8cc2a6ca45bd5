/** The keys that a command selects with several prefixes. Each key counts once, however the prefixes overlap. */
import { compareBytes, EMPTY_BYTES, type KeyRange, keyInRange, lowerBound, prefixNext } from "../../base/index.js";
import { type KeySpan, mergeSpans, spansWithin } from "../../format/region/index.js";
import type { Batch } from "./batch.js";
import type { Reader } from "./sides.js";

/** The keys in `[start, end)` that begin with `prefix`. A missing or empty field leaves no key out. */
export type RangeBounds = { readonly [Name in "start" | "end" | "prefix"]?: Uint8Array | undefined };

/** Returns one span, or none if the bounds leave no key. */
function spansOf({ end = EMPTY_BYTES, prefix = EMPTY_BYTES, start = EMPTY_BYTES }: RangeBounds): KeySpan[] {
  if (end.length > 0 && compareBytes(start, end) >= 0) return [];
  return spansWithin([{ startKey: prefix, endKey: prefixNext(prefix) }], { startKey: start, endKey: end });
}

export class RangeSet {
  /** Ascending. None is empty, and no two overlap or touch. */
  readonly ranges: readonly KeyRange[];
  private readonly spans: readonly KeySpan[];

  constructor(selected: readonly RangeBounds[]) {
    this.spans = mergeSpans(selected.flatMap(spansOf));
    this.ranges = this.spans.map(({ endKey, startKey }) => ({ start: startKey, end: endKey }));
  }

  get isEmpty(): boolean {
    return this.ranges.length === 0;
  }

  /** A range that contains the set; the smallest one, unless the set is empty. */
  get hull(): KeyRange {
    return { start: this.ranges[0]?.start ?? EMPTY_BYTES, end: this.ranges.at(-1)?.end ?? EMPTY_BYTES };
  }

  has(key: Uint8Array): boolean {
    const range = this.ranges[lowerBound(this.ranges, ({ start }) => compareBytes(start, key) <= 0) - 1];
    return range !== undefined && keyInRange(key, range.start, range.end);
  }

  within(bounds: RangeBounds): RangeSet {
    const shared = spansOf(bounds).flatMap((span) => spansWithin(this.spans, span));
    return new RangeSet(shared.map(({ endKey, startKey }) => ({ start: startKey, end: endKey })));
  }

  /** Asks about one range after the other, until the answer is yes. */
  async some(ask: (range: KeyRange) => Promise<boolean>): Promise<boolean> {
    for (const range of this.ranges) if (await ask(range)) return true;
    return false;
  }

  /** Yields the items of one range after the other, so they stay in key order. */
  async *read<T>(itemsOf: (range: KeyRange) => AsyncIterable<T>): AsyncGenerator<T> {
    for (const range of this.ranges) yield* itemsOf(range);
  }
}

/** Returns a reader that never requests a key outside of `keys`. */
export function confinedReader<B extends Batch>(reader: Reader<B>, keys: RangeSet): Reader<B> {
  return {
    ...reader,
    read: (bounds) => keys.within(bounds).read((range) => reader.read(range)),
    ...(reader.inBlocks && { inBlocks: confinedReader(reader.inBlocks, keys) }),
  };
}
