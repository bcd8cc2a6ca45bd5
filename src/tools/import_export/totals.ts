/** Sums of pairs, and how the command line shows them. */
import { MIB, rethrowAssertion } from "../../base/index.js";
import { checksumWith, crc64, loadKernels } from "../../base/kernel/index.js";
import type { DataPair, Totals } from "./format/index.js";

export const NO_TOTALS: Totals = { pairs: 0, bytes: 0, checksum: 0n };

type Checksum = (pairs: readonly DataPair[]) => bigint;
let checksumOf: Checksum | undefined;

function loadChecksum(): Checksum {
  try {
    return checksumWith(loadKernels({ memoryBytes: 4 * MIB }));
  } catch (error) {
    rethrowAssertion(error);
    // Only stores need WebAssembly.
    return (pairs) => pairs.reduce((sum, { key, value }) => sum ^ crc64(key, value), 0n);
  }
}

/** Returns the totals with more pairs in them. */
export function withPairs(totals: Totals, pairs: readonly DataPair[]): Totals {
  let { bytes } = totals;
  for (const { key, value } of pairs) bytes += key.length + value.length;
  checksumOf ??= loadChecksum();
  const checksum = totals.checksum ^ checksumOf(pairs);
  return { pairs: totals.pairs + pairs.length, bytes, checksum };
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
