/** An iterator over the spans that were fetched for a snapshot. Where none is, it misses and ends. Hot path. */
import { assert, compareBytes, copyPart, EMPTY_BYTES, nextKey } from "../../base/index.js";
import { arenaView } from "../arena_get.js";
import { ARENA_ENTRY_BYTES, arenaSeekByMoves, checkArenaTake, setEntryRow } from "../arena_take.js";
import { cfKey, cfUpperBound } from "../cf.js";
import type { ArenaSeek, ArenaTake, ArenaTakeResult, CfName, Entries, Iter, IterOptions, ReadAhead } from "../types.js";
import { afterVersions } from "../versions.js";
import type { FetchedSpan } from "./fetched.js";
import type { Need } from "./need.js";

/** The place from which an iterator wants entries. */
export interface Wanted extends Pick<Need, "visibleAt" | "withValue"> {
  readonly key: Uint8Array;
  readonly reverse: boolean;
  readonly bound: Uint8Array;
  readonly skipMax: number;
  /** How much it will read, if it knows. */
  readonly ahead: ReadAhead | undefined;
  /** The span whose end it has reached; undefined for a seek. */
  readonly after: FetchedSpan | undefined;
}

/** What an iterator needs of its snapshot. */
export interface SpanSource {
  /** Returns undefined after it has noted the miss. Throws the error that a fetch has met there. */
  span(wanted: Wanted): FetchedSpan | undefined;
  use(span: FetchedSpan): void;
  onIteratorClosed(): void;
}

const ONE_ENTRY: ReadAhead = { items: 1, bytes: 1 };

/** See Iter in engine/types.ts. */
export class ColdIter implements Iter {
  hasPassedVersions = false;
  private readonly lower: Uint8Array;
  private readonly upper: Uint8Array;
  private span: FetchedSpan | undefined;
  private entry = 0;
  /** The entries of the span that lie within the bounds. */
  private first = 0;
  private limit = 0;
  private closed = false;

  constructor(
    private readonly source: SpanSource,
    private readonly cf: CfName,
    private readonly options: IterOptions,
  ) {
    this.lower = cfKey(cf, options.lower);
    this.upper = cfUpperBound(cf, options.upper);
  }

  get valid(): boolean {
    return this.span !== undefined;
  }

  seekToFirst(): boolean {
    return this.go(this.lower, false);
  }

  seekToLast(): boolean {
    return this.go(this.upper, true);
  }

  seek(target: Uint8Array): boolean {
    return this.go(greater(cfKey(this.cf, target), this.lower), false);
  }

  seekForPrev(target: Uint8Array): boolean {
    return this.go(smaller(nextKey(cfKey(this.cf, target)), this.upper), true);
  }

  next(): boolean {
    return this.move(false);
  }

  prev(): boolean {
    return this.move(true);
  }

  key(): Uint8Array {
    return this.keyView().slice();
  }

  value(): Uint8Array {
    return this.valueView().slice();
  }

  take(maxItems: number, maxBytes: number, reverse = false): Entries {
    const keys: Uint8Array[] = [];
    const values: Uint8Array[] = [];
    let bytes = 0;
    const hasValues = this.options.keysOnly !== true;
    while (this.span !== undefined && keys.length < maxItems && bytes < maxBytes) {
      const { entry: from, span } = this;
      const step = reverse ? -1 : 1;
      const most = Math.min(maxItems - keys.length, reverse ? from + 1 - this.first : this.limit - from);
      let count = 0;
      for (let at = from; count < most && bytes < maxBytes; at += step, count++) {
        bytes += span.place(at, 1) - span.place(at, 0) - 1;
        if (hasValues) bytes += span.place(at, 3) - span.place(at, 2);
      }
      this.entry = from + step * (count - 1);
      const partOf = hasValues ? span.copyOf(from, this.entry) : span.copyOfKeys(from, this.entry);
      for (let at = from; count > 0; at += step, count--) {
        keys.push(partOf(span.place(at, 0) + 1, span.place(at, 1)));
        values.push(hasValues ? partOf(span.place(at, 2), span.place(at, 3)) : EMPTY_BYTES);
      }
      this.move(reverse);
    }
    return { keys, values };
  }

