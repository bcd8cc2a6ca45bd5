/**
 * A page of the range cache: all keys of one range, sorted. README.md states what a page promises.
 *
 *   one ArrayBuffer
 *   ┌ stamps: f64 per slot ┬ slots: u32 offset, key length, value length, versions, head ┬ key value key value … ┐
 *
 * Keys carry the CF prefix byte and each value follows its key, as in the blocks that the kernels
 * read, so consecutive entries reach linear memory in one copy. Invariant: the bytes of an entry
 * never change. A write appends, and a page without room is replaced. Hot path.
 */
import { assert, compareParts, copyPart, type KeyRange } from "../../base/index.js";
import { hidesOlder, sharesKey, timestampAt } from "../versions.js";

/** The value length of a key that was deleted. */
export const DELETED = 0xffff_ffff;
/** The stamp of a key whose value is too large to keep: it is newer than every reader. */
export const NEVER_KNOWN = Number.POSITIVE_INFINITY;

const SLOT_WORDS = 5;
/**
 * The word with the first bits of the key after the prefix that all keys of the page share. A search that had to read
 * each key would spend most of its time waiting for memory.
 */
const HEAD = 4;
const HEAD_BYTES = 4;
/** The lowest bit of a slot's fourth word. The others hold the number of `lastVersion`. */
const HOLE_FOLLOWS = 1;
const STAMP_BYTES = 8;
export const SLOT_BYTES = STAMP_BYTES + 4 * SLOT_WORDS;
/** What the objects of a page cost on the JavaScript heap, rounded up. */
const PAGE_OBJECT_BYTES = 1536;
export const NO_PINS: readonly bigint[] = [];

export class CachePage {
  readonly bytes: Uint8Array;
  private readonly slots: Uint32Array;
  private readonly stamps: Float64Array;
  /** How many bytes all keys of its range have in common. */
  private readonly shared: number;
  private used = 0;
  /** Where the last search has ended. A key is mostly written where it was just sought. */
  private sought = 0;
  /** No slot has a higher stamp. */
  private newestStamp = 0;
  count = 0;
  /** Reads raise it, and the search for a page to evict lowers it. */
  heat = 0;
  /** For credit.ts: how many readers have used it, the number of the newest at its load, and of its last. */
  readers = 0;
  loadedAt = 0;
  lastReader = 0;
  /** Bytes that were written to the range since it was last read. */
  unreadBytes = 0;
  /** How many scans have entered it. */
  scans = 0;
  /** Only of a thin page: readers from this timestamp on do not miss the versions that it lacks. */
  horizon: bigint | undefined = undefined;
  /** Whether it may also lack the newest versions of keys: those that are dead at the horizon. */
  lacksKeys = false;
  /** The time by which all of those keys were dead. */
  deadBy = 0n;
  /** The timestamps of open snapshots, whose readers miss nothing even below the horizon. */
  pins = NO_PINS;
  /** For pins.ts: the attempts to thin it since it got its pins, and what older readers have paid for having none. */
  pinsAge = 0;
  unpinned: Map<bigint, number> | undefined = undefined;

  /** The page holds the keys `[start, end)` for readers of state `since` or later. */
  constructor(
    readonly start: Uint8Array,
    readonly end: Uint8Array,
    readonly since: number,
    slotsMax: number,
    bytesMax: number,
  ) {
    this.shared = Math.abs(compareParts(start, 0, start.length, end, 0, end.length, 0) || 1) - 1;
    const buffer = new ArrayBuffer(slotsMax * SLOT_BYTES + bytesMax);
    this.stamps = new Float64Array(buffer, 0, slotsMax);
    this.slots = new Uint32Array(buffer, slotsMax * STAMP_BYTES, slotsMax * SLOT_WORDS);
    this.bytes = new Uint8Array(buffer, slotsMax * SLOT_BYTES, bytesMax);
  }

  /** Returns a page with some slots of others, which are in order. With `extraBytes` it has room to grow. */
  static of(
    { start, end }: KeyRange,
    since: number,
    parts: readonly (readonly [CachePage, readonly number[]])[],
    extraBytes?: number,
  ): CachePage {
    let [count, bytes] = [0, 0];
    for (const [source, slots] of parts) {
      count += slots.length;
      for (const slot of slots) bytes += source.entryBytes(slot);
    }
    if (extraBytes !== undefined) [count, bytes] = [withRoom(count, 1), withRoom(bytes, extraBytes)];
    const page = new CachePage(start, end, since, count, bytes);
    for (const [source, slots] of parts) page.takeOver(source, slots);
    return page;
  }

