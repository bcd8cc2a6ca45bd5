/**
 * What has been fetched for one snapshot: values of keys, and spans of entries. Nothing but the
 * snapshot's own progress removes them, so a read that runs again finds them whatever the caches do.
 */
import { compareBytes, compareParts, copyPart, type KeyRange, latin1, lowerBound, MIB } from "../../base/index.js";
import { type Found, type Need, PLACES, rangeOf, sizeOf } from "./need.js";

/** What a snapshot keeps of the reads that it has finished. */
const KEPT_BYTES = MIB;
/** The bytes of the objects of one answer, about. */
const ANSWER_BYTES = 256;

/** Returns the bytes between two places of an answer. They share a copy, because allocations are expensive. */
type PartCopier = (at: number, end: number) => Uint8Array;

/** All entries of a range, numbered in the order of their keys from `first` up to `limit`. */
export class FetchedSpan implements KeyRange {
  readonly first: number;
  readonly limit: number;
  /** The last attempt that has read it. */
  usedBy = 0;

  constructor(
    readonly start: Uint8Array,
    readonly end: Uint8Array,
    readonly need: Need,
    readonly found: Found,
    isPart: boolean,
  ) {
    this.first = isPart ? this.search(start) : 0;
    this.limit = isPart ? this.search(end) : found.places.length / PLACES;
  }

  /** Returns one of the PLACES numbers of an entry. */
  place(entry: number, which: number): number {
    const { places } = this.found;
    const at = this.need.kind === "reverse" ? places.length - PLACES * (entry + 1) : PLACES * entry;
    return places[at + which] as number;
  }

  /** Returns the number of the first entry at or after `key`. */
  search(key: Uint8Array): number {
    let low = 0;
    for (let high = this.found.places.length / PLACES; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.compare(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns a view. */
  value(entry: number): Uint8Array {
    return this.found.bytes.subarray(this.place(entry, 2), this.place(entry, 3));
  }

  /** Returns the answer that a get of `key`, which must lie in the span, would have brought. */
  pointOf(key: Uint8Array): Found {
    const entry = this.search(key);
    const { bytes } = this.found;
    if (entry >= this.limit || this.compare(entry, key) !== 0) return { bytes, places: [], isWhole: true };
    const at = this.place(entry, 2);
    return { bytes, places: [at, at, at, this.place(entry, 3)], isWhole: true };
  }

  /** Copies the entries from one number to another, in either order, in one piece. */
  copyOf(one: number, other: number): PartCopier {
    const base = Math.min(this.place(one, 0), this.place(other, 0));
    const { buffer } = new Uint8Array(
      this.found.bytes.subarray(base, Math.max(this.place(one, 3), this.place(other, 3))),
    );
    return (at, end) => new Uint8Array(buffer, at - base, end - at);
  }

  /** As `copyOf`, for a caller that asks for each key once and for no value. */
  copyOfKeys(one: number, other: number): PartCopier {
    let [bytes, used] = [0, 0];
    for (let entry = Math.min(one, other); entry <= Math.max(one, other); entry++)
      bytes += this.place(entry, 1) - this.place(entry, 0);
    const copy = new Uint8Array(bytes);
    return (at, end) => {
      copyPart(this.found.bytes, at, end - at, copy, used);
      used += end - at;
      return copy.subarray(used - (end - at), used);
    };
  }

  private compare(entry: number, key: Uint8Array): number {
    const { bytes } = this.found;
    return compareParts(bytes, this.place(entry, 0), this.place(entry, 1), key, 0, key.length, 0);
  }
}

/**
 * Returns a function that finds the values of parts of `keys`, which must ascend, in a forward answer from
 * entry number `first` on. It returns a view, or undefined if no entry has the key.
 */
export function finderOf(
  { bytes, places }: Found,
  keys: Uint8Array,
  first = 0,
): (at: number, end: number) => Uint8Array | undefined {
  let next = PLACES * first;
  return (at, end) => {
    while (next < places.length) {
      const order = compareParts(bytes, places[next] as number, places[next + 1] as number, keys, at, end, 0);
      if (order > 0) break;
      next += PLACES;
      if (order === 0) return bytes.subarray(places[next - 2], places[next - 1]);
    }
    return undefined;
  };
}

export class Fetched {
  /** The answers for single keys and lists of keys, and all errors, by the name of their need. */
  readonly named = new Map<string, Found | Error>();
  /** In order, and without overlap. */
  private spans: FetchedSpan[] = [];
  /** The same of thin answers, which serve only the timestamp for which they were read. */
  private thin: Map<bigint | undefined, FetchedSpan[]> | undefined;
  private keptBytes = KEPT_BYTES;
  /** The bytes that were added since the last trim. */
  bytes = 0;

  add(name: string, need: Need, found: Found | Error): void {
    this.bytes += ANSWER_BYTES + (found instanceof Error ? 0 : sizeOf(found));
    if (found instanceof Error || need.kind === "point" || need.only.length > 0) this.named.set(name, found);
    else {
      this.addSpans(need, found);
      if (found.value !== undefined) this.named.set(latin1(found.value.key), found.value.found);
    }
  }

  /** Returns the span that holds `key`, or in reverse the keys directly below it. */
  spanAt(key: Uint8Array, reverse: boolean, visibleAt?: bigint): FetchedSpan | undefined {
    const thin = this.thin?.get(visibleAt);
    return (thin && spanAmong(thin, key, reverse)) ?? spanAmong(this.spans, key, reverse);
  }

  /** Frees what a long read has left behind; call it when attempt number `attempt` has missed nothing. */
  trim(attempt: number): void {
    if (this.bytes <= this.keptBytes) return;
    this.bytes = 0;
    this.named.clear();
    this.spans = this.spans.filter(({ usedBy }) => usedBy === attempt);
    for (const [ts, spans] of this.thin ?? [])
      this.thin?.set(
        ts,
        spans.filter(({ usedBy }) => usedBy === attempt),
      );
  }

  /** Frees all. The objects of a read that has waited often stay until a full collection; its bytes must not. */
  clear(): void {
    if (this.named.size > 0) this.named.clear();
    this.spans = [];
    this.thin = undefined;
  }

  /** Makes `trim` wait for twice the bytes: the reader has come back to something that was freed. */
  keepMore(): void {
    this.keptBytes *= 2;
  }

  keepAll(): void {
    this.keptBytes = Number.POSITIVE_INFINITY;
  }

  /** Fills the gaps between the spans that are there. */
  private addSpans(need: Need, found: Found): void {
    let { spans } = this;
    if (found.isThin) {
      this.thin ??= new Map();
      spans = this.thin.get(need.visibleAt) ?? [];
      this.thin.set(need.visibleAt, spans);
    }
    const { start, end } = rangeOf(need, found);
    let at = lowerBound(spans, (span) => compareBytes(span.end, start) <= 0);
    for (let from = start; compareBytes(from, end) < 0; at++) {
      const next = spans[at];
      if (next !== undefined && compareBytes(next.start, from) <= 0) {
        from = next.end;
        continue;
      }
      const to = next !== undefined && compareBytes(next.start, end) < 0 ? next.start : end;
      spans.splice(at, 0, new FetchedSpan(from, to, need, found, from !== start || to !== end));
      from = to;
    }
  }
}

function spanAmong(spans: readonly FetchedSpan[], key: Uint8Array, reverse: boolean): FetchedSpan | undefined {
  const least = reverse ? 0 : 1;
  const span = spans[lowerBound(spans, ({ end }) => compareBytes(end, key) < least)];
  return span !== undefined && compareBytes(span.start, key) < least ? span : undefined;
}
