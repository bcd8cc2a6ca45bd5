/**
 * Rows of a version scan (mvcc_abi.ts) become the field `pairs` of kvrpcpb.ScanResponse: keys are
 * decoded into their place, values are copied once. Hot path. Twin: test/diff/twins/pairs.ts.
 */
import {
  CORRUPT,
  MEMCOMPARABLE_GROUP,
  MEMCOMPARABLE_GROUP_ENCODED,
  OUT_FULL,
  PAIR_SPARE_BYTES,
  PAIR_TAG,
  PAIR_TAG_KEY,
  PAIR_TAG_VALUE,
} from "../base/abi";
import { setErrItem, setOutEnd } from "../base/arena";
import { copyBytes, storeVarint32, varint32Length } from "../base/bytes";
import { decodeOne } from "../format/memcomparable";
import {
  MVCC_ROW_BYTES,
  MVCC_ROW_KEY_LENGTH,
  MVCC_ROW_KEY_PTR,
  MVCC_ROW_VALUE_LENGTH,
  MVCC_ROW_VALUE_PTR,
} from "./mvcc_abi";

// @ts-ignore: decorator
@inline
/** Bytes of a field with `length` bytes; an empty one is left out. */
function fieldBytes(length: u32): u32 {
  return length == 0 ? 0 : 1 + <u32>varint32Length(length) + length;
}

// @ts-ignore: decorator
@inline
/** Stores tag and length; returns where the content starts. */
function openField(to: usize, tag: u32, length: u32): usize {
  store<u8>(to, tag);
  return storeVarint32(to + 1, length);
}

/**
 * Encodes `count` rows with values into `[out, outEnd)`: all or none. Returns count, OUT_FULL, or
 * CORRUPT for a key that is not memcomparable.
 */
export function pairsEncode(rows: usize, count: i32, out: usize, outEnd: usize): i32 {
  let to = out;
  for (let item = 0; item < count; item++) {
    const row = rows + <usize>item * MVCC_ROW_BYTES;
    const key = <usize>load<u32>(row, MVCC_ROW_KEY_PTR);
    const encodedLength = load<u32>(row, MVCC_ROW_KEY_LENGTH);
    const valueLength = load<u32>(row, MVCC_ROW_VALUE_LENGTH);
    if (<usize>(encodedLength + valueLength + PAIR_SPARE_BYTES) > outEnd - to) return OUT_FULL;
    const groups = encodedLength / MEMCOMPARABLE_GROUP_ENCODED;
    // The length is needed ahead of the key. A wrong marker gives one that `decodeOne` does not.
    const padding = groups == 0 ? 0 : 0xff - <u32>load<u8>(key + encodedLength - 1);
    const keyLength = groups * MEMCOMPARABLE_GROUP - min<u32>(padding, MEMCOMPARABLE_GROUP);
    to = openField(to, PAIR_TAG, fieldBytes(keyLength) + fieldBytes(valueLength));
    if (keyLength > 0) to = openField(to, PAIR_TAG_KEY, keyLength);
    if (decodeOne(to, key, encodedLength, 0) != <isize>keyLength) {
      setErrItem(item);
      return CORRUPT;
    }
    to += keyLength;
    if (valueLength == 0) continue;
    to = openField(to, PAIR_TAG_VALUE, valueLength);
    to = copyBytes(to, load<u32>(row, MVCC_ROW_VALUE_PTR), valueLength);
  }
  setOutEnd(to);
  return count;
}
