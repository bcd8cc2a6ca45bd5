/**
 * Reads RocksDB's log format, which write-ahead logs and the MANIFEST share: 32 KiB blocks of
 * physical records. A logical record is one FULL record, or a sequence FIRST, MIDDLE…, LAST.
 *
 *   record   ┌ u32 masked crc32c ┬ u16 length ┬ u8 type ┬ (u32 log number, types 5–8) ┬ payload ┐
 *            └ the crc covers type, log number and payload; < 7 bytes at a block's end are skipped
 *
 * A log that was being written when the process or machine stopped is cut off, or has zeros in the
 * sectors that did not reach the disk. When a write fails half-way, RocksDB 6 keeps its buffer, and appends
 * all of that again when it closes the file: the log then ends in several attempts at one record.
 * The callers decide what is damage. Source: RocksDB wiki, "Write Ahead Log File Format".
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { assert, equalBytes } from "../../base/index.js";
import { crc32c, maskedCrc } from "../../format/sst/index.js";

export const LOG_BLOCK = 32 * 1024;
/** Each pass over a log yields at the multiples of this offset, because its thread serves other databases. */
const SLICE_BYTES = 4 * LOG_BLOCK;
/** The least that a disk writes or loses at once. */
const SECTOR = 512;
const HEADER = 7;
const HEADER_RECYCLABLE = 11;

/** PERSISTED: do not renumber. Types 5–8 are 1–4 of files that RocksDB reuses. */
const FULL = 1;
const FIRST = 2;
const LAST = 4;
const RECYCLABLE_FIRST = 5;
const TYPE_MAX = 8;

export interface LogRecord {
  /** Offset of the logical record in the file. */
  readonly offset: number;
  readonly payload: Uint8Array;
}

/** The bytes of a log from `offset` on, which must go before RocksDB reads it. */
export interface TornEnd {
  readonly file: string;
  readonly offset: number;
}

/** Whole records that follow each other. */
interface Run {
  readonly records: readonly LogRecord[];
  /** Offset of the first byte that does not belong to a whole record; undefined for a clean end. */
  readonly badAt: number | undefined;
  readonly badWhy: string;
  /** The file ends inside the bad record, or that has a sector of zeros, or neither. */
  readonly badKind: "cut" | "zeros" | "other" | undefined;
}

export interface LogContents extends Run {
  /**
   * How many bytes of the bad record's header occur again, as the start of another attempt at it. It is 0 if
   * a different record follows. One byte may be chance.
   */
  readonly repeatedBytes: number;
  /** Whether a good record starts after `badAt`. Another attempt at the bad one does not count. */
  readonly goodAfter: boolean;
  /** The whole records after `badAt`. */
  readonly recordsAfter: readonly LogRecord[];
}

interface Physical {
  /** 1–4. */
  readonly type: number;
  readonly payload: Uint8Array;
  readonly end: number;
}

/** Returns all whole records before the first bad byte, with the reason why it is bad. */
export async function readLog(bytes: Uint8Array): Promise<LogContents> {
  const first = await readRun(bytes, 0);
  const repeatedBytes = first.badAt === undefined ? 0 : await repeatedBytesOf(bytes, first.badAt);
  if (repeatedBytes > 0) return { ...first, repeatedBytes, goodAfter: false, recordsAfter: [] };
  const later: Run[] = [];
  for (let { badAt } = first; badAt !== undefined;) {
    const start = await startAfter(bytes, badAt);
    if (start === undefined) break;
    const run = await readRun(bytes, start);
    later.push(run);
    badAt = run.badAt;
  }
  const recordsAfter = later.flatMap(({ records }) => records);
  return { ...first, repeatedBytes, goodAfter: later.length > 0, recordsAfter };
}

/** Returns where the whole records end that begin at `from`. `bytes` begin with a block. */
export async function endOfRecords(bytes: Uint8Array, from: number): Promise<number> {
  return (await readRun(bytes, from)).badAt ?? bytes.length;
}

/** See `LogContents.repeatedBytes`. The checksum in a header tells the record from all others. */
async function repeatedBytesOf(bytes: Uint8Array, badAt: number): Promise<number> {
  const piece = (at: number, length: number): Uint8Array => bytes.subarray(at, at + length);
  const next = await startAfter(bytes, badAt);
  if (next !== undefined) {
    // No record fits into less than a header, so that was an attempt too. Each begins with the same padding.
    const paddingMax = badAt % LOG_BLOCK === 0 ? HEADER - 1 : 0;
    const header = piece(next - badAt < HEADER + paddingMax ? next : badAt, HEADER);
    for (let at: number | undefined = next; at !== undefined; at = await startAfter(bytes, at)) {
      if (!equalBytes(piece(at, HEADER), header)) return 0;
    }
    return HEADER;
  }
  // The later attempt is cut off or lies across a block. One of the two may be shorter than a header.
  let most = 0;
  for (let at = badAt + 1; at < bytes.length && most < HEADER; at++) {
    if (at % SLICE_BYTES === 0) await nextTurn();
    if (bytes[at] !== bytes[badAt]) continue;
    const length = Math.min(HEADER, at - badAt, bytes.length - at);
    // Zeros, or another byte that has overwritten the file, repeat too.
    const headerAt = at - badAt < HEADER ? at : badAt;
    const isFill = piece(headerAt, HEADER).every((byte) => byte === bytes[headerAt]);
    if (isFill || !opensAt(bytes, headerAt)) continue;
    if (equalBytes(piece(at, length), piece(badAt, length))) most = Math.max(most, length);
  }
  return most;
}

