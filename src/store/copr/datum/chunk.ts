/**
 * Results in columns, as TiDB keeps them in memory: counts, a bitmap, offsets where sizes vary, data.
 * Source: tidb pkg/util/chunk/codec.go.
 */
import { utf8 } from "../../../base/index.js";
import { type FieldType, kindOf, TYPE } from "../field_type.js";
import type { Cells, Column } from "./column.js";
import { declaredTime } from "./datum.js";
import { DECIMAL_CHUNK_BYTES, type Decimal, writeDecimalChunk } from "./decimal.js";
import { type Int, writeI64Le, writeIntBe } from "./integer.js";
import type { Numbers } from "./numbers.js";
import { type Time, writeTimeChunk } from "./time.js";
import type { Value } from "./value.js";
import type { ByteWriter } from "./writer.js";

/** Returns the bytes of each value; undefined = they vary. */
function fixedSize(type: FieldType): number | undefined {
  switch (kindOf(type)) {
    case "int":
      return type.tp === TYPE.bit ? undefined : 8;
    case "real":
      return type.tp === TYPE.float ? 4 : 8;
    case "time":
    case "duration":
      return 8;
    case "decimal":
      return DECIMAL_CHUNK_BYTES;
    default:
      return undefined;
  }
}

function writeFixed(out: ByteWriter, value: Exclude<Value, null>, type: FieldType): void {
  switch (kindOf(type)) {
    case "real":
      if (type.tp === TYPE.float) out.f32(value as number);
      else out.f64(value as number);
      return;
    case "time":
      out.with(8, (view, at) => writeTimeChunk(view, at, declaredTime(value as Time, type)));
      return;
    case "decimal":
      out.with(DECIMAL_CHUNK_BYTES, (view, at) => writeDecimalChunk(view, at, value as Decimal));
      return;
    default:
      out.i64(value as Int);
  }
}

/** Returns the big-endian bytes of a bit string. */
export function bitBytes(value: Int, { flen }: FieldType): Uint8Array {
  const all = new Uint8Array(8);
  writeIntBe(all, 0, value, false);
  const size = flen > 0 ? Math.min(8, Math.ceil(flen / 8)) : 8;
  return all.subarray(8 - size);
}

function writeVarying(out: ByteWriter, value: Exclude<Value, null>, type: FieldType): void {
  if (type.tp === TYPE.enum) {
    out.i64(value as Int);
    out.put(enumName(value as Int, type));
  } else if (type.tp === TYPE.bit) out.put(bitBytes(value as Int, type));
  else out.put(value as Uint8Array);
}

/** Returns the name of an enum's element; 0 and unknown numbers have an empty one. */
export function enumName(value: Int, { elems }: FieldType): Uint8Array {
  return utf8(elems[Number(value) - 1] ?? "");
}

/** Appends the values of `rows`. */
export function writeChunkColumn(out: ByteWriter, column: Column, rows: readonly number[]): void {
  const { type } = column;
  if (fixedSize(type) === 8) {
    const numbers = column.numbers?.(rows);
    if (numbers !== undefined) {
      writeNumbers(out, numbers, kindOf(type) === "real");
      return;
    }
  }
  const cells = kindOf(type) === "string" ? column.cellsOf?.(rows) : undefined;
  if (cells !== undefined) {
    writeCells(out, cells, rows.length);
    return;
  }
  const values = column.gather(rows);
  out.u32(values.length);
  let nulls = 0;
  for (const value of values) if (value === null) nulls++;
  out.u32(nulls);
  if (nulls > 0) writeBitmap(out, values);
  const size = fixedSize(type);
  if (size !== undefined) {
    for (const value of values) {
      if (value === null) out.skip(size);
      else writeFixed(out, value, type);
    }
    return;
  }
  const offsetsAt = out.skip((values.length + 1) * 8);
  const dataAt = out.length;
  const offsets = new BigInt64Array(values.length + 1);
  values.forEach((value, i) => {
    if (value !== null) writeVarying(out, value, type);
    offsets[i + 1] = BigInt(out.length - dataAt);
  });
  out.patch(offsetsAt, new Uint8Array(offsets.buffer));
}

/** Appends a column of doubles, or of integers. */
function writeNumbers(out: ByteWriter, { nulls, values }: Numbers, areReal: boolean): void {
  const { length } = values;
  let nullCount = 0;
  if (nulls !== undefined) for (const isNull of nulls) if (isNull !== 0) nullCount++;
  out.u32(length);
  out.u32(nullCount);
  if (nulls !== undefined && nullCount > 0) {
    const bitmap = new Uint8Array(Math.ceil(length / 8));
    for (let i = 0; i < length; i++) {
      if (nulls[i] === 0) bitmap[i >> 3] = (bitmap[i >> 3] as number) | (1 << (i & 7));
    }
    out.put(bitmap);
  }
  out.with(length * 8, (view, at) => {
    for (let i = 0; i < length; i++) {
      const value = nulls !== undefined && nulls[i] !== 0 ? 0 : (values[i] as number);
      if (areReal) view.setFloat64(at + i * 8, value, true);
      else writeI64Le(view, at + i * 8, value);
    }
  });
}

/** Appends a column of texts that lie one after the other; none is NULL. */
function writeCells(out: ByteWriter, { bytes, ends }: Cells, rows: number): void {
  out.u32(rows);
  out.u32(0);
  const offsets = new Uint32Array(2 * (rows + 1));
  offsets.set(ends, 2);
  out.put(new Uint8Array(offsets.buffer));
  out.put(bytes);
}

/** One bit a value, set when it is not NULL, lowest first. */
function writeBitmap(out: ByteWriter, values: readonly Value[]): void {
  for (let from = 0; from < values.length; from += 8) {
    let bits = 0;
    for (let i = from; i < Math.min(from + 8, values.length); i++) {
      if (values[i] !== null) bits |= 1 << (i - from);
    }
    out.u8(bits);
  }
}
