/** RawScan and RawBatchScan: ranges one after the other, each up to the limit. Pure; advances in steps. */
import { type KeyRange, nextKey } from "../../base/index.js";
import type { CfName } from "../../engine/index.js";
import type { RawFormat } from "./format.js";
import {
  type RawCursor,
  type RawReader,
  RawScan,
  type RawScanLimits,
  type RawScanPair,
  type RawScanPosition,
} from "./store.js";

/** How far a scan of several ranges has come. */
export interface RawRangesPosition {
  /** The index of the range that is read next. */
  readonly range: number;
  /** Undefined: that range has not been begun. */
  readonly inRange: RawScanPosition | undefined;
}

export class RawRangesScan {
  /** The caller may take pairs out between two steps. */
  readonly pairs: RawScanPair[] = [];
  /** Of the keys and values found so far. */
  bytes = 0;
  private nextRange: number;
  private resumed: RawScanPosition | undefined;
  private current: { readonly scan: RawScan; readonly cursor: RawCursor } | undefined;

  constructor(
    private readonly format: RawFormat,
    private readonly reader: RawReader,
    private readonly cf: CfName,
    private readonly ranges: readonly KeyRange[],
    private readonly limits: RawScanLimits,
    from?: RawRangesPosition,
  ) {
    this.nextRange = from?.range ?? 0;
    this.resumed = from?.inRange;
  }

  get position(): RawRangesPosition {
    return { range: this.nextRange, inRange: this.current?.scan.position ?? this.resumed };
  }

  /** Reads about `maxItems` stored entries or `maxBytes`. Returns whether all ranges are done. */
  step(maxItems: number, maxBytes: number): boolean {
    const range = this.ranges[this.nextRange];
    if (range === undefined) return true;
    this.current ??= this.open(range);
    const { scan } = this.current;
    const before = scan.bytes;
    const finished = scan.step(maxItems, maxBytes);
    this.bytes += scan.bytes - before;
    if (!finished) return false;
    this.close();
    return ++this.nextRange >= this.ranges.length;
  }

  /** Releases the cursor. Idempotent. */
  close(): void {
    this.current?.cursor.close();
    this.current = undefined;
  }

  private open({ end, start }: KeyRange): { scan: RawScan; cursor: RawCursor } {
    const { format, limits, resumed } = this;
    this.resumed = undefined;
    const last = resumed?.last?.key;
    const lower = last === undefined || limits.reverse ? start : nextKey(last);
    const upper = last === undefined || !limits.reverse ? end : last;
    // Only without TTLs is an entry known to be alive without its value.
    const keysOnly = limits.keyOnly && !format.ttlEnabled;
    const cursor = this.reader.cursor(this.cf, lower, upper, keysOnly, true, limits);
    return { scan: new RawScan(format, cursor, limits, this.pairs, resumed), cursor };
  }
}
