/**
 * Datums: a flag byte and a value. Keys, old rows, default values and results in rows are made of them.
 * Source: tikv tidb_query_datatype/src/codec/datum.rs, tidb pkg/util/codec.
 */

import { EXACT_VARINT_BYTES, varintEnd, varintNumber, varintU64 } from "../../../base/index.js";
import { decodeBytesAt, encodeBytes } from "../../../format/codec/index.js";
import { corrupted } from "../errors.js";
import { type FieldType, fspOf, isStoredUnsigned, kindOf, TYPE, timeKindOf } from "../field_type.js";
import { type Decimal, decimalBytes, encodeDecimal, readDecimal } from "./decimal.js";
import { asBits, type Int, intOf, multiply, readIntBe, subtract } from "./integer.js";
import { encodeReal, readReal } from "./real.js";
import { packTime, type Time, unpackTime } from "./time.js";
import type { Value } from "./value.js";
import type { ByteWriter } from "./writer.js";
import type { TimeZone } from "./zone.js";

export const DATUM = {
  null: 0x00,
  bytes: 0x01,
  compactBytes: 0x02,
  int: 0x03,
  uint: 0x04,
  float: 0x05,
  decimal: 0x06,
  duration: 0x07,
  varint: 0x08,
  varuint: 0x09,
  json: 0x0a,
  vector: 0x14,
} as const;

/** A number and the offset after it. */
interface At {
  readonly value: Int;
  readonly end: number;
}

function varuintAt(bytes: Uint8Array, at: number): At {
  const end = varintEnd(bytes, at);
  if (end === 0) throw corrupted("a datum is truncated, or a number in it is too long");
  const isExact = end - at <= EXACT_VARINT_BYTES;
  return { value: isExact ? varintNumber(bytes, at, end) : intOf(varintU64(bytes, at, end)), end };
}

function varintAt(bytes: Uint8Array, at: number): At {
  const { value, end } = varuintAt(bytes, at);
  if (typeof value === "number") {
    const half = Math.floor(value / 2);
    return { value: value % 2 === 0 ? half : -half - 1, end };
  }
  return { value: intOf((value >> 1n) ^ -(value & 1n)), end };
}

/** Returns where the value of compact bytes lies. */
function compactAt(bytes: Uint8Array, at: number): { readonly from: number; readonly end: number } {
  const { value, end: from } = varintAt(bytes, at);
  const end = from + Number(value);
  if (value < 0 || end > bytes.length) throw corrupted("a string in a datum is truncated");
  return { from, end };
}

/** Returns the size of a JSON document that begins at `at` with its type byte. */
function jsonEnd(bytes: Uint8Array, at: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const type = bytes[at];
  switch (type) {
    case 0x01:
    case 0x03:
      return at + 1 + view.getUint32(at + 5, true);
    case 0x04:
      return at + 2;
    case 0x0c:
    case 0x0d: {
      const { value, end } = varuintAt(bytes, at + (type === 0x0d ? 2 : 1));
      return end + Number(value);
    }
    case 0x11:
      return at + 13;
    default:
      return at + 9;
  }
}

