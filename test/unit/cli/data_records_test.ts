/** The records that an import makes of what databases and spreadsheets write. */

import { deepStrictEqual } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { addImportFlags } from "../../../src/cli/data/import_flags.js";
import { KnownField } from "../../../src/cli/data/known_fields.js";
import { RecordMaker } from "../../../src/cli/data/record_maker.js";
import type { ValueChoice } from "../../../src/cli/data/record_values.js";
import type { ColumnChoice } from "../../../src/tools/import_export/index.js";
import { chunksOf, readFileAs } from "../../support/client/files.js";
import { ROOT } from "../../support/interop.js";

type Flags = Partial<ValueChoice>;

interface Imported {
  readonly records: Record<string, unknown>[];
  readonly notes: readonly string[];
  readonly refusal: string | undefined;
}

/** The collection has the key `id`, indexes on `indexed`, and the records `stored`. */
async function imported(
  content: string | Buffer,
  flags: Flags,
  stored: object[] = [],
  indexed: string[] = [],
): Promise<Imported> {
  const choice: ValueChoice = { view: "values", ...flags };
  const known = new KnownField(choice.view === "values");
  known.addIndexed("id");
  const maker = new RecordMaker(known, new Set(indexed.map((path) => known.addIndexed(path))), choice);
  for (const record of stored) known.learn(record);
  const found: Record<string, unknown>[] = [];
  const records: ColumnChoice["records"] = {
    key: ["id"],
    pairOf(json, table, notes) {
      found.push(maker.recordOf(json, table, notes) as Record<string, unknown>);
      return { key: utf8("key"), value: utf8("") };
    },
    end: (notes) => maker.end(notes),
  };
  const read = await readFileAs("-", chunksOf(Buffer.from(content), 1 << 16), { ...choice, records, rowAsJson: true });
  return { ...read, records: found };
}

const fixture = (name: string): Buffer => readFileSync(join(ROOT, "test/fixtures/imports", name));

const ROWS = [
  {
    id: 1n,
    name: 'Zoë, "Z"',
    seats: 3,
    price: 4.5,
    vip: true,
    seen: new Date("2026-03-01T14:05:00.123Z"),
    made: new Date("2026-07-01T14:05:00Z"),
  },
  { id: 2n, name: "'-'" },
  {
    id: 1234567890123456789n,
    name: "two\nlines\tC:\\new",
    seats: -1,
    price: 1200,
    vip: false,
    seen: new Date("0001-01-01T00:00:00Z"),
    made: new Date("1999-12-31T23:59:59Z"),
  },
];
const TYPES: Flags = { bigints: ["id"], numbers: ["seats", "price"], booleans: ["vip"], dates: ["seen", "made"] };
const UTC: Flags = { timeZone: "UTC" };
const OUTFILE: Flags = { ...UTC, escapes: true, columns: Object.keys(ROWS[0] as object) };

/** Each file, and the flags that it needs beside TYPES. */
const FILES: Readonly<Record<string, Flags>> = {
  "postgres.csv": UTC,
  "postgres_berlin.csv": UTC,
  "postgres_new_york.csv": UTC,
  "postgres.tsv": { ...UTC, escapes: true },
  "postgres.jsonl": UTC,
  "postgres_new_york.jsonl": UTC,
  "sqlite.csv": UTC,
  "sqlite.json": UTC,
  "mysql.tsv": { ...UTC, escapes: true, null: ["NULL"] },
  "mysql_outfile.tsv": OUTFILE,
  "mysql_outfile.csv": OUTFILE,
  "pandas.csv": UTC,
  "pandas_semicolons.csv": UTC,
  "pandas.json": { epoch: "ms" },
  "pandas_iso.jsonl": UTC,
  "mongoexport.csv": {},
  "mongoexport.jsonl": {},
  "mongoexport_canonical.json": {},
};

