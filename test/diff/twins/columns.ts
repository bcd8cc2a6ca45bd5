/**
 * Twin of assembly/store/columns.ts: rows that a version scan found become columns. Numbers of 64 bits are
 * pairs of u32.
 */
import {
  COLUMN_BYTES,
  COLUMN_DATA,
  COLUMN_DATA_END,
  COLUMN_FORM,
  COLUMN_FOUND,
  COLUMN_FOUND_NOTHING,
  COLUMN_FOUND_NULL,
  COLUMN_FOUND_WIDE,
  COLUMN_FROM_INDEX_HANDLE,
  COLUMN_FROM_INDEX_KEY,
  COLUMN_FROM_ROW,
  COLUMN_HAS_NOTHING,
  COLUMN_HAS_NULL,
  COLUMN_HAS_VALUE,
  COLUMN_ID,
  COLUMN_IS_BITS,
  COLUMN_IS_BYTES,
  COLUMN_IS_REAL,
  COLUMN_IS_SIGNED,
  COLUMN_IS_UNSIGNED,
  COLUMN_SLOTS,
  COLUMN_SOURCE,
  COLUMN_STATES,
  CORRUPT,
  HEADER_ERR_ITEM,
  HEADER_NEEDED,
  HEADER_OUT_END,
  MVCC_ROW_BYTES,
  MVCC_ROW_KEY_LENGTH,
  MVCC_ROW_KEY_PTR,
  MVCC_ROW_VALUE_LENGTH,
  MVCC_ROW_VALUE_PTR,
  OUT_FULL,
} from "../../../src/base/kernel/abi.js";
import { alignUp, type LinearMemory } from "../../../src/base/kernel/arena.js";
import { byteAt, copyBytes, put, putByte, u32Be, use, word } from "./linear.js";

const TWO_32 = 2 ** 32;
/** High halves of safe integers are below this one, and not below its negative. */
const SAFE_HIGH = 0x20_0000;

const ROW_VERSION = 0x80;
const ROW_IS_BIG = 1;
const ROW_HEADER = 6;
const KIND_AT = 10;
const HANDLE_AT = 11;
const INDEX_COLUMNS_AT = 19;
const ROW_KEY = 0x72;
const INDEX_KEY = 0x69;
const INT_ROW_KEY_BYTES = 19;
const KEYSPACE_KEY = 0x78;
const KEYSPACE_BYTES = 4;
const DATUM = { null: 0, int: 3, uint: 4, real: 5, duration: 7 } as const;
const OLD_INDEX_VALUE_MAX = 9;

const OTHER_FORM = -1;

/** What was found last: 64 bits, or where bytes lie; and where the column was in its row. */
const found = { low: 0, high: 0, at: 0, length: 0, place: 0 };

function keyByte(key: number, at: number): number {
  return byteAt(key + at + (at >> 3));
}

function keyU32(key: number, at: number): number {
  const high = (keyByte(key, at) << 8) | keyByte(key, at + 1);
  return ((high << 16) | (keyByte(key, at + 2) << 8) | keyByte(key, at + 3)) >>> 0;
}

function setKeyU64(key: number, at: number, flipsSign: boolean): void {
  found.high = (keyU32(key, at) ^ (flipsSign ? 0x8000_0000 : 0)) >>> 0;
  found.low = keyU32(key, at + 4);
}

function keyLength(key: number, encoded: number): number {
  if (encoded < 9) return 0;
  const padding = 0xff - byteAt(key + encoded - 1);
  return padding > 8 ? 0 : Math.floor(encoded / 9) * 8 - padding;
}

function tableAt(key: number): number {
  return byteAt(key) === KEYSPACE_KEY ? KEYSPACE_BYTES : 0;
}

function u16Le(at: number): number {
  return byteAt(at) | (byteAt(at + 1) << 8);
}

function u32Le(at: number): number {
  return (u16Le(at) | (u16Le(at + 2) << 16)) >>> 0;
}

function readShort(at: number, length: number, signed: boolean): boolean {
  if (length !== 1 && length !== 2 && length !== 4 && length !== 8) return false;
  const low = length === 1 ? byteAt(at) : length === 2 ? u16Le(at) : u32Le(at);
  if (length === 8) {
    found.low = low;
    found.high = u32Le(at + 4);
    return true;
  }
  const unused = 32 - 8 * length;
  const value = signed ? (low << unused) >> unused : low;
  found.low = value >>> 0;
  found.high = value < 0 ? 0xffff_ffff : 0;
  return true;
}

