/** columns kernel: all builds against the twin, on rows, keys and index entries of every form. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, fromHex, toHex } from "../../src/base/index.js";
import {
  COLUMN_BYTES,
  COLUMN_DATA,
  COLUMN_DATA_END,
  COLUMN_FOUND,
  COLUMN_FOUND_NULL,
  COLUMN_FROM_INDEX_HANDLE,
  COLUMN_FROM_INDEX_KEY,
  COLUMN_FROM_ROW,
  COLUMN_FROM_ROW_KEY,
  COLUMN_IS_BYTES,
  COLUMN_IS_SIGNED,
  COLUMN_IS_UNSIGNED,
  COLUMN_SLOTS,
  COLUMN_STATES,
  CORRUPT,
  MVCC_ROW_BYTES,
  MVCC_ROW_KEY_PTR,
  MVCC_ROW_VALUE_PTR,
  OUT_FULL,
} from "../../src/base/kernel/index.js";
import { keyFromRaw, keyToRaw } from "../../src/format/codec/index.js";
import { encodeI64 } from "../support/copr/i64.js";
import { newRow, type RowCells } from "../support/copr/rows.js";
import { agree, assertUntouched, forAll } from "./support.js";

interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Source, id and form. */
type ColumnSpec = readonly [source: number, id: number, form: number];

const PREFIX = fromHex("74800000000000002d5f");

/** Cells of every length that numbers have, and of others. */
const cellArbitrary = fc
  .constantFrom(0, 1, 1, 2, 3, 4, 4, 8, 8, 8, 40)
  .chain((length) => fc.uint8Array({ minLength: length, maxLength: length }));

interface RowSpec {
  readonly cells: RowCells;
  readonly isBig: boolean;
}

const columnCell: fc.Arbitrary<[number, Uint8Array | null]> = fc.tuple(
  fc.integer({ min: 1, max: 6 }),
  fc.option(cellArbitrary),
);

const rowArbitrary: fc.Arbitrary<RowSpec> = fc.record({
  cells: fc.uniqueArray(columnCell, { selector: ([id]) => id }),
  isBig: fc.boolean(),
});

const rowOf = ({ cells, isBig }: RowSpec): Uint8Array => newRow(cells, isBig);

const rowKeyOf = (handle: bigint): Uint8Array => keyFromRaw(concatBytes(PREFIX, fromHex("72"), encodeI64(handle)));

/** Datums: NULL, or 8 bytes after a flag; the last flags are of other forms. */
const datumArbitrary = fc
  .tuple(fc.constantFrom(0, 3, 3, 3, 4, 4, 5, 7, 1, 6), fc.uint8Array({ minLength: 8, maxLength: 8 }))
  .map(([flag, bytes]) => (flag === 0 ? Uint8Array.of(0) : concatBytes(Uint8Array.of(flag), bytes)));

const indexKeyOf = (datums: readonly Uint8Array[]): Uint8Array =>
  keyFromRaw(concatBytes(PREFIX, fromHex("69"), encodeI64(1n), ...datums));

const plainEntryArbitrary: fc.Arbitrary<Entry> = fc.oneof(
  fc
    .tuple(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), rowArbitrary)
    .map(([handle, row]) => ({ key: rowKeyOf(handle), value: rowOf(row) })),
  fc
    .tuple(fc.array(datumArbitrary, { maxLength: 4 }), fc.uint8Array({ maxLength: 11 }))
    .map(([datums, value]) => ({ key: indexKeyOf(datums), value })),
);

const inKeyspace = ({ key, value }: Entry): Entry => ({
  key: keyFromRaw(concatBytes(fromHex("78000102"), keyToRaw(key))),
  value,
});

const entryArbitrary = fc.oneof(plainEntryArbitrary, plainEntryArbitrary.map(inKeyspace));

/** Cuts an entry, or changes a byte. */
const damagedArbitrary: fc.Arbitrary<Entry> = fc
  .tuple(entryArbitrary, fc.nat(60), fc.nat(255), fc.boolean())
  .map(([{ key, value }, at, byte, cuts]) => {
    if (cuts) return { key: key.slice(0, at), value: value.slice(0, at) };
    const changed = Uint8Array.from(value);
    if (at < changed.length) changed[at] = byte;
    return { key, value: changed };
  });

