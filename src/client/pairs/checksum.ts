/** Sums pairs as the stores do, for raw and transactional keys. */
import type { PagePair } from "../region/scan.js";
import type { RawChecksum } from "./types.js";

export function addPairs(
  sum: Record<keyof RawChecksum, bigint>,
  pairs: readonly PagePair[],
  hash: (key: Uint8Array, value: Uint8Array) => bigint,
): void {
  sum.totalKvs += BigInt(pairs.length);
  for (const { key, value } of pairs) {
    sum.checksum ^= hash(key, value);
    sum.totalBytes += BigInt(key.length + value.length);
  }
}
