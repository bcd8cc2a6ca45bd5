/**
 * Turns a PrewriteRequest or CommitRequest into a block. It declines every field that it does not know,
 * so a field that is added to the protocol is never dropped here. Hot path.
 */
import { setOutEnd } from "../base/arena";
import { setSlice, sliceLength, slicePtr, sliceRow } from "../base/block";
import { copyBytes, isBefore, isSame, storeVarint32 } from "../base/bytes";
import { encodedLength } from "../format/memcomparable";
import { WRITE_DELETE, WRITE_LOCK, WRITE_PUT } from "./mvcc_write";
import { high, low, pos, readLength, readTag, readVarint, seek } from "../rpc/protobuf";
import {
  TXN_ACTIONS,
  TXN_COUNT,
  TXN_DECLINED,
  TXN_FLAGS,
  TXN_FOR_UPDATE_TS,
  TXN_HEADER_BYTES,
  TXN_INSERTS,
  TXN_IS_PRIMARY,
  TXN_KEYS,
  TXN_MESSAGE_BYTES,
  TXN_MUST_HOLD,
  TXN_PAYLOAD_BYTES,
  TXN_PRIMARY,
  TXN_ROWS,
  TXN_ROW_BYTES,
  TXN_ROW_EXPECTED_TS,
  TXN_ROW_EXPIRES_TS,
  TXN_ROW_FLAGS,
  TXN_ROW_TYPE,
  TXN_ROW_VALUE,
  TXN_SECONDARIES,
} from "./txn_abi";

/* Numbers of the repeated fields. */
const MUTATIONS: u32 = 2;
const SECONDARIES: u32 = 12;
const CONSTRAINTS: u32 = 16;
const COMMIT_KEYS: u32 = 3;

/* Sets of fields, with a bit for each number. A small field is a bool or an enum. */
const PREWRITE_BYTES: u32 = (1 << 1) | (1 << 3) | (1 << 7);
const PREWRITE_REPEATED: u32 = (1 << MUTATIONS) | (1 << SECONDARIES) | (1 << CONSTRAINTS);
const PREWRITE_NUMBERS: u32 = (1 << 4) | (1 << 5) | (1 << 8) | (1 << 9) | (1 << 10) | (1 << 14);
const PREWRITE_SMALL: u32 = (1 << 6) | (1 << 11) | (1 << 13) | (1 << 15);
const COMMIT_BYTES: u32 = (1 << 1) | (1 << 7);
const COMMIT_NUMBERS: u32 = (1 << 2) | (1 << 4);
const COMMIT_SMALL: u32 = (1 << 6) | (1 << 8);
const SMALL_MAX: u64 = 2;

/* kvrpcpb.Op */
const OP_PUT: u64 = 0;
const OP_DELETE: u64 = 1;
const OP_LOCK: u64 = 2;
const OP_INSERT: u64 = 4;
const OP_PUT_EXPIRING: u64 = 1001;
const OP_INSERT_EXPIRING: u64 = 1002;
const TAG_EXPIRES_TS: u32 = 1001 << 3;
const DO_PESSIMISTIC_CHECK: u32 = 1;
const DO_CONSTRAINT_CHECK: u32 = 2;

/** What `readHeader` has counted. */
let secondaryCount: u32 = 0;
let secondaryBytes: usize = 0;

// @ts-ignore: decorator
@inline
function lastVarint(): u64 {
  return ((<u64>high) << 32) | <u64>low;
}