const columnArbitrary: fc.Arbitrary<ColumnSpec> = fc.tuple(
  fc.nat(COLUMN_FROM_INDEX_HANDLE),
  fc.nat(6),
  fc.nat(COLUMN_IS_BYTES),
);

interface Decoded {
  readonly code: number;
  readonly columns: readonly {
    readonly found: number;
    readonly slots: string;
    readonly states: string;
    readonly bytes: string;
  }[];
}

/** Decodes on all builds, with `room` bytes for the output. */
function decode(entries: readonly Entry[], specs: readonly ColumnSpec[], room = 4096): Decoded {
  return agree((functions, arena) => {
    const { input, output, scratch, u8, u32 } = arena;
    const rows = scratch.reserve(entries.length * MVCC_ROW_BYTES + 8);
    const place = (bytes: Uint8Array, row: number): void => {
      const at = input.reserve(bytes.length, 1);
      u8.set(bytes, at);
      u32[row >>> 2] = at;
      u32[(row >>> 2) + 1] = bytes.length;
    };
    entries.forEach(({ key, value }, i) => {
      place(key, rows + i * MVCC_ROW_BYTES + MVCC_ROW_KEY_PTR);
      place(value, rows + i * MVCC_ROW_BYTES + MVCC_ROW_VALUE_PTR);
    });
    const columns = scratch.reserve(specs.length * COLUMN_BYTES + 8);
    specs.forEach((spec, i) => {
      u32.set(spec, (columns + i * COLUMN_BYTES) >>> 2);
    });
    const out = output.start + 3;
    const code = functions.columnsDecode(rows, entries.length, columns, specs.length, out, out + room);
    assertUntouched(arena, out + room);
    if (code < 0) return { code, item: arena.errItem, columns: [] };
    return {
      code,
      end: arena.outEnd - out,
      columns: specs.map((_, i) => {
        const at = (field: number): number => u32[(columns + i * COLUMN_BYTES + field) >>> 2] as number;
        const hex = (from: number, end: number): string => toHex(u8.subarray(from, end));
        return {
          found: at(COLUMN_FOUND),
          slots: hex(at(COLUMN_SLOTS), at(COLUMN_SLOTS) + 8 * entries.length),
          states: hex(at(COLUMN_STATES), at(COLUMN_STATES) + entries.length),
          bytes: hex(at(COLUMN_DATA), at(COLUMN_DATA_END)),
        };
      }),
    };
  }) as Decoded;
}

test("all builds agree on entries of every form, damaged ones and too little room", async () => {
  const specs = fc.array(columnArbitrary, { maxLength: 4 });
  let decoded = 0;
  const check = (entries: readonly Entry[], columns: readonly ColumnSpec[], room: number): void => {
    if (entries.length > 0 && decode(entries, columns, room).code > 0) decoded++;
  };
  const room = fc.constantFrom(0, 40, 100, 300, 4096);
  await forAll(fc.tuple(fc.array(entryArbitrary, { maxLength: 6 }), specs, room), (all) => check(...all));
  await forAll(fc.tuple(fc.array(damagedArbitrary, { maxLength: 2 }), specs, room), (all) => check(...all));
  assert.ok(decoded > 30, `${decoded} inputs were decoded`);
});

test("all builds agree on rows of one table", async () => {
  const rows = fc.array(rowArbitrary, { minLength: 1, maxLength: 20 });
  await forAll(fc.tuple(rows, fc.integer({ min: 1, max: 6 })), ([all, id]) => {
    const entries = all.map((row, i) => ({ key: rowKeyOf(BigInt(i)), value: rowOf(row) }));
    decode(entries, [
      [COLUMN_FROM_ROW, id, COLUMN_IS_BYTES],
      [COLUMN_FROM_ROW_KEY, 0, COLUMN_IS_SIGNED],
    ]);
    for (const form of [0, 1, 2, 3]) decode(entries, [[COLUMN_FROM_ROW, id, form]]);
  });
});

const f64 = (value: number): string => {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleLE(value);
  return bytes.toString("hex");
};

