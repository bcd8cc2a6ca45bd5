/**
 * Turns the rows that a version scan found into columns: from rows in the new format, from the keys of
 * rows, and from index entries whose columns are numbers. Rows of any other form stop the call; the
 * caller then reads them one by one. Layouts: columns_abi.ts, mvcc_abi.ts. Hot path. Twin:
 * test/diff/twins/columns.ts. Source: tikv tidb_query_datatype/src/codec (the formats).
 */
import { CORRUPT, OUT_FULL } from "../base/abi";
import { setErrItem, setNeeded, setOutEnd } from "../base/arena";
import { copyBytes } from "../base/bytes";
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
} from "./columns_abi";
import {
  MVCC_ROW_BYTES,
  MVCC_ROW_KEY_LENGTH,
  MVCC_ROW_KEY_PTR,
  MVCC_ROW_VALUE_LENGTH,
  MVCC_ROW_VALUE_PTR,
} from "./mvcc_abi";

const SAFE_MAX: u64 = 0x1fffffffffffff;
const SIGN: u64 = 0x8000000000000000;

/** New rows: version · flags · u16 values · u16 NULLs · ids · ends · values. */
const ROW_VERSION: u8 = 0x80;
const ROW_IS_BIG: u8 = 1;
const ROW_HEADER: usize = 6;

/** Offsets in keys: the letter of their kind, what follows it; the length of a row's key. */
const KIND_AT: usize = 10;
const HANDLE_AT: usize = 11;
const INDEX_COLUMNS_AT: usize = 19;
const ROW_KEY: u8 = 0x72;
const INDEX_KEY: u8 = 0x69;
const INT_ROW_KEY_BYTES: usize = 19;
/** In a keyspace, these offsets count from the end of its prefix. */
const KEYSPACE_KEY: u8 = 0x78;
const KEYSPACE_BYTES: usize = 4;

/** Datums of 8 bytes after their flag. */
const DATUM_NULL: u8 = 0;
const DATUM_INT: u8 = 3;
const DATUM_UINT: u8 = 4;
const DATUM_REAL: u8 = 5;
const DATUM_DURATION: u8 = 7;

/** Index values of more bytes have options. */
const OLD_INDEX_VALUE_MAX: usize = 9;

/** What `find` says besides COLUMN_HAS_: the row has another form. */
const OTHER_FORM: i32 = -1;

/** The value found: its 64 bits, or where its bytes lie. */
let bits: u64 = 0;
let valueAt: usize = 0;
let valueLength: usize = 0;
/** Where the column was in the last row: rows of a table mostly look alike. */
let lastPlace: u32 = 0;

// @ts-ignore: decorator
@inline
/** The byte at an offset of a key that is encoded in groups of 8 with a marker. */
function keyByte(key: usize, at: usize): u8 {
  return load<u8>(key + at + (at >> 3));
}

/** The big-endian u64 at an offset of such a key. */
function keyU64(key: usize, at: usize): u64 {
  const group = key + (at >> 3) * 9;
  const shift = <u64>(at & 7) << 3;
  const first = bswap<u64>(load<u64>(group));
  if (shift == 0) return first;
  return (first << shift) | (bswap<u64>(load<u64>(group, 9)) >> (64 - shift));
}

/** Bytes of such a key before it was encoded; 0 for one that is damaged. */
function keyLength(key: usize, encoded: usize): usize {
  if (encoded < 9) return 0;
  const padding = <usize>(0xff - load<u8>(key + encoded - 1));
  return padding > 8 ? 0 : (encoded / 9) * 8 - padding;
}

// @ts-ignore: decorator
@inline
/** Where the table begins in such a key. */
function tableAt(key: usize): usize {
  return load<u8>(key) == KEYSPACE_KEY ? KEYSPACE_BYTES : 0;
}

/** Sets the bits of a number from `length` little-endian bytes. Returns whether there are so many. */
function readShort(at: usize, length: usize, signed: bool): bool {
  if (length == 1) bits = signed ? <u64>(<i64>load<i8>(at)) : load<u8>(at);
  else if (length == 2) bits = signed ? <u64>(<i64>load<i16>(at)) : load<u16>(at);
  else if (length == 4) bits = signed ? <u64>(<i64>load<i32>(at)) : load<u32>(at);
  else if (length == 8) bits = load<u64>(at);
  else return false;
  return true;
}

// @ts-ignore: decorator
@inline
/** The bits of a double from those that sort as it does. */
function realBits(sorted: u64): u64 {
  return (sorted & SIGN) != 0 ? sorted ^ SIGN : ~sorted;
}

