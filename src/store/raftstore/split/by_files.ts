/**
 * Finds the split keys of a large region without reading it: it bisects the region's range by the sizes
 * that the indexes of the table files give. Source of the idea: tikv raftstore/coprocessor/split_check/size.rs,
 * CheckPolicy::Approximate.
 */
import { compareBytes, type KeyRange, MIB } from "../../../base/index.js";
import type { Snapshot } from "../../../engine/index.js";
import { boundaryFor, originKey } from "../../../format/codec/index.js";
import { readPage } from "../../jobs/index.js";
import { SIZE_CFS } from "./approximate.js";
import type { SplitOptions } from "./check.js";

/** A smaller region is scanned, which is exact and takes a few seconds. */
const STORED_BYTES_MIN = 128 * MIB;
/** Files that differ by more from the region's size are much compressed, or hold much dead data. */
const DEVIATION_MAX = 1 / 4;
/** A part may miss its size by this share. */
const TOLERANCE = 1 / 32;
/** Keys that differ only after so many bytes are left to the scan. */
const KEY_BYTES = 128;

function numberOf(key: Uint8Array): bigint {
  const padded = Buffer.alloc(KEY_BYTES);
  padded.set(key.subarray(0, KEY_BYTES));
  return BigInt(`0x${padded.toString("hex")}`);
}

function keyOf(number: bigint): Uint8Array {
  return new Uint8Array(Buffer.from(number.toString(16).padStart(2 * KEY_BYTES, "0"), "hex"));
}

export class FileSplit {
  /** The stored bytes in front of each cut. Empty if the files are no good measure of the region. */
  private readonly targets: number[] = [];
  /** Engine keys, which need not exist. */
  private readonly cuts: Uint8Array[] = [];
  /** The next cut lies between `low` and the nearest place with more bytes in front of it. */
  private low: bigint;
  private readonly above: { readonly place: bigint; readonly bytes: number }[];

  /** `range` has `bytes` in files, and `sizeBytes` is the best guess of its size. */
  constructor(
    private readonly range: KeyRange,
    bytes: number,
    sizeBytes: number,
    private readonly options: SplitOptions,
  ) {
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

  /** The range whose bytes in files the next step needs. */
  get probe(): KeyRange {
    return { start: this.range.start, end: keyOf(this.middle) };
  }

  /** Halves the range in which the next cut lies. */
  step(bytes: number): void {
    const { above, cuts, low, middle: place, targets } = this;
    const target = targets[cuts.length] as number;
    if (place <= low) {
      // One key has too much data. What is left of the region gets its own check.
      targets.length = cuts.length;
      return;
    }
    const isCut = Math.abs(bytes - target) <= TOLERANCE * this.options.regionSplitSizeBytes;
    if (isCut) cuts.push(keyOf(place));
    if (isCut || bytes < target) this.low = place;
    else above.push({ place, bytes });
  }

  /** Returns the stored keys at the cuts, as ScanResult.splitKeys. Each part has data. */
  splitKeys(snapshot: Snapshot): Uint8Array[] {
    const keys = [this.range.start, ...this.cuts].flatMap((start) =>
      SIZE_CFS.flatMap((cf) => readPage(snapshot, cf, { ...this.range, start }, { items: 1, bytes: 1 }, true).keys)
        .sort(compareBytes)
        .slice(0, 1)
        .map((key) => boundaryFor(originKey(key))),
    );
    return keys.filter((key, i) => compareBytes(keys[i - 1] ?? key, key) < 0);
  }

  private get middle(): bigint {
    const { above, cuts, low, targets } = this;
    const target = targets[cuts.length] as number;
    return (low + (above.findLast(({ bytes }) => bytes > target)?.place ?? low)) / 2n;
  }
}