/** Returns whether the header at `at` has the type of a logical record's start. */
function opensAt(bytes: Uint8Array, at: number): boolean {
  const type = bytes[at + 6];
  return type === FULL || type === FIRST || type === 5 || type === 6;
}

async function readRun(bytes: Uint8Array, from: number): Promise<Run> {
  const records: LogRecord[] = [];
  let parts: Uint8Array[] = [];
  let started = from;
  let at = from;
  const bad = (badAt: number, badWhy: string): Run => {
    return { records, badAt, badWhy, badKind: badKindAt(bytes, at) };
  };
  for (;;) {
    if (LOG_BLOCK - (at % LOG_BLOCK) < HEADER) at += LOG_BLOCK - (at % LOG_BLOCK);
    if (at >= bytes.length) break;
    // No physical record crosses the end of a block, so `at` skips no multiple.
    if (at > from && at % SLICE_BYTES === 0) await nextTurn();
    const physical = physicalAt(bytes, at);
    if (typeof physical === "string") return bad(parts.length > 0 ? started : at, physical);
    const opens = physical.type <= FIRST;
    if (opens && parts.length > 0) return bad(started, "a record has no end");
    if (!opens && parts.length === 0) return bad(at, "a record has no start");
    if (opens) started = at;
    parts.push(physical.payload);
    if (physical.type === FULL || physical.type === LAST) {
      records.push({ offset: started, payload: joined(parts) });
      parts = [];
    }
    at = physical.end;
  }
  if (parts.length > 0) return bad(started, "a record has no end");
  return { records, badAt: undefined, badWhy: "", badKind: undefined };
}

/** Returns what has happened to the physical record at `at`. */
function badKindAt(bytes: Uint8Array, at: number): Run["badKind"] {
  if (at + HEADER > bytes.length) return "cut";
  const end = at + HEADER + lengthAt(bytes, at);
  if (end > bytes.length) return bytes[at + 6] === 0 ? "zeros" : "cut";
  // A sector that was written before this record came keeps what it had then.
  for (let from = at; from < end; from += SECTOR - (from % SECTOR)) {
    const piece = bytes.subarray(from, from + SECTOR - (from % SECTOR));
    if (piece.every((byte) => byte === 0)) return "zeros";
  }
  return "other";
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return (bytes[at + 4] as number) | ((bytes[at + 5] as number) << 8);
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
}

/** Returns the physical record at `at`, or why there is none. */
function physicalAt(bytes: Uint8Array, at: number): Physical | string {
  const blockLeft = LOG_BLOCK - (at % LOG_BLOCK);
  if (at + HEADER > bytes.length) return "a header is cut off";
  const type = bytes[at + 6] as number;
  const length = lengthAt(bytes, at);
  if (type === 0 || type > TYPE_MAX) return `unknown record type ${type}`;
  const header = type >= RECYCLABLE_FIRST ? HEADER_RECYCLABLE : HEADER;
  if (header + length > blockLeft) return "a record extends past the end of its block";
  const end = at + header + length;
  if (end > bytes.length) return "a record is cut off";
  const stored = new DataView(bytes.buffer, bytes.byteOffset + at, 4).getUint32(0, true);
  if (maskedCrc(crc32c(bytes, at + 6, end)) !== stored) return "a checksum does not match";
  return {
    type: type >= RECYCLABLE_FIRST ? type - 4 : type,
    payload: bytes.subarray(at + header, end),
    end,
  };
}

/**
 * Returns where the next logical record with a matching checksum starts after `offset`. MIDDLE
 * and LAST records do not count: they may belong to the torn record.
 */
async function startAfter(bytes: Uint8Array, offset: number): Promise<number | undefined> {
  for (let at = offset + 1; at + HEADER <= bytes.length; at++) {
    if (at % SLICE_BYTES === 0) await nextTurn();
    if (opensAt(bytes, at) && typeof physicalAt(bytes, at) !== "string") return at;
  }
  return undefined;
}

/** Returns a log with one record, which must fit into a block. */
export function logOf(payload: Uint8Array): Uint8Array {
  assert(HEADER + payload.length <= LOG_BLOCK, "the record fits into a block");
  const log = Buffer.concat([new Uint8Array(HEADER), payload]);
  log.writeUInt16LE(payload.length, 4);
  log[HEADER - 1] = FULL;
  log.writeUInt32LE(maskedCrc(crc32c(log, HEADER - 1, log.length)));
  return log;
}
