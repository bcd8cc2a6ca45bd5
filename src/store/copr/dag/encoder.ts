/** The rows of a response: as datums, row by row, or as columns. */
import { tipb } from "../../../format/pb/tipb/index.js";
import { writeChunkColumn } from "../datum/chunk.js";
import type { Column } from "../datum/column.js";
import { ByteWriter } from "../datum/writer.js";
import { PlanError } from "../errors.js";
import type { Batch } from "../executors/batch.js";
import { type FieldType, kindOf } from "../field_type.js";

export class ResultEncoder {
  /** What was asked for, or rows when a column has a type that only rows can carry. */
  readonly encodeType: number;
  readonly chunks: { readonly rowsData: Uint8Array }[] = [];
  /** Size of the result so far. */
  bytes = 0;

  constructor(
    wanted: number,
    types: readonly FieldType[],
    private readonly offsets: readonly number[],
  ) {
    for (const offset of offsets) {
      if (types[offset] !== undefined) continue;
      const text = `schema has ${types.length} columns, access index ${offset}`;
      throw new PlanError(`Invalid output offset (${text})`);
    }
    const isColumnar = offsets.every((offset) => kindOf(types[offset] as FieldType) !== undefined);
    const { TypeChunk, TypeDefault } = tipb.EncodeType;
    this.encodeType = wanted === TypeChunk && isColumnar ? TypeChunk : TypeDefault;
  }

  /** Appends the live rows of a batch. */
  add({ columns, rows }: Pick<Batch, "columns" | "rows">): void {
    if (rows.length === 0) return;
    const out = new ByteWriter();
    const chosen = this.offsets.map((offset) => columns[offset] as Column);
    if (this.encodeType === tipb.EncodeType.TypeChunk) {
      for (const column of chosen) writeChunkColumn(out, column, rows);
    } else {
      for (const row of rows) for (const column of chosen) column.writeDatum(out, row);
    }
    this.addChunk(out.finish());
  }

  /** Appends rows that are encoded already. */
  addChunk(rowsData: Uint8Array): void {
    this.bytes += rowsData.length;
    this.chunks.push({ rowsData });
  }
}