for (const [name, flags] of Object.entries(FILES)) {
  test(`${name} gives the same records, and a refusal names each flag that it needs`, async () => {
    const { records, refusal } = await imported(fixture(name), { ...TYPES, ...flags }, ROWS);
    assert.is(refusal, undefined);
    // The index of pandas and the id of MongoDB are further fields.
    const own = ({ "": _index, _id, ...record }: Record<string, unknown>) =>
      Object.fromEntries(Object.entries(record).filter(([, value]) => value !== null));
    if (/^pandas.*json/.test(name)) Object.assign(records[2] ?? {}, { seen: ROWS[2]?.seen });
    deepStrictEqual(records.map(own), ROWS);
    for (const flag of Object.keys(flags)) {
      const without = await imported(fixture(name), { ...TYPES, ...flags, [flag]: undefined }, ROWS);
      assert.match(`${without.refusal}`, `--${flag.replace("Z", "-z")}`);
    }
  });
}

test("MongoDB's wrappers are read at any depth, in both views and without a flag", async () => {
  const [at, of] = [new Date("1969-07-20T20:17:00Z"), "65a1b2c3d4e5f60718293a41"];
  const read = async (view: "json" | "values") =>
    (await imported(fixture("mongoexport_nested.jsonl"), { view, numberRows: "id" })).records[0];
  const rest = {
    id: 1,
    _id: "65a1b2c3d4e5f60718293a44",
    large: 1e20,
    pattern: { $regularExpression: { pattern: "^a", options: "i" } },
  };
  const token = "c//SZESzTGmQ6OfR38A11A==";
  deepStrictEqual(await read("json"), { ...rest, items: [{ of, at: at.toISOString() }], photo: "AQID", token });
  deepStrictEqual(await read("values"), {
    ...rest,
    items: [{ of, at }],
    photo: Buffer.of(1, 2, 3),
    token: Buffer.from(token, "base64"),
  });
});

test("the 20 digits that SQLite prints for a double are that double with --round", async () => {
  const { records } = await imported(fixture("sqlite_reals.json"), { numberRows: "id", round: true });
  deepStrictEqual(Object.values(records[0] ?? {}), [1, 4.1, 0.1, 19.99, 1e-7, 123456.789, 1 / 3, 1e100, 2.5e-30]);
});

/** A cell, and its value or its refusal. */
type Cell = readonly [cell: string, expected: unknown, flags?: Flags, separator?: string];

async function assertCells(types: Flags, cells: readonly Cell[]): Promise<void> {
  for (const [cell, expected, flags, separator = ","] of cells) {
    const { records, refusal } = await imported(`id${separator}x\n1${separator}"${cell}"\n`, { ...types, ...flags });
    if (expected instanceof RegExp) assert.match(`${refusal}`, expected);
    else deepStrictEqual(refusal ?? records[0]?.x, expected, cell);
  }
}

