/** The values of a column as statistics see them: a batch of datums in one buffer. Hot path. */
import { collatorOf } from "../collation/index.js";
import type { Column } from "../datum/column.js";
import { DATUM, readBytes } from "../datum/datum.js";
import { ByteWriter } from "../datum/writer.js";
import { type FieldType, kindOf } from "../field_type.js";

/** Bytes of the datum of a number. */
const NUMBER_BYTES = 9;

/** Byte strings, one after the other. */
export class Strings {
  readonly bytes: Uint8Array;
  private readonly ends: Uint32Array;

  /** `write` appends the string with a number. */
  constructor(
    readonly count: number,
    write: (out: ByteWriter, i: number) => void,
  ) {
    const out = new ByteWriter(count * NUMBER_BYTES);
    this.ends = new Uint32Array(count + 1);
    for (let i = 0; i < count; i++) {
      write(out, i);
      this.ends[i + 1] = out.length;
    }
    this.bytes = out.finish();
  }

  start(i: number): number {
    return this.ends[i] as number;
  }

  end(i: number): number {
    return this.ends[i + 1] as number;
  }

  /** Returns a view of a string. */
  at(i: number): Uint8Array {
    return this.bytes.subarray(this.start(i), this.end(i));
  }
}

export function datumsOf(column: Column, rows: readonly number[]): Strings {
  return new Strings(rows.length, (out, i) => column.writeDatum(out, rows[i] as number));
}

export const isNullAt = (datums: Strings, i: number): boolean => datums.bytes[datums.start(i)] === DATUM.null;

/** Text counts by its sort key, so that equal texts are one value; NULL and other values by their datum. */
export function hashedForms(datums: Strings, type: FieldType): Strings {
  if (kindOf(type) !== "string") return datums;
  const collator = collatorOf(type.collate);
  return new Strings(datums.count, (out, i) => {
    if (isNullAt(datums, i)) out.u8(DATUM.null);
    else out.put(collator.key(readBytes(datums.bytes, datums.start(i))));
  });
}
