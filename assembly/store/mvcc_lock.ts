/**
 * Parses lock records (the format is in src/format/codec/lock.ts) and decides whether one blocks a reader.
 * `parseLock` returns its results in registers, like parseWrite. Twin: test/diff/twins/mvcc_lock.ts.
 * Source: tikv txn_types/src/lock.rs check_ts_conflict.
 */
import { loadU64Be } from "../base/bytes";
import {
  MVCC_ACCESS,
  MVCC_ACCESS_COUNT,
  MVCC_BYPASS,
  MVCC_BYPASS_COUNT,
  MVCC_FLAG_REPLICA_READ,
  MVCC_FLAGS,
  MVCC_ISOLATION_MASK,
  MVCC_SI,
} from "./mvcc_abi";
import { readType, readVar, recordType, varValue } from "./mvcc_write";

const PUT: u32 = 0x50;
const DELETE: u32 = 0x44;
const LOCK: u32 = 0x4c;
export const LOCK_PESSIMISTIC: u32 = 0x53;
export const LOCK_SHARED: u32 = 0x48;

/** Results of `judgeLock`. */
export const LOCK_PASSES: i32 = 0;
export const LOCK_BLOCKS: i32 = 1;
/** The lock's own value is what the reader sees. */
export const LOCK_IS_READ: i32 = 2;
/** RcCheckTs: a write conflict. */
export const LOCK_CONFLICTS: i32 = 3;

export let lockType: u32 = 0;
let primary: usize = 0;
let primaryLength: usize = 0;
export let lockMinCommitTs: u64 = 0;
let asyncCommit: bool = false;
export let lockStartTs: u64 = 0;
export let lockTtl: u64 = 0;
export let lockForUpdateTs: u64 = 0;
export let lockHasRollbacks: bool = false;
export let lockChangeTs: u64 = 0;
export let lockChangeVersions: u64 = 0;
export let lockSource: u64 = 0;
/** Short value; pointer 0 = none. */
export let lockShort: usize = 0;
export let lockShortLength: u32 = 0;
/** The string that `readCompact` read. */
let compact: usize = 0;
let compactLength: usize = 0;

/** Whether the last parsed lock is a put. */
export function lockPuts(): bool {
  return lockType == PUT;
}

/** Reads zig-zag length and bytes. Returns the address after them, 0 if cut. */
function readCompact(at: usize, end: usize): usize {
  at = readVar(at, end);
  // An odd number is a negative length.
  if (at == 0 || (varValue & 1) != 0 || varValue >> 1 > <u64>(end - at)) return 0;
  compact = at;
  compactLength = <usize>(varValue >> 1);
  return at + compactLength;
}

/** Passes over `async commit`: a count and as many strings. */
function skipSecondaries(at: usize, end: usize): usize {
  at = readVar(at, end);
  if (at == 0 || varValue > <u64>(end - at)) return 0;
  for (let left = varValue; left > 0; left--) {
    at = readCompact(at, end);
    if (at == 0) return 0;
  }
  return at;
}

/** Passes over `rollback_ts`: a count and as many u64. */
function skipTimestamps(at: usize, end: usize): usize {
  at = readVar(at, end);
  if (at == 0 || varValue > <u64>(end - at) / 8) return 0;
  return at + <usize>varValue * 8;
}

/** Reads the field of `tag`. Returns the address after it, 0 if cut; `end` at an unknown tag. */
function readField(tag: u32, at: usize, end: usize): usize {
  if (tag == 0x76) {
    // v: short value
    if (at == end) return 0;
    const length = <usize>load<u8>(at++);
    if (length > end - at) return 0;
    lockShort = at;
    lockShortLength = <u32>length;
    return at + length;
  }
  if (tag == 0x66 || tag == 0x74 || tag == 0x63 || tag == 0x67) {
    // f: for_update_ts, t: txn_size, c: min_commit_ts, g: generation
    if (end - at < 8) return 0;
    if (tag == 0x63) lockMinCommitTs = loadU64Be(at);
    if (tag == 0x66) lockForUpdateTs = loadU64Be(at);
    return at + 8;
  }
  if (tag == 0x61) {
    asyncCommit = true;
    return skipSecondaries(at, end);
  }
  if (tag == 0x72) {
    lockHasRollbacks = true;
    return skipTimestamps(at, end);
  }
  if (tag == 0x6c) {
    // l: last_change
    if (end - at < 8) return 0;
    lockChangeTs = loadU64Be(at);
    at = readVar(at + 8, end);
    lockChangeVersions = varValue;
    return at;
  }
  if (tag == 0x73) {
    // s: txn_source
    at = readVar(at, end);
    lockSource = varValue;
    return at;
  }
  return tag == 0x46 ? at : end; // F: locked with conflict
}