test("a number is read exactly, or refused", async () => {
  await assertCells({ numbers: ["x"] }, [
    ["+007.50", 7.5],
    ["1.200", 1.2],
    ["-.5E2", -50],
    ["0.10000000000000001", 0.1],
    ["1.2345678901234568e+18", 1.2345678901234568e18],
    ["9007199254740993.0", /would lose its digits as a number; name it in --bigints/, { round: true }],
    ["-1234567890123456800", -1234567890123456800],
    ["9007199254740993.0", 9007199254740993n, { view: "json" }],
    ["1e999", /"1e999" in "x" is too large/, { round: true }],
    ["1e-999", /would be rounded to 0; pass --round/],
    ["9.007199254740993e15", /would be rounded/],
    ["12345678901234567.99", /would be rounded/],
    ["70368744177664.09", /would be rounded to 70368744177664.1;/],
    ["10.000000000000000001", /would be rounded to 10;/],
    ["25.500000000000000007", /would be rounded to 25.5;/],
    // As %.17g and NumPy print them.
    ["70368744177664.094", 70368744177664.1],
    ["9.1999999999999993", 9.2],
    ["1.000000000000000056e-01", 0.1],
    ["0.33333333333333333333", /would be rounded/],
    ["0.33333333333333333333", 1 / 3, { round: true }],
    ["4,50", 4.5, {}, ";"],
    ["4.50", 4.5, {}, ";"],
    ["-1.234,50", -1234.5, {}, ";"],
    ["1\u00a0234,5", 1234.5, {}, ";"],
    ["1,200", /may mean 1200 or 1.2; pass --decimal-mark/, {}, ";"],
    ["1.200", /may mean 1.2 or 1200; pass --decimal-mark/, {}, ";"],
    ["4,50", /may mean 4.5; pass --decimal-mark/],
    ["1.200", 1200, { decimalMark: "comma" }],
    ["1,234,567.5", 1234567.5, { decimalMark: "point" }],
    ["4.5", /is not a number such as 7 or -4,5/, { decimalMark: "comma" }],
    ["1,23,4", /is not a number/, {}, ";"],
    ["NA", /is not a number .* --null/],
    ["NA", undefined, { null: ["NA"] }],
  ]);
  await assertCells({ bigints: ["x"] }, [
    ["5.0", 5n],
    ["5.5", /is not an integer/],
  ]);
  const json = (text: string, flags: Flags = {}) => imported(`{"id":1,"x":[{"y":${text}}]}`, flags);
  for (const flags of [{ view: "json" }, { bigints: ["x.y"] }] as const)
    deepStrictEqual((await json("9007199254740993.0", flags)).records, [{ id: 1, x: [{ y: 9007199254740993n }] }]);
  for (const text of ["12.999999999999999999", '{"$numberDecimal":"10.000000000000000001"}'])
    assert.match(`${(await json(text)).refusal}`, /would be rounded to 1[03]; pass --round/);
  deepStrictEqual((await json("4.50", { strings: ["x.y"] })).records, [{ id: 1, x: [{ y: "4.50" }] }]);
  deepStrictEqual((await json("1.234", { numbers: ["x.y"], decimalMark: "comma" })).records, [
    { id: 1, x: [{ y: 1.234 }] },
  ]);
  for (const view of ["json", "values"] as const) {
    assert.match(`${(await json("1e999", { view })).refusal}`, /^line 1: "1e999" in "x.y" is too large/);
    assert.match(`${(await json("0.12345678901234567891", { view })).refusal}`, /--round/);
  }
});

test("in the values view, only --bigints makes a bigint, so no integer misses an index by its type", async () => {
  const read = (digits: string, stored: unknown, flags: Flags = {}) =>
    imported(`{"id":2,"ns":${digits},"mass":5000000000000000000}`, flags, [{ id: 1, ns: stored }], ["ns"]);
  const digits = "1700000000000000000";
  deepStrictEqual((await read(digits, 17e17)).records, [{ id: 2, ns: 17e17, mass: 5e18 }]);
  assert.match(`${(await read("1700000000000000001", 17e17)).refusal}`, /lose its digits .* --bigints/);
  assert.match(`${(await read(digits, 17e17, { bigints: ["ns"] })).refusal}`, /is a number in the collection/);
  assert.match(`${(await read(digits, BigInt(digits))).refusal}`, /is a bigint in the collection.* --bigints/);
  deepStrictEqual((await read(digits, 1n, { bigints: ["ns"] })).records, [{ id: 2, ns: BigInt(digits), mass: 5e18 }]);
});

test("--null settles each value of JSON whose refusal names it", async () => {
  for (const [json, text, flags] of [
    ['{"$numberDouble":"NaN"}', "NaN", {}],
    ['{"$numberDecimal":"-Infinity"}', "-Infinity", {}],
    ['{"$date":"0000-00-00"}', "0000-00-00", {}],
    ["-1", "-1", { booleans: ["x"] }],
  ] as const) {
    const content = `{"id":1,"x":${json}}`;
    assert.match(`${(await imported(content, flags)).refusal}`, /--null/);
    deepStrictEqual((await imported(content, { ...flags, null: [text] })).records, [{ id: 1, x: null }]);
  }
});

