/**
 * Checks the keys of a block against their locks and newest versions, and writes their records. It reports
 * no errors: it declines whatever would fail, and whatever needs a further read. Hot path.
 *
 * `locks` is a slice table of the keys' locks, or 0 if none has one. Both kernels fill `[out, outEnd)`
 * as txn_abi.ts says, and return the number of records or TXN_DECLINED.
 */
import { SLICE_ABSENT, SLICE_BYTES, TS_BYTES } from "../base/abi";
import { sliceLength, slicePtr, sliceRow } from "../base/block";
import { loadU64Be } from "../base/bytes";
import { ENTRY_ROW_BYTES } from "./mvcc_abi";
import {
  LOCK_PESSIMISTIC,
  LOCK_SHARED,
  lockChangeTs,
  lockChangeVersions,
  lockForUpdateTs,
  lockHasRollbacks,
  lockMinCommitTs,
  lockShort,
  lockShortLength,
  lockSource,
  lockStartTs,
  lockTtl,
  lockType,
  parseLock,
} from "./mvcc_lock";
import {
  WRITE_DELETE,
  WRITE_LOCK,
  WRITE_PUT,
  expiresTs,
  lastChangeTs,
  lastChangeVersions,
  parseWrite,
  writeFence,
  writeType,
} from "./mvcc_write";
import {
  TXN_ASSERTION_LEVEL,
  TXN_ASSERTS_EXIST,
  TXN_ASSERTS_NOT_EXIST,
  TXN_COMMIT_START_TS,
  TXN_COMMIT_TS,
  TXN_COUNT,
  TXN_DECLINED,
  TXN_FLAGS,
  TXN_FOR_UPDATE_TS,
  TXN_INSERTS,
  TXN_LOCK_TTL,
  TXN_MIN_COMMIT_TS,
  TXN_MUST_HOLD,
  TXN_NOTE_BYTES,
  TXN_NOTE_WAS_PESSIMISTIC,
  TXN_ROW_EXPECTED_TS,
  TXN_ROW_EXPIRES_TS,
  TXN_ROW_FLAGS,
  TXN_ROW_TYPE,
  TXN_ROW_VALUE,
  TXN_SOURCE,
  TXN_START_TS,
  TXN_TRY_ONE_PC,
} from "./txn_abi";
import { isVersionOf } from "./txn_keys";
import {
  beginBatch,
  deleteLock,
  endBatch,
  hasRoom,
  putLock,
  putValue,
  putWrite,
  rowOf,
  setContent,
  setLastChange,
} from "./txn_records";

const SHORT_VALUE_MAX_BYTES: usize = 255;
const ASSERTS: u32 = TXN_ASSERTS_EXIST | TXN_ASSERTS_NOT_EXIST;
/* kvrpcpb.AssertionLevel */
const LEVEL_OFF: u32 = 0;
const LEVEL_STRICT: u32 = 2;

/** Returns the slice of a key's lock, or 0. */
function lockOf(locks: usize, item: i32): usize {
  const lock = sliceRow(locks, item);
  return locks == 0 || <u32>sliceLength(lock) == <u32>SLICE_ABSENT ? 0 : lock;
}

/** Parses a lock, and returns whether the transaction holds it alone and no rollback is noted in it. */
function isOwn(lock: usize, startTs: u64): bool {
  if (!parseLock(slicePtr(lock), sliceLength(lock)) || lockType == LOCK_SHARED) return false;
  return lockStartTs == startTs && !lockHasRollbacks;
}

/** Whether a lock is the pessimistic one that the row expects, with no timestamp above the request's. */
function mayOverwrite(block: usize, row: usize, lock: usize): bool {
  const forUpdateTs = load<u64>(block, TXN_FOR_UPDATE_TS);
  if (forUpdateTs == 0 || !isOwn(lock, load<u64>(block, TXN_START_TS))) return false;
  const expected = load<u64>(row, TXN_ROW_EXPECTED_TS);
  if (lockType != LOCK_PESSIMISTIC || (expected != 0 && expected != lockForUpdateTs)) return false;
  return lockForUpdateTs <= forUpdateTs && lockMinCommitTs <= load<u64>(block, TXN_MIN_COMMIT_TS);
}

/** Whether the entry that a seek of the row's key has found allows the prewrite. Sets the last change. */
function allowsPrewrite(block: usize, row: usize, entry: usize): bool {
  const ignored: u32 = load<u32>(block, TXN_ASSERTION_LEVEL) == LEVEL_OFF ? ASSERTS : 0;
  const expects = load<u32>(row, TXN_ROW_FLAGS) & (ASSERTS | TXN_INSERTS) & ~ignored;
  if (!isVersionOf(entry, block, row)) {
    setLastChange(0, 1);
    return (expects & TXN_ASSERTS_EXIST) == 0;
  }
  const startTs = load<u64>(block, TXN_START_TS);
  const commitTs = ~loadU64Be(slicePtr(entry) + sliceLength(entry) - TS_BYTES);
  const record = entry + SLICE_BYTES;
  if (commitTs >= startTs || !parseWrite(slicePtr(record), sliceLength(record)) || writeFence != 0) return false;
  if (writeType != WRITE_PUT && writeType != WRITE_DELETE) {
    setLastChange(lastChangeTs, lastChangeTs == 0 ? 1 : lastChangeVersions + 1);
    return expects == 0 && (lastChangeTs | lastChangeVersions) != 0;
  }
  setLastChange(commitTs, 1);
  const exists = writeType == WRITE_PUT && (expiresTs == 0 || expiresTs > startTs);
  return (expects & (exists ? TXN_ASSERTS_NOT_EXIST | TXN_INSERTS : TXN_ASSERTS_EXIST)) == 0;
}

