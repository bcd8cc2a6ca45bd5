/** What the load of a page reads, and the pages that its answers make. Pure. */
import { compareBytes, concatBytes, EMPTY_BYTES, equalBytes, type KeyRange, overlap } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import { CF_PREFIX } from "../cf.js";
import { ALL_KEYS, type Found, type Need, PLACES, pointNeed, rangeOf } from "../cold/need.js";
import { beforeVersions, isVersion } from "../versions.js";
import { CachePage, NEVER_KNOWN, NO_PINS, withRoom } from "./page.js";

/** A page has at most one entry for this many of its usual bytes. */
export const ENTRY_BYTES_MIN = 64;
/** The share of a page that lies behind the reader. */
const BEHIND_SHARE = 1 / 4;
/** Most deleted entries that a load passes outside the reader's bounds, where the binding can tell. */
const SKIP_MAX = 1024;

/** The bounds of an iterator, with the CF prefix byte. */
export interface Bounds extends KeyRange {
  /** Both as in IterOptions. */
  readonly followsDeleted?: boolean | undefined;
  readonly visibleAt?: bigint | undefined;
}

/** A place at which a reader has found no page. */
export interface LoadRequest {
  readonly cfPrefix: number;
  /** The page will hold this key, or for a reader in `reverse` the keys directly below it. */
  key: Uint8Array;
  readonly reverse: boolean;
  /** Gets have none. */
  readonly bounds: Bounds | undefined;
  /** What a scan has read from the engine. Further pages are loaded until they have passed as many entries. */
  entries: number;
  /** The pages that were loaded for it, apart from those that have only extended a thin page. */
  pages: number;
  /** Whether the next load is paid for. */
  isPaid: boolean;
  /** How many pages the next load reads at once. It grows while they turn out to be dead. */
  scale: number;
  /** Whether a load has failed, as it does at many deleted entries. The next reads only what the reader has read. */
  isNarrow: boolean;
  /** The pins of the new pages. They replace the pages within the bounds that are too thin for the first. */
  readonly pins: readonly bigint[];
}

/** `key` is copied. */
export function loadRequest(key: Uint8Array, reverse: boolean, bounds: Bounds | undefined, entries = 0): LoadRequest {
  const cfPrefix = (bounds?.start ?? key)[0] as number;
  return {
    cfPrefix,
    key: new Uint8Array(key),
    reverse,
    bounds,
    entries,
    pages: 0,
    isPaid: false,
    scale: 1,
    isNarrow: false,
    pins: NO_PINS,
  };
}

/**
 * Returns the needs of a load within `gap`: what lies ahead of the reader, and then what lies behind it. With pins, the
 * further needs are what lies ahead at each of them.
 */
export function needsOf(request: LoadRequest, gap: KeyRange, pageBytes: number): Need[] {
  const { bounds, cfPrefix, isNarrow, key, pins, reverse } = request;
  // The neighbours of a Region's state are log entries, which nobody reads twice.
  if (cfPrefix === CF_PREFIX.raft || (isNarrow && bounds === undefined)) return [pointNeed(key)];
  const own = overlap(gap, bounds ?? gap);
  const [ahead, behind] = [isNarrow ? own : gap, isNarrow || bounds?.followsDeleted ? own : gap];
  const [front, back] = reverse ? [ahead.start, behind.end] : [ahead.end, behind.start];
  // The next read of a key seeks a newer timestamp, which sorts earlier.
  let from = !reverse && isVersion(key, 0, key.length) ? beforeVersions(key) : key;
  if (!reverse && compareBytes(from, back) < 0) from = back;
  const side = (isReverse: boolean, bound: Uint8Array, share: number): Need => ({
    kind: isReverse ? "reverse" : "forward",
    key: from,
    bound,
    items: Math.ceil(share * Math.max(4, pageBytes / ENTRY_BYTES_MIN)),
    bytes: Math.ceil(share * pageBytes),
    // An iterator has to pass the deleted entries within its bounds anyway. With a page, the next one need not.
    skipMax: isNarrow ? 0 : SKIP_MAX,
    only: ALL_KEYS,
    visibleAt: TS_MAX,
  });
  if (pins.length > 0) return [TS_MAX, ...pins].map((visibleAt) => ({ ...side(false, front, 1), visibleAt }));
  if (isNarrow || compareBytes(from, back) === 0) return [side(reverse, front, 1)];
  return [side(reverse, front, 1 - BEHIND_SHARE), side(!reverse, back, BEHIND_SHARE)];
}