test("numbers are doubles while all are safe, NULL and missing columns are told apart", () => {
  const cells = [Uint8Array.of(0xff), null, undefined, fromHex("2c01")];
  const entries = cells.map((cell, i) => ({
    key: rowKeyOf(BigInt(-i)),
    value: rowOf({ cells: cell === undefined ? [] : [[3, cell]], isBig: i === 3 }),
  }));
  const { code, columns } = decode(entries, [
    [COLUMN_FROM_ROW, 3, COLUMN_IS_SIGNED],
    [COLUMN_FROM_ROW, 3, COLUMN_IS_UNSIGNED],
    [COLUMN_FROM_ROW_KEY, 0, COLUMN_IS_SIGNED],
    [COLUMN_FROM_ROW, 3, COLUMN_IS_BYTES],
  ]);
  assert.is(code, 4);
  assert.equal(
    columns.map(({ slots }) => slots),
    [
      [-1, 0, 0, 300].map(f64).join(""),
      [255, 0, 0, 300].map(f64).join(""),
      [0, -1, -2, -3].map(f64).join(""),
      ["01", "01", "01", "03"].map((end) => end.padEnd(16, "0")).join(""),
    ],
  );
  assert.equal(
    columns.map(({ states, found, bytes }) => `${states} ${found} ${bytes}`),
    ["00010200 3 ", "00010200 3 ", "00000000 0 ", "00010200 3 ff2c01"],
  );
});

test("an integer that no double holds makes its column wide", () => {
  const edge = 2n ** 53n;
  for (const [value, isWide] of [
    [edge - 1n, false],
    [edge, true],
    [1n - edge, false],
    [-edge, true],
  ] as const) {
    const spec = [COLUMN_FROM_ROW_KEY, 0, COLUMN_IS_SIGNED] as const;
    const { columns } = decode([{ key: rowKeyOf(value), value: rowOf({ cells: [], isBig: false }) }], [spec]);
    const cell = Buffer.alloc(8);
    cell.writeBigInt64LE(value);
    assert.is(columns[0]?.slots, isWide ? cell.toString("hex") : f64(Number(value)));
    assert.is(columns[0]?.found, isWide ? 4 : 0);
  }
});

test("index entries: columns, NULLs, the handle in the key or in the value", () => {
  const int = (value: bigint): Uint8Array => concatBytes(Uint8Array.of(3), encodeI64(value));
  const entries = [
    { key: indexKeyOf([int(-5n), int(7n)]), value: fromHex("30") },
    { key: indexKeyOf([Uint8Array.of(0), int(8n)]), value: fromHex("30") },
    { key: indexKeyOf([int(6n)]), value: fromHex("0000000000000009") },
  ];
  const { columns } = decode(entries, [
    [COLUMN_FROM_INDEX_KEY, 0, COLUMN_IS_SIGNED],
    [COLUMN_FROM_INDEX_HANDLE, 1, COLUMN_IS_SIGNED],
  ]);
  assert.is(columns[0]?.slots, [-5, 0, 6].map(f64).join(""));
  assert.is(columns[0]?.found, COLUMN_FOUND_NULL);
  assert.is(columns[1]?.slots, [7, 8, 9].map(f64).join(""));
});

test("a keyspace before the keys changes no column", async () => {
  const specs = fc.array(columnArbitrary, { minLength: 1, maxLength: 2 });
  await forAll(fc.tuple(plainEntryArbitrary, specs), ([entry, columns]) => {
    assert.equal(decode([inKeyspace(entry)], columns), decode([entry], columns));
  });
});

test("other forms and too little room are reported", () => {
  const spec = [COLUMN_FROM_ROW, 1, COLUMN_IS_SIGNED] as const;
  const good = {
    key: rowKeyOf(1n),
    value: rowOf({ cells: [[1, Uint8Array.of(5)]], isBig: false }),
  };
  const old = { key: rowKeyOf(2n), value: fromHex("08020802") };
  assert.is(decode([good, old], [spec]).code, CORRUPT);
  assert.is(decode([good, good], [spec], 20).code, OUT_FULL);
});

test.run();