/** Checks all fields, stores the single ones and counts the others. */
function readHeader(block: usize, end: usize, isCommit: bool): bool {
  secondaryCount = 0;
  secondaryBytes = 0;
  seek(block + TXN_HEADER_BYTES);
  while (pos < end) {
    if (!readTag(end) || low >>> 3 > CONSTRAINTS) return false;
    const tag = low;
    const field = tag >>> 3;
    const bit = (<u32>1) << field;
    const slot = block + 8 * <usize>field;
    if ((tag & 7) == 0) {
      if (!readVarint(end)) return false;
      const small = lastVarint() > SMALL_MAX ? 0 : isCommit ? COMMIT_SMALL : PREWRITE_SMALL;
      if ((bit & ((isCommit ? COMMIT_NUMBERS : PREWRITE_NUMBERS) | small)) == 0) return false;
      store<u64>(slot, lastVarint());
      continue;
    }
    if ((tag & 7) != 2 || !readLength(end)) return false;
    if ((bit & (isCommit ? COMMIT_BYTES : PREWRITE_BYTES)) != 0) {
      // Protobuf would merge the second one into the first.
      if (slicePtr(slot) != 0) return false;
      setSlice(slot, pos - block, <usize>low);
    } else if (isCommit ? field != COMMIT_KEYS : (bit & PREWRITE_REPEATED) == 0) {
      return false;
    } else if (field == SECONDARIES) {
      secondaryCount++;
      secondaryBytes += <usize>low;
    } else if (field != CONSTRAINTS) {
      store<u32>(block, load<u32>(block, TXN_COUNT) + 1, TXN_COUNT);
    }
    seek(pos + <usize>low);
  }
  return true;
}

/** Fills a row and the slice of its user key from the Mutation at `pos`. */
function readMutation(block: usize, row: usize, key: usize, end: usize): bool {
  let op = OP_PUT;
  let flags: u32 = 0;
  setSlice(key, pos, 0);
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    if (tag == 0x12 || tag == 0x1a) {
      if (!readLength(end)) return false;
      if (tag == 0x12) setSlice(key, pos, <usize>low);
      else setSlice(row + TXN_ROW_VALUE, pos - block, <usize>low);
      seek(pos + <usize>low);
    } else if (!readVarint(end)) return false;
    else if (tag == 0x08) op = lastVarint();
    else if (tag == 0x20 && lastVarint() <= SMALL_MAX) flags = low;
    else if (tag == TAG_EXPIRES_TS) store<u64>(row, lastVarint(), TXN_ROW_EXPIRES_TS);
    else return false;
  }
  const expires = op == OP_PUT_EXPIRING || op == OP_INSERT_EXPIRING;
  if (expires != (load<u64>(row, TXN_ROW_EXPIRES_TS) != 0)) return false;
  const puts = expires || op == OP_PUT || op == OP_INSERT;
  if (!puts && op != OP_DELETE && op != OP_LOCK) return false;
  if (!puts) setSlice(row + TXN_ROW_VALUE, 0, 0);
  if (op == OP_INSERT || op == OP_INSERT_EXPIRING) flags |= TXN_INSERTS;
  store<u32>(row, puts ? WRITE_PUT : op == OP_DELETE ? WRITE_DELETE : WRITE_LOCK, TXN_ROW_TYPE);
  store<u32>(row, flags, TXN_ROW_FLAGS);
  return true;
}

/** Enters the ForUpdateTSConstraint at `pos` into its row. */
function readConstraint(rows: usize, count: u32, end: usize): bool {
  let index: u64 = 0;
  let ts: u64 = 0;
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    if ((tag != 0x08 && tag != 0x10) || !readVarint(end)) return false;
    if (tag == 0x08) index = lastVarint();
    else ts = lastVarint();
  }
  if (index >= <u64>count) return false;
  store<u64>(rows + <usize>index * TXN_ROW_BYTES, ts, TXN_ROW_EXPECTED_TS);
  return true;
}

/** Reads the repeated fields of a message that `readHeader` has checked. */
function readLists(block: usize, end: usize, isCommit: bool, userKeys: usize): bool {
  const count = load<u32>(block, TXN_COUNT);
  const rows = block + <usize>load<u32>(block, TXN_ROWS);
  const secondaries = rows + <usize>count * TXN_ROW_BYTES;
  memory.fill(rows, 0, secondaries - rows);
  let to = storeVarint32(secondaries, secondaryCount);
  seek(block + TXN_HEADER_BYTES);
  for (let item = 0; readTag(end); ) {
    const tag = low;
    readVarint(end);
    if ((tag & 7) == 0) continue;
    const field = tag >>> 3;
    const next = pos + <usize>low;
    if (isCommit) {
      if (field == COMMIT_KEYS) setSlice(sliceRow(userKeys, item++), pos, <usize>low);
    } else if (field == MUTATIONS) {
      const row = rows + <usize>item * TXN_ROW_BYTES;
      if (!readMutation(block, row, sliceRow(userKeys, item++), next)) return false;
    } else if (field == SECONDARIES) {
      to = copyBytes(storeVarint32(to, low << 1), pos, <usize>low);
    } else if (field == CONSTRAINTS && !readConstraint(rows, count, next)) return false;
    seek(next);
  }
  setSlice(block + TXN_SECONDARIES, secondaries - block, to - secondaries);
  store<u32>(block, <u32>(to - block), TXN_KEYS);
  return true;
}