/** Returns the page of an answer, for readers from state `since` on. It keeps one byte of a larger value. */
export function pageOf(need: Need, found: Found, since: number, valueBytesMax: number): CachePage {
  const { bytes, places } = need.kind === "point" ? withKey(need.key, found) : found;
  const count = places.length / PLACES;
  let size = 0;
  for (let at = 0; at < places.length; at += PLACES) {
    const valueBytes = (places[at + 3] as number) - (places[at + 2] as number);
    size += (places[at + 1] as number) - (places[at] as number) + (valueBytes > valueBytesMax ? 1 : valueBytes);
  }
  const { start, end } = rangeOf(need, found);
  // A view would keep the answers of the whole job in memory.
  const own = start.buffer === bytes.buffer ? start.slice() : start;
  // Without room, the first random writes after a fill would copy the whole cache.
  const page = new CachePage(own, end, since, withRoom(count, 0), withRoom(size, 0));
  // An answer has the layout of a page, so a forward one without large values is copied in one piece.
  let runAt = 0;
  let runEnd = 0;
  for (let slot = 0; slot < count; slot++) {
    const at = PLACES * (need.kind === "reverse" ? count - 1 - slot : slot);
    const keyAt = places[at] as number;
    const valueAt = places[at + 2] as number;
    if (keyAt !== runEnd) {
      page.appendBytes(bytes, runAt, runEnd);
      runAt = keyAt;
    }
    const isKept = (places[at + 3] as number) - valueAt <= valueBytesMax;
    runEnd = isKept ? (places[at + 3] as number) : valueAt + 1;
    page.appendSlot(bytes, runAt, keyAt, valueAt - keyAt, runEnd - valueAt, isKept ? since : NEVER_KNOWN);
  }
  page.appendBytes(bytes, runAt, runEnd);
  for (let slot = 0; found.isThin && slot < count; slot++)
    if (page.timestamp(slot) >= (page.horizon ?? 0n)) page.horizon = page.timestamp(slot);
  return page;
}

/** Returns the answer for a point as an entry. */
function withKey(key: Uint8Array, found: Found): Found {
  if (found.places.length === 0) return found;
  const bytes = concatBytes(key, found.bytes.subarray(found.places[2], found.places[3]));
  return { bytes, places: [0, key.length, key.length, bytes.length], isWhole: true };
}

/** Like `pageOf`, for a forward need. Cuts the answer into pages of `pageBytes`, unless it is thin. */
export function pagesOf(need: Need, found: Found, since: number, pageBytes: number): CachePage[] {
  const { bytes, places } = found;
  const pages: CachePage[] = [];
  let [key, first] = [need.key, 0];
  for (let at = PLACES; at < places.length && !found.isThin; at += PLACES) {
    if ((places[at] as number) - (places[first] as number) < pageBytes) continue;
    const page = pageOf({ ...need, key }, { bytes, places: places.slice(first, at), isWhole: false }, since, pageBytes);
    pages.push(page);
    [key, first] = [page.end, at];
  }
  return [...pages, pageOf({ ...need, key }, { ...found, places: places.slice(first) }, since, pageBytes)];
}

/** Returns the page of a load with pins: `newest` and the versions that `older` add, as far as all of them reach. */
export function pinned(
  newest: CachePage,
  older: readonly (CachePage | undefined)[],
  pins: readonly bigint[],
): CachePage {
  if (newest.horizon === undefined) {
    newest.pins = pins;
    return newest;
  }
  if (!older.every((page): page is CachePage => page?.horizon !== undefined)) return newest;
  const end = older.reduce((least, page) => (compareBytes(page.end, least) < 0 ? page.end : least), newest.end);
  // The sort is stable, so of equal keys that of `newest` comes first.
  const entries = [newest, ...older]
    .flatMap((page) =>
      Array.from({ length: page.searchBound(end) }, (_, slot) => ({ page, slot, key: page.key(slot) })),
    )
    .sort((a, b) => compareBytes(a.key, b.key))
    .filter(({ key }, i, all) => !equalBytes(key, all[i - 1]?.key ?? EMPTY_BYTES));
  const parts = entries.map(({ page, slot }) => [page, [slot]] as const);
  const all = CachePage.of({ start: newest.start, end }, newest.since, parts);
  if (all.horizon === undefined || all.horizon < newest.horizon) all.horizon = newest.horizon;
  all.pins = pins;
  // Only the versions of `newest` are known to follow each other.
  for (const [slot, { page }] of entries.entries())
    if (page !== newest || entries[slot + 1]?.page !== newest) all.markHoleAfter(slot);
  return all;
}
