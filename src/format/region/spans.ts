/** Ranges of region keys, and sets of them. PURE. */
import { compareBytes, EMPTY_BYTES, lowerBound } from "../../base/index.js";

/**
 * A `KeyRange` with the field names of kvproto, so that a region or a request can be passed as one. An
 * empty end means +inf. The functions of this file take region keys.
 */
export interface KeySpan {
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
}

/** Returns whether two spans share a key. */
export function spansOverlap(a: KeySpan, b: KeySpan): boolean {
  const aBeforeBEnd = b.endKey.length === 0 || compareBytes(a.startKey, b.endKey) < 0;
  const bBeforeAEnd = a.endKey.length === 0 || compareBytes(b.startKey, a.endKey) < 0;
  return aBeforeBEnd && bBeforeAEnd;
}

/** Returns the intersection of two spans: one span or none. */
function spansShared(a: KeySpan, b: KeySpan): readonly KeySpan[] {
  if (!spansOverlap(a, b)) return [];
  const startKey = compareBytes(a.startKey, b.startKey) < 0 ? b.startKey : a.startKey;
  const endFirst = a.endKey.length > 0 && (b.endKey.length === 0 || compareBytes(a.endKey, b.endKey) < 0);
  return [{ startKey, endKey: endFirst ? a.endKey : b.endKey }];
}

/** Returns ascending spans that cover the same keys and neither overlap nor touch. */
export function mergeSpans(spans: readonly KeySpan[]): KeySpan[] {
  const merged: KeySpan[] = [];
  for (const span of [...spans].sort((a, b) => compareBytes(a.startKey, b.startKey))) {
    const last = merged.at(-1);
    const apart = last === undefined || (last.endKey.length > 0 && compareBytes(span.startKey, last.endKey) > 0);
    if (apart) merged.push(span);
    else merged[merged.length - 1] = { startKey: last.startKey, endKey: later(last, span) };
  }
  return merged;
}

/** Returns the spans of all keys that are in none of the given spans. */
export function gapsBetween(spans: readonly KeySpan[]): KeySpan[] {
  const gaps: KeySpan[] = [];
  let startKey: Uint8Array | undefined = EMPTY_BYTES;
  for (const span of mergeSpans(spans)) {
    if (startKey === undefined) break;
    if (compareBytes(startKey, span.startKey) < 0) gaps.push({ startKey, endKey: span.startKey });
    startKey = span.endKey.length === 0 ? undefined : span.endKey;
  }
  if (startKey !== undefined) gaps.push({ startKey, endKey: EMPTY_BYTES });
  return gaps;
}

function later(a: KeySpan, b: KeySpan): Uint8Array {
  if (a.endKey.length === 0 || b.endKey.length === 0) return EMPTY_BYTES;
  return compareBytes(a.endKey, b.endKey) < 0 ? b.endKey : a.endKey;
}

/** Returns which of ascending, disjoint spans overlap `span`: those of `[from, to)`. */
function overlapIn(spans: readonly KeySpan[], span: KeySpan): [from: number, to: number] {
  return [
    lowerBound(spans, ({ endKey }) => endKey.length > 0 && compareBytes(endKey, span.startKey) <= 0),
    lowerBound(spans, ({ startKey }) => span.endKey.length === 0 || compareBytes(startKey, span.endKey) < 0),
  ];
}

/** Returns the parts of ascending, disjoint spans that lie in `span`. */
export function spansWithin(spans: readonly KeySpan[], span: KeySpan): KeySpan[] {
  return spans.slice(...overlapIn(spans, span)).flatMap((part) => spansShared(part, span));
}

/** As `spansWithin`, and removes these parts from `spans`. */
export function takeSpans(spans: KeySpan[], span: KeySpan): KeySpan[] {
  const [from, to] = overlapIn(spans, span);
  const touched = spans.slice(from, to);
  spans.splice(from, to - from, ...gapsBetween([span]).flatMap((gap) => spansWithin(touched, gap)));
  return spansWithin(touched, span);
}
