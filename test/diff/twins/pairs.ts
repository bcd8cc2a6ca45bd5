/** Twin of assembly/store/pairs.ts. */
import {
  CORRUPT,
  HEADER_ERR_ITEM,
  HEADER_OUT_END,
  MVCC_ROW_BYTES,
  MVCC_ROW_KEY_LENGTH,
  MVCC_ROW_KEY_PTR,
  MVCC_ROW_VALUE_LENGTH,
  MVCC_ROW_VALUE_PTR,
  OUT_FULL,
  PAIR_SPARE_BYTES,
  PAIR_TAG,
  PAIR_TAG_KEY,
  PAIR_TAG_VALUE,
} from "../../../src/base/kernel/abi.js";
import type { LinearMemory } from "../../../src/base/kernel/arena.js";
import {
  memcomparableDecodedLength,
  memcomparableDecodeInto,
  memcomparableScan,
} from "../../../src/base/kernel/memcomparable_single.js";
import { copyBytes, put, putByte, use, word } from "./linear.js";
import { varintSize, writeVarint } from "./protobuf.js";

function fieldBytes(length: number): number {
  return length === 0 ? 0 : 1 + varintSize(length, 0) + length;
}

function openField(to: number, tag: number, length: number): number {
  putByte(to, tag);
  return writeVarint(to + 1, length);
}

/** Twin of the kernel of this name. */
export function pairsEncode(memory: LinearMemory, rows: number, count: number, out: number, outEnd: number): number {
  use(memory);
  const { u8 } = memory;
  let to = out;
  for (let item = 0; item < count; item++) {
    const row = rows + item * MVCC_ROW_BYTES;
    const key = word(row + MVCC_ROW_KEY_PTR);
    const encodedLength = word(row + MVCC_ROW_KEY_LENGTH);
    const valueLength = word(row + MVCC_ROW_VALUE_LENGTH);
    if (encodedLength + valueLength + PAIR_SPARE_BYTES > outEnd - to) return OUT_FULL;
    if (memcomparableScan(u8, key, key + encodedLength, 0) !== encodedLength) {
      put(HEADER_ERR_ITEM, item);
      return CORRUPT;
    }
    const keyLength = memcomparableDecodedLength(u8, key, encodedLength);
    to = openField(to, PAIR_TAG, fieldBytes(keyLength) + fieldBytes(valueLength));
    if (keyLength > 0) to = openField(to, PAIR_TAG_KEY, keyLength);
    to = memcomparableDecodeInto(u8, to, u8, key, encodedLength, 0);
    if (valueLength === 0) continue;
    to = openField(to, PAIR_TAG_VALUE, valueLength);
    to = copyBytes(to, word(row + MVCC_ROW_VALUE_PTR), valueLength);
  }
  put(HEADER_OUT_END, to);
  return count;
}