// @ts-ignore: decorator
@inline
function isLong(row: usize): bool {
  return sliceLength(row + TXN_ROW_VALUE) > SHORT_VALUE_MAX_BYTES;
}

/** Prewrites one key; `lock` and `entry` may be 0. Returns false to decline. */
function prewriteKey(block: usize, row: usize, lock: usize, entry: usize, note: usize): bool {
  if (!hasRoom(block, row)) return false;
  let ttl = load<u64>(block, TXN_LOCK_TTL);
  setLastChange(0, 0);
  if (lock != 0) {
    if (!mayOverwrite(block, row, lock)) return false;
    ttl = max(ttl, lockTtl);
    setLastChange(lockChangeTs, lockChangeVersions);
  } else if ((load<u32>(row, TXN_ROW_FLAGS) & TXN_MUST_HOLD) != 0) return false;
  if (entry != 0 && !allowsPrewrite(block, row, entry)) return false;
  store<u64>(note, ttl);
  store<u64>(note, <u64>(lock != 0), TXN_NOTE_WAS_PESSIMISTIC);
  const type = load<u32>(row, TXN_ROW_TYPE);
  const value = row + TXN_ROW_VALUE;
  const short = type == WRITE_PUT && !isLong(row) ? block + slicePtr(value) : 0;
  setContent(type, load<u64>(row, TXN_ROW_EXPIRES_TS), short, sliceLength(value));
  if (type != WRITE_LOCK) setLastChange(0, 0);
  if (load<u32>(block, TXN_TRY_ONE_PC) != 0) {
    const commitTs = load<u64>(block, TXN_MIN_COMMIT_TS);
    putWrite(block, row, load<u64>(block, TXN_START_TS), commitTs, load<u64>(block, TXN_SOURCE));
    if (lock != 0) deleteLock(block, row);
  } else {
    if (isLong(row)) putValue(block, row);
    putLock(block, row, ttl);
  }
  return true;
}

/** `newest` has the entry that a seek of each key has found, or is 0 if versions are not checked. */
export function txnPrewrite(block: usize, locks: usize, newest: usize, out: usize, outEnd: usize): i32 {
  const count = load<i32>(block, TXN_COUNT);
  const isStrict = load<u32>(block, TXN_ASSERTION_LEVEL) == LEVEL_STRICT;
  if (newest == 0 && isStrict && (load<u32>(block, TXN_FLAGS) & ASSERTS) != 0) return TXN_DECLINED;
  beginBatch(out + <usize>count * TXN_NOTE_BYTES, outEnd);
  // In one phase, the rules write all long values before the first version.
  for (let item = 0; item < count && load<u32>(block, TXN_TRY_ONE_PC) != 0; item++) {
    const row = rowOf(block, item);
    if (!hasRoom(block, row)) return TXN_DECLINED;
    if (isLong(row)) putValue(block, row);
  }
  for (let item = 0; item < count; item++) {
    const entry: usize = newest == 0 ? 0 : newest + <usize>item * ENTRY_ROW_BYTES;
    const note = out + <usize>item * TXN_NOTE_BYTES;
    if (!prewriteKey(block, rowOf(block, item), lockOf(locks, item), entry, note)) return TXN_DECLINED;
  }
  return endBatch();
}

export function txnCommit(block: usize, locks: usize, out: usize, outEnd: usize): i32 {
  const count = load<i32>(block, TXN_COUNT);
  const startTs = load<u64>(block, TXN_COMMIT_START_TS);
  const commitTs = load<u64>(block, TXN_COMMIT_TS);
  if (commitTs <= startTs) return TXN_DECLINED;
  beginBatch(out + <usize>count * TXN_NOTE_BYTES, outEnd);
  for (let item = 0; item < count; item++) {
    const row = rowOf(block, item);
    const lock = lockOf(locks, item);
    if (lock == 0 || !isOwn(lock, startTs) || !hasRoom(block, row)) return TXN_DECLINED;
    if (lockType == LOCK_PESSIMISTIC || commitTs < lockMinCommitTs) return TXN_DECLINED;
    store<u64>(out + <usize>item * TXN_NOTE_BYTES, <u64>(lockForUpdateTs != 0), TXN_NOTE_WAS_PESSIMISTIC);
    // A prewritten lock has the type of its write record.
    setContent(lockType, expiresTs, lockShort, <usize>lockShortLength);
    setLastChange(lockChangeTs, lockChangeVersions);
    putWrite(block, row, startTs, commitTs, lockSource);
    deleteLock(block, row);
  }
  return endBatch();
}
