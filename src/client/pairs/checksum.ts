/** Sums pairs as the stores do, for raw and transactional keys. */
import { crc64 } from "../../base/kernel/index.js";
import type { PagePair } from "../region/scan.js";
import type { RawChecksum } from "./types.js";

export function addPairs(sum: Record<keyof RawChecksum, bigint>, pairs: readonly PagePair[]): void {
  sum.totalKvs += BigInt(pairs.length);
  for (const { key, value } of pairs) {
    sum.checksum ^= crc64(key, value);
    sum.totalBytes += BigInt(key.length + value.length);
  }
}
