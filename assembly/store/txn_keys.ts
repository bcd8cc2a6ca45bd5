/** The keys of a block as the engine takes them, and their newest versions among the entries of a range. Hot path. */
import { TS_BYTES } from "../base/abi";
import { setSlice, sliceLength, slicePtr, sliceRow } from "../base/block";
import { isBefore, isSame } from "../base/bytes";
import { ENTRY_ROW_BYTES, MVCC_PREFIX_BYTES } from "./mvcc_abi";
import { TXN_COUNT, TXN_ROW_BYTES } from "./txn_abi";
import { LOCK_CF, rowOf, storeKey, WRITE_CF } from "./txn_records";

/**
 * Builds the keys of the locks at `out`, or with `ofVersions` the keys at which the newest versions are
 * sought, and lists them in the slice table `table`. Each takes ten bytes more than its encoded key at most.
 */
export function txnKeys(block: usize, ofVersions: bool, table: usize, out: usize): i32 {
  const count = load<i32>(block, TXN_COUNT);
  let row = rowOf(block, 0);
  for (let item = 0; item < count; item++, row += TXN_ROW_BYTES) {
    const end = storeKey(out, ofVersions ? WRITE_CF : LOCK_CF, block, row, u64.MAX_VALUE);
    setSlice(sliceRow(table, item), out, end - out);
    out = end;
  }
  return count;
}

/** Whether an entry of the write CF is a version of the key of `row`. */
export function isVersionOf(entry: usize, block: usize, row: usize): bool {
  const length = sliceLength(row);
  if (sliceLength(entry) != length + MVCC_PREFIX_BYTES + TS_BYTES) return false;
  return isSame(slicePtr(entry) + MVCC_PREFIX_BYTES, block + slicePtr(row), length);
}

/**
 * Does what a seek of each key in `seekKeys` would do, from key `from` on. `entries` are consecutive, and
 * begin with the one that key `from` finds. Each key gets the row of its entry in `found`. Returns the
 * number of the first key that lies behind all entries, or `count`.
 */
export function txnMatch(
  seekKeys: usize,
  from: i32,
  count: i32,
  entries: usize,
  entryCount: i32,
  found: usize,
): i32 {
  const end = entries + <usize>entryCount * ENTRY_ROW_BYTES;
  let item = from;
  for (let entry = entries; entry < end && item < count; ) {
    const key = sliceRow(seekKeys, item);
    if (isBefore(slicePtr(entry), sliceLength(entry), slicePtr(key), sliceLength(key))) {
      entry += ENTRY_ROW_BYTES;
      continue;
    }
    const to = found + <usize>item * ENTRY_ROW_BYTES;
    item++;
    store<u64>(to, load<u64>(entry));
    store<u64>(to, load<u64>(entry, 8), 8);
  }
  return item;
}
