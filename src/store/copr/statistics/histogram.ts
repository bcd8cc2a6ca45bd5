/**
 * Buckets of about equal size over values that come in order.
 * Source: tikv src/coprocessor/statistics/histogram.rs.
 */
import { equalBytes } from "../../../base/index.js";
import type { tipb } from "../../../format/pb/tipb/index.js";

interface Bucket {
  lower: Uint8Array;
  upper: Uint8Array;
  rows: number;
  /** How often the upper bound came. */
  repeats: number;
  ndv: number;
}

export class ColumnHistogram {
  private buckets: Bucket[] = [];
  private rowsMax = 1;
  private ndv = 0;

  constructor(
    private readonly bucketsMax: number,
    /** Whether buckets say how many different values they have. */
    private readonly withNdv: boolean,
  ) {}

  append(value: Uint8Array): void {
    const last = this.buckets.at(-1);
    if (last !== undefined && equalBytes(last.upper, value)) {
      last.rows++;
      last.repeats++;
      return;
    }
    this.ndv++;
    if (this.joinLast(value)) return;
    if (this.buckets.length >= Math.max(1, this.bucketsMax)) {
      this.merge();
      if (this.joinLast(value)) return;
    }
    this.buckets.push({ lower: value, upper: value, rows: 1, repeats: 1, ndv: 1 });
  }

  toPb(): tipb.IHistogram {
    let count = 0;
    const buckets = this.buckets.map(({ lower, upper, rows, repeats, ndv }) => {
      count += rows;
      const bounds = { lowerBound: lower, upperBound: upper };
      return { ...bounds, count, repeats, ...(this.withNdv && { ndv }) };
    });
    return { ndv: this.ndv, buckets };
  }

  private joinLast(value: Uint8Array): boolean {
    const last = this.buckets.at(-1);
    if (last === undefined || last.rows >= this.rowsMax) return false;
    last.upper = value;
    last.rows++;
    last.repeats = 1;
    last.ndv++;
    return true;
  }

  /** Joins neighbours in pairs; each may then hold twice as many rows. */
  private merge(): void {
    const merged: Bucket[] = [];
    for (let i = 0; i < this.buckets.length; i += 2) {
      const [first, second] = [this.buckets[i] as Bucket, this.buckets[i + 1]];
      if (second === undefined) merged.push(first);
      else {
        const { rows, ndv, lower } = first;
        merged.push({ ...second, lower, rows: rows + second.rows, ndv: ndv + second.ndv });
      }
    }
    this.buckets = merged;
    this.rowsMax *= 2;
  }
}
