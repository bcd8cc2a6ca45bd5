/**
 * Reads a range at a timestamp, in slices: KvScan. A version scan finds the rows; this file applies
 * limits and samples, loads long values and ends a failed read. The caller must raise max_ts and
 * check the locks in memory. Source: tikv src/storage/mvcc/reader/scanner/mod.rs, txn/store.rs.
 */
import { assert } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import type { FetchBound } from "../../../engine/index.js";
import type { ReadError, ReadPoint } from "../lock_check.js";
import { belowSafePoint } from "../safe_point.js";
import type { MvccSnapshot } from "../snapshot.js";
import type { Statistics } from "../statistics.js";
import { BackwardVersionScan } from "./backward.js";
import { ForwardVersionScan } from "./forward.js";
import {
  type OpenVersionScan,
  pairsOf,
  type ReadPair,
  type ScanRange,
  type VersionRow,
  type VersionScan,
} from "./version_scan.js";

export interface ScannerOptions extends ScanRange {
  /** Pairs that are wanted; those with errors count. */
  readonly limit: number;
  /** Values are left out (empty). */
  readonly keyOnly: boolean;
  /** Takes every nth key that has a value, from the first on; 0 and 1 = all. */
  readonly sampleStep: number;
  /** Keys with a value that came before the range; samples go on from them. Absent: none. */
  readonly sampled?: number;
  /** The scan ends once its keys and values have these bytes, which are at least 1. */
  readonly bound?: FetchBound | undefined;
}

/** Takes the first rows of a scan where they lie in linear memory, so that they need no objects. */
export interface RowsEncoder {
  /** As RowSink.pushRows. */
  encode(kernels: Kernels, rows: number, count: number): boolean;
  /** The calls of `encode` that have taken rows. */
  readonly length: number;
  /** Forgets the rows of all but the first `kept` calls: the scan reads them again. */
  clear(kept?: number): void;
}

/** Rows of one step at most; bounds what is loaded from the default CF at once. */
const STEP_ROWS_MAX = 1024;

/** Opens the walk of this folder that fits the direction. */
export const openVersionScan: OpenVersionScan = (source, range, point) =>
  range.reverse ? new BackwardVersionScan(source, range, point) : new ForwardVersionScan(source, range, point);

/** Call `step` until `done`, then take `pairs` or `error`. Close it before its snapshot. */
export class Scanner {
  /**
   * In the order of the scan, after the rows that the encoder has taken. Keys are encoded. A locked
   * key has its error, and the scan continues.
   */
  readonly pairs: ReadPair[] = [];
  /** What ended the read as a whole: a write conflict, GC, or damage. */
  error: ReadError | undefined;
  private readonly scan: VersionScan;
  private values: number;
  /** Rows that the encoder has taken. */
  private encoded = 0;
  /** `statistics.processedSize` of a full page. */
  private readonly bytesEnd: number;

  constructor(
    readonly snapshot: MvccSnapshot,
    readonly statistics: Statistics,
    private readonly point: ReadPoint,
    private readonly options: ScannerOptions,
    open: OpenVersionScan = openVersionScan,
    private readonly encoder?: RowsEncoder,
  ) {
    this.values = options.sampled ?? 0;
    this.bytesEnd = statistics.processedSize + (options.bound?.bytes ?? Number.POSITIVE_INFINITY);
    this.scan = open(this, options, point);
  }

  get done(): boolean {
    return (
      this.error !== undefined || this.scan.done || this.left <= 0 || this.statistics.processedSize >= this.bytesEnd
    );
  }

  /** As in ReadSource. */
  get bound(): FetchBound | undefined {
    const { bound } = this.options;
    return bound && { ...bound, bytes: this.bytesEnd - this.statistics.processedSize };
  }

  /** As in VersionScan. */
  get awaitsValues(): boolean {
    return this.scan.awaitsValues === true;
  }

  /** Pairs that are still wanted. */
  private get left(): number {
    return this.options.limit - this.encoded - this.pairs.length;
  }

  /** Scans about `maxEntries` further entries. */
  step(maxEntries: number): void {
    if (this.done) return;
    this.error = belowSafePoint(this.snapshot, this.point.ts);
    if (this.error !== undefined) return;
    const { sampleStep, keyOnly } = this.options;
    const samples = sampleStep > 1;
    const rows = samples
      ? this.scan
          .step(maxEntries, STEP_ROWS_MAX)
          .filter((row) => row.type === "error" || this.values++ % sampleStep === 0)
      : this.nextRows(maxEntries, Math.min(this.left, STEP_ROWS_MAX));
    for (const pair of pairsOf(this, rows, keyOnly)) {
      if (this.left <= 0) return;
      if ("error" in pair && pair.error.kind !== "keyIsLocked") {
        this.error = pair.error;
        return;
      }
      this.pairs.push(pair);
    }
  }

  /** Returns the options of a scan that finds what this one would still find. */
  remaining(): ScannerOptions {
    const { lower, upper } = this.scan.remaining();
    return { ...this.options, lower, upper, limit: this.left, sampled: this.values, bound: this.bound };
  }

  close(): void {
    this.scan.close();
  }

  /** Returns the next rows that the encoder does not take. It takes none after one that it left. */
  private nextRows(maxEntries: number, maxRows: number): VersionRow[] {
    const { encoder, pairs, scan } = this;
    if (encoder === undefined || scan.stepInto === undefined || pairs.length > 0) {
      return scan.step(maxEntries, maxRows);
    }
    const rows: VersionRow[] = [];
    const sink = {
      length: 0,
      canWait: true,
      push: (row: VersionRow): void => {
        rows.push(row);
        sink.length++;
      },
      pushRows: (kernels: Kernels, at: number, count: number): boolean => {
        if (rows.length > 0 || !encoder.encode(kernels, at, count)) return false;
        assert(count <= this.left, "a scan finds no more rows than it is asked for");
        this.encoded += count;
        sink.length += count;
        return true;
      },
    };
    scan.stepInto(maxEntries, maxRows, sink);
    return rows;
  }
}
