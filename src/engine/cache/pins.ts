/**
 * Decides which open snapshots a thin page serves. A store does not know which snapshots its clients have open, so it
 * takes a timestamp for one when readers keep coming with it. Nothing here affects an answer.
 */
import { type LoadRequest, loadRequest } from "./load.js";
import { type CachePage, NO_PINS } from "./page.js";

/** Each pin can add a version of every key, which all readers of the page then pass. */
const PINS_MAX = 3;
/** A load reads the page once for each pin. It is due when as many reads, and these, have gone to the engine. */
const READS_TO_PIN = 3;
/** So many gets count as one read of the page. */
const GETS_PER_READ = 32;
/** Most timestamps whose misses a page counts. */
const COUNTED_MAX = 16;
/** Nobody reports the end of a snapshot, so pins last for so many attempts to thin their page. */
const AGE_MAX = 16;

/** The reads of one reader that a page was too thin for. */
export interface ThinMiss {
  readonly ts: bigint;
  /** Infinite for a scan. */
  gets: number;
}

/** Returns whether a page may be loaded again for `ts`. Its dead keys stay out: all readers would pay for them. */
export function mayPin(page: CachePage, ts: bigint): boolean {
  return !page.serves(ts) && ts >= page.deadBy;
}

/** Counts the misses of a reader that has ended. Returns the load that pins their timestamp, once that is due. */
export function requestForPin(page: CachePage, { gets, ts }: ThinMiss): LoadRequest | undefined {
  if (page.unpinned === undefined || page.unpinned.size > COUNTED_MAX) page.unpinned = new Map();
  const reads = (page.unpinned.get(ts) ?? 0) + Math.min(1, gets / Math.min(page.count + 1, GETS_PER_READ));
  const isDue = reads >= READS_TO_PIN + page.pins.length;
  page.unpinned.set(ts, isDue ? 0 : reads);
  if (!isDue) return undefined;
  const { start, end } = page;
  const request = loadRequest(start, false, { start, end, visibleAt: ts }, Number.POSITIVE_INFINITY);
  return { ...request, pins: [ts, ...page.pins].slice(0, PINS_MAX) };
}

/** Counts an attempt to thin a page, and returns the pins that it must keep. */
export function pinsToKeep(page: CachePage): readonly bigint[] {
  return page.pins.length > 0 && page.pinsAge++ < AGE_MAX ? page.pins : NO_PINS;
}
