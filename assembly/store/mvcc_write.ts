/**
 * Parses write records; the format is in src/format/codec/write.ts. `parseWrite` returns its results in
 * registers, which carry nothing from one kernel call to the next. Twin:
 * test/diff/twins/mvcc_write.ts. Hot path.
 */
import { loadU64Be } from "../base/bytes";
import { MVCC_EXPIRING_PUT } from "./mvcc_abi";

export const WRITE_PUT: u32 = 0x50;
export const WRITE_DELETE: u32 = 0x44;
export const WRITE_LOCK: u32 = 0x4c;
export const WRITE_ROLLBACK: u32 = 0x52;

/** Of the record parsed last: type, start ts, short value (pointer 0 = none). */
export let writeType: u32 = 0;
export let writeStartTs: u64 = 0;
export let writeShort: usize = 0;
export let writeShortLength: u32 = 0;
/** 0 = none. */
export let writeFence: u64 = 0;
/** (0, 0) = unknown. */
export let lastChangeTs: u64 = 0;
export let lastChangeVersions: u64 = 0;
/** Of the write or lock record parsed last; 0 = never. */
export let expiresTs: u64 = 0;
/** The number that `readVar` read. */
export let varValue: u64 = 0;

/** Reads a varint of at most 64 bits into varValue. Returns the address after it, 0 if cut. */
export function readVar(at: usize, end: usize): usize {
  let value: u64 = 0;
  let shift: u64 = 0;
  while (at < end) {
    const byte = load<u8>(at++);
    if (shift == 63 && byte > 1) return 0;
    value |= (<u64>(byte & 0x7f)) << shift;
    if (byte < 0x80) {
      varValue = value;
      return at;
    }
    shift += 7;
  }
  return 0;
}

/** The type that `readType` read. */
export let recordType: u32 = 0;

// @ts-ignore: decorator
@inline
/**
 * Reads the type of a write or lock record that is not empty into recordType and expiresTs. Returns
 * the address after it, 0 if cut.
 */
export function readType(at: usize, end: usize): usize {
  recordType = <u32>load<u8>(at);
  expiresTs = 0;
  if (recordType != <u32>MVCC_EXPIRING_PUT) return at + 1;
  if (end - at < 9) return 0;
  recordType = WRITE_PUT;
  expiresTs = loadU64Be(at + 1);
  return at + 9;
}

/**
 * Parses a record up to its first unknown tag. Returns false if it is truncated or its type is
 * unknown.
 */
export function parseWrite(at: usize, length: usize): bool {
  const end = at + length;
  if (length == 0) return false;
  at = readType(at, end);
  const type = recordType;
  const known =
    type == WRITE_PUT || type == WRITE_DELETE || type == WRITE_LOCK || type == WRITE_ROLLBACK;
  if (!known || at == 0) return false;
  at = readVar(at, end);
  if (at == 0) return false;
  writeType = type;
  writeStartTs = varValue;
  writeShort = 0;
  writeShortLength = 0;
  writeFence = 0;
  lastChangeTs = 0;
  lastChangeVersions = 0;
  while (at < end) {
    const tag = <u32>load<u8>(at++);
    if (tag == 0x76) {
      // v: short value
      if (at == end) return false;
      const bytes = <usize>load<u8>(at++);
      if (bytes > end - at) return false;
      writeShort = at;
      writeShortLength = <u32>bytes;
      at += bytes;
    } else if (tag == 0x46) {
      // F: gc_fence
      if (end - at < 8) return false;
      writeFence = loadU64Be(at);
      at += 8;
    } else if (tag == 0x6c) {
      // l: last_change
      if (end - at < 8) return false;
      lastChangeTs = loadU64Be(at);
      at = readVar(at + 8, end);
      if (at == 0) return false;
      lastChangeVersions = varValue;
    } else if (tag == 0x53) {
      // S: txn_source
      at = readVar(at, end);
      if (at == 0) return false;
    } else if (tag != 0x52) {
      // Not R, the overlapped rollback: a field of the future.
      return true;
    }
  }
  return true;
}