  /** All memory that the page occupies. It never changes. */
  get sizeBytes(): number {
    const bounds = this.start.length + this.end.length;
    return PAGE_OBJECT_BYTES + bounds + this.bytes.byteOffset + this.bytes.length;
  }

  keyAt(slot: number): number {
    return this.slots[slot * SLOT_WORDS] as number;
  }

  keyLength(slot: number): number {
    return this.slots[slot * SLOT_WORDS + 1] as number;
  }

  /** Returns the length of the value, or DELETED. */
  valueLength(slot: number): number {
    return this.slots[slot * SLOT_WORDS + 2] as number;
  }

  /** Returns the number of the last write that changed the key, or of an earlier state. */
  stamp(slot: number): number {
    return this.stamps[slot] as number;
  }

  /** Returns whether a reader of `state` must not trust a slot. */
  isNewer(slot: number, state: number): boolean {
    return this.newestStamp > state && this.stamp(slot) > state;
  }

  /** Returns the bytes that the key and the value of a slot need. */
  entryBytes(slot: number): number {
    const valueLength = this.valueLength(slot);
    return this.keyLength(slot) + (valueLength === DELETED ? 0 : valueLength);
  }

  /** Returns a copy of the key. */
  key(slot: number): Uint8Array {
    const at = this.keyAt(slot);
    return this.bytes.slice(at, at + this.keyLength(slot));
  }

  valueView(slot: number): Uint8Array {
    const at = this.keyAt(slot) + this.keyLength(slot);
    return this.bytes.subarray(at, at + this.valueLength(slot));
  }

  /** This and the next two methods take the slot for a version (../versions.ts). */
  timestamp(slot: number): bigint {
    return timestampAt(this.bytes, this.keyAt(slot) + this.keyLength(slot));
  }

  hidesOlder(slot: number): boolean {
    const [at, length] = [this.keyAt(slot) + this.keyLength(slot), this.valueLength(slot)];
    return length !== DELETED && hidesOlder(this.start[0] as number, this.bytes, at, at + length);
  }

  /** Returns whether the slot exists, and `source[at, end)` lies among the versions of its key. */
  hasKeyOf(slot: number, source: Uint8Array, at: number, end: number): boolean {
    if (slot < 0 || slot >= this.count) return false;
    const keyAt = this.keyAt(slot);
    return sharesKey(this.bytes, keyAt, keyAt + this.keyLength(slot), source, at, end);
  }

  /** Returns whether a reader at `ts` misses nothing. */
  serves(ts: bigint): boolean {
    return this.horizon === undefined || ts >= this.horizon || this.pins.includes(ts);
  }

  /** Returns whether the page may lack the versions that directly follow a slot, although it has older ones. */
  isBeforeHole(slot: number): boolean {
    return ((this.slots[slot * SLOT_WORDS + 3] as number) & HOLE_FOLLOWS) !== 0;
  }

  markHoleAfter(slot: number): void {
    this.slots[slot * SLOT_WORDS + 3] = HOLE_FOLLOWS;
  }

  /**
   * Returns whether the page lacks no entry from `source[at, end)` up to `slot`, the first one at or after that key.
   * What a thin page lacks of a key lies in a hole, or after all its slots of that key.
   */
  isCompleteAt(slot: number, source: Uint8Array, at: number, end: number): boolean {
    if (this.horizon === undefined) return true;
    const isAmongVersions = this.hasKeyOf(slot - 1, source, at, end);
    if (this.hasKeyOf(slot, source, at, end)) return !(isAmongVersions && this.isBeforeHole(slot - 1));
    return !this.lacksKeys && !isAmongVersions;
  }

  /** Returns the first slot whose key is at or after `source[at, end)`; `count` if there is none. */
  search(source: Uint8Array, at: number, end: number): number {
    const found = this.find(source, at, end);
    this.sought = found >= 0 ? found : ~found;
    return this.sought;
  }

  /** As `search`, for an upper bound, which mostly lies behind all keys. */
  searchBound(key: Uint8Array): number {
    const found = this.find(key, 0, key.length, this.count);
    return found >= 0 ? found : ~found;
  }