// @ts-ignore: decorator
@inline
/** The id of a column of a row. */
function idAt(ids: usize, place: u32, big: bool): u32 {
  return big ? load<u32>(ids + (<usize>place << 2)) : load<u8>(ids + place);
}

// @ts-ignore: decorator
@inline
/** Where the value of a column ends. */
function endAt(ends: usize, place: u32, big: bool): usize {
  if (big) return <usize>load<u32>(ends + (<usize>place << 2));
  return <usize>load<u16>(ends + (<usize>place << 1));
}

/** Finds a column in a row. Returns COLUMN_HAS_ or OTHER_FORM. */
function findInRow(row: usize, length: usize, id: u32): i32 {
  if (length < ROW_HEADER || load<u8>(row) != ROW_VERSION) return OTHER_FORM;
  const big = (load<u8>(row, 1) & ROW_IS_BIG) != 0;
  const valued = <u32>load<u16>(row, 2);
  const all = valued + <u32>load<u16>(row, 4);
  const ids = row + ROW_HEADER;
  const ends = ids + (big ? <usize>all << 2 : all);
  const data = ends + (<usize>valued << (big ? 2 : 1));
  if (data > row + length) return OTHER_FORM;
  let place = lastPlace;
  if (place >= all || idAt(ids, place, big) != id) {
    for (place = 0; place < all; place++) if (idAt(ids, place, big) == id) break;
    if (place == all) return COLUMN_HAS_NOTHING;
    lastPlace = place;
  }
  if (place >= valued) return COLUMN_HAS_NULL;
  const from: usize = place == 0 ? 0 : endAt(ends, place - 1, big);
  const to = endAt(ends, place, big);
  if (to < from || data + to > row + length) return OTHER_FORM;
  valueAt = data + from;
  valueLength = to - from;
  return COLUMN_HAS_VALUE;
}

/** As `findInRow`, and reads what a column of numbers has there. */
function readCell(row: usize, length: usize, id: u32, form: i32): i32 {
  const found = findInRow(row, length, id);
  if (found != COLUMN_HAS_VALUE || form == COLUMN_IS_BYTES) return found;
  if (form == COLUMN_IS_REAL) {
    if (valueLength < 8) return OTHER_FORM;
    bits = realBits(bswap<u64>(load<u64>(valueAt)));
    return found;
  }
  return readShort(valueAt, valueLength, form == COLUMN_IS_SIGNED) ? found : OTHER_FORM;
}

/** Reads the handle in the key of a row. */
function readRowKey(key: usize, encoded: usize): i32 {
  const table = tableAt(key);
  if (keyLength(key, encoded) != table + INT_ROW_KEY_BYTES) return OTHER_FORM;
  if (keyByte(key, table + KIND_AT) != ROW_KEY) return OTHER_FORM;
  bits = keyU64(key, table + HANDLE_AT) ^ SIGN;
  return COLUMN_HAS_VALUE;
}

/** Reads the datum at `place` of an index key, in which all before it have 8 bytes, too. */
function readIndexKey(key: usize, encoded: usize, place: u32, form: i32): i32 {
  const length = keyLength(key, encoded);
  const table = tableAt(key);
  let at = table + INDEX_COLUMNS_AT;
  if (length < at || keyByte(key, table + KIND_AT) != INDEX_KEY) return OTHER_FORM;
  while (at < length) {
    const flag = keyByte(key, at);
    if (flag == DATUM_NULL) {
      if (place == 0) return COLUMN_HAS_NULL;
      at += 1;
      place--;
      continue;
    }
    const isFixed = (flag >= DATUM_INT && flag <= DATUM_REAL) || flag == DATUM_DURATION;
    if (!isFixed || at + 9 > length) return OTHER_FORM;
    if (place == 0) {
      if (form == COLUMN_IS_BYTES || (flag == DATUM_REAL) != (form == COLUMN_IS_REAL)) {
        return OTHER_FORM;
      }
      bits = keyU64(key, at + 1);
      if (flag == DATUM_REAL) bits = realBits(bits);
      else if (flag != DATUM_UINT) bits ^= SIGN;
      return COLUMN_HAS_VALUE;
    }
    at += 9;
    place--;
  }
  return OTHER_FORM;
}

/** Reads the handle of an index entry: the value of a unique one has it, else the key. */
function readIndexHandle(row: usize, key: usize, encoded: usize, columns: u32): i32 {
  const length = <usize>load<u32>(row, MVCC_ROW_VALUE_LENGTH);
  if (length > OLD_INDEX_VALUE_MAX) return OTHER_FORM;
  if (length < 8) {
    const found = readIndexKey(key, encoded, columns, COLUMN_IS_SIGNED);
    return found == COLUMN_HAS_VALUE ? found : OTHER_FORM;
  }
  bits = bswap<u64>(load<u64>(<usize>load<u32>(row, MVCC_ROW_VALUE_PTR)));
  return COLUMN_HAS_VALUE;
}

