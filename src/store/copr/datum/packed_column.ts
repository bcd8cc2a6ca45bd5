/**
 * Columns as a kernel leaves them (assembly/store/columns_abi.ts): numbers in one array, texts in another. A
 * value is made when something asks for it. Hot path.
 */
import { type FieldType, fspOf, isStoredUnsigned, kindOf, timeKindOf } from "../field_type.js";
import { type Cells, type Column, cellDecoder, writeCell } from "./column.js";
import { DATUM, writeDatum } from "./datum.js";
import { fromHalves } from "./integer.js";
import { type Numbers, numbersOf } from "./numbers.js";
import { Time } from "./time.js";
import type { Value } from "./value.js";
import type { ByteWriter } from "./writer.js";
import type { TimeZone } from "./zone.js";

/** What a column holds: doubles, 64 bits in two halves, or cells. */
export type Packed = { readonly doubles: Float64Array } | { readonly halves: Uint32Array } | { readonly cells: Cells };

export class PackedColumn implements Column {
  private readonly read: (row: number) => Value;

  constructor(
    readonly type: FieldType,
    private readonly zone: TimeZone,
    private readonly packed: Packed,
    /** Not 0 where a row is NULL; undefined: no row is. */
    private readonly nulls: Uint8Array | undefined,
  ) {
    this.read = readerOf(packed, type, zone);
  }

  at(row: number): Value {
    return this.nulls !== undefined && this.nulls[row] !== 0 ? null : this.read(row);
  }

  gather(rows: readonly number[]): Value[] {
    const values: Value[] = [];
    for (const row of rows) values.push(this.at(row));
    return values;
  }

  numbers(rows: readonly number[]): Numbers | undefined {
    const { nulls, packed } = this;
    return "doubles" in packed ? numbersOf({ values: packed.doubles, nulls }, rows) : undefined;
  }

  cellsOf(rows: readonly number[]): Cells | undefined {
    if (!("cells" in this.packed) || this.nulls !== undefined) return undefined;
    const { cells } = this.packed;
    // Indexes ascend without repeats, so a full count selects every row.
    return 2 * rows.length === cells.ends.length ? cells : undefined;
  }

  writeDatum(out: ByteWriter, row: number): void {
    const isNull = this.nulls !== undefined && this.nulls[row] !== 0;
    if (isNull || !this.writeStored(out, row)) writeDatum(out, this.at(row), this.type, this.zone);
  }

  /** As `writeCell`, for a row that has a value. */
  private writeStored(out: ByteWriter, row: number): boolean {
    const { packed, type } = this;
    if ("cells" in packed) {
      const { bytes, ends } = packed.cells;
      return writeCell(out, type, bytes, row === 0 ? 0 : (ends[2 * row - 2] as number), ends[2 * row] as number);
    }
    if (!("halves" in packed) || kindOf(type) !== "time") return false;
    out.u8(DATUM.uint);
    out.u32Be(packed.halves[2 * row + 1] as number);
    out.u32Be(packed.halves[2 * row] as number);
    return true;
  }
}

/** Returns what makes the value of a row that has one. */
function readerOf(packed: Packed, type: FieldType, zone: TimeZone): (row: number) => Value {
  if ("doubles" in packed) return (row) => packed.doubles[row] as number;
  if ("cells" in packed) {
    const { bytes, ends } = packed.cells;
    const decode = cellDecoder(type, zone);
    return (row) => decode(bytes, row === 0 ? 0 : (ends[2 * row - 2] as number), ends[2 * row] as number);
  }
  const { halves } = packed;
  const low = (row: number): number => halves[2 * row] as number;
  const high = (row: number): number => halves[2 * row + 1] as number;
  if (kindOf(type) !== "time") {
    const isUnsigned = isStoredUnsigned(type);
    return (row) => fromHalves(low(row), isUnsigned ? high(row) : high(row) | 0);
  }
  const kind = timeKindOf(type);
  const fsp = kind === "date" ? 0 : fspOf(type);
  return (row) => {
    const core = high(row) * 2 ** 8 + (low(row) >>> 24);
    const time = new Time(core, low(row) & 0xff_ffff, kind, fsp);
    return kind === "timestamp" ? zone.fromUtc(time) : time;
  };
}