  /**
   * Returns the slot of the key `source[at, end)`. If it has none, returns `~slot` of the next key.
   * It first tries the slot `guess` and the one below.
   */
  find(source: Uint8Array, at: number, end: number, guess = -1): number {
    let low = 0;
    let high = this.count;
    const { shared } = this;
    const outside = compareParts(this.start, 0, shared, source, at, Math.min(end, at + shared), 0);
    if (outside !== 0) return outside < 0 ? ~high : ~0;
    // All keys between two keys share the prefix that both of them share with the target.
    let sameBelow = shared;
    let sameAbove = shared;
    const head = this.headOf(source, at, end);
    while (low < high) {
      const middle = low <= guess && guess <= high ? Math.min(guess, high - 1) : (low + high) >>> 1;
      const other = this.slots[middle * SLOT_WORDS + HEAD] as number;
      if (other !== head) {
        if (other < head) low = middle + 1;
        else high = middle;
        continue;
      }
      const order = this.compare(middle, source, at, end, Math.min(sameBelow, sameAbove));
      if (order === 0) return middle;
      if (order < 0) {
        low = middle + 1;
        sameBelow = -order - 1;
      } else {
        high = middle;
        sameAbove = order - 1;
      }
    }
    return ~low;
  }

  /** Returns whether the key of `other` begins like that of `slot`, up to the timestamp. */
  isVersionOf(slot: number, other: number): boolean {
    const at = this.keyAt(other);
    return this.hasKeyOf(slot, this.bytes, at, at + this.keyLength(other));
  }

  /**
   * Returns a slot below `limit` up to which all slots hold versions of the key in `slot`. The slot keeps
   * their number for the next scan. That never becomes too large: a page loses no slot, and a key that is
   * put between two versions is a version too.
   */
  lastVersion(slot: number, limit: number): number {
    const at = slot * SLOT_WORDS + 3;
    const word = this.slots[at] as number;
    const count = word >>> 1 || this.countVersions(slot);
    this.slots[at] = (count << 1) | (word & HOLE_FOLLOWS);
    return Math.min(slot + count, limit) - 1;
  }

  /** Returns whether `lastVersion` has found no version after a slot. */
  isSoleVersion(slot: number): boolean {
    return (this.slots[slot * SLOT_WORDS + 3] as number) >>> 1 === 1;
  }

  private countVersions(slot: number): number {
    const limit = this.count;
    // Most keys have few versions, so the step doubles until it leaves the key, and then halves.
    let last = slot;
    let step = 1;
    for (; last + step < limit && this.isVersionOf(slot, last + step); step *= 2) last += step;
    for (step >>>= 1; step > 0; step >>>= 1) {
      if (last + step < limit && this.isVersionOf(slot, last + step)) last += step;
    }
    return last + 1 - slot;
  }

  /**
   * Records that write `stamp` has set the key `source[keyAt, keyEnd)` to the value at `valueAt`, or
   * has deleted it. Returns false, and changes nothing, if there is no room.
   */
  set(source: Uint8Array, keyAt: number, keyEnd: number, valueAt: number, valueLength: number, stamp: number): boolean {
    const { slots, stamps } = this;
    const found = this.find(source, keyAt, keyEnd, this.sought);
    const exists = found >= 0;
    const slot = exists ? found : ~found;
    if (exists && valueLength === DELETED) {
      this.fillSlot(slot, this.keyAt(slot), keyEnd - keyAt, DELETED, stamp);
      return true;
    }
    const valueBytes = valueLength === DELETED ? 0 : valueLength;
    if (this.used + keyEnd - keyAt + valueBytes > this.bytes.length) return false;
    if (!exists) {
      if (this.count === stamps.length) return false;
      if (slot < this.count) {
        stamps.copyWithin(slot + 1, slot, this.count);
        slots.copyWithin((slot + 1) * SLOT_WORDS, slot * SLOT_WORDS, this.count * SLOT_WORDS);
      }
      this.count++;
      slots[slot * SLOT_WORDS + 3] = 0;
      slots[slot * SLOT_WORDS + HEAD] = this.headOf(source, keyAt, keyEnd);
    }
    this.fillSlot(slot, this.used, keyEnd - keyAt, valueLength, stamp);
    this.appendBytes(source, keyAt, keyEnd);
    this.appendBytes(source, valueAt, valueAt + valueBytes);
    return true;
  }

