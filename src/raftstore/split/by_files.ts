/**
 * Finds the split keys of a large region without reading it: it bisects the region's range by the sizes
 * that the indexes of the table files give. Source of the idea: tikv raftstore/coprocessor/split_check/size.rs,
 * CheckPolicy::Approximate.
 */
import { compareBytes, type KeyRange, MIB } from "../../base/index.js";
import { dataRange, originKey } from "../../codec/index.js";
import type { Engine, Snapshot } from "../../engine/index.js";
import { readPage } from "../../pace/index.js";
import type { Region } from "../../region/index.js";
import { type SplitOptions, withoutTimestamp } from "./check.js";

const CFS = ["default", "write"] as const;
/** A smaller region is scanned, which is exact and takes a few seconds. */
const STORED_BYTES_MIN = 128 * MIB;
/** Files that differ by more from the region's size are much compressed, or hold much dead data. */
const DEVIATION_MAX = 1 / 4;
/** A part may miss its size by this share. */
const TOLERANCE = 1 / 32;
/** Keys that differ only after so many bytes are left to the scan. */
const KEY_BYTES = 128;

type Sizes = Pick<Engine, "approximateSize">;

function numberOf(key: Uint8Array): bigint {
  const padded = Buffer.alloc(KEY_BYTES);
  padded.set(key.subarray(0, KEY_BYTES));
  return BigInt(`0x${padded.toString("hex")}`);
}

function keyOf(number: bigint): Uint8Array {
  return new Uint8Array(Buffer.from(number.toString(16).padStart(2 * KEY_BYTES, "0"), "hex"));
}

export class FileSplit {
  private readonly range: KeyRange;
  /** The stored bytes in front of each cut. Empty if the files are no good measure of the region. */
  private readonly targets: number[] = [];
  /** Engine keys, which need not exist. */
  private readonly cuts: Uint8Array[] = [];
  /** The next cut lies between `low` and the nearest place with more bytes in front of it. */
  private low: bigint;
  private readonly above: { readonly place: bigint; readonly bytes: number }[];

  /** `sizeBytes` is the best guess of the region's size. */
  constructor(
    private readonly engine: Sizes,
    region: Region,
    sizeBytes: number,
    private readonly options: SplitOptions,
  ) {
    this.range = dataRange(region.startKey, region.endKey);
    const bytes = this.bytesBelow(this.range.end);
    this.low = numberOf(this.range.start);
    this.above = [{ place: numberOf(this.range.end), bytes }];
    if (bytes < STORED_BYTES_MIN || Math.abs(bytes - sizeBytes) > DEVIATION_MAX * sizeBytes) return;
    const { batchSplitLimit, regionMaxSizeBytes, regionSplitSizeBytes: share } = options;
    for (let cut = 1; cut <= batchSplitLimit && cut * share < bytes; cut++) {
      if (sizeBytes - (cut - 1) * share >= regionMaxSizeBytes) this.targets.push(cut * share);
    }
  }

  get isDone(): boolean {
    return this.cuts.length === this.targets.length;
  }

  /** Halves the range in which the next cut lies. */
  step(): void {
    const { above, cuts, low, targets } = this;
    const target = targets[cuts.length] as number;
    const high = above.findLast(({ bytes }) => bytes > target)?.place ?? low;
    const place = (low + high) / 2n;
    if (place <= low) {
      // One key has too much data. What is left of the region gets its own check.
      targets.length = cuts.length;
      return;
    }
    const bytes = this.bytesBelow(keyOf(place));
    const isCut = Math.abs(bytes - target) <= TOLERANCE * this.options.regionSplitSizeBytes;
    if (isCut) cuts.push(keyOf(place));
    if (isCut || bytes < target) this.low = place;
    else above.push({ place, bytes });
  }

  /** Returns the stored keys at the cuts, as ScanResult.splitKeys. Each part has data. */
  splitKeys(snapshot: Snapshot): Uint8Array[] {
    const keys = [this.range.start, ...this.cuts].flatMap((start) =>
      CFS.flatMap(
        (cf) => readPage(snapshot, cf, { ...this.range, start }, { items: 1, bytes: 1 }, true).keys,
      )
        .sort(compareBytes)
        .slice(0, 1)
        .map((key) => withoutTimestamp(originKey(key))),
    );
    return keys.filter((key, i) => compareBytes(keys[i - 1] ?? key, key) < 0);
  }

  private bytesBelow(end: Uint8Array): number {
    return CFS.reduce(
      (sum, cf) => sum + this.engine.approximateSize(cf, { ...this.range, end }),
      0,
    );
  }
}
