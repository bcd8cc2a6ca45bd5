/**
 * Layouts of the columns kernel (columns.ts). Integer literals only: compiled by asc and by tsc.
 *
 * Column, 32 bytes, 8-byte aligned, u32 each; the caller fills the first three:
 *   +0 source (COLUMN_FROM_)   +4 id of the column, or its place in an index key   +8 form (COLUMN_IS_)
 *   +12 slots: 8 bytes a row   +16 states: a byte a row (COLUMN_HAS_)
 *   +20 found (COLUMN_FOUND_)  +24 bytes, +28 their end
 *
 * Slots of numbers are doubles, or their 64 bits when the column found a wide one; slots of bytes are the
 * u64 end of each value, counted from the first byte of the column. Without a value a slot is 0, or the end
 * of the value before it.
 */
export const COLUMN_BYTES = 32;
export const COLUMN_SOURCE = 0;
export const COLUMN_ID = 4;
export const COLUMN_FORM = 8;
export const COLUMN_SLOTS = 12;
export const COLUMN_STATES = 16;
export const COLUMN_FOUND = 20;
export const COLUMN_DATA = 24;
export const COLUMN_DATA_END = 28;

/** A column of the row, in the new row format. */
export const COLUMN_FROM_ROW = 0;
/** The integer handle in the key of a row. */
export const COLUMN_FROM_ROW_KEY = 1;
/** A column in the key of an index entry. */
export const COLUMN_FROM_INDEX_KEY = 2;
/** The integer handle of an index entry; `id` is the number of columns before it. */
export const COLUMN_FROM_INDEX_HANDLE = 3;

export const COLUMN_IS_SIGNED = 0;
export const COLUMN_IS_UNSIGNED = 1;
export const COLUMN_IS_REAL = 2;
/** 64 bits that are no number to compute with, such as a packed time: always wide. */
export const COLUMN_IS_BITS = 3;
export const COLUMN_IS_BYTES = 4;

export const COLUMN_HAS_VALUE = 0;
export const COLUMN_HAS_NULL = 1;
/** The row was written before the column existed. */
export const COLUMN_HAS_NOTHING = 2;

/** Bits: some row has no value; some row has nothing; some integer is no safe double. */
export const COLUMN_FOUND_NULL = 1;
export const COLUMN_FOUND_NOTHING = 2;
export const COLUMN_FOUND_WIDE = 4;
