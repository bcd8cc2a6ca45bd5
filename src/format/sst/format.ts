/**
 * RocksDB's block-based table, in the versions 2 to 5. Fixed numbers are little-endian.
 * Source: RocksDB's table/format.cc and table/block_based/block_builder.cc.
 *
 *   file    ┌ data block ┬ … ┬ filter, index, properties ┬ meta index ┬ footer ┐
 *   block   ┌ contents ┬ u8 compression ┬ u32 checksum of both ┐
 *   footer  ┌ u8 kind of checksum ┬ two handles, padded to 40 ┬ u32 version ┬ u64 magic ┐
 */
import { putVarint } from "../../base/index.js";
export const FOOTER = 53;
export const FOOTER_VERSION_AT = 41;
export const FOOTER_MAGIC_AT = 45;
export const MAGIC = 0x88e241b785f4cff7n;
/** The bytes that follow the contents of a block. */
export const TRAILER = 5;

/** A key in a data block ends with its kind (one byte) and its sequence number. */
export const KEY_TRAILER_BYTES = 8;
export const KIND_PUT = 1;

export const BLOCK_TYPE = {
  plain: 0,
  snappy: 1,
  lz4: 4,
  lz4hc: 5,
  zstd: 7,
  zstdOld: 0x40,
} as const;
export const CHECKSUM = { crc32c: 1, xxh32: 2, xxh64: 3, xxh3: 4 } as const;

export const PROPERTIES_BLOCK = "rocksdb.properties";

/** The place of a block in its file, without the trailer. */
export interface Handle {
  readonly offset: number;
  readonly size: number;
}

/** Returns numbers as varints, one after the other. */
export function varints(...numbers: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(10 * numbers.length);
  const end = numbers.reduce((at, number) => putVarint(bytes, at, number), 0);
  return bytes.subarray(0, end);
}