  /** Adds a slot after all others, for the entry at `source[at]`. The next `appendBytes` must begin at `runAt`. */
  appendSlot(
    source: Uint8Array,
    runAt: number,
    at: number,
    keyLength: number,
    valueLength: number,
    stamp: number,
  ): void {
    assert(this.count < this.stamps.length, "a page is built with room for its slots");
    this.slots[this.count * SLOT_WORDS + HEAD] = this.headOf(source, at, at + keyLength);
    this.fillSlot(this.count++, this.used + at - runAt, keyLength, valueLength, stamp);
  }

  appendBytes(source: Uint8Array, at: number, end: number): void {
    copyPart(source, at, end - at, this.bytes, this.used);
    this.used += end - at;
  }

  /**
   * Returns a new page for `[start, end)`, a part of this range, with room to grow and for an entry
   * of `extraBytes`. It leaves out the keys that were deleted up to write `ended`, and therefore
   * does not serve the readers that are older than those deletes. A slot that marks a hole stays.
   */
  part(start: Uint8Array, end: Uint8Array, ended: number, extraBytes: number): CachePage {
    const kept: number[] = [];
    let { since } = this;
    const limit = this.search(end, 0, end.length);
    for (let slot = this.search(start, 0, start.length); slot < limit; slot++) {
      if (this.valueLength(slot) === DELETED && this.stamp(slot) <= ended && !this.isBeforeHole(slot)) {
        since = Math.max(since, this.stamp(slot));
      } else kept.push(slot);
    }
    return CachePage.of({ start, end }, since, [[this, kept]], extraBytes);
  }

  /** Appends slots of another page, and inherits its limits and its record of use. */
  private takeOver(source: CachePage, slots: readonly number[]): void {
    if (source.horizon !== undefined && source.horizon >= (this.horizon ?? 0n)) this.horizon = source.horizon;
    this.lacksKeys ||= source.lacksKeys;
    if (source.deadBy > this.deadBy) this.deadBy = source.deadBy;
    this.pins = source.pins;
    this.pinsAge = source.pinsAge;
    this.unpinned = source.unpinned;
    this.heat = Math.max(this.heat, source.heat);
    this.readers = source.readers;
    this.loadedAt = source.loadedAt;
    this.lastReader = source.lastReader;
    this.unreadBytes = source.unreadBytes;
    this.scans = source.scans;
    let runAt = 0;
    let runEnd = 0;
    for (const slot of slots) {
      if (source.keyAt(slot) !== runEnd) {
        this.appendBytes(source.bytes, runAt, runEnd);
        runAt = runEnd = source.keyAt(slot);
      }
      this.appendSlot(
        source.bytes,
        runAt,
        runEnd,
        source.keyLength(slot),
        source.valueLength(slot),
        source.stamp(slot),
      );
      if (source.isBeforeHole(slot)) this.markHoleAfter(this.count - 1);
      runEnd += source.entryBytes(slot);
    }
    this.appendBytes(source.bytes, runAt, runEnd);
  }

  /** Returns the bytes that the keys with a value need, with their slots. */
  liveBytes(): number {
    let bytes = 0;
    for (let slot = 0; slot < this.count; slot++) {
      if (this.valueLength(slot) !== DELETED) bytes += SLOT_BYTES + this.entryBytes(slot);
    }
    return bytes;
  }

  /** Of two keys with the shared prefix, the one with the lower head is lower. It fits a small integer of V8. */
  private headOf(source: Uint8Array, keyAt: number, keyEnd: number): number {
    let head = 0;
    for (let at = keyAt + this.shared, i = 0; i < HEAD_BYTES; i++, at++)
      head = (head << 8) | (at < keyEnd ? (source[at] as number) : 0);
    return head >>> 1;
  }

  private compare(slot: number, source: Uint8Array, at: number, end: number, same: number): number {
    const keyAt = this.keyAt(slot);
    return compareParts(this.bytes, keyAt, keyAt + this.keyLength(slot), source, at, end, same);
  }

  private fillSlot(slot: number, at: number, keyLength: number, valueLength: number, stamp: number): void {
    this.slots[slot * SLOT_WORDS] = at;
    this.slots[slot * SLOT_WORDS + 1] = keyLength;
    this.slots[slot * SLOT_WORDS + 2] = valueLength;
    this.stamps[slot] = stamp;
    if (stamp > this.newestStamp) this.newestStamp = stamp;
  }
}

/** Returns a capacity for `used` units and one more item, so that copying is rare enough. */
export function withRoom(used: number, item: number): number {
  return used + Math.max(item, used >>> 3, Math.min(32 * item, 4096));
}