/** Returns the offset after the datum at `at`. Throws when the bytes are damaged. */
export function datumEnd(bytes: Uint8Array, at: number): number {
  try {
    const end = endOf(bytes, at);
    if (end <= bytes.length) return end;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  throw corrupted("a datum is cut");
}

function endOf(bytes: Uint8Array, at: number): number {
  const flag = bytes[at];
  switch (flag) {
    case DATUM.null:
      return at + 1;
    case DATUM.bytes:
      return decodeBytesAt(bytes, at + 1).end;
    case DATUM.compactBytes:
      return compactAt(bytes, at + 1).end;
    case DATUM.int:
    case DATUM.uint:
    case DATUM.float:
    case DATUM.duration:
      return at + 9;
    case DATUM.decimal:
      return at + 3 + decimalBytes(bytes[at + 1] ?? 0, bytes[at + 2] ?? 0);
    case DATUM.varint:
    case DATUM.varuint:
      return varuintAt(bytes, at + 1).end;
    case DATUM.json:
      return jsonEnd(bytes, at + 1);
    case DATUM.vector: {
      const view = new DataView(bytes.buffer, bytes.byteOffset + at, 5);
      return at + 5 + 4 * view.getUint32(1, true);
    }
    default:
      throw corrupted(`a datum has the flag ${flag}`);
  }
}

/** Reads a number of any form. */
export function readInt(bytes: Uint8Array, at: number): Int {
  switch (bytes[at]) {
    case DATUM.int:
    case DATUM.duration:
      return readIntBe(bytes, at + 1, true);
    case DATUM.uint:
      return readIntBe(bytes, at + 1, false);
    case DATUM.varint:
      return varintAt(bytes, at + 1).value;
    case DATUM.varuint:
      return varuintAt(bytes, at + 1).value;
    default:
      throw corrupted(`a datum with the flag ${bytes[at]} is not a number`);
  }
}

/** Reads bytes of either form; a view where the datum holds them as they are. */
export function readBytes(bytes: Uint8Array, at: number): Uint8Array {
  if (bytes[at] === DATUM.bytes) return decodeBytesAt(bytes, at + 1).value;
  if (bytes[at] !== DATUM.compactBytes) {
    throw corrupted(`a datum with the flag ${bytes[at]} is not a string`);
  }
  const { from, end } = compactAt(bytes, at + 1);
  return bytes.subarray(from, end);
}

/** Reads the datum at `at` as a value of `type`. */
export function readDatum(bytes: Uint8Array, at: number, type: FieldType, zone: TimeZone): Value {
  const flag = bytes[at];
  if (flag === DATUM.null) return null;
  switch (kindOf(type)) {
    case "int":
      return asBits(readInt(bytes, at), isStoredUnsigned(type));
    case "enum":
    case undefined:
      return asBits(readInt(bytes, at), true);
    case "real":
      if (flag !== DATUM.float) throw corrupted(`a datum with the flag ${flag} is not a number`);
      return readReal(bytes, at + 1);
    case "decimal":
      if (flag !== DATUM.decimal) throw corrupted(`a datum with the flag ${flag} is not a decimal`);
      return readDecimal(bytes, at + 1).value;
    case "string":
      return readBytes(bytes, at);
    case "time":
      return storedTime(asBits(readInt(bytes, at), true), type, zone);
    case "duration":
      return Number(readInt(bytes, at));
    case "json":
    case "vector":
      return bytes.subarray(at + 1, datumEnd(bytes, at));
  }
}

/** Returns the datetime of a packed number; a timestamp is stored in UTC. */
export function storedTime(packed: Int, type: FieldType, zone: TimeZone): Time {
  const kind = timeKindOf(type);
  const time = unpackTime(packed, kind, kind === "date" ? 0 : fspOf(type));
  return kind === "timestamp" ? zone.fromUtc(time) : time;
}

/**
 * Returns a datetime as the kind that its column declares. IF and its kin yield timestamps and datetimes
 * in one column, and TiDB goes by the column when it decides whether a value is in UTC.
 */
export function declaredTime(time: Time, type: FieldType): Time {
  const kind = timeKindOf(type);
  return kind === time.kind || kind === "date" || time.kind === "date" ? time : time.as(kind);
}

/** Writes a value of `type` as a datum. `comparable`: the form of keys, where bytes sort. */
export function writeDatum(out: ByteWriter, value: Value, type: FieldType, zone: TimeZone, comparable = false): void {
  if (value === null) {
    out.u8(DATUM.null);
    return;
  }
  switch (kindOf(type)) {
    case "int": {
      // A YEAR has the flag "unsigned", but TiDB writes it, and looks it up in statistics, with a sign.
      const unsigned = isStoredUnsigned(type) && type.tp !== TYPE.year;
      out.u8(unsigned ? DATUM.uint : DATUM.int);
      out.i64Be(value as Int, !unsigned);
      return;
    }
    case "enum":
    case undefined:
      out.u8(DATUM.uint);
      out.i64Be(value as Int, false);
      return;
    case "real":
      out.u8(DATUM.float);
      out.put(encodeReal(value as number));
      return;
    case "decimal":
      out.u8(DATUM.decimal);
      out.put(encodeDecimal(value as Decimal));
      return;
    case "string":
      if (comparable) {
        out.u8(DATUM.bytes);
        out.put(encodeBytes(value as Uint8Array));
      } else writeCompactBytes(out, value as Uint8Array);
      return;
    case "time": {
      const time = declaredTime(value as Time, type);
      out.u8(DATUM.uint);
      out.i64Be(packTime(time.kind === "timestamp" ? (zone.toUtc(time) ?? time) : time), false);
      return;
    }
    case "duration":
      out.u8(DATUM.duration);
      out.i64Be(value as number, true);
      return;
    case "json":
      out.u8(DATUM.json);
      out.put(value as Uint8Array);
      return;
    case "vector":
      out.u8(DATUM.vector);
      out.put(value as Uint8Array);
  }
}

/** Writes a signed integer as a datum of varying length. */
export function writeVarint(out: ByteWriter, value: Int): void {
  out.u8(DATUM.varint);
  out.varuint(value < 0 ? subtract(multiply(value, -2), 1) : multiply(value, 2));
}

export function writeCompactBytes(out: ByteWriter, bytes: Uint8Array): void {
  out.u8(DATUM.compactBytes);
  out.varuint(bytes.length * 2);
  out.put(bytes);
}
