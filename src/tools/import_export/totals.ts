/** Sums of pairs, and how the command line shows them. */
import { type Batch, bytesOf, checksumOf, isBlock } from "./batch.js";
import type { Totals } from "./format/index.js";

export const NO_TOTALS: Totals = { pairs: 0, bytes: 0, checksum: 0n };

/** Returns the totals with more pairs in them. */
export function withPairs(totals: Totals, batch: Batch): Totals {
  const { checksum, pairs } = isBlock(batch) ? batch : { pairs: batch.length, checksum: checksumOf(batch) };
  return { pairs: totals.pairs + pairs, bytes: totals.bytes + bytesOf(batch), checksum: totals.checksum ^ checksum };
}

/** Totals as JSON keeps them. */
export interface SavedTotals {
  readonly pairs: number;
  readonly bytes: number;
  readonly checksum: string;
}

export function savedTotals({ bytes, checksum, pairs }: Totals): SavedTotals {
  return { pairs, bytes, checksum: checksum.toString(16).padStart(16, "0") };
}

export function loadedTotals({ bytes, checksum, pairs }: SavedTotals): Totals {
  return { pairs, bytes, checksum: BigInt(`0x${checksum}`) };
}

/** Returns the totals of one file with the pairs of all. */
export function summedTotals(all: readonly SavedTotals[]): SavedTotals {
  let { bytes, checksum, pairs } = NO_TOTALS;
  for (const one of all.map(loadedTotals)) {
    pairs += one.pairs;
    bytes += one.bytes;
    checksum ^= one.checksum;
  }
  return savedTotals({ pairs, bytes, checksum });
}

/** Returns the last line of a command: the same for an export and for its import, but for the time. */
export function totalsText(totals: Totals, seconds: number): string {
  const { bytes, checksum, pairs } = savedTotals(totals);
  return `${pairs} pairs, ${bytes} bytes, ${seconds.toFixed(1)} s, checksum ${checksum}`;
}
