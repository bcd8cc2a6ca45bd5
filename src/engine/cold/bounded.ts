/**
 * The fetches of a snapshot whose read ends at a number of bytes. A get learns the size of its value too late, so only
 * a few gets may run at a time. A range stops at its bytes by itself, so it brings many values in one trip,
 * but also all that lies between them.
 */
import { compareBytes, KIB, nextKey } from "../../base/index.js";
import { CF_PREFIX } from "../cf.js";
import type { FetchBound } from "./attempt.js";
import type { DiskSnapshot, Fetcher, Order } from "./fetcher.js";
import { ALL_KEYS, type Need, sizeOf } from "./need.js";

/** A range may pass so many bytes of other values for each value that was missed. A get reads a block of this size. */
const PASSED_BYTES_MAX = 4 * KIB;
/** Entries of a range for each value that was missed. It limits what a range wastes before that is known. */
const RANGE_ITEMS_PER_VALUE = 8;

/** Returns the most values that a fetch may get before it knows any size. */
export function unmeasuredOf(bound: FetchBound | undefined): number {
  return bound === undefined ? Number.POSITIVE_INFINITY : (bound.unmeasured ?? 1);
}

/** The values that no trip has brought yet, by name, in the order of their misses. */
type Points = Map<string, Need>;

export class BoundedFetches<S extends DiskSnapshot> {
  /** The average size of the values of the last gets. */
  private valueBytes = Number.POSITIVE_INFINITY;
  /** False once a range has failed, or has passed too much. So a snapshot wastes at most one. */
  private doRangesPay = true;

  constructor(
    private readonly fetcher: Fetcher<S>,
    private readonly order: Order<S>,
  ) {}

  /**
   * Leaves out the values beyond the bound. Spans have their own bounds, and none is left out: Misses takes a span that
   * is missed twice for one that was freed too early.
   */
  async fetch(bound: FetchBound, needs: Map<string, Need>): Promise<void> {
    const { fetcher, order } = this;
    const points: Points = new Map(needs.entries().filter(([, { kind }]) => kind === "point"));
    const isMeasured = Number.isFinite(this.valueBytes);
    if (points.size === 0 || (!isMeasured && points.size > 1 && points.size <= unmeasuredOf(bound)))
      return fetcher.fetch(order, needs);
    for (const name of points.keys()) needs.delete(name);
    if (needs.size > 0) await fetcher.fetch(order, needs);
    // At least one trip is made, whatever the bound, so each run gets further than the one before.
    for (let room = Math.max(1, bound.bytes); room > 0 && points.size > 0 && !order.isReleased;) {
      const range = bound.byRange === true && this.doRangesPay ? rangeOver(points, room, bound.atOnce) : undefined;
      room -= await (range === undefined ? this.byGets(points, room, bound.atOnce) : this.byRange(points, range));
    }
  }

  /** Gets as many values as would fill the room if they were like the last ones. Returns their bytes. */
  private async byGets(points: Points, room: number, atOnce: number): Promise<number> {
    const { fetched } = this.order;
    const count = Math.max(1, Math.min(atOnce, Math.ceil(room / this.valueBytes)));
    const [part, bytesBefore] = [new Map(points.entries().take(count)), fetched.bytes];
    for (const name of part.keys()) points.delete(name);
    await this.fetcher.fetch(this.order, part);
    this.valueBytes = (fetched.bytes - bytesBefore) / part.size;
    return fetched.bytes - bytesBefore;
  }

  /** Answers the points that the range reaches, and returns all its bytes. If it fails, gets find the damaged keys. */
  private async byRange(points: Points, range: Need): Promise<number> {
    const { fetched } = this.order;
    const [countBefore, bytesBefore] = [points.size, fetched.bytes];
    await this.fetcher.fetch(this.order, new Map([[">", range]]));
    const bytes = fetched.bytes - bytesBefore;
    let passedBytes = bytes;
    for (const [name, { key }] of points) {
      const found = fetched.spanAt(key, false)?.pointOf(key);
      if (found === undefined) continue;
      fetched.named.set(name, found);
      points.delete(name);
      passedBytes -= sizeOf(found);
    }
    const count = countBefore - points.size;
    this.doRangesPay = count > 0 && passedBytes <= count * PASSED_BYTES_MAX;
    return bytes;
  }
}

/** Returns the range from the first missed value over those above it; undefined if one trip of gets brings as many. */
function rangeOver(points: Points, room: number, atOnce: number): Need | undefined {
  const { key: first } = points.values().next().value as Need;
  if (first[0] !== CF_PREFIX.default) return undefined;
  let [last, count] = [first, 0];
  for (const { key } of points.values()) {
    if (key[0] !== first[0] || compareBytes(key, first) < 0) continue;
    if (compareBytes(key, last) > 0) last = key;
    count++;
  }
  if (count <= atOnce) return undefined;
  const [items, bytes] = [RANGE_ITEMS_PER_VALUE * count, Math.ceil(room) + count * first.length];
  return { kind: "forward", key: first, bound: nextKey(last), items, bytes, skipMax: 0, only: ALL_KEYS };
}
