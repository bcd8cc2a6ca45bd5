/** One dead span: what it promises, and how it is cut and joined. Pure. Keys carry the data prefix. */
import { compareBytes, compareParts, type KeyRange, overlap } from "../../../base/index.js";

/** What decides whether a claim holds for a read. */
export interface ReadPoint {
  /** The findings that surveys had added when its snapshot was taken. */
  readonly findings: number;
  /** Its timestamp, or for raw keys its second. */
  readonly time: bigint;
}

/** No read at this read point or a later one finds a key in the range. */
export interface Claim extends KeyRange, ReadPoint {
  /** About the microseconds that a scan saves. It decides only what is worth keeping. */
  readonly weight: number;
  /** The joins that have led to it. */
  readonly joins: number;
}

export interface DeadSpan extends Claim {
  /** The cuts since its last join. */
  readonly cuts: number;
  /** Claims of the spans that were joined into it, for older readers. They hold only within its range. */
  readonly earlier: readonly Claim[];
}

/** The pieces of the first cuts are all kept, because nobody knows which of them holds the history. */
const FREE_CUTS = 4;
/** A piece is a sliver if its bounds share so many more bytes than those of the other piece. */
const SLIVER_BYTES = 2;
/** Bounds the pieces into which random writes can break a span. */
const WEIGHT_MAX = 1 << 16;
const EARLIER_MAX = 32;

export function isEmpty({ start, end }: KeyRange): boolean {
  return compareBytes(start, end) >= 0;
}

/** Returns the part of `range` that a scan reads before it comes to `place`. */
export function before(range: KeyRange, place: KeyRange, reverse: boolean): KeyRange {
  const { start, end } = range;
  return overlap(range, reverse ? { start: place.end, end } : { start, end: place.start });
}

/** Returns the part of `range` that a scan reads after it has left `place`. */
export function beyond(range: KeyRange, place: KeyRange, reverse: boolean): KeyRange {
  return before(range, place, !reverse);
}

/** Returns the first part of a span, within `range`, that a reader may pass over. */
export function partFor(span: DeadSpan, reader: ReadPoint, range: KeyRange, reverse: boolean): KeyRange | undefined {
  const holds = (claim: Claim): boolean => claim.findings <= reader.findings && claim.time <= reader.time;
  const within = overlap(span, range);
  if (holds(span)) return within;
  return span.earlier
    .filter(holds)
    .map((claim) => overlap(claim, within))
    .filter((part) => !isEmpty(part))
    .sort((a, b) => (reverse ? compareBytes(b.end, a.end) : compareBytes(a.start, b.start)))[0];
}

/**
 * Returns what is worth keeping of a span without `hole`. Each piece costs a scan a seek, and the jobs at the
 * tail of a queue would leave a sliver each.
 */
export function cut(span: DeadSpan, hole: KeyRange, weightMin: number): DeadSpan[] {
  const sides = [before(span, hole, false), beyond(span, hole, false)];
  const shared = sides.map((side) => (isEmpty(side) ? Number.POSITIVE_INFINITY : sharedBytes(side)));
  const isFree = span.cuts < FREE_CUTS;
  const sliverFrom = isFree ? Number.POSITIVE_INFINITY : Math.min(...shared) + SLIVER_BYTES;
  const kept = sides.filter((_, i) => (shared[i] as number) < sliverFrom);
  const weight = span.weight / kept.length;
  if (!isFree && kept.length > 1 && weight < weightMin) return [];
  const { earlier, findings, joins, time } = span;
  const cuts = span.cuts + 1;
  return kept.map(({ start, end }) => ({
    start,
    end,
    findings,
    time,
    weight,
    joins,
    cuts,
    earlier,
  }));
}

function sharedBytes({ start, end }: KeyRange): number {
  return Math.abs(compareParts(start, 0, start.length, end, 0, end.length, 0)) - 1;
}

/** Returns one span for `found`, the newest claim of all, and the spans that it touches. */
export function join(found: Claim, neighbours: readonly DeadSpan[]): DeadSpan {
  const parts = [found, ...neighbours].sort((a, b) => compareBytes(a.start, b.start));
  const joins = Math.max(...parts.map((part) => part.joins)) + 1;
  const weight = parts.reduce((sum, part) => sum + part.weight, 0);
  const earlier = neighbours
    .flatMap((span) =>
      span.earlier
        .filter((claim) => isRemembered(claim.joins, joins))
        .map((claim) => claimOn(overlap(claim, span), claim, claim.joins))
        .concat(claimOn(span, span, joins - 1)),
    )
    .filter((claim) => !isEmpty(claim))
    .sort((a, b) => b.weight - a.weight)
    .slice(0, EARLIER_MAX);
  return {
    start: (parts[0] as Claim).start,
    end: (parts.at(-1) as Claim).end,
    findings: found.findings,
    time: parts.reduce((latest, { time }) => (time > latest ? time : latest), 0n),
    weight: Math.min(weight, WEIGHT_MAX),
    joins,
    cuts: 0,
    earlier,
  };
}

function claimOn({ start, end }: KeyRange, { findings, time, weight }: Claim, joins: number): Claim {
  return { start, end, findings, time, weight, joins };
}

/**
 * Thins claims out like the marks of a ruler: of every 2^n-th, the last two stay. So a reader that is n joins
 * late steps over what about 2n joins have added, however long the history is.
 */
function isRemembered(joinsThen: number, joins: number): boolean {
  return joins - joinsThen <= 4 * (joinsThen & -joinsThen);
}
