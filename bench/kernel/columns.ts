/**
 * columns: rows of four columns (three integers, a text of 20 bytes) become columns, 16 to 1,024 rows a
 * call; one integer, or all and the handle. All series process the same rows in linear memory; ns a row.
 */
import { utf8 } from "../../src/base/index.js";
import {
  COLUMN_BYTES,
  COLUMN_FROM_ROW,
  COLUMN_FROM_ROW_KEY,
  COLUMN_IS_BYTES,
  COLUMN_IS_SIGNED,
  columnsDecode,
} from "../../src/base/kernel/index.js";
import { keyFromRaw } from "../../src/format/codec/index.js";
import { rowKey } from "../../test/support/copr/plans.js";
import { newRow } from "../../test/support/copr/rows.js";
import { placeRows, type StoredPair } from "../../test/support/scan_rows.js";
import { type BenchContext, measureSync, type Report, type SyncCase } from "../harness.js";
import { bothSides } from "./support.js";

const MEMORY_BYTES = 16 << 20;
const SIZES = [16, 256, 1024];
const SPECS = {
  "one integer": [[COLUMN_FROM_ROW, 3, COLUMN_IS_SIGNED]],
  "all columns": [
    [COLUMN_FROM_ROW, 1, COLUMN_IS_SIGNED],
    [COLUMN_FROM_ROW, 2, COLUMN_IS_SIGNED],
    [COLUMN_FROM_ROW, 3, COLUMN_IS_SIGNED],
    [COLUMN_FROM_ROW, 4, COLUMN_IS_BYTES],
    [COLUMN_FROM_ROW_KEY, 0, COLUMN_IS_SIGNED],
  ],
} as const;

function rowAt(i: number): StoredPair {
  const value = newRow([
    [1, Uint8Array.of(i & 127)],
    [2, Uint8Array.of(i & 255, i & 15)],
    [3, Uint8Array.of(i & 255, i >> 8, 1, 0)],
    [4, utf8(`a text of 20 bytes ${i % 10}`)],
  ]);
  return { key: keyFromRaw(rowKey(i)), value };
}

function* cases(): Generator<SyncCase> {
  const loaded = bothSides(MEMORY_BYTES);
  for (const [columns, specs] of Object.entries(SPECS)) {
    for (const rows of SIZES) {
      const pairs = Array.from({ length: rows }, (_, i) => rowAt(i));
      for (const kernels of loaded) {
        const { arena } = kernels;
        for (const region of [arena.input, arena.output, arena.scratch]) region.reset();
        const table = placeRows(arena, pairs);
        const places = arena.scratch.reserve(specs.length * COLUMN_BYTES);
        specs.forEach((spec, i) => {
          arena.u32.set(spec, (places + i * COLUMN_BYTES) >>> 2);
        });
        const { end, start } = arena.output;
        yield {
          name: "columns",
          params: { columns, rows },
          series: kernels.impl,
          items: rows,
          call: () => void columnsDecode(kernels, table, rows, places, specs.length, start, end),
          result: () => arena.u8.slice(start, arena.outEnd),
        };
      }
    }
  }
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  return measureSync(context, cases());
}