function unsortReal(): void {
  const isPositive = found.high >= 0x8000_0000;
  found.high = (isPositive ? found.high ^ 0x8000_0000 : ~found.high) >>> 0;
  if (!isPositive) found.low = ~found.low >>> 0;
}

function idAt(ids: number, place: number, big: boolean): number {
  return big ? u32Le(ids + place * 4) : byteAt(ids + place);
}

function endAt(ends: number, place: number, big: boolean): number {
  return big ? u32Le(ends + place * 4) : u16Le(ends + place * 2);
}

function findInRow(row: number, length: number, id: number): number {
  if (length < ROW_HEADER || byteAt(row) !== ROW_VERSION) return OTHER_FORM;
  const big = (byteAt(row + 1) & ROW_IS_BIG) !== 0;
  const valued = u16Le(row + 2);
  const all = valued + u16Le(row + 4);
  const ids = row + ROW_HEADER;
  const ends = ids + all * (big ? 4 : 1);
  const data = ends + valued * (big ? 4 : 2);
  if (data > row + length) return OTHER_FORM;
  let { place } = found;
  if (place >= all || idAt(ids, place, big) !== id) {
    for (place = 0; place < all; place++) if (idAt(ids, place, big) === id) break;
    if (place === all) return COLUMN_HAS_NOTHING;
    found.place = place;
  }
  if (place >= valued) return COLUMN_HAS_NULL;
  const from = place === 0 ? 0 : endAt(ends, place - 1, big);
  const to = endAt(ends, place, big);
  if (to < from || data + to > row + length) return OTHER_FORM;
  found.at = data + from;
  found.length = to - from;
  return COLUMN_HAS_VALUE;
}

function readCell(row: number, length: number, id: number, form: number): number {
  const has = findInRow(row, length, id);
  if (has !== COLUMN_HAS_VALUE || form === COLUMN_IS_BYTES) return has;
  if (form === COLUMN_IS_REAL) {
    if (found.length < 8) return OTHER_FORM;
    found.high = u32Be(found.at);
    found.low = u32Be(found.at + 4);
    unsortReal();
    return has;
  }
  return readShort(found.at, found.length, form === COLUMN_IS_SIGNED) ? has : OTHER_FORM;
}

function readRowKey(key: number, encoded: number): number {
  const table = tableAt(key);
  if (keyLength(key, encoded) !== table + INT_ROW_KEY_BYTES) return OTHER_FORM;
  if (keyByte(key, table + KIND_AT) !== ROW_KEY) return OTHER_FORM;
  setKeyU64(key, table + HANDLE_AT, true);
  return COLUMN_HAS_VALUE;
}

function readIndexKey(key: number, encoded: number, place: number, form: number): number {
  const length = keyLength(key, encoded);
  const table = tableAt(key);
  const first = table + INDEX_COLUMNS_AT;
  if (length < first || keyByte(key, table + KIND_AT) !== INDEX_KEY) return OTHER_FORM;
  let left = place;
  for (let at = first; at < length; left--) {
    const flag = keyByte(key, at);
    if (flag === DATUM.null) {
      if (left === 0) return COLUMN_HAS_NULL;
      at += 1;
      continue;
    }
    const isFixed = (flag >= DATUM.int && flag <= DATUM.real) || flag === DATUM.duration;
    if (!isFixed || at + 9 > length) return OTHER_FORM;
    if (left > 0) {
      at += 9;
      continue;
    }
    const isReal = flag === DATUM.real;
    if (form === COLUMN_IS_BYTES || isReal !== (form === COLUMN_IS_REAL)) return OTHER_FORM;
    setKeyU64(key, at + 1, flag === DATUM.int || flag === DATUM.duration);
    if (isReal) unsortReal();
    return COLUMN_HAS_VALUE;
  }
  return OTHER_FORM;
}

function readIndexHandle(row: number, key: number, encoded: number, columns: number): number {
  const length = word(row + MVCC_ROW_VALUE_LENGTH);
  if (length > OLD_INDEX_VALUE_MAX) return OTHER_FORM;
  if (length < 8) {
    const has = readIndexKey(key, encoded, columns, COLUMN_IS_SIGNED);
    return has === COLUMN_HAS_VALUE ? has : OTHER_FORM;
  }
  const at = word(row + MVCC_ROW_VALUE_PTR);
  found.high = u32Be(at);
  found.low = u32Be(at + 4);
  return COLUMN_HAS_VALUE;
}

