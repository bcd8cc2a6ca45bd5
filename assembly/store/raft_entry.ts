/**
 * Encodes and decodes raft log entries (eraftpb.Entry); layouts in raft_abi.ts. Hot path. Twin:
 * test/diff/twins/raft_entry.ts. Its caller is raftstore/wire/entries.ts.
 */
import { CORRUPT, OUT_FULL } from "../base/abi";
import { setErrItem, setNeeded, setOutEnd } from "../base/arena";
import { setSlice, sliceLength, slicePtr, sliceRow } from "../base/block";
import { copyBytes } from "../base/bytes";
import {
  high,
  low,
  pos,
  readLength,
  readTag,
  readVarint,
  seek,
  skipField,
  varintSize,
  writeVarint,
  writeVarint64,
} from "../rpc/protobuf";
import {
  ENTRY_BYTES,
  ENTRY_CONTEXT_LENGTH,
  ENTRY_CONTEXT_PTR,
  ENTRY_DATA_LENGTH,
  ENTRY_DATA_PTR,
  ENTRY_ENCODED_LENGTH,
  ENTRY_INDEX,
  ENTRY_SYNC_LOG,
  ENTRY_TERM,
  ENTRY_TYPE,
  MESSAGE_ENTRIES_TAG,
} from "./raft_abi";

// @ts-ignore: decorator
@inline
/** High word of an enum's varint: protobuf sends negative ones sign-extended. */
function signOf(value: u32): u32 {
  return <u32>((<i32>value) >> 31);
}

// @ts-ignore: decorator
@inline
/** Size of an enum field whose tag takes one byte; 0 when it is 0. */
function enumSize(value: u32): u32 {
  return value == 0 ? 0 : 1 + varintSize(value, signOf(value));
}

// @ts-ignore: decorator
@inline
/** Size of the u64 field at `at`, with a tag of one byte; 0 when it is 0. */
export function u64Size(at: usize): u32 {
  const lowWord = load<u32>(at);
  const highWord = load<u32>(at, 4);
  return (lowWord | highWord) == 0 ? 0 : 1 + varintSize(lowWord, highWord);
}

// @ts-ignore: decorator
@inline
/** Size of a bytes field of that length, with a tag of one byte; 0 when it is empty. */
function bytesSize(length: u32): u32 {
  return length == 0 ? 0 : 1 + varintSize(length, 0) + length;
}

// @ts-ignore: decorator
@inline
/** Writes a u64 field unless it is 0. */
export function writeU64(to: usize, tag: u32, at: usize): usize {
  const lowWord = load<u32>(at);
  const highWord = load<u32>(at, 4);
  if ((lowWord | highWord) == 0) return to;
  store<u8>(to, tag);
  return writeVarint64(to + 1, lowWord, highWord);
}

/** Writes an enum field unless it is 0. */
function writeEnum(to: usize, tag: u32, value: u32): usize {
  if (value == 0) return to;
  store<u8>(to, tag);
  return writeVarint64(to + 1, value, signOf(value));
}

// @ts-ignore: decorator
@inline
/** Writes a bytes field, also an empty one. */
function writeBytes(to: usize, tag: u32, ptr: usize, length: u32): usize {
  store<u8>(to, tag);
  to = writeVarint(to + 1, length);
  return copyBytes(to, ptr, length);
}

/** Returns the size of an entry and stores it in its row. */
export function entrySize(row: usize): u32 {
  let size = enumSize(load<u32>(row, ENTRY_TYPE));
  size += u64Size(row + ENTRY_TERM) + u64Size(row + ENTRY_INDEX);
  size += bytesSize(load<u32>(row, ENTRY_DATA_LENGTH));
  if (load<u32>(row, ENTRY_SYNC_LOG) != 0) size += 2;
  size += bytesSize(load<u32>(row, ENTRY_CONTEXT_LENGTH));
  store<u32>(row, size, ENTRY_ENCODED_LENGTH);
  return size;
}

/** Writes an entry whose size is known; returns the address after it. */
export function writeEntry(to: usize, row: usize): usize {
  to = writeEnum(to, 0x08, load<u32>(row, ENTRY_TYPE));
  to = writeU64(to, 0x10, row + ENTRY_TERM);
  to = writeU64(to, 0x18, row + ENTRY_INDEX);
  const dataLength = load<u32>(row, ENTRY_DATA_LENGTH);
  if (dataLength != 0) to = writeBytes(to, 0x22, load<u32>(row, ENTRY_DATA_PTR), dataLength);
  if (load<u32>(row, ENTRY_SYNC_LOG) != 0) {
    store<u16>(to, 0x0128);
    to += 2;
  }
  const contextLength = load<u32>(row, ENTRY_CONTEXT_LENGTH);
  if (contextLength == 0) return to;
  return writeBytes(to, 0x32, load<u32>(row, ENTRY_CONTEXT_PTR), contextLength);
}

/**
 * Encodes `count` entries one after the other, each with the tag and length that it has in an
 * eraftpb.Message; outTable gets their slices. Returns entries done; OUT_FULL when the first does not fit.
 */
export function raftEntryEncode(
  rows: usize,
  count: i32,
  outTable: usize,
  out: usize,
  outEnd: usize,
): i32 {
  let to = out;
  for (let item = 0; item < count; item++) {
    const row = rows + <usize>item * ENTRY_BYTES;
    const length = entrySize(row);
    const size = <usize>(1 + varintSize(length, 0) + length);
    if (size > outEnd - to) {
      setNeeded(item, size);
      setOutEnd(to);
      return item == 0 ? OUT_FULL : item;
    }
    setSlice(sliceRow(outTable, item), to, size);
    store<u8>(to, MESSAGE_ENTRIES_TAG);
    to = writeEntry(writeVarint(to + 1, length), row);
  }
  setOutEnd(to);
  return count;
}

/** Fills a row from the entry at [ptr, end); false when it is malformed. */
function decodeEntry(row: usize, ptr: usize, end: usize): bool {
  // Stores, because memory.fill calls into the runtime, which takes longer than the rest of an entry.
  for (let at: usize = 0; at < <usize>ENTRY_BYTES; at += 8) store<u64>(row + at, 0);
  seek(ptr);
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    if (tag == 0x08 || tag == 0x28) {
      if (!readVarint(end)) return false;
      if (tag == 0x08) store<u32>(row, low, ENTRY_TYPE);
      else store<u32>(row, <u32>((low | high) != 0), ENTRY_SYNC_LOG);
    } else if (tag == 0x10 || tag == 0x18) {
      if (!readVarint(end)) return false;
      const at = row + <usize>(tag == 0x10 ? ENTRY_TERM : ENTRY_INDEX);
      store<u32>(at, low);
      store<u32>(at, high, 4);
    } else if (tag == 0x22 || tag == 0x32) {
      if (!readLength(end)) return false;
      const at = row + <usize>(tag == 0x22 ? ENTRY_DATA_PTR : ENTRY_CONTEXT_PTR);
      setSlice(at, pos, low);
      seek(pos + <usize>low);
    } else if (!skipField(tag, end, 0)) return false;
  }
  return true;
}

/** Decodes the entries of a slice table into rows. Returns count, or CORRUPT with the item. */
export function raftEntryDecode(table: usize, count: i32, rows: usize): i32 {
  for (let item = 0; item < count; item++) {
    const slice = sliceRow(table, item);
    const ptr = slicePtr(slice);
    if (!decodeEntry(rows + <usize>item * ENTRY_BYTES, ptr, ptr + sliceLength(slice))) {
      setErrItem(item);
      return CORRUPT;
    }
  }
  return count;
}
