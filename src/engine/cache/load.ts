/** Reads the entries around a key from a snapshot of the engine, and builds a page of them. */
import { compareBytes, EMPTY_BYTES, type KeyRange, nextKey } from "../../base/index.js";
import { ARENA_ENTRY_BYTES } from "../arena_take.js";
import { CF_PREFIX, cfKey } from "../cf.js";
import type { CfName, Iter, ReadAhead, Snapshot } from "../types.js";
import { CachePage, NEVER_KNOWN } from "./page.js";

/** A page has at most one entry for this many of its usual bytes. */
const ENTRY_BYTES_MIN = 64;
/** The share of a page that lies behind the reader. */
const BEHIND_SHARE = 1 / 4;

export interface LoadRequest {
  readonly source: Snapshot;
  /** The state of `source`. */
  readonly state: number;
  readonly cf: CfName;
  /** The page will hold this key, or for a reader in `reverse` the keys directly below it. */
  readonly key: Uint8Array;
  readonly reverse: boolean;
  /** The page stays within this range, which lies in the CF. */
  readonly gap: KeyRange;
  /** As in IterOptions. */
  readonly skipMax: number | undefined;
}

/** The entries on one side of the key, nearest first. */
interface Side {
  /** Index of the first row's first word. */
  readonly rows: number;
  readonly count: number;
  readonly bytesAt: number;
  readonly bytesEnd: number;
  /** The key of the nearest entry, if its value is too large. Then there are no rows. */
  readonly large?: Uint8Array;
  /** The bound of the page on this side. */
  readonly bound: Uint8Array;
}

export class PageLoader {
  private readonly memory: Uint8Array;
  private readonly words: Uint32Array;
  private readonly rowsMax: number;

  constructor(private readonly pageBytes: number) {
    this.rowsMax = Math.max(4, Math.floor(pageBytes / ENTRY_BYTES_MIN));
    const buffer = new ArrayBuffer(2 * (this.rowsMax * ARENA_ENTRY_BYTES + pageBytes));
    this.memory = new Uint8Array(buffer);
    this.words = new Uint32Array(buffer, 0, (2 * this.rowsMax * ARENA_ENTRY_BYTES) / 4);
  }

  /**
   * Returns the page. It also reaches back from the key, because the next read of a key with versions
   * seeks a newer timestamp, which sorts earlier. Throws what the engine's iterator throws.
   */
  load({ cf, gap, key, reverse, skipMax, source, state }: LoadRequest): CachePage {
    const lower = gap.start.subarray(1);
    // The end of the CF is the next prefix byte alone, which leaves the empty key: no bound.
    const upper = gap.end.subarray(1);
    const hasBehind = compareBytes(key, reverse ? gap.end : gap.start) !== 0;
    const behind = hasBehind ? BEHIND_SHARE : 0;
    // A side also reads the entry that bounds it, and the lower one may have to pass the key itself.
    const ahead = (isBelow: boolean): ReadAhead => {
      const share = isBelow === reverse ? 1 - behind : behind;
      return {
        items: Math.ceil(this.rowsMax * share) + 2,
        bytes: Math.ceil(this.pageBytes * (share + 1 / 16)),
      };
    };
    const iter = source.iterate(cf, { lower, upper, skipMax, ahead });
    try {
      const hasBelow = compareBytes(gap.start, key) < 0 && seekBelow(iter, cf, key);
      const below = this.side(iter, hasBelow, cf, true, reverse ? 1 - behind : behind, gap.start);
      const hasAbove = compareBytes(key, gap.end) < 0 && iter.seek(key.subarray(1));
      const above = this.side(iter, hasAbove, cf, false, reverse ? behind : 1 - behind, gap.end);
      return this.build(below, above, state);
    } finally {
      iter.close();
    }
  }

  private side(
    iter: Iter,
    hasEntries: boolean,
    cf: CfName,
    reverse: boolean,
    share: number,
    gapBound: Uint8Array,
  ): Side {
    const { memory, pageBytes, rowsMax } = this;
    const table = reverse ? 0 : rowsMax * ARENA_ENTRY_BYTES;
    const out = 2 * rowsMax * ARENA_ENTRY_BYTES + (reverse ? 0 : pageBytes);
    const none = { rows: table / 4, count: 0, bytesAt: out, bytesEnd: out, bound: gapBound };
    if (!hasEntries) return none;
    const request = { memory, table, out, reverse, itemsMax: Math.ceil(rowsMax * share) };
    let taken = iter.takeArena({ outEnd: out + Math.floor(pageBytes * share), ...request });
    if (taken.items === 0) {
      taken = iter.takeArena({ ...request, outEnd: out + pageBytes, itemsMax: 1 });
    }
    const found = { ...none, count: taken.items, bytesEnd: taken.outUsedEnd };
    if (!iter.valid) return found;
    const next = cfKey(cf, iter.key());
    if (taken.items > 0) return { ...found, bound: reverse ? nextKey(next) : next };
    return { ...none, large: next, bound: reverse ? next : nextKey(next) };
  }

  private build(below: Side, above: Side, state: number): CachePage {
    const { memory, words } = this;
    const slots = (side: Side): number => (side.large === undefined ? side.count : 1);
    const bytes = (side: Side): number => side.large?.length ?? side.bytesEnd - side.bytesAt;
    const [slotsMax, bytesMax] = [slots(below) + slots(above), bytes(below) + bytes(above)];
    const page = new CachePage(below.bound, above.bound, state, slotsMax, bytesMax);
    appendLarge(page, below);
    for (let item = below.count - 1; item >= 0; item--) {
      const row = below.rows + 4 * item;
      const [at, keyLength] = [words[row] as number, words[row + 1] as number];
      const valueLength = words[row + 3] as number;
      page.appendSlot(0, keyLength, valueLength, state);
      page.appendBytes(memory, at, at + keyLength + valueLength);
    }
    for (let item = 0; item < above.count; item++) {
      const row = above.rows + 4 * item;
      const ahead = (words[row] as number) - above.bytesAt;
      page.appendSlot(ahead, words[row + 1] as number, words[row + 3] as number, state);
    }
    page.appendBytes(memory, above.bytesAt, above.bytesEnd);
    appendLarge(page, above);
    return page;
  }
}

function appendLarge(page: CachePage, { large }: Side): void {
  if (large === undefined) return;
  page.appendSlot(0, large.length, 0, NEVER_KNOWN);
  page.appendBytes(large, 0, large.length);
}

/** Returns a page that holds one key alone, whose value is `value` in `state`. */
export function pageOfKey(
  key: Uint8Array,
  value: Uint8Array | undefined,
  state: number,
  valueBytesMax: number,
): CachePage {
  if (value === undefined) return new CachePage(key, nextKey(key), state, 0, 0);
  const kept = value.length > valueBytesMax ? EMPTY_BYTES : value;
  const page = new CachePage(key, nextKey(key), state, 1, key.length + kept.length);
  page.appendSlot(0, key.length, kept.length, kept === value ? state : NEVER_KNOWN);
  page.appendBytes(key, 0, key.length);
  page.appendBytes(kept, 0, kept.length);
  return page;
}

/** Moves an iterator of the engine to the last entry below `bound`, a key with its CF prefix byte. */
export function seekBelow(iter: Iter, cf: CfName, bound: Uint8Array): boolean {
  if (bound[0] !== CF_PREFIX[cf]) return iter.seekToLast();
  const key = bound.subarray(1);
  return iter.seekForPrev(key) && (compareBytes(iter.key(), key) < 0 || iter.prev());
}