test('--null "" keeps both NULL and empty cells as text', async () => {
  const read = (...args: string[]) => {
    const flags = addImportFlags(new Command())
      .parse(["--row-as-json", ...args], { from: "user" })
      .opts<ColumnChoice>();
    return readFileAs("a.csv", chunksOf(Buffer.from("key,a,b\nk,NULL,\n"), 1 << 16), flags);
  };
  assert.match(`${(await read()).refusal}`, 'otherwise --null ""');
  const { pairs } = await read("--null", "");
  assert.equal(
    pairs.map(({ value }) => utf8Decode(value)),
    ['{"key":"k","a":"NULL","b":""}'],
  );
});

test("a CSV cell whose backslashes may all be MySQL's escapes needs a flag", async () => {
  await assertCells({}, [
    ...["C:\\\\new", "two\\\nlines", "a\\0", "line\\"].map(
      (cell): Cell => [cell, /--escapes, and otherwise --no-escapes/],
    ),
    ["C:\\\\new", "C:\\new", { escapes: true }],
    ["C:\\\\new", "C:\\\\new", { escapes: false }],
    ...["C:\\new\\01", "\\\\server\\share"].map((cell): Cell => [cell, cell]),
  ]);
});

test("a date is read as it is meant, or refused", async () => {
  const [time, berlin] = [new Date("2026-03-01T14:05:00Z"), { timeZone: "Europe/Berlin" }];
  await assertCells({ dates: ["x"] }, [
    ...[
      "T14:05:00+0000",
      " 15:05+01",
      " 09:05:00 -0500",
      " 14:05:00 UTC",
      " 15:05:00 +0100 CET",
      "t14:05:00.0004z",
    ].map((rest): Cell => [`2026-03-01${rest}`, time]),
    ["0001-01-01 00:00:00+00", new Date("0001-01-01T00:00:00Z")],
    ["0099-12-31", new Date("0099-12-31T00:00:00Z")],
    ["+010000-01-01T00:00:00.000Z", new Date("+010000-01-01T00:00:00.000Z")],
    ["2026/3/1 15:05", time, berlin],
    ["2026-03-01 14:05Z", time, berlin],
    ["2026-03-01", new Date("2026-02-28T23:00:00Z"), berlin],
    ["2026-03-01 14:05Z", time.toISOString(), { view: "json" }],
    ["01.03.2026 15:05", time, { ...berlin, dateOrder: "dmy" }],
    ["3/1/2026 2:05 PM", time, { ...UTC, dateOrder: "mdy" }],
    ["3/1/2026 12:05 AM", new Date("2026-03-01T00:05:00Z"), { ...UTC, dateOrder: "mdy" }],
    ["1772373900.000", time, { epoch: "s" }],
    ["1772373900000000001", time, { epoch: "ns" }],
    ["1772373900000000001", /beyond the range of a Date/, { epoch: "s" }],
    ["01/03/2026", /--date-order/],
    ["01/03/26", /is not a date/, { dateOrder: "dmy" }],
    ["2026-03-29 02:30", /is skipped or repeated when the clocks change/, berlin],
    ["2026-10-25 02:30", /is skipped or repeated when the clocks change/, berlin],
    ["2026-02-30", /is not a valid date/],
    ["0000-00-00 00:00:00", /is not a valid date; pass --null/, UTC],
  ]);
});

test("another spelling of a known field is that field", async () => {
  const stored = [{ id: "a", Email: "stray", createdAt: "x", address: { zipCode: "1" }, counts: { apple: 1 } }];
  const read = (content: string) => imported(content, {}, stored, ["email", "address.city"]);
  const { notes, records } = await read("ID,Email,created_at,address.City,address.Zip Code\nb,b@x,y,Oslo,2\n");
  deepStrictEqual(records, [{ id: "b", email: "b@x", createdAt: "y", address: { city: "Oslo", zipCode: "2" } }]);
  assert.ok(notes.includes('"Email" is imported as the field "email"'));
  deepStrictEqual((await read('{"Id":"b","E-Mail":"b@x","Address":{"CITY":"Oslo"},"counts":{"Apple":2}}')).records, [
    { id: "b", email: "b@x", address: { city: "Oslo" }, counts: { Apple: 2 } },
  ]);
  deepStrictEqual((await read("id,_id,email,Email\nb,c,,d\n")).records, [{ id: "b", _id: "c", Email: "d" }]);
  assert.match(`${(await read("id,EMAIL,Email\nb,c,d\n")).refusal}`, /two spellings of the field "email"/);
  assert.match((await read("id,mail\nb,b@x\n")).notes.join(), /no row has the field "email"/);
  assert.equal((await read("id,createdAt\nb,y\n")).notes, []);
});

