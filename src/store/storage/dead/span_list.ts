/** The dead spans of one column family, in key order. Invariant: they neither overlap nor are empty. Hot path. */
import { assert, compareBytes, compareParts, equalBytes, type KeyRange, lowerBound } from "../../../base/index.js";
import { entriesOf, type KeyRules } from "./rules.js";
import { type Claim, cut, type DeadSpan, isEmpty, join } from "./span.js";

export interface SpanLimits {
  /** Spans of one column family, where long bounds count as several. With more, the lighter half is forgotten. */
  readonly spansMax: number;
  /** The dead entries, or the microseconds, for which a seek is worth while. */
  readonly weightMin: number;
}

/** A span takes one place for so many bytes of its longest bound, so that the places bound the memory of all. */
const PLACE_BYTES = 1024;

function placesOf(span: DeadSpan): number {
  let bytes = Math.max(1, span.start.length, span.end.length);
  for (const { start, end } of span.earlier) bytes = Math.max(bytes, start.length, end.length);
  return Math.ceil(bytes / PLACE_BYTES);
}

export class SpanList {
  private spans: DeadSpan[] = [];
  private places = 0;

  constructor(
    readonly rules: KeyRules,
    private readonly limits: SpanLimits,
  ) {}

  get count(): number {
    return this.spans.length;
  }

  /** Returns the first span that a scan of `range` meets. */
  first(range: KeyRange, reverse: boolean): DeadSpan | undefined {
    const { spans } = this;
    if (spans.length === 0 || isEmpty(range)) return undefined;
    const { start, end } = range;
    const index = reverse
      ? lowerBound(spans, (span) => compareBytes(span.start, end) < 0) - 1
      : this.firstEndingAfter(start, 0, start.length);
    const span = spans[index];
    if (span === undefined) return undefined;
    return compareBytes(span.start, end) < 0 && compareBytes(start, span.end) < 0 ? span : undefined;
  }

  /** Returns the spans that end where `range` starts, or start where it ends. It overlaps none. */
  touching({ start, end }: KeyRange): DeadSpan[] {
    const index = this.firstEndingAfter(start, 0, start.length);
    return this.spans
      .slice(Math.max(0, index - 1), index + 1)
      .filter((span) => equalBytes(span.end, start) || equalBytes(span.start, end));
  }

  /** Returns whether the claim was taken. */
  add(found: Claim): boolean {
    if (isEmpty(found)) return false;
    assert(this.first(found, false) === undefined, "a survey reads between the spans");
    const neighbours = this.touching(found);
    const joined = join(found, neighbours);
    const index = this.firstEndingAfter(joined.start, 0, joined.start.length);
    this.replace(index, neighbours.length, [joined]);
    return true;
  }

  /** Takes the key of the entry `bytes[at, end)` out of its span, if it lies in one. */
  revive(bytes: Uint8Array, at: number, end: number): void {
    const index = this.firstEndingAfter(bytes, at, end);
    const span = this.spans[index];
    if (span === undefined) return;
    if (compareParts(span.start, 0, span.start.length, bytes, at, end, 0) > 0) return;
    const hole = entriesOf(this.rules, bytes.subarray(at, end));
    this.replace(index, 1, cut(span, hole, this.limits.weightMin));
  }

  private replace(index: number, count: number, fresh: readonly DeadSpan[]): void {
    const { spans } = this;
    const { spansMax } = this.limits;
    for (const span of spans.splice(index, count, ...fresh)) this.places -= placesOf(span);
    for (const span of fresh) this.places += placesOf(span);
    if (this.places <= spansMax) return;
    const heavy = new Set<DeadSpan>();
    this.places = 0;
    for (const span of spans.toSorted((a, b) => b.weight - a.weight)) {
      if (this.places + placesOf(span) > Math.ceil(spansMax / 2)) continue;
      this.places += placesOf(span);
      heavy.add(span);
    }
    this.spans = spans.filter((span) => heavy.has(span));
  }

  private firstEndingAfter(bytes: Uint8Array, at: number, end: number): number {
    return lowerBound(this.spans, (span) => compareParts(span.end, 0, span.end.length, bytes, at, end, 0) <= 0);
  }
}