/** Reads a column of a row. Returns COLUMN_HAS_ or OTHER_FORM. */
function readColumn(row: usize, source: u32, id: u32, form: i32): i32 {
  if (source == COLUMN_FROM_ROW) {
    const value = <usize>load<u32>(row, MVCC_ROW_VALUE_PTR);
    return readCell(value, <usize>load<u32>(row, MVCC_ROW_VALUE_LENGTH), id, form);
  }
  const key = <usize>load<u32>(row, MVCC_ROW_KEY_PTR);
  const encoded = <usize>load<u32>(row, MVCC_ROW_KEY_LENGTH);
  if (source == COLUMN_FROM_INDEX_KEY) return readIndexKey(key, encoded, id, form);
  if (source == COLUMN_FROM_INDEX_HANDLE) return readIndexHandle(row, key, encoded, id);
  return readRowKey(key, encoded);
}

// @ts-ignore: decorator
@inline
/** Whether an integer is no safe double. */
function isWide(value: u64, form: i32): bool {
  return form == COLUMN_IS_SIGNED ? value + SAFE_MAX > 2 * SAFE_MAX : value > SAFE_MAX;
}

/** Makes doubles of the safe integers in `count` slots. */
function toDoubles(slots: usize, count: i32): void {
  const end = slots + (<usize>count << 3);
  for (let at = slots; at < end; at += 8) store<f64>(at, <f64>load<i64>(at));
}

/** Reports output that is too small. */
function full(item: i32, needed: usize): i32 {
  setNeeded(item, needed);
  return OUT_FULL;
}

/** Fills a column, whose output ends at COLUMN_DATA_END. Returns count, OUT_FULL or CORRUPT. */
function fillColumn(rows: usize, count: i32, column: usize, out: usize, outEnd: usize): i32 {
  const slots = (out + 7) & ~7;
  const states = slots + (<usize>count << 3);
  const data = states + <usize>count;
  if (data > outEnd) return full(0, data - out);
  const source = load<u32>(column, COLUMN_SOURCE);
  const id = load<u32>(column, COLUMN_ID);
  const form = load<i32>(column, COLUMN_FORM);
  let found: u32 = form == COLUMN_IS_BITS ? COLUMN_FOUND_WIDE : 0;
  let end = data;
  lastPlace = 0;
  for (let i = 0; i < count; i++) {
    const has = readColumn(rows + <usize>i * MVCC_ROW_BYTES, source, id, form);
    if (has == OTHER_FORM) {
      setErrItem(i);
      return CORRUPT;
    }
    store<u8>(states + <usize>i, has);
    if (has != COLUMN_HAS_VALUE) {
      found |= has == COLUMN_HAS_NULL ? COLUMN_FOUND_NULL : COLUMN_FOUND_NOTHING;
      bits = 0;
    } else if (form == COLUMN_IS_BYTES) {
      if (valueLength > outEnd - end) return full(i, end + valueLength - out);
      end = copyBytes(end, valueAt, valueLength);
    } else if (form <= COLUMN_IS_UNSIGNED && isWide(bits, form)) found |= COLUMN_FOUND_WIDE;
    store<u64>(slots + (<usize>i << 3), form == COLUMN_IS_BYTES ? <u64>(end - data) : bits);
  }
  if (form <= COLUMN_IS_UNSIGNED && (found & COLUMN_FOUND_WIDE) == 0) {
    toDoubles(slots, count);
  }
  store<u32>(column, <u32>slots, COLUMN_SLOTS);
  store<u32>(column, <u32>states, COLUMN_STATES);
  store<u32>(column, found, COLUMN_FOUND);
  store<u32>(column, <u32>data, COLUMN_DATA);
  store<u32>(column, <u32>end, COLUMN_DATA_END);
  return count;
}

/**
 * Fills the `columnCount` columns at `columns` with the values of `count` rows, one after the other into
 * `[out, outEnd)`. Returns count; OUT_FULL when there is no room for all; CORRUPT when a row has a form
 * that only the reader of single rows knows.
 */
export function columnsDecode(
  rows: usize,
  count: i32,
  columns: usize,
  columnCount: i32,
  out: usize,
  outEnd: usize,
): i32 {
  for (let i = 0; i < columnCount; i++) {
    const column = columns + <usize>i * COLUMN_BYTES;
    const code = fillColumn(rows, count, column, out, outEnd);
    if (code != count) return code;
    out = <usize>load<u32>(column, COLUMN_DATA_END);
  }
  setOutEnd(out);
  return count;
}
