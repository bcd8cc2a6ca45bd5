/**
 * Reads the columns of a scan by kernel, a batch at once. Scans say where each column lies; a batch in
 * which some row has another form, or is damaged, goes the way of single rows. Hot path.
 */
import {
  alignUp,
  COLUMN_BYTES,
  COLUMN_DATA,
  COLUMN_DATA_END,
  COLUMN_FORM,
  COLUMN_FOUND,
  COLUMN_FOUND_NOTHING,
  COLUMN_FOUND_NULL,
  COLUMN_FOUND_WIDE,
  COLUMN_HAS_NOTHING,
  COLUMN_ID,
  COLUMN_IS_BITS,
  COLUMN_IS_BYTES,
  COLUMN_IS_REAL,
  COLUMN_IS_SIGNED,
  COLUMN_IS_UNSIGNED,
  COLUMN_SLOTS,
  COLUMN_SOURCE,
  COLUMN_STATES,
  columnsDecode,
  type Kernels,
} from "../../../base/kernel/index.js";
import { type Column, UnreadColumn } from "../datum/column.js";
import { type Packed, PackedColumn } from "../datum/packed_column.js";
import type { Value } from "../datum/value.js";
import type { TimeZone } from "../datum/zone.js";
import { type FieldType, isStoredUnsigned, kindOf } from "../field_type.js";
import { allRows, type Batch } from "./batch.js";
import type { PairSource, RowDecoder } from "./source.js";

/** Where a column lies. */
export interface DecodedColumn {
  readonly type: FieldType;
  /** One of COLUMN_FROM_, and its id. */
  readonly source: number;
  readonly id: number;
  /** The value in rows that are older than the column; undefined: the complete path finds it. */
  readonly missing?: Value | undefined;
}

/** Fewer rows are read faster one by one. */
const ROWS_MIN = 16;
/** After so many batches in a row with other forms, further ones will have them, too. */
const REFUSALS_MAX = 3;

/** Returns the form in which the kernel reads a type (COLUMN_IS_). */
export function formOf(type: FieldType): number {
  switch (kindOf(type)) {
    case "int":
      return isStoredUnsigned(type) ? COLUMN_IS_UNSIGNED : COLUMN_IS_SIGNED;
    case "enum":
    case undefined:
      return COLUMN_IS_UNSIGNED;
    case "duration":
      return COLUMN_IS_SIGNED;
    case "real":
      return COLUMN_IS_REAL;
    case "time":
      return COLUMN_IS_BITS;
    default:
      return COLUMN_IS_BYTES;
  }
}

/** The rows of a batch. */
export interface DecodedRows {
  readonly columns: readonly Column[];
  readonly count: number;
}

/** Returns a batch of decoded rows. */
export function batchOf({ columns, count }: DecodedRows, { isDrained }: PairSource): Batch {
  return { columns, rows: allRows(count), state: isDrained ? "drained" : "more" };
}

export class ColumnDecoder implements RowDecoder {
  private decoded: DecodedRows | undefined;
  private refusals = 0;

  private readonly columns: readonly DecodedColumn[];

  /** `places`: where each column of `types` lies; undefined: nobody reads it. */
  constructor(
    private readonly types: readonly FieldType[],
    private readonly places: readonly (DecodedColumn | undefined)[],
    private readonly zone: TimeZone,
  ) {
    this.columns = places.filter((column) => column !== undefined);
  }

  /** Returns the rows that were decoded since the last call. */
  take(): DecodedRows | undefined {
    const { decoded } = this;
    this.decoded = undefined;
    return decoded;
  }

  decode(kernels: Kernels, rows: number, count: number): boolean {
    if (count < ROWS_MIN || this.refusals >= REFUSALS_MAX) return false;
    const { scratch } = kernels.arena;
    const mark = scratch.next;
    const columns = this.decodeAt(kernels, rows, count);
    scratch.trim(mark);
    this.refusals = columns === undefined ? this.refusals + 1 : 0;
    if (columns === undefined) return false;
    let next = 0;
    const all = this.places.map((place, i) =>
      place === undefined ? new UnreadColumn(this.types[i] as FieldType) : (columns[next++] as Column),
    );
    this.decoded = { columns: all, count };
    return true;
  }

  private decodeAt(kernels: Kernels, rows: number, count: number): Column[] | undefined {
    const { arena } = kernels;
    const { columns } = this;
    const table = arena.scratch.reserve(columns.length * COLUMN_BYTES);
    const out = alignUp(arena.scratch.next, 8);
    if (table === 0 || out > arena.scratch.end) return undefined;
    columns.forEach(({ id, source, type }, i) => {
      const at = table + i * COLUMN_BYTES;
      arena.u32[(at + COLUMN_SOURCE) >>> 2] = source;
      arena.u32[(at + COLUMN_ID) >>> 2] = id;
      arena.u32[(at + COLUMN_FORM) >>> 2] = formOf(type);
    });
    const { end } = arena.scratch;
    if (columnsDecode(kernels, rows, count, table, columns.length, out, end) !== count) {
      return undefined;
    }
    const copy = arena.u8.slice(out, arena.outEnd);
    const result: Column[] = [];
    for (const [i, column] of columns.entries()) {
      const fields = (table + i * COLUMN_BYTES) >>> 2;
      const packed = this.packedOf(column, arena.u32.subarray(fields), { copy, out, count });
      if (packed === undefined) return undefined;
      result.push(packed);
    }
    return result;
  }

  /** Returns a column over the copy of the kernel's output. */
  private packedOf(
    { missing, type }: DecodedColumn,
    fields: Uint32Array,
    { copy, count, out }: { copy: Uint8Array; out: number; count: number },
  ): Column | undefined {
    const at = (field: number): number => (fields[field >>> 2] as number) - out;
    const found = fields[COLUMN_FOUND >>> 2] as number;
    const { buffer } = copy;
    const states = copy.subarray(at(COLUMN_STATES), at(COLUMN_STATES) + count);
    const hasNulls = (found & (COLUMN_FOUND_NULL | COLUMN_FOUND_NOTHING)) !== 0;
    const form = formOf(type);
    let packed: Packed;
    if (form === COLUMN_IS_BYTES) {
      const bytes = copy.subarray(at(COLUMN_DATA), at(COLUMN_DATA_END));
      packed = { cells: { bytes, ends: new Uint32Array(buffer, at(COLUMN_SLOTS), 2 * count) } };
    } else if ((found & COLUMN_FOUND_WIDE) !== 0) {
      packed = { halves: new Uint32Array(buffer, at(COLUMN_SLOTS), 2 * count) };
    } else packed = { doubles: new Float64Array(buffer, at(COLUMN_SLOTS), count) };
    if ((found & COLUMN_FOUND_NOTHING) !== 0 && missing !== null) {
      if (typeof missing !== "number" || !("doubles" in packed)) return undefined;
      fillMissing(packed.doubles, states, missing);
    }
    return new PackedColumn(type, this.zone, packed, hasNulls ? states : undefined);
  }
}

/** Gives the rows that have nothing a value. */
function fillMissing(doubles: Float64Array, states: Uint8Array, value: number): void {
  for (let row = 0; row < states.length; row++) {
    if (states[row] !== COLUMN_HAS_NOTHING) continue;
    doubles[row] = value;
    states[row] = 0;
  }
}
