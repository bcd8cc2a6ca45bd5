/** The weights of characters in a collation, unpacked the first time that somebody compares by them. */
import { brotliDecompressSync } from "node:zlib";
import { assert } from "../../../base/index.js";
import { WEIGHTS } from "./weights.js";

export type TableName = keyof typeof WEIGHTS;

export interface WeightTable {
  /** Code points that the table covers, from 0 on. */
  readonly size: number;
  /** Where the weights of each code point begin; one entry more than code points. */
  readonly starts: Uint32Array;
  readonly weights: Uint8Array;
}

const unpacked = new Map<TableName, WeightTable>();

export function tableOf(name: TableName): WeightTable {
  const known = unpacked.get(name);
  if (known !== undefined) return known;
  const table = unpack(Buffer.from(WEIGHTS[name], "base64"));
  unpacked.set(name, table);
  return table;
}

/**
 * Packed are: the count, a length for each code point, and differences of 16-bit weights. Each place of
 * an entry differs from the same place in the last entry that had one.
 */
function unpack(packed: Buffer): WeightTable {
  const bytes = brotliDecompressSync(packed);
  const size = bytes.readUInt32LE(0);
  const starts = new Uint32Array(size + 1);
  for (let i = 0; i < size; i++) starts[i + 1] = (starts[i] as number) + (bytes[4 + i] as number);
  const weights = new Uint8Array(starts[size] as number);
  const last: number[] = [];
  let next = 4 + size;
  for (let i = 0; i < size; i++) {
    const [start, end] = [starts[i] as number, starts[i + 1] as number];
    for (let at = start, place = 0; at < end; at += 2, place++) {
      const weight = ((last[place] ?? 0) + bytes.readUInt16BE(next)) & 0xffff;
      last[place] = weight;
      next += 2;
      if (at + 1 < end) {
        weights[at] = weight >> 8;
        weights[at + 1] = weight;
      } else weights[at] = weight;
    }
  }
  assert(next === bytes.length, "a weight table is read to its end");
  return { size, starts, weights };
}