/** Checks the order of the keys and completes the rows. Returns the length of the block, or 0. */
function completeRows(block: usize, userKeys: usize): usize {
  const count = load<i32>(block, TXN_COUNT);
  const isPessimistic = load<u64>(block, TXN_FOR_UPDATE_TS) != 0;
  const actions = block + slicePtr(block + TXN_ACTIONS);
  const primary = block + slicePtr(block + TXN_PRIMARY);
  let row = block + <usize>load<u32>(block, TXN_ROWS);
  let offset = <usize>load<u32>(block, TXN_KEYS);
  let payload = secondaryBytes;
  let allFlags: u32 = 0;
  for (let item = 0; item < count; item++, row += TXN_ROW_BYTES) {
    const key = slicePtr(sliceRow(userKeys, item));
    const length = sliceLength(sliceRow(userKeys, item));
    const before = sliceRow(userKeys, item - 1);
    if (item > 0 && !isBefore(slicePtr(before), sliceLength(before), key, length)) return 0;
    let flags = load<u32>(row, TXN_ROW_FLAGS);
    if (isPessimistic && <u32>load<u8>(actions + <usize>item) == DO_PESSIMISTIC_CHECK) flags |= TXN_MUST_HOLD;
    if (length == sliceLength(block + TXN_PRIMARY) && isSame(key, primary, length)) flags |= TXN_IS_PRIMARY;
    store<u32>(row, flags, TXN_ROW_FLAGS);
    allFlags |= flags;
    setSlice(row, offset, encodedLength(length));
    offset += encodedLength(length);
    payload += sliceLength(row + TXN_ROW_VALUE);
  }
  store<u32>(block, allFlags, TXN_FLAGS);
  store<u32>(block, <u32>payload, TXN_PAYLOAD_BYTES);
  return offset;
}

/** Whether a pessimistic transaction has a known action for each key. The host makes the checks of versions. */
function hasPlainActions(block: usize): bool {
  const actions = block + slicePtr(block + TXN_ACTIONS);
  const length = sliceLength(block + TXN_ACTIONS);
  for (let i: usize = 0; i < length; i++) {
    if (<u32>load<u8>(actions + i) > DO_CONSTRAINT_CHECK) return false;
  }
  return load<u64>(block, TXN_FOR_UPDATE_TS) == 0 || length >= <usize>load<u32>(block, TXN_COUNT);
}

/**
 * Builds a block in `[block, outEnd)` around the message of `length` bytes that lies behind its header,
 * except for the encoded keys. `memcomparableEncode` makes those from the slice table `userKeys`, which has
 * room for `keysMax` rows. Returns the number of keys, or TXN_DECLINED.
 */
export function txnPack(
  block: usize,
  length: usize,
  isCommit: bool,
  userKeys: usize,
  keysMax: i32,
  outEnd: usize,
): i32 {
  const end = block + TXN_HEADER_BYTES + length;
  memory.fill(block, 0, TXN_HEADER_BYTES);
  if (!readHeader(block, end, isCommit) || !(isCommit || hasPlainActions(block))) return TXN_DECLINED;
  const count = load<i32>(block, TXN_COUNT);
  if (count == 0 || count > keysMax) return TXN_DECLINED;
  const rows = (end + 7) & ~7;
  const lengthsMax = <usize>(secondaryCount + 1) * 5;
  if (rows + <usize>count * TXN_ROW_BYTES + lengthsMax + secondaryBytes > outEnd) return TXN_DECLINED;
  store<u32>(block, <u32>length, TXN_MESSAGE_BYTES);
  store<u32>(block, <u32>(rows - block), TXN_ROWS);
  if (!readLists(block, end, isCommit, userKeys)) return TXN_DECLINED;
  const bytes = completeRows(block, userKeys);
  if (bytes == 0 || bytes > outEnd - block) return TXN_DECLINED;
  setOutEnd(block + bytes);
  return count;
}
