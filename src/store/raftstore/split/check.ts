/**
 * Finds split keys by scanning the entries of a region in slices. Pure: it reads an engine
 * snapshot, and the caller decides when the next slice runs. Not here: when a region is checked
 * (controller.ts), the ids of new regions (workers/pd_tasks.ts).
 * Source: tikv raftstore/coprocessor/split_check/{size,keys,half}.rs, store/worker/split_check.rs.
 *
 * Sizes are those of keys and values in CFs default and write. The number of keys is that of
 * entries in CF write, or in CF default if the region has none there.
 */
import { compareBytes, type KeyRange } from "../../../base/index.js";
import type { CfName, Snapshot } from "../../../engine/index.js";
import { boundaryFor, dataRange, originKey } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import { type Page, type Portion, readPage } from "../../jobs/index.js";

export interface SplitOptions {
  /** Size of the parts into which a region above regionMaxSizeBytes is split. */
  readonly regionSplitSizeBytes: number;
  readonly regionMaxSizeBytes: number;
  /** The same for keys. */
  readonly regionSplitKeys: number;
  readonly regionMaxKeys: number;
  /** Most split keys that one check returns. */
  readonly batchSplitLimit: number;
}

/**
 * The result of a scan. Sizes cover the scanned part, which is the whole region unless enough split
 * keys were found before its end.
 */
export interface ScanResult {
  readonly sizeBytes: number;
  readonly keys: number;
  /** Region keys strictly inside the region, ascending. */
  readonly splitKeys: readonly Uint8Array[];
}

/** Finds split keys by one criterion; gets every entry in order. */
interface Checker {
  /** Returns whether it needs no more entries. */
  onEntry(dataKey: Uint8Array, bytes: number, counts: boolean): boolean;
  splitKeys(): readonly Uint8Array[];
}

/** Collects ascending split keys (region keys), with entries between each and the one before. */
class KeyList {
  readonly keys: Uint8Array[] = [];
  /** The key of the first entry after the last split key. */
  private floor: Uint8Array | undefined;

  constructor(private readonly limit: number) {}

  get isFull(): boolean {
    return this.keys.length >= this.limit;
  }

  /** Notes the first entry of the scan; no effect for later ones. */
  begin(dataKey: Uint8Array): void {
    this.floor ??= boundaryFor(originKey(dataKey)).slice();
  }

  /**
   * Adds a split key. Returns false if it cannot split, because the part would be empty: it is
   * another version of the part's first key.
   */
  push(dataKey: Uint8Array): boolean {
    const key = boundaryFor(originKey(dataKey));
    if (this.floor !== undefined && compareBytes(key, this.floor) <= 0) return false;
    this.floor = new Uint8Array(key);
    this.keys.push(this.floor);
    return true;
  }
}

/**
 * Splits whenever a part exceeds `share`, by bytes or by keys. The last split key is dropped if
 * less than `max - share` follows it, so that no small region is left at the end.
 */
class ShareCheck implements Checker {
  private readonly list: KeyList;
  private current = 0;

  constructor(
    private readonly options: {
      readonly share: number;
      readonly max: number;
      readonly limit: number;
      readonly by: "bytes" | "keys";
    },
  ) {
    this.list = new KeyList(options.limit);
  }

  onEntry(dataKey: Uint8Array, bytes: number, counts: boolean): boolean {
    const { share, max, by } = this.options;
    const amount = by === "bytes" ? bytes : counts ? 1 : 0;
    const before = this.current;
    this.list.begin(dataKey);
    this.current += amount;
    // The entry that exceeds the share starts the next part; no part is empty.
    const exceeds = before > 0 && this.current > share && !this.list.isFull;
    if (exceeds && this.list.push(dataKey)) this.current = amount;
    return this.list.isFull && this.current + share >= max;
  }

  splitKeys(): readonly Uint8Array[] {
    const { keys } = this.list;
    const { share, max } = this.options;
    return this.current + share < max ? keys.slice(0, -1) : keys;
  }
}

/**
 * Groups entries into buckets of equal size, which is doubled when there are too many. The first
 * key of the middle bucket halves the region.
 */
class HalfCheck implements Checker {
  private buckets: { readonly key: Uint8Array; bytes: number }[] = [];
  private bucketBytes = 1;

  onEntry(dataKey: Uint8Array, bytes: number): boolean {
    const last = this.buckets[this.buckets.length - 1];
    if (last !== undefined && last.bytes < this.bucketBytes) {
      last.bytes += bytes;
      return false;
    }
    while (this.buckets.length >= HALF_BUCKETS_MAX) this.merge();
    // A view would keep its whole page in memory.
    this.buckets.push({ key: new Uint8Array(dataKey), bytes });
    return false;
  }

  splitKeys(): readonly Uint8Array[] {
    let total = 0;
    for (const { bytes } of this.buckets) total += bytes;
    let before = 0;
    for (const { key, bytes } of this.buckets) {
      const cut = before * 2 >= total ? this.cutAt(key) : [];
      if (cut.length > 0) return cut;
      before += bytes;
    }
    // No key after the middle can split: use the last one before it that can.
    for (let i = this.buckets.length - 1; i > 0; i--) {
      const cut = this.cutAt(this.buckets[i]?.key as Uint8Array);
      if (cut.length > 0) return cut;
    }
    return [];
  }

