/** Twin of assembly/store/raft_entry.ts and its specification: encodes and decodes eraftpb.Entry. */
import {
  CORRUPT,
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
  HEADER_ERR_ITEM,
  HEADER_NEEDED,
  HEADER_OUT_END,
  MESSAGE_ENTRIES_TAG,
  OUT_FULL,
  SLICE_BYTES,
} from "../../../src/base/kernel/abi.js";
import type { LinearMemory } from "../../../src/base/kernel/arena.js";
import { copyBytes, fill, put, putByte, use, word } from "./linear.js";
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
} from "./protobuf.js";

/** High word of an enum's varint: protobuf sends negative ones sign-extended. */
function signOf(value: number): number {
  return (value | 0) < 0 ? 0xffff_ffff : 0;
}

function enumSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value, signOf(value));
}

/** Size of the u64 field at `at`, with a tag of one byte; 0 when it is 0. */
export function u64Size(at: number): number {
  const lowWord = word(at);
  const highWord = word(at + 4);
  return (lowWord | highWord) === 0 ? 0 : 1 + varintSize(lowWord, highWord);
}

function bytesSize(length: number): number {
  return length === 0 ? 0 : 1 + varintSize(length, 0) + length;
}

/** Writes a u64 field unless it is 0. */
export function writeU64(to: number, tag: number, at: number): number {
  const lowWord = word(at);
  const highWord = word(at + 4);
  if ((lowWord | highWord) === 0) return to;
  putByte(to, tag);
  return writeVarint64(to + 1, lowWord, highWord);
}

function writeEnum(to: number, tag: number, value: number): number {
  if (value === 0) return to;
  putByte(to, tag);
  return writeVarint64(to + 1, value, signOf(value));
}

function writeBytes(to: number, tag: number, ptr: number, length: number): number {
  putByte(to, tag);
  return copyBytes(writeVarint(to + 1, length), ptr, length);
}

function writeTrue(to: number, tag: number): number {
  putByte(to, tag);
  putByte(to + 1, 1);
  return to + 2;
}

/** Returns the size of an entry and stores it in its row. */
export function entrySize(row: number): number {
  let size = enumSize(word(row + ENTRY_TYPE));
  size += u64Size(row + ENTRY_TERM) + u64Size(row + ENTRY_INDEX);
  size += bytesSize(word(row + ENTRY_DATA_LENGTH));
  if (word(row + ENTRY_SYNC_LOG) !== 0) size += 2;
  size += bytesSize(word(row + ENTRY_CONTEXT_LENGTH));
  put(row + ENTRY_ENCODED_LENGTH, size);
  return size;
}

/** Writes an entry whose size is known; returns the address after it. */
export function writeEntry(to: number, row: number): number {
  let at = writeEnum(to, 0x08, word(row + ENTRY_TYPE));
  at = writeU64(at, 0x10, row + ENTRY_TERM);
  at = writeU64(at, 0x18, row + ENTRY_INDEX);
  const data = word(row + ENTRY_DATA_LENGTH);
  if (data !== 0) at = writeBytes(at, 0x22, word(row + ENTRY_DATA_PTR), data);
  if (word(row + ENTRY_SYNC_LOG) !== 0) at = writeTrue(at, 0x28);
  const context = word(row + ENTRY_CONTEXT_LENGTH);
  return context === 0 ? at : writeBytes(at, 0x32, word(row + ENTRY_CONTEXT_PTR), context);
}

/** Reports the end of the output and, if items are left, what stopped the call. */
function stop(item: number, count: number, end: number, needed: number): number {
  put(HEADER_OUT_END, end);
  if (item === count) return count;
  put(HEADER_ERR_ITEM, item);
  put(HEADER_NEEDED, needed);
  return item === 0 ? OUT_FULL : item;
}

/** Twin of the kernel of this name. */
export function raftEntryEncode(
  memory: LinearMemory,
  rows: number,
  count: number,
  outTable: number,
  out: number,
  outEnd: number,
): number {
  use(memory);
  let to = out;
  for (let item = 0; item < count; item++) {
    const row = rows + item * ENTRY_BYTES;
    const length = entrySize(row);
    const size = 1 + varintSize(length, 0) + length;
    if (size > outEnd - to) return stop(item, count, to, size);
    put(outTable + item * SLICE_BYTES, to);
    put(outTable + item * SLICE_BYTES + 4, size);
    putByte(to, MESSAGE_ENTRIES_TAG);
    to = writeEntry(writeVarint(to + 1, length), row);
  }
  return stop(count, count, to, 0);
}

/** Fills a row from the entry at [ptr, end); false when it is malformed. */
function decodeEntry(row: number, ptr: number, end: number): boolean {
  fill(row, 0, ENTRY_BYTES);
  seek(ptr);
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    if (tag === 0x08 || tag === 0x28) {
      if (!readVarint(end)) return false;
      if (tag === 0x08) put(row + ENTRY_TYPE, low);
      else put(row + ENTRY_SYNC_LOG, (low | high) === 0 ? 0 : 1);
    } else if (tag === 0x10 || tag === 0x18) {
      if (!readVarint(end)) return false;
      const at = row + (tag === 0x10 ? ENTRY_TERM : ENTRY_INDEX);
      put(at, low);
      put(at + 4, high);
    } else if (tag === 0x22 || tag === 0x32) {
      if (!readLength(end)) return false;
      const at = row + (tag === 0x22 ? ENTRY_DATA_PTR : ENTRY_CONTEXT_PTR);
      put(at, pos);
      put(at + 4, low);
      seek(pos + low);
    } else if (!skipField(tag, end, 0)) return false;
  }
  return true;
}

/** Twin of the kernel of this name. */
export function raftEntryDecode(memory: LinearMemory, table: number, count: number, rows: number): number {
  use(memory);
  for (let item = 0; item < count; item++) {
    const ptr = word(table + item * SLICE_BYTES);
    const end = ptr + word(table + item * SLICE_BYTES + 4);
    if (!decodeEntry(rows + item * ENTRY_BYTES, ptr, end)) {
      put(HEADER_ERR_ITEM, item);
      return CORRUPT;
    }
  }
  return count;
}
