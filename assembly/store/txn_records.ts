/**
 * Appends lock, write and default records to a write batch. src/format/codec/lock.ts and write.ts have the formats.
 * The batch and the fields of the next record are registers, which carry nothing from one kernel call to the
 * next. Hot path.
 */
import {
  TS_BYTES,
  WRITE_BATCH_COUNT_OFFSET,
  WRITE_BATCH_DELETE,
  WRITE_BATCH_HEADER,
  WRITE_BATCH_PUT,
} from "../base/abi";
import { setOutEnd } from "../base/arena";
import { sliceLength, slicePtr } from "../base/block";
import { copyBytes, storeU64Be, storeVarint32, varint32Length } from "../base/bytes";
import { MVCC_EXPIRING_PUT, MVCC_PREFIX_BYTES } from "./mvcc_abi";
import { writeVarint64 } from "../rpc/protobuf";
import {
  TXN_FOR_UPDATE_TS,
  TXN_IS_PRIMARY,
  TXN_MIN_COMMIT_TS,
  TXN_PRIMARY,
  TXN_ROWS,
  TXN_ROW_BYTES,
  TXN_ROW_FLAGS,
  TXN_ROW_VALUE,
  TXN_SECONDARIES,
  TXN_SIZE,
  TXN_SOURCE,
  TXN_START_TS,
  TXN_USE_ASYNC_COMMIT,
} from "./txn_abi";

/* The first two bytes of the engine's keys, "dz", "lz" and "wz", as a little-endian u16. */
const DEFAULT_CF: u32 = 0x7a64;
export const LOCK_CF: u32 = 0x7a6c;
export const WRITE_CF: u32 = 0x7a77;
/** More than the tags, lengths, numbers and short value of the records of one key. */
const FIXED_BYTES_MAX: usize = 512;

let batch: usize = 0;
let to: usize = 0;
let limit: usize = 0;
let records: u32 = 0;

let type: u32 = 0;
let expiresTs: u64 = 0;
/** 0 = there is no short value. */
let short: usize = 0;
let shortLength: usize = 0;
let changeTs: u64 = 0;
let changeVersions: u64 = 0;

// @ts-ignore: decorator
@inline
export function rowOf(block: usize, item: i32): usize {
  return block + <usize>load<u32>(block, TXN_ROWS) + <usize>item * TXN_ROW_BYTES;
}

/** Stores the engine's key of a row; that of a lock has no timestamp. Returns its end. */
export function storeKey(at: usize, cf: u32, block: usize, row: usize, ts: u64): usize {
  store<u16>(at, cf);
  at = copyBytes(at + MVCC_PREFIX_BYTES, block + slicePtr(row), sliceLength(row));
  if (cf == LOCK_CF) return at;
  storeU64Be(at, ~ts);
  return at + TS_BYTES;
}

export function beginBatch(out: usize, outEnd: usize): void {
  batch = out;
  to = out + WRITE_BATCH_HEADER;
  limit = outEnd;
  records = 0;
}

/** Returns the number of records. */
export function endBatch(): i32 {
  store<u64>(batch, 0);
  store<u32>(batch, records, WRITE_BATCH_COUNT_OFFSET);
  setOutEnd(to);
  return records;
}

/** Whether any two records of a row fit. */
export function hasRoom(block: usize, row: usize): bool {
  const named = sliceLength(block + TXN_PRIMARY) + sliceLength(block + TXN_SECONDARIES);
  return to + FIXED_BYTES_MAX + named + 2 * sliceLength(row) + sliceLength(row + TXN_ROW_VALUE) <= limit;
}

export function setContent(newType: u32, expiry: u64, value: usize, length: usize): void {
  type = newType;
  expiresTs = expiry;
  short = value;
  shortLength = length;
}

export function setLastChange(ts: u64, versions: u64): void {
  changeTs = ts;
  changeVersions = versions;
}

// @ts-ignore: decorator
@inline
function byte(value: u32): void {
  store<u8>(to++, value);
}

function varint(value: u64): void {
  to = writeVarint64(to, <u32>value, <u32>(value >> 32));
}

function tagged(tag: u32, value: u64): void {
  byte(tag);
  storeU64Be(to, value);
  to += 8;
}

// @ts-ignore: decorator
@inline
function unlessZero(tag: u32, value: u64): void {
  if (value != 0) tagged(tag, value);
}

function bytesOf(block: usize, slice: usize): void {
  to = copyBytes(to, block + slicePtr(slice), sliceLength(slice));
}

function beginRecord(tag: u32, cf: u32, block: usize, row: usize, ts: u64): void {
  records++;
  byte(tag);
  varint(sliceLength(row) + MVCC_PREFIX_BYTES + (cf == LOCK_CF ? 0 : TS_BYTES));
  to = storeKey(to, cf, block, row, ts);
}

/** Begins a lock or write record behind one byte for its length. Returns the address of that byte. */
function beginValue(): usize {
  const start = to++;
  if (expiresTs == 0) byte(type);
  else tagged(MVCC_EXPIRING_PUT, expiresTs);
  return start;
}

function shortValue(): void {
  if (short == 0) return;
  byte(0x76); // v
  byte(<u32>shortLength);
  to = copyBytes(to, short, shortLength);
}

/** Adds the fields with which both kinds of records end, and fills in the length. */
function endValue(start: usize, sourceTag: u32, source: u64): void {
  if ((changeTs | changeVersions) != 0) {
    tagged(0x6c, changeTs); // l
    varint(changeVersions);
  }
  if (source != 0) {
    byte(sourceTag);
    varint(source);
  }
  const length = to - start - 1;
  const width = varint32Length(<u32>length);
  if (width > 1) memory.copy(start + width, start + 1, length);
  to = storeVarint32(start, <u32>length) + length;
}

export function putValue(block: usize, row: usize): void {
  beginRecord(WRITE_BATCH_PUT, DEFAULT_CF, block, row, load<u64>(block, TXN_START_TS));
  varint(sliceLength(row + TXN_ROW_VALUE));
  bytesOf(block, row + TXN_ROW_VALUE);
}

export function putLock(block: usize, row: usize, ttl: u64): void {
  beginRecord(WRITE_BATCH_PUT, LOCK_CF, block, row, 0);
  const start = beginValue();
  varint(sliceLength(block + TXN_PRIMARY) << 1);
  bytesOf(block, block + TXN_PRIMARY);
  varint(load<u64>(block, TXN_START_TS));
  varint(ttl);
  shortValue();
  unlessZero(0x66, load<u64>(block, TXN_FOR_UPDATE_TS)); // f
  unlessZero(0x74, load<u64>(block, TXN_SIZE)); // t
  unlessZero(0x63, load<u64>(block, TXN_MIN_COMMIT_TS)); // c
  if (load<u32>(block, TXN_USE_ASYNC_COMMIT) != 0) {
    byte(0x61); // a
    if ((load<u32>(row, TXN_ROW_FLAGS) & TXN_IS_PRIMARY) != 0) bytesOf(block, block + TXN_SECONDARIES);
    else byte(0);
  }
  endValue(start, 0x73, load<u64>(block, TXN_SOURCE)); // s
}

export function putWrite(block: usize, row: usize, startTs: u64, commitTs: u64, source: u64): void {
  beginRecord(WRITE_BATCH_PUT, WRITE_CF, block, row, commitTs);
  const start = beginValue();
  varint(startTs);
  shortValue();
  endValue(start, 0x53, source); // S
}

export function deleteLock(block: usize, row: usize): void {
  beginRecord(WRITE_BATCH_DELETE, LOCK_CF, block, row, 0);
}
