/** Twin of assembly/tools/export_block.ts. */
import { u64FromParts } from "../../../src/base/index.js";
import {
  CORRUPT,
  EXPORT_BLOCK_BYTES,
  EXPORT_BLOCK_PAIRS,
  EXPORT_PAIR_EXPIRES,
  EXPORT_PAIR_HEAD_BYTES,
  EXPORT_PAIR_VALUE_LENGTH,
  EXPORT_RESULT_LAST_PAIR,
  EXPORT_RESULT_NEXT,
  HEADER_ERR_ITEM,
  HEADER_OUT_END,
  OUT_FULL,
  PAIR_TAG,
  PAIR_TAG_EXPIRES_TS,
  PAIR_TAG_KEY,
  PAIR_TAG_VALUE,
} from "../../../src/base/kernel/abi.js";
import type { LinearMemory } from "../../../src/base/kernel/arena.js";
import { updateCrc } from "../../../src/base/kernel/crc_single.js";
import { copyBytes, put, use } from "./linear.js";
import { high, low, pos, readLength, readTag, readVarint, seek } from "./protobuf.js";

function readPair(end: number) {
  if (!readTag(end) || low !== PAIR_TAG || !readLength(end)) return undefined;
  const pairEnd = pos + low;
  const pair = { key: 0, keyLength: 0, value: 0, valueLength: 0, expires: 0 };
  while (pos < pairEnd) {
    if (!readTag(pairEnd)) return undefined;
    const tag: number = low;
    if (tag === PAIR_TAG_EXPIRES_TS) {
      if (!readVarint(pairEnd)) return undefined;
      const ts = u64FromParts(low, high);
      pair.expires = ts === 0n ? 0 : Math.max(1, Math.ceil(Number(ts >> 18n) / 1000));
      continue;
    }
    if ((tag !== PAIR_TAG_KEY && tag !== PAIR_TAG_VALUE) || !readLength(pairEnd)) return undefined;
    if (tag === PAIR_TAG_KEY) {
      pair.key = pos;
      pair.keyLength = low;
    } else {
      pair.value = pos;
      pair.valueLength = low;
    }
    seek(pos + low);
  }
  return pair;
}

/** Twin of the kernel of this name. */
export function exportBlock(
  memory: LinearMemory,
  from: number,
  end: number,
  prefixLength: number,
  out: number,
  outEnd: number,
  result: number,
): number {
  use(memory);
  const { u8, view } = memory;
  const sum = { high: 0, low: 0 };
  let [to, last, count, bytes] = [out, out, 0, 0];
  for (seek(from); pos < end && count < EXPORT_BLOCK_PAIRS && bytes < EXPORT_BLOCK_BYTES; count++) {
    const pair = readPair(end);
    if (pair === undefined || pair.keyLength <= prefixLength) {
      put(HEADER_ERR_ITEM, count);
      return CORRUPT;
    }
    const ownLength = pair.keyLength - prefixLength;
    const pairBytes = ownLength + pair.valueLength;
    if (pairBytes + EXPORT_PAIR_HEAD_BYTES > outEnd - to) return OUT_FULL;
    last = to;
    view.setUint32(to, ownLength, true);
    view.setUint32(to + EXPORT_PAIR_VALUE_LENGTH, pair.valueLength, true);
    view.setFloat64(to + EXPORT_PAIR_EXPIRES, pair.expires, true);
    to = copyBytes(to + EXPORT_PAIR_HEAD_BYTES, pair.key + prefixLength, ownLength);
    to = copyBytes(to, pair.value, pair.valueLength);
    const crc = { high: -1, low: -1 };
    updateCrc(crc, u8, to - pairBytes, to);
    sum.high ^= ~crc.high;
    sum.low ^= ~crc.low;
    bytes += pairBytes;
  }
  put(result, sum.low);
  put(result + 4, sum.high);
  put(result + EXPORT_RESULT_NEXT, pos);
  put(result + EXPORT_RESULT_LAST_PAIR, last);
  put(HEADER_OUT_END, to);
  return count;
}
