/**
 * Columns of a batch: what executors pass on, what expressions read and responses are made of. A column
 * from storage keeps the bytes of its rows and decodes a value when something asks for it: a filter on
 * two of fifty columns decodes two. Hot path.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import { corrupted } from "../errors.js";
import { type FieldType, isStoredUnsigned, isUnsigned, kindOf } from "../field_type.js";
import { DATUM as DATUM_FLAG, datumEnd, readDatum, storedTime, writeDatum } from "./datum.js";
import { decimalBytes, readDecimal } from "./decimal.js";
import { type Int, readIntLe } from "./integer.js";
import type { Numbers } from "./numbers.js";
import { readReal } from "./real.js";
import type { Value } from "./value.js";
import type { ByteWriter } from "./writer.js";
import type { TimeZone } from "./zone.js";

/** Texts one after the other: where each ends. */
export interface Cells {
  readonly bytes: Uint8Array;
  /** Pairs of u32: the lower half is the end. */
  readonly ends: Uint32Array;
}

export interface Column {
  readonly type: FieldType;
  /** Returns the value of a row. */
  at(row: number): Value;
  /** Returns the values of some rows, in their order. */
  gather(rows: readonly number[]): Value[];
  /** Returns the numbers of some rows; absent or undefined: the column has none of that kind. */
  numbers?(rows: readonly number[]): Numbers | undefined;
  /** Returns the bytes of these rows, if the column holds those and no others, and none is NULL. */
  cellsOf?(rows: readonly number[]): Cells | undefined;
  /** Appends the value of a row as a datum. */
  writeDatum(out: ByteWriter, row: number): void;
}

/** A column that nobody reads; executors may pass it on. */
export class UnreadColumn implements Column {
  constructor(readonly type: FieldType) {}

  at(): Value {
    return null;
  }

  gather(rows: readonly number[]): Value[] {
    return rows.map(() => null);
  }

  writeDatum(out: ByteWriter): void {
    out.u8(DATUM_FLAG.null);
  }
}

/** A column of values that were computed. */
export class ValueColumn implements Column {
  constructor(
    readonly type: FieldType,
    readonly values: readonly Value[],
    private readonly zone: TimeZone,
  ) {}

  at(row: number): Value {
    return this.values[row] as Value;
  }

  gather(rows: readonly number[]): Value[] {
    return rows.map((row) => this.values[row] as Value);
  }

  numbers(rows: readonly number[]): Numbers | undefined {
    const kind = kindOf(this.type);
    if (kind !== "int" && kind !== "real" && kind !== "duration") return undefined;
    const values = new Float64Array(rows.length);
    let nulls: Uint8Array | undefined;
    for (let i = 0; i < rows.length; i++) {
      const value = this.values[rows[i] as number];
      if (typeof value === "number") values[i] = value;
      else if (value !== null) return undefined;
      else {
        nulls ??= new Uint8Array(rows.length);
        nulls[i] = 1;
      }
    }
    return { values, nulls };
  }

  writeDatum(out: ByteWriter, row: number): void {
    writeDatum(out, this.at(row), this.type, this.zone);
  }
}

/** How a row's value is held; a cell begins at `starts`, where it is 0 or more. */
const NULL = -1;
/** A datum, which begins at `ends`. */
const DATUM = -2;
/** A value, in `values`. */
const VALUE = -3;

export class StoredColumn implements Column {
  private readonly sources: Uint8Array[] = [];
  private readonly starts: number[] = [];
  private readonly ends: number[] = [];
  /** Decoded values; undefined = not asked for yet. */
  private readonly values: (Value | undefined)[] = [];
  private readonly decode: (bytes: Uint8Array, start: number, end: number) => Value;

  constructor(
    readonly type: FieldType,
    private readonly zone: TimeZone,
  ) {
    this.decode = cellDecoder(type, zone);
  }

  get length(): number {
    return this.starts.length;
  }

  pushNull(): void {
    this.push(EMPTY_BYTES, NULL, 0, null);
  }

  /** Appends the value that `[start, end)` of a row in the new format holds. */
  pushCell(row: Uint8Array, start: number, end: number): void {
    this.push(row, start, end, undefined);
  }

  /** Appends the datum that begins at `at`. */
  pushDatum(bytes: Uint8Array, at: number): void {
    this.push(bytes, DATUM, at, undefined);
  }

  pushValue(value: Value): void {
    if (value === null) this.pushNull();
    else this.push(EMPTY_BYTES, VALUE, 0, value);
  }

  at(row: number): Value {
    const known = this.values[row];
    if (known !== undefined) return known;
    const source = this.sources[row] as Uint8Array;
    const start = this.starts[row] as number;
    const end = this.ends[row] as number;
    const value = start === DATUM ? readDatum(source, end, this.type, this.zone) : this.decode(source, start, end);
    this.values[row] = value;
    return value;
  }

  gather(rows: readonly number[]): Value[] {
    const values: Value[] = [];
    for (const row of rows) values.push(this.at(row));
    return values;
  }

  writeDatum(out: ByteWriter, row: number): void {
    const source = this.sources[row] as Uint8Array;
    const [start, end] = [this.starts[row] as number, this.ends[row] as number];
    if (start === DATUM) out.put(source.subarray(end, datumEnd(source, end)));
    else if (start < 0 || !writeCell(out, this.type, source, start, end)) {
      writeDatum(out, this.at(row), this.type, this.zone);
    }
  }

  private push(source: Uint8Array, start: number, end: number, value: Value | undefined): void {
    this.sources.push(source);
    this.starts.push(start);
    this.ends.push(end);
    this.values.push(value);
  }
}

/** Returns the decoder of the values of a type in rows of the new format. */
export function cellDecoder(type: FieldType, zone: TimeZone): (bytes: Uint8Array, start: number, end: number) => Value {
  const unsigned = isStoredUnsigned(type);
  switch (kindOf(type)) {
    case "int":
      return (bytes, start, end) => readIntLe(bytes, start, end - start, unsigned);
    case "enum":
    case undefined:
      return (bytes, start, end) => readIntLe(bytes, start, end - start, true);
    case "real":
      return readReal;
    case "decimal":
      return (bytes, start) => readDecimal(bytes, start).value;
    case "time":
      return (bytes, start, end) => storedTime(readIntLe(bytes, start, end - start, true), type, zone);
    case "duration":
      return (bytes, start, end) => Number(readIntLe(bytes, start, end - start, false));
    case "string":
    case "json":
    case "vector":
      return (bytes, start, end) => bytes.subarray(start, end);
  }
}

/**
 * Appends a cell as a datum without making its value, where that would cost much or lose something: a
 * timestamp of the hour that clocks repeat has no way back from local time. Returns whether it did.
 */
export function writeCell(out: ByteWriter, type: FieldType, bytes: Uint8Array, start: number, end: number): boolean {
  const kind = kindOf(type);
  if (kind === "time") {
    out.u8(DATUM_FLAG.uint);
    out.i64Be(readIntLe(bytes, start, end - start, true), false);
    return true;
  }
  if (kind !== "decimal") return false;
  if (end - start !== 2 + decimalBytes(bytes[start] ?? 0, bytes[start + 1] ?? 0)) return false;
  out.u8(DATUM_FLAG.decimal);
  out.putRange(bytes, start, end);
  return true;
}

/** Returns the handle of a row as a column of `type` holds it. */
export function handleValue(handle: Int, type: FieldType): Int {
  if (!isUnsigned(type) || handle >= 0) return handle;
  const value = BigInt(handle) + (1n << 64n);
  if (value < 0n) throw corrupted("a handle has more than 64 bits");
  return value;
}
