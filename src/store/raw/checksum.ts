/**
 * RawChecksum over ranges: XOR of crc64(key · value) over live pairs, with counts. Pure; advances
 * in steps. The CRC itself is a kernel that the driver injects.
 * Source: tikv src/storage/raw/store.rs raw_checksum_ranges.
 */
import type { KeyRange } from "../../base/index.js";
import type { CfName } from "../../engine/index.js";
import type { RawFormat } from "./format.js";
import { type RawRangesPosition, RawRangesScan } from "./ranges_scan.js";
import type { RawReader, RawScanPair } from "./store.js";

/** Returns the XOR of the CRC-64/XZ of key · value over `pairs`. */
export type Crc64Pairs = (pairs: readonly RawScanPair[]) => bigint;

export interface RawSums {
  readonly checksum: bigint;
  readonly totalKvs: number;
  readonly totalBytes: number;
}

/** How far a checksum has come. Another one over the same data can go on from there. */
export interface RawChecksumPosition {
  readonly scan: RawRangesPosition;
  readonly sums: RawSums;
}

export class RawChecksumScan {
  /** Of what was read so far. */
  sums: RawSums;
  private readonly scan: RawRangesScan;

  constructor(
    format: RawFormat,
    reader: RawReader,
    cf: CfName,
    ranges: readonly KeyRange[],
    nowSeconds: number,
    private readonly crc64Pairs: Crc64Pairs,
    from?: RawChecksumPosition,
  ) {
    const limits = { limit: Number.POSITIVE_INFINITY, keyOnly: false, reverse: false, nowSeconds };
    this.scan = new RawRangesScan(format, reader, cf, ranges, limits, from?.scan);
    this.sums = from?.sums ?? { checksum: 0n, totalKvs: 0, totalBytes: 0 };
  }

  get position(): RawChecksumPosition {
    return { scan: this.scan.position, sums: this.sums };
  }

  /** Reads about `maxItems` stored entries or `maxBytes`. Returns whether all ranges are done. */
  step(maxItems: number, maxBytes: number): boolean {
    const { scan, sums } = this;
    const bytesBefore = scan.bytes;
    const finished = scan.step(maxItems, maxBytes);
    const pairs = scan.pairs.splice(0);
    if (pairs.length > 0) {
      this.sums = {
        checksum: sums.checksum ^ this.crc64Pairs(pairs),
        totalKvs: sums.totalKvs + pairs.length,
        totalBytes: sums.totalBytes + scan.bytes - bytesBefore,
      };
    }
    return finished;
  }

  /** Releases the cursor. Idempotent. */
  close(): void {
    this.scan.close();
  }
}
