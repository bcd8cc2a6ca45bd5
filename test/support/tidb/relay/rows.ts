/** Reads the rows of a response in either encoding, as TiDB does. Source: tidb pkg/util/chunk/codec.go. */

import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { datumEnd, readDatum } from "../../../../src/store/copr/datum/datum.js";
import { DECIMAL_CHUNK_BYTES, Decimal } from "../../../../src/store/copr/datum/decimal.js";
import { intOf, readIntLe } from "../../../../src/store/copr/datum/integer.js";
import { Time, timeOfBits } from "../../../../src/store/copr/datum/time.js";
import type { Value } from "../../../../src/store/copr/datum/value.js";
import type { TimeZone } from "../../../../src/store/copr/datum/zone.js";
import { type FieldType, isUnsigned, kindOf, TYPE } from "../../../../src/store/copr/field_type.js";

export type Row = Value[];

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

export function rowsOf(
  { chunks, encodeType }: tipb.SelectResponse,
  types: readonly FieldType[],
  zone: TimeZone,
): Row[] {
  return chunks.flatMap(({ rowsData }) =>
    encodeType === tipb.EncodeType.TypeChunk ? chunkRows(bufferOf(rowsData), types) : datumRows(rowsData, types, zone),
  );
}

function datumRows(bytes: Uint8Array, types: readonly FieldType[], zone: TimeZone): Row[] {
  const rows: Row[] = [];
  for (let at = 0; at < bytes.length;) {
    const row: Row = [];
    for (const type of types) {
      const value = readDatum(bytes, at, type, zone);
      // A datum holds a FLOAT as a double, which TiDB narrows.
      row.push(type.tp === TYPE.float && value !== null ? Math.fround(value as number) : value);
      at = datumEnd(bytes, at);
    }
    rows.push(row);
  }
  return rows;
}

/** Returns the bytes of each value of a column; undefined = they vary. */
function widthOf(type: FieldType): number | undefined {
  if (type.tp === TYPE.float) return 4;
  if (type.tp === TYPE.decimal) return DECIMAL_CHUNK_BYTES;
  const isWord = ["int", "real", "time", "duration"].includes(kindOf(type) ?? "");
  return isWord && type.tp !== TYPE.bit ? 8 : undefined;
}

function chunkRows(bytes: Buffer, types: readonly FieldType[]): Row[] {
  const rows: Row[] = [];
  let at = 0;
  for (const type of types) {
    const count = bytes.readUInt32LE(at);
    const bitmap = bytes.readUInt32LE(at + 4) > 0 ? at + 8 : undefined;
    const offsets = at + 8 + (bitmap === undefined ? 0 : Math.ceil(count / 8));
    const width = widthOf(type);
    const startOf = (row: number): number =>
      width === undefined ? offsets + 8 * (count + 1) + bytes.readUInt32LE(offsets + 8 * row) : offsets + width * row;
    for (let row = 0; row < count; row++) {
      const isNull = bitmap !== undefined && ((bytes[bitmap + (row >> 3)] as number) & (1 << (row & 7))) === 0;
      rows[row] ??= [];
      rows[row]?.push(isNull ? null : cellOf(bytes.subarray(startOf(row), startOf(row + 1)), type));
    }
    at = startOf(count);
  }
  if (at !== bytes.length) throw new Error(`a chunk of ${bytes.length} bytes ends at ${at}`);
  return rows;
}

function cellOf(cell: Buffer, type: FieldType): Value {
  if (type.tp === TYPE.bit) return intOf(BigInt(`0x0${cell.toString("hex")}`));
  switch (kindOf(type)) {
    case "int":
    case "enum":
    case "duration":
      return readIntLe(cell, 0, 8, isUnsigned(type));
    case "real":
      return type.tp === TYPE.float ? cell.readFloatLE() : cell.readDoubleLE();
    case "time":
      return timeOfBits(cell.readBigUInt64LE());
    case "decimal":
      return decimalOf(cell);
    default:
      return cell;
  }
}

/** Reads MyDecimal: the digits before and after the point, the sign, and words of nine digits. */
function decimalOf(cell: Buffer): Decimal {
  const [intWords, fracWords] = [0, 1].map((at) => Math.ceil(cell.readUInt8(at) / 9)) as [number, number];
  let digits = 0n;
  for (let word = 0; word < intWords + fracWords; word++) {
    digits = digits * 1_000_000_000n + BigInt(cell.readUInt32LE(4 + 4 * word));
  }
  return new Decimal(intOf(cell[3] === 0 ? digits : -digits), 9 * fracWords);
}

/** Returns a text that only equal values have. The scale of a decimal does not count. */
export function textOf(value: Value): string {
  if (value instanceof Uint8Array) return `x${bufferOf(value).toString("hex")}`;
  if (value instanceof Time) return `t${value.core}.${value.micro}`;
  if (!(value instanceof Decimal)) return String(value);
  const text = new Decimal(value.unscaled, value.frac).toString();
  return text.includes(".") ? text.replace(/\.?0+$/, "") : text;
}
