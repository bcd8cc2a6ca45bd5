/** What the read pool asks of a thread, and what it gets. */

import type { KeyRange } from "../../../base/index.js";
import type { CfName } from "../../../engine/index.js";
import type { ApiVersion } from "../../../format/codec/index.js";
import type { ReadError, ReadPoint, ScannerOptions, ScanRange, Statistics } from "../../mvcc/index.js";
import type { RawChecksumPosition, RawRangesPosition, RawScanLimits, RawSums, SkippingScan } from "../../raw/index.js";
import type { LentRegion } from "../region/kv_engine.js";
import type { RowsForm } from "../scan_rows.js";
import type { SavedJob } from "../txn/types.js";
import type { PackedPairs } from "./packed_pairs.js";

interface RawRanges {
  readonly apiVersion: ApiVersion;
  readonly cf: CfName;
  readonly ranges: readonly KeyRange[];
}

/** The rest of a read that has passed all checks. */
export type LongRead =
  | (RawRanges & {
      readonly kind: "rawScan";
      readonly limits: RawScanLimits;
      readonly from: RawRangesPosition;
    })
  | (RawRanges & {
      readonly kind: "rawChecksum";
      readonly nowSeconds: number;
      readonly from: RawChecksumPosition;
    })
  | { readonly kind: "skippingScan"; readonly page: ReturnType<SkippingScan["rest"]> }
  | {
      readonly kind: "scan";
      readonly point: ReadPoint;
      readonly options: ScannerOptions;
      /** Undefined: all rows become pairs. */
      readonly form: RowsForm | undefined;
      readonly fillCache: boolean;
    }
  | {
      readonly kind: "query";
      readonly point: ReadPoint;
      readonly ranges: readonly KeyRange[];
      readonly from: RangesPosition;
      readonly job: SavedJob;
      readonly fillCache: boolean;
    };

export interface ReadTask {
  readonly read: LongRead;
  readonly region: LentRegion;
  /** The thread gives up once its result is larger. */
  readonly bytesMax: number;
}

/** The costs of a read, as plain numbers. */
export type ReadCosts = Pick<Statistics, "lock" | "write" | "default" | "processedSize">;

/** What a read has found besides pairs. */
export interface Findings {
  readonly sums?: RawSums;
  readonly skipped?: Pick<SkippingScan, "lastKey" | "readBytes">;
  /** Those of ScanRows. They come before the pairs. */
  readonly parts?: readonly unknown[] | undefined;
  readonly costs?: ReadCosts;
  readonly error?: ReadError | undefined;
  /** Of a query: what its job returned, or why it cannot run. */
  readonly result?: unknown;
  readonly refused?: string;
}

export interface ReadAnswer {
  /** Of the thread's result, as SlicedRead counts them. */
  readonly bytes: number;
  /** Absent: the thread gave up. */
  readonly found?: Findings & { readonly pairs: PackedPairs };
}

/** How far the ranges were read, as plain data. Another reader of the same snapshot can go on from there. */
export interface RangesPosition {
  readonly place: number;
  /** What is left of the range at that place; undefined: all of it. */
  readonly remaining: ScanRange | undefined;
  readonly counts: readonly number[];
  readonly isNewest: boolean;
  readonly firstKey: Uint8Array | undefined;
  readonly lastKey: Uint8Array | undefined;
  readonly readBytes: number;
}