function readColumn(row: number, source: number, id: number, form: number): number {
  if (source === COLUMN_FROM_ROW) {
    return readCell(word(row + MVCC_ROW_VALUE_PTR), word(row + MVCC_ROW_VALUE_LENGTH), id, form);
  }
  const key = word(row + MVCC_ROW_KEY_PTR);
  const encoded = word(row + MVCC_ROW_KEY_LENGTH);
  if (source === COLUMN_FROM_INDEX_KEY) return readIndexKey(key, encoded, id, form);
  if (source === COLUMN_FROM_INDEX_HANDLE) return readIndexHandle(row, key, encoded, id);
  return readRowKey(key, encoded);
}

function isWide(form: number): boolean {
  const { high, low } = found;
  if (form === COLUMN_IS_UNSIGNED) return high >= SAFE_HIGH;
  const signed = high | 0;
  // -2^53 has the lowest high half, but is not safe.
  return signed >= SAFE_HIGH || signed < -SAFE_HIGH || (signed === -SAFE_HIGH && low === 0);
}

function toDoubles({ view }: LinearMemory, slots: number, count: number): void {
  for (let at = slots; at < slots + count * 8; at += 8) {
    const high = view.getInt32(at + 4, true);
    view.setFloat64(at, high * TWO_32 + view.getUint32(at, true), true);
  }
}

function full(item: number, needed: number): number {
  put(HEADER_ERR_ITEM, item);
  put(HEADER_NEEDED, needed);
  return OUT_FULL;
}

function fillColumn(
  memory: LinearMemory,
  rows: number,
  count: number,
  column: number,
  out: number,
  outEnd: number,
): number {
  const slots = alignUp(out, 8);
  const states = slots + count * 8;
  const data = states + count;
  if (data > outEnd) return full(0, data - out);
  const source = word(column + COLUMN_SOURCE);
  const id = word(column + COLUMN_ID);
  const form = word(column + COLUMN_FORM);
  const isInt = form <= COLUMN_IS_UNSIGNED;
  let all = form === COLUMN_IS_BITS ? COLUMN_FOUND_WIDE : 0;
  let end = data;
  found.place = 0;
  for (let i = 0; i < count; i++) {
    const has = readColumn(rows + i * MVCC_ROW_BYTES, source, id, form);
    if (has === OTHER_FORM) {
      put(HEADER_ERR_ITEM, i);
      return CORRUPT;
    }
    putByte(states + i, has);
    if (has !== COLUMN_HAS_VALUE) {
      all |= has === COLUMN_HAS_NULL ? COLUMN_FOUND_NULL : COLUMN_FOUND_NOTHING;
      found.low = 0;
      found.high = 0;
    } else if (form === COLUMN_IS_BYTES) {
      if (found.length > outEnd - end) return full(i, end + found.length - out);
      end = copyBytes(end, found.at, found.length);
    } else if (isInt && isWide(form)) all |= COLUMN_FOUND_WIDE;
    const isBytes = form === COLUMN_IS_BYTES;
    put(slots + i * 8, isBytes ? end - data : found.low);
    put(slots + i * 8 + 4, isBytes ? 0 : found.high);
  }
  if (isInt && (all & COLUMN_FOUND_WIDE) === 0) toDoubles(memory, slots, count);
  put(column + COLUMN_SLOTS, slots);
  put(column + COLUMN_STATES, states);
  put(column + COLUMN_FOUND, all);
  put(column + COLUMN_DATA, data);
  put(column + COLUMN_DATA_END, end);
  return count;
}

/** Twin of the kernel of this name. */
export function columnsDecode(
  memory: LinearMemory,
  rows: number,
  count: number,
  columns: number,
  columnCount: number,
  out: number,
  outEnd: number,
): number {
  use(memory);
  let at = out;
  for (let i = 0; i < columnCount; i++) {
    const column = columns + i * COLUMN_BYTES;
    const code = fillColumn(memory, rows, count, column, at, outEnd);
    if (code !== count) return code;
    at = word(column + COLUMN_DATA_END);
  }
  put(HEADER_OUT_END, at);
  return count;
}
