/**
 * The field `pairs` of a kvrpcpb.ScanResponse becomes the content of a block of a binary export, with its checksum.
 * Hot path. Twin: test/diff/twins/export_block.ts.
 */
import { CORRUPT, OUT_FULL, PAIR_TAG, PAIR_TAG_KEY, PAIR_TAG_VALUE } from "../base/abi";
import { setErrItem, setOutEnd } from "../base/arena";
import { copyBytes } from "../base/bytes";
import { crc64Of } from "../format/crc";
import { high, low, pos, readLength, readTag, readVarint, seek } from "../rpc/protobuf";
import {
  EXPORT_BLOCK_BYTES,
  EXPORT_BLOCK_PAIRS,
  EXPORT_PAIR_EXPIRES,
  EXPORT_PAIR_HEAD_BYTES,
  EXPORT_PAIR_VALUE_LENGTH,
  EXPORT_RESULT_LAST_PAIR,
  EXPORT_RESULT_NEXT,
  PAIR_TAG_EXPIRES_TS,
} from "./export_block_abi";

const TS_LOGICAL_BITS: u64 = 18;

/** The fields of the pair that was read last. They carry nothing from one kernel call to the next. */
let key: usize = 0;
let keyLength: usize = 0;
let value: usize = 0;
let valueLength: usize = 0;
let expiresTs: u64 = 0;

/** Reads a pair. Any other field makes it false: an error must not pass for a pair without a key. */
function readPair(end: usize): bool {
  if (!readTag(end) || low != PAIR_TAG || !readLength(end)) return false;
  const pairEnd = pos + <usize>low;
  keyLength = 0;
  valueLength = 0;
  expiresTs = 0;
  while (pos < pairEnd) {
    if (!readTag(pairEnd)) return false;
    const tag = low;
    if (tag == PAIR_TAG_EXPIRES_TS) {
      if (!readVarint(pairEnd)) return false;
      expiresTs = ((<u64>high) << 32) | <u64>low;
      continue;
    }
    if ((tag != PAIR_TAG_KEY && tag != PAIR_TAG_VALUE) || !readLength(pairEnd)) return false;
    if (tag == PAIR_TAG_KEY) {
      key = pos;
      keyLength = <usize>low;
    } else {
      value = pos;
      valueLength = <usize>low;
    }
    seek(pos + <usize>low);
  }
  return true;
}

/** Rounds up, so that no pair ends early; 0 stays reserved for never. */
function secondsOf(ts: u64): f64 {
  return ts == 0 ? 0 : <f64>max<u64>(1, ((ts >> TS_LOGICAL_BITS) + 999) / 1000);
}

/**
 * Writes one block of the first pairs in `[from, end)` to `[out, outEnd)`, without the first `prefixLength` bytes of
 * each key. Returns the number of pairs, OUT_FULL if the block does not fit, or CORRUPT. A key with nothing after
 * its prefix counts as CORRUPT, because no file may have it.
 */
export function exportBlock(
  from: usize,
  end: usize,
  prefixLength: usize,
  out: usize,
  outEnd: usize,
  result: usize,
): i32 {
  let to = out;
  let last = out;
  let count = 0;
  let bytes: usize = 0;
  let checksum: u64 = 0;
  seek(from);
  for (; pos < end && count < EXPORT_BLOCK_PAIRS && bytes < <usize>EXPORT_BLOCK_BYTES; count++) {
    if (!readPair(end) || keyLength <= prefixLength) {
      setErrItem(count);
      return CORRUPT;
    }
    const ownLength = keyLength - prefixLength;
    const pairBytes = ownLength + valueLength;
    if (pairBytes + EXPORT_PAIR_HEAD_BYTES > outEnd - to) return OUT_FULL;
    last = to;
    store<u32>(to, <u32>ownLength);
    store<u32>(to, <u32>valueLength, EXPORT_PAIR_VALUE_LENGTH);
    store<f64>(to, secondsOf(expiresTs), EXPORT_PAIR_EXPIRES);
    to = copyBytes(to + EXPORT_PAIR_HEAD_BYTES, key + prefixLength, ownLength);
    to = copyBytes(to, value, valueLength);
    checksum ^= crc64Of(to - pairBytes, pairBytes);
    bytes += pairBytes;
  }
  store<u64>(result, checksum);
  store<u32>(result, <u32>pos, EXPORT_RESULT_NEXT);
  store<u32>(result, <u32>last, EXPORT_RESULT_LAST_PAIR);
  setOutEnd(to);
  return count;
}