  private cutAt(dataKey: Uint8Array): readonly Uint8Array[] {
    const list = new KeyList(1);
    list.begin(this.buckets[0]?.key as Uint8Array);
    list.push(dataKey);
    return list.keys;
  }

  private merge(): void {
    this.bucketBytes *= 2;
    const merged: { readonly key: Uint8Array; bytes: number }[] = [];
    for (const bucket of this.buckets) {
      const last = merged[merged.length - 1];
      if (last !== undefined && last.bytes < this.bucketBytes) last.bytes += bucket.bytes;
      else merged.push(bucket);
    }
    this.buckets = merged;
  }
}

const HALF_BUCKETS_MAX = 2048;

/** Iterates over the entries of one CF, which it reads in portions. */
class CfCursor {
  private page: Page;
  private at = 0;

  constructor(
    private readonly cf: CfName,
    range: KeyRange,
  ) {
    this.page = { keys: [], values: [], rest: range };
  }

  /** The current key; undefined after the last of the page. */
  get key(): Uint8Array | undefined {
    return this.page.keys[this.at];
  }

  get bytes(): number {
    return (this.key as Uint8Array).length + (this.page.values[this.at] as Uint8Array).length;
  }

  /** What is left of the range, if the page is used up. */
  get unread(): KeyRange | undefined {
    return this.key === undefined ? this.page.rest : undefined;
  }

  next(): void {
    this.at++;
  }

  read(snapshot: Snapshot, portion: Portion): Page | undefined {
    return this.unread && readPage(snapshot, this.cf, this.unread, portion);
  }

  fill(page: Page | undefined): void {
    if (page === undefined) return;
    this.page = page;
    this.at = 0;
  }
}

/** The next page of each CF that needs one. */
type Pages = Readonly<Record<"default" | "write", Page | undefined>>;

/** A scan of one region. `close` closes its snapshot. */
export class SplitScan {
  readonly snapshot: Snapshot;
  private readonly default: CfCursor;
  private readonly write: CfCursor;
  private readonly checkers: readonly Checker[];
  /** Whether the number of keys is that of entries in CF write. */
  private versioned = false;
  private sizeBytes = 0;
  private keys = 0;
  private stopped = false;

  /** Policy "size" splits by size and number of keys, "half" in the middle. */
  constructor(snapshot: Snapshot, region: Region, policy: "size" | "half", options: SplitOptions) {
    this.snapshot = snapshot;
    const range = dataRange(region.startKey, region.endKey);
    this.default = new CfCursor("default", range);
    this.write = new CfCursor("write", range);
    this.checkers = policy === "half" ? [new HalfCheck()] : shareChecks(options);
  }

  /** Returns what the next step needs, and changes nothing. */
  read(portion: Portion): Pages {
    const { snapshot } = this;
    return {
      default: this.default.read(snapshot, portion),
      write: this.write.read(snapshot, portion),
    };
  }

  /** Scans until it needs another page. Returns whether the scan has ended. */
  step(pages: Pages): boolean {
    this.default.fill(pages.default);
    this.write.fill(pages.write);
    this.versioned ||= this.write.key !== undefined;
    while (!this.stopped && (this.default.unread ?? this.write.unread) === undefined) {
      const cursor = this.next();
      if (cursor === undefined) return true;
      this.onEntry(cursor);
      cursor.next();
    }
    return this.stopped;
  }

  result(): ScanResult {
    const found = this.checkers.map((checker) => checker.splitKeys());
    const splitKeys = found.find((keys) => keys.length > 0) ?? [];
    return { sizeBytes: this.sizeBytes, keys: this.keys, splitKeys };
  }

  close(): void {
    this.snapshot.close();
  }

  /** Returns the cursor with the smaller key; undefined when both have ended. */
  private next(): CfCursor | undefined {
    const [a, b] = [this.default.key, this.write.key];
    if (a === undefined) return b === undefined ? undefined : this.write;
    return b === undefined || compareBytes(a, b) <= 0 ? this.default : this.write;
  }

  private onEntry(cursor: CfCursor): void {
    const key = cursor.key as Uint8Array;
    const { bytes } = cursor;
    const counts = this.versioned ? cursor === this.write : true;
    this.sizeBytes += bytes;
    if (counts) this.keys++;
    for (const checker of this.checkers) {
      if (checker.onEntry(key, bytes, counts)) this.stopped = true;
    }
  }
}

function shareChecks(options: SplitOptions): readonly Checker[] {
  const limit = options.batchSplitLimit;
  const { regionSplitSizeBytes, regionMaxSizeBytes, regionSplitKeys, regionMaxKeys } = options;
  return [
    new ShareCheck({
      share: regionSplitSizeBytes,
      max: regionMaxSizeBytes,
      limit,
      by: "bytes",
    }),
    new ShareCheck({ share: regionSplitKeys, max: regionMaxKeys, limit, by: "keys" }),
  ];
}
