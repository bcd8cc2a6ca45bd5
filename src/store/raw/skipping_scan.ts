/**
 * A forward scan of API V1 that leaves out what transactions have stored: their records, and each long value that a
 * write record names. It may keep such a value, for example that of a lock, but never drops a raw pair.
 * Pure: the caller reads the blocks that it asks for.
 */
import { compareBytes, EMPTY_BYTES, type KeyRange, MIB, nextKey } from "../../base/index.js";
import type { CfName, Entries } from "../../engine/index.js";
import { keyTruncateTs, looksVersioned, txnRecordOf } from "../../format/codec/index.js";
import type { RawScanPair } from "./store.js";

/** A page ends after so many bytes, whether they are kept or not. */
const PAGE_BYTES = 2 * MIB;

export interface SkippedPage {
  readonly pairs: RawScanPair[];
  /** The last key that was decided; empty at the end of the range. */
  readonly lastKey: Uint8Array;
}

export class SkippingScan implements SkippedPage {
  readonly pairs: RawScanPair[] = [];
  lastKey = EMPTY_BYTES;
  /** Of `pairs`. */
  bytes = 0;
  readBytes = 0;
  /** The range whose first entries `add` takes next; undefined when the page is complete. */
  wanted: (KeyRange & { readonly cf: CfName }) | undefined;
  /** The entries of `block` from `next` on wait for their write records. */
  private block: Entries = { keys: [], values: [] };
  private next = 0;
  /**
   * The write records below this key have been matched, or belong to earlier pages: a key with many versions must not
   * have them read for each page. No record sorts after its value.
   */
  private recordsFrom: Uint8Array;

  constructor(
    private readonly cf: CfName,
    private readonly range: KeyRange,
    private readonly limit: number,
    private readonly pageBytes = PAGE_BYTES,
  ) {
    this.recordsFrom = range.start;
    this.wanted = limit > 0 ? { cf, ...range } : undefined;
  }

  /** `entries` is empty only if the wanted range is. */
  add(entries: Entries): void {
    const isOwn = this.wanted?.cf === this.cf;
    this.wanted = undefined;
    entries.keys.forEach((key, i) => {
      this.readBytes += key.length + (entries.values[i] as Uint8Array).length;
    });
    if (!isOwn) this.match(entries);
    else if (entries.keys.length > 0) [this.block, this.next] = [entries, 0];
    else {
      this.lastKey = EMPTY_BYTES;
      return;
    }
    this.advance();
  }

  /** Returns the arguments of a scan that completes this page. A key must have been decided. */
  rest(): [cf: CfName, range: KeyRange, limit: number, pageBytes: number] {
    const range = { start: nextKey(this.lastKey), end: this.range.end };
    return [this.cf, range, this.limit - this.pairs.length, this.pageBytes - this.readBytes];
  }

  /** The first key that is not decided, while the page has room. */
  private get head(): Uint8Array | undefined {
    return this.pairs.length < this.limit ? this.block.keys[this.next] : undefined;
  }

  private advance(): void {
    const { cf } = this;
    // An empty last key would mean the end of the range.
    const isLong = this.readBytes >= this.pageBytes && this.lastKey.length > 0;
    for (let key = this.head; key !== undefined; key = this.head) {
      if (cf !== "default") this.decide(txnRecordOf(cf, key, this.block.values[this.next] as Uint8Array) === undefined);
      else if (!looksVersioned(key) || compareBytes(key, this.recordsFrom) < 0) this.decide(true);
      else {
        const first = keyTruncateTs(key);
        const start = compareBytes(first, this.recordsFrom) > 0 ? first : this.recordsFrom;
        if (!isLong) this.wanted = { cf: "write", start, end: EMPTY_BYTES };
        return;
      }
    }
    if (!isLong && this.pairs.length < this.limit)
      this.wanted = { cf, start: nextKey(this.lastKey), end: this.range.end };
  }

  /** Merges write records with the waiting values. A value that is out of their order is kept. */
  private match({ keys, values }: Entries): void {
    if (keys.length === 0) while (this.head !== undefined) this.decide(true);
    let used = 0;
    for (; used < keys.length && this.head !== undefined; used++) {
      const valueKey = txnRecordOf("write", keys[used] as Uint8Array, values[used] as Uint8Array)?.valueKey;
      if (valueKey !== undefined && !this.passTo(valueKey)) break;
    }
    if (used > 0) this.recordsFrom = nextKey(keys[used - 1] as Uint8Array);
  }

  /** Keeps the entries below `valueKey`, and drops that one. Returns false if it lies beyond the block. */
  private passTo(valueKey: Uint8Array): boolean {
    for (let key = this.head; key !== undefined; key = this.head) {
      const order = compareBytes(key, valueKey);
      if (order <= 0) this.decide(order < 0);
      if (order >= 0) return true;
    }
    return false;
  }

  private decide(isKept: boolean): void {
    const key = this.block.keys[this.next] as Uint8Array;
    const value = this.block.values[this.next++] as Uint8Array;
    this.lastKey = key;
    if (!isKept) return;
    this.pairs.push({ key, value });
    this.bytes += key.length + value.length;
  }
}
