/**
 * Keys of rows and index entries: "t", table id, "_r" or "_i", then a handle, or an index id and datums.
 * Offsets count from the "t": the prefix of a keyspace is taken off before.
 * Source: tikv tidb_query_datatype/src/codec/table.rs.
 */
import { corrupted } from "../errors.js";
import { type Int, readIntBe, writeIntBe } from "./integer.js";

const ID_AT = 1;
const KIND_AT = 9;
/** Where the handle of a row's key begins. */
export const HANDLE_AT = 11;
/** Where the columns of an index key begin. */
export const INDEX_COLUMNS_AT = 19;
const [T, UNDERSCORE, R, I] = [0x74, 0x5f, 0x72, 0x69];

/** Returns the id of the table, or of the partition, that a key belongs to. */
export function tableIdOf(key: Uint8Array): Int {
  return readIntBe(key, ID_AT, true);
}

/** Checks that a key is one of a row. */
export function checkRowKey(key: Uint8Array): void {
  if (key[0] === T && key[KIND_AT] === UNDERSCORE && key[KIND_AT + 1] === R) return;
  throw corrupted("a key of a row was expected");
}

/** Checks that a key is one of an index entry. */
export function checkIndexKey(key: Uint8Array): void {
  const isIndex = key[0] === T && key[KIND_AT] === UNDERSCORE && key[KIND_AT + 1] === I;
  if (isIndex && key.length >= INDEX_COLUMNS_AT) return;
  throw corrupted("a key of an index was expected");
}

/** Returns the handle of a row's key. */
export function handleOf(key: Uint8Array): Int {
  return readIntBe(key, HANDLE_AT, true);
}

/** Returns the key of a row with an integer handle. */
export function rowKeyOf(tableId: Int, handle: Int): Uint8Array {
  const key = new Uint8Array(HANDLE_AT + 8);
  key[0] = T;
  writeIntBe(key, ID_AT, tableId, true);
  key[KIND_AT] = UNDERSCORE;
  key[KIND_AT + 1] = R;
  writeIntBe(key, HANDLE_AT, handle, true);
  return key;
}