test("a field keeps the type that it has in the collection", async () => {
  const stored = [{ id: "a" }, { id: "b", seats: 3, cents: 5n, at: new Date(0), note: "x", sizes: [1] }];
  const read = (content: string, flags: Flags = {}) =>
    imported(content, flags, stored, ["seats", "at", "sizes", "rank"]);
  for (const [content, expected, flags] of [
    ["id,seats\nc,3\n", /"seats" is a number in the collection, but would be a string here; add it to --numbers/],
    ["id,cents\nc,3\n", /omit it from --numbers, and add it to --bigints/, { numbers: ["cents"] }],
    ["id,sizes\nc,3\n", /"sizes" is an object, an array or bytes/],
    ['{"id":"c","seats":"3"}', /add it to --numbers/],
    ['{"id":"c","sizes":["3"]}', /add it to --numbers/],
    ['{"id":7}', /add it to --strings/],
    ['{"id":"c","at":"2026-03-01"}', /add it to --dates/],
    ['{"id":"c","since":"2026-03-01"}', /no object has the member "sinse", which --dates names/, { dates: ["sinse"] }],
  ] as const)
    assert.match(`${(await read(content, flags)).refusal}`, expected);
  const { records } = await read('{"id":7,"seats":"3","note":1}\n{"id":"d","Since":"1970-01-01"}', {
    strings: ["id"],
    numbers: ["seats"],
    dates: ["since"],
  });
  deepStrictEqual(records, [
    { id: "7", seats: 3, note: 1 },
    { id: "d", Since: new Date(0) },
  ]);
  assert.match((await read("id,rank\nc,3\n")).notes.join(), /the indexed field "rank" is imported as strings/);
});

test("rows without a key are numbered, and neither a title nor a row is taken for their header", async () => {
  const read = (content: string, flags: Flags = {}) => imported(content, { numberRows: "id", ...flags });
  const rows = [
    { id: 1, a: "x", b: "y" },
    { id: 2, a: "x", b: "y" },
  ];
  for (const content of ["a;b\nx;y\n;\n\na;b\nx;y\n", '[{"a":"x","b":"y"},{"a":"x","b":"y"}]'])
    deepStrictEqual((await read(content, { strings: ["a"] })).records, rows);
  deepStrictEqual((await read("a\nvalue\n", { firstNumber: 7, strings: ["a"] })).records, [{ id: 7, a: "value" }]);
  for (const title of ["Visits", "Visits;", "Visits\nof March"]) {
    const content = `${title}\n\na;b\nx;y\nx;y\n`;
    assert.match(`${(await read(content)).refusal}`, /^line 1: .* a title or a row; .* --strings/);
    deepStrictEqual((await read(content, { strings: ["a"] })).records, rows);
  }
  assert.match(`${(await read("x|y\nx|y\n")).refusal}`, /^line 1: .* a title or a row; .* --columns/);
  deepStrictEqual((await read("x|y\nx|y\n", { columns: ["a", "b"] })).records, rows);
  assert.match(`${(await read("a,b\n", { numbers: ["c"] })).refusal}`, /no column "c", which --numbers names/);
  assert.match(`${(await read("ID,b\n1,2\n", { numbers: ["b"] })).refusal}`, /already has "ID"/);
  assert.match(`${(await imported("a,b\n1,2\n", {})).refusal}`, /no column "id", .* --number-rows/);
});

test.run();
