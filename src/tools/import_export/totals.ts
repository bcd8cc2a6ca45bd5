/** Sums of pairs, and how the command line shows them. */
import { type Batch, bytesOf, checksumOf, hashOf, isBlock } from "./batch.js";
import type { Totals } from "./format/index.js";

export function noTotals(isHashed = false): Totals {
  return { pairs: 0, bytes: 0, checksum: 0n, hash: isHashed ? hashOf([]) : undefined };
}

/** Returns the totals with more pairs in them. */
export function withPairs(totals: Totals, batch: Batch): Totals {
  const { checksum, pairs } = isBlock(batch) ? batch : { pairs: batch.length, checksum: checksumOf(batch) };
  return {
    pairs: totals.pairs + pairs,
    bytes: totals.bytes + bytesOf(batch),
    checksum: totals.checksum ^ checksum,
    hash: totals.hash === undefined ? undefined : BigInt.asUintN(64, totals.hash + (hashOf(batch) ?? 0n)),
  };
}

/** Totals as JSON keeps them. */
export interface SavedTotals {
  readonly pairs: number;
  readonly bytes: number;
  readonly checksum: string;
  /** Only in the state of an export, unless 0.8.0 has begun it. */
  readonly hash?: string;
}

const hexOf = (sum: bigint): string => sum.toString(16).padStart(16, "0");

export function savedTotals({ bytes, checksum, hash, pairs }: Totals): SavedTotals {
  return { pairs, bytes, checksum: hexOf(checksum), ...(hash !== undefined && { hash: hexOf(hash) }) };
}

export function loadedTotals({ bytes, checksum, hash, pairs }: SavedTotals): Totals {
  return {
    pairs,
    bytes,
    checksum: BigInt(`0x${checksum}`),
    hash: hash === undefined ? undefined : BigInt(`0x${hash}`),
  };
}

/** Returns the totals of one file with the pairs of all. */
export function summedTotals(all: readonly SavedTotals[]): SavedTotals {
  let { bytes, checksum, pairs } = noTotals();
  for (const one of all.map(loadedTotals)) {
    pairs += one.pairs;
    bytes += one.bytes;
    checksum ^= one.checksum;
  }
  return savedTotals({ pairs, bytes, checksum });
}

/** What an export and its import print. */
export type Summary = Omit<Totals, "checksum">;

/** Users see the hash as the checksum. If it is unknown, they see none. */
export function shownTotals({ bytes, hash, pairs }: Summary): { pairs: number; bytes: number; checksum?: string } {
  return { pairs, bytes, ...(hash !== undefined && { checksum: hexOf(hash) }) };
}

/** Returns the last line of a command: the same for an export and for its import, but for the time. */
export function totalsText(totals: Summary, seconds: number): string {
  const { bytes, checksum, pairs } = shownTotals(totals);
  const text = `${pairs} pairs, ${bytes} bytes, ${seconds.toFixed(1)} s`;
  return checksum === undefined ? text : `${text}, checksum ${checksum}`;
}