/**
 * Parses a record up to its first unknown tag. Returns false if it is truncated or its type is
 * unknown.
 */
export function parseLock(at: usize, length: usize): bool {
  const end = at + length;
  if (length == 0) return false;
  at = readType(at, end);
  if (at == 0) return false;
  const type = recordType;
  if (type == LOCK_SHARED) {
    // A shared lock blocks no reader, so its list need not be parsed.
    lockType = type;
    return true;
  }
  if (type != PUT && type != DELETE && type != LOCK && type != LOCK_PESSIMISTIC) return false;
  at = readCompact(at, end);
  if (at == 0) return false;
  primary = compact;
  primaryLength = compactLength;
  at = readVar(at, end);
  if (at == 0) return false;
  lockType = type;
  lockStartTs = varValue;
  lockShort = 0;
  lockShortLength = 0;
  lockMinCommitTs = 0;
  asyncCommit = false;
  lockTtl = 0;
  lockForUpdateTs = 0;
  lockHasRollbacks = false;
  lockChangeTs = 0;
  lockChangeVersions = 0;
  lockSource = 0;
  // Old records end before the ttl.
  if (at == end) return true;
  at = readVar(at, end);
  lockTtl = varValue;
  while (at != 0 && at < end) at = readField(<u32>load<u8>(at), at + 1, end);
  return at != 0;
}

/** Whether a u64 table holds `ts`. */
function holds(table: usize, count: u32, ts: u64): bool {
  for (let i: u32 = 0; i < count; i++) {
    if (load<u64>(table + (<usize>i << 3)) == ts) return true;
  }
  return false;
}

/** Whether `key`, memcomparable-encoded, is the encoding of the primary. */
function isPrimary(key: usize, length: usize): bool {
  if (length != (primaryLength / 8 + 1) * 9) return false;
  let from = primary;
  let rest = primaryLength;
  while (rest >= 8) {
    if (load<u64>(key) != load<u64>(from) || load<u8>(key, 8) != 0xff) return false;
    key += 9;
    from += 8;
    rest -= 8;
  }
  const mask = ((<u64>1) << (<u64>rest << 3)) - 1;
  return load<u64>(key) == (load<u64>(from) & mask) && load<u8>(key, 8) == <u8>(0xf7 + rest);
}

/**
 * Decides whether the last parsed lock, on `key`, blocks the reader at `readTs` that `params`
 * describes.
 */
export function judgeLock(params: usize, readTs: u64, key: usize, length: usize): i32 {
  const flags = load<u32>(params, MVCC_FLAGS);
  const writes = lockType == PUT || lockType == DELETE;
  const bypass = <usize>load<u32>(params, MVCC_BYPASS);
  const bypassCount = load<u32>(params, MVCC_BYPASS_COUNT);
  if (!writes || holds(bypass, bypassCount, lockStartTs)) return LOCK_PASSES;
  const si = (flags & MVCC_ISOLATION_MASK) == MVCC_SI;
  if (si) {
    if (lockStartTs > readTs || lockMinCommitTs > readTs) return LOCK_PASSES;
    const leads = (flags & MVCC_FLAG_REPLICA_READ) == 0;
    // A read at the newest timestamp wants what is committed when it reads the primary.
    const newest = readTs == u64.MAX_VALUE && leads && !asyncCommit;
    if (newest && isPrimary(key, length)) return LOCK_PASSES;
  }
  const access = <usize>load<u32>(params, MVCC_ACCESS);
  if (holds(access, load<u32>(params, MVCC_ACCESS_COUNT), lockStartTs)) return LOCK_IS_READ;
  return si ? LOCK_BLOCKS : LOCK_CONFLICTS;
}