  takeArena(request: ArenaTake): ArenaTakeResult {
    checkArenaTake(request);
    const { itemsMax, memory, outEnd, reverse } = request;
    const view = arenaView(memory);
    let end = request.out;
    let items = 0;
    for (let row = request.table; this.span !== undefined && items < itemsMax; row += ARENA_ENTRY_BYTES) {
      const { entry, span } = this;
      const keyLength = span.place(entry, 1) - span.place(entry, 0);
      const valueLength = this.options.keysOnly === true ? 0 : span.place(entry, 3) - span.place(entry, 2);
      if (end + keyLength + valueLength > outEnd) break;
      copyPart(span.found.bytes, span.place(entry, 0), keyLength, memory, end);
      copyPart(span.found.bytes, span.place(entry, 2), valueLength, memory, end + keyLength);
      end = setEntryRow(view, row, end, keyLength, valueLength);
      items++;
      this.move(reverse);
    }
    return { items, outUsedEnd: end };
  }

  seekArena(request: ArenaSeek): ArenaTakeResult {
    const seek = (target: Uint8Array): boolean => {
      const key = cfKey(this.cf, target);
      const upper = request.versionsOnly === true ? smaller(afterVersions(key), this.upper) : this.upper;
      return this.go(greater(key, this.lower), false, undefined, upper, ONE_ENTRY);
    };
    return arenaSeekByMoves(request, this.cf, {
      seek,
      key: () => this.keyView(),
      value: () => this.valueView(),
    });
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.span = undefined;
    this.source.onIteratorClosed();
  }

  private keyView(): Uint8Array {
    const { entry, span } = this;
    assert(span !== undefined, "key() of a valid iterator");
    return span.found.bytes.subarray(span.place(entry, 0) + 1, span.place(entry, 1));
  }

  private valueView(): Uint8Array {
    const { entry, span } = this;
    assert(span !== undefined, "value() of a valid iterator");
    if (this.options.keysOnly === true) return EMPTY_BYTES;
    return span.value(entry);
  }

  private move(reverse: boolean): boolean {
    const { span } = this;
    if (span === undefined) return false;
    this.source.use(span);
    this.entry += reverse ? -1 : 1;
    if (this.entry >= this.first && this.entry < this.limit) return true;
    return this.go(reverse ? span.start : span.end, reverse, span);
  }

  /** Goes to the first entry at or after `from`, or in reverse to the last one below it. */
  private go(
    from: Uint8Array,
    reverse: boolean,
    after?: FetchedSpan,
    upper = this.upper,
    ahead = this.options.ahead,
  ): boolean {
    assert(!this.closed, "the iterator is open");
    const { lower } = this;
    const { isForGets, skipMax = 0 } = this.options;
    const visibleAt = isForGets ? undefined : this.options.visibleAt;
    const withValue = isForGets && after === undefined && !reverse;
    const bound = reverse ? lower : upper;
    this.span = undefined;
    for (let key = from; reverse ? compareBytes(key, lower) > 0 : compareBytes(key, upper) < 0;) {
      const span = this.source.span({
        key,
        reverse,
        bound,
        skipMax,
        ahead,
        after,
        visibleAt,
        withValue,
      });
      if (span === undefined) return false;
      if (span.found.isThin) this.hasPassedVersions = true;
      this.first = compareBytes(lower, span.start) <= 0 ? span.first : span.search(lower);
      this.limit = compareBytes(upper, span.end) >= 0 ? span.limit : span.search(upper);
      this.entry = span.search(key) - (reverse ? 1 : 0);
      if (this.entry >= this.first && this.entry < this.limit) {
        this.span = span;
        return true;
      }
      key = reverse ? span.start : span.end;
    }
    return false;
  }
}

const smaller = (a: Uint8Array, b: Uint8Array): Uint8Array => (compareBytes(a, b) < 0 ? a : b);
const greater = (a: Uint8Array, b: Uint8Array): Uint8Array => (compareBytes(a, b) > 0 ? a : b);
