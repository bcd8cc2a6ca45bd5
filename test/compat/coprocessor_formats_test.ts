/** The formats of rows, keys, values and results against bytes that TiDB's packages have written (coprocessor.tsv). */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex, utf8 } from "../../src/base/index.js";
import { collatorOf } from "../../src/store/copr/collation/index.js";
import { writeChunkColumn } from "../../src/store/copr/datum/chunk.js";
import { StoredColumn, ValueColumn } from "../../src/store/copr/datum/column.js";
import { datumEnd, readDatum, writeDatum } from "../../src/store/copr/datum/datum.js";
import { encodeDecimal, parseDecimal, readDecimal, writeDecimalChunk } from "../../src/store/copr/datum/decimal.js";
import { RowReader } from "../../src/store/copr/datum/row.js";
import { checkRowKey, handleOf, tableIdOf } from "../../src/store/copr/datum/table_key.js";
import { packTime, type Time, timeBits, timeOfBits, unpackTime } from "../../src/store/copr/datum/time.js";
import { ByteWriter } from "../../src/store/copr/datum/writer.js";
import { TimeZone } from "../../src/store/copr/datum/zone.js";
import { IndexScan } from "../../src/store/copr/executors/index_scan.js";
import { type FieldType, fspOf, TYPE, timeKindOf } from "../../src/store/copr/field_type.js";
import { decodeJson, encodeJson } from "../../src/store/copr/json/binary.js";
import type { JsonNode } from "../../src/store/copr/json/node.js";
import { jsonText, parseJson } from "../../src/store/copr/json/text.js";
import { COLLATIONS, printValue } from "../support/copr/expressions.js";
import { arraySource } from "../support/copr/plans.js";
import { sqlType, sqlValue, type TypedValue, typedValue, typedValues } from "../support/copr/sql_values.js";

const { utc } = TimeZone;
const FILE = new URL("../../../../test/compat/coprocessor.tsv", import.meta.url);
const ROWS = readFileSync(FILE, "utf8")
  .trim()
  .split("\n")
  .map((line) => line.split("\t") as [kind: string, input: string, expected: string, source: string]);

/** Runs a test for each row of a kind. */
function each(kind: string, run: (input: string, expected: string) => void): void {
  for (const [own, input, expected] of ROWS) {
    if (own === kind) test(`${kind} ${input}`, () => run(input, expected));
  }
}

const printed = ({ type, value }: TypedValue): string =>
  [TYPE.vector, TYPE.set, TYPE.enum].includes(type.tp as 225) ? String(value) : printValue(value, type);

/** Bounds of ranges are no values. */
const isBound = (text: string): boolean => /^m(in-not-null|ax-value)$/.test(text);

for (const kind of ["datum.key", "datum.value"]) {
  each(kind, (input, expected) => {
    const bytes = fromHex(expected);
    if (isBound(input)) return;
    // Zero has one form.
    const given = typedValue(input.replace("double -0", "double 0"));
    assert.is(datumEnd(bytes, 0), bytes.length);
    assert.is(printed({ ...given, value: readDatum(bytes, 0, given.type, utc) }), printed(given));
    // The store writes the form of keys, decimals with their own precision, and text as in values.
    const isText = given.type.tp === TYPE.blob;
    if ((kind === "datum.value" && !isText) || given.type.tp === TYPE.decimal) return;
    const out = new ByteWriter();
    writeDatum(out, given.value, given.type, utc, kind === "datum.key");
    assert.is(toHex(out.finish()), expected);
  });
}

each("decimal.bin", (input, expected) => {
  const [, text = "", precision, frac] = /^(\S+) as decimal\((\d+),(\d+)\)/.exec(input) ?? [];
  const { value } = parseDecimal(text);
  assert.is(toHex(encodeDecimal(value, Number(precision), Number(frac))), expected);
  assert.is(Number(readDecimal(fromHex(expected), 0).value), Number(text));
});

each("decimal.chunk", (input, expected) => {
  const out = new DataView(new ArrayBuffer(40));
  writeDecimalChunk(out, 0, parseDecimal(input.replace(/:.*/, "")).value);
  assert.is(toHex(new Uint8Array(out.buffer)), expected);
});

/** Reads `datetime 2024-02-29 12:34:56 fsp 0`. */
function timeOf(input: string): { readonly time: Time; readonly type: FieldType } {
  const [, word = "", text = "", fsp = ""] = /^(\w+) (.*) fsp (\d)/.exec(input) ?? [];
  const type = { ...sqlType(word), decimal: Number(fsp) };
  return { type, time: (sqlValue(type, text) as Time).as(timeKindOf(type), Number(fsp)) };
}

each("time.packed", (input, expected) => {
  const { time, type } = timeOf(input);
  const packed = packTime(time);
  assert.is(String(packed), expected.replace(/ = .*/, ""));
  assert.equal(unpackTime(packed, time.kind, fspOf(type)), time);
});

each("time.chunk", (input, expected) => {
  const { time } = timeOf(input);
  const bits = Buffer.from(fromHex(expected)).readBigUInt64LE();
  assert.is(BigInt(timeBits(time)), bits);
  assert.equal(timeOfBits(bits), time);
});

each("time.tz", (_, expected) => {
  const type = sqlType("timestamp");
  const zone = TimeZone.fixed(8 * 3600);
  const time = readDatum(fromHex(expected), 0, type, zone);
  assert.is(String(time), "2024-03-01 08:00:00");
  const out = new ByteWriter();
  writeDatum(out, time, type, zone, true);
  assert.is(toHex(out.finish()), expected);
});

each("duration", (input, expected) => {
  const [, text = ""] = /^time (\S+)/.exec(input) ?? [];
  assert.is(`${sqlValue(sqlType("time"), text)} ns`, expected);
});

/** Documents that are written as casts of SQL's values, or as opaque ones. */
const isCast = (text: string): boolean => /^(cast|opaque)/.test(text);

each("json.bin", (input, expected) => {
  const document = decodeJson(fromHex(expected));
  assert.is(toHex(encodeJson(document)), expected);
  if (isCast(input)) return;
  assert.is(toHex(encodeJson(parseJson(input) as JsonNode)), expected);
  assert.equal(parseJson(jsonText(document)), document);
});

/** Returns the values of columns in a row, by their ids. */
function readRow(bytes: Uint8Array, columns: readonly { id: number; type: FieldType }[]): TypedValue[] {
  const stored = columns.map(({ type }) => new StoredColumn(type, utc));
  const onMissing = (column: number): void => assert.unreachable(`column ${column} is missing`);
  new RowReader(
    columns.map(({ id }) => id),
    stored,
    onMissing,
  ).read(bytes);
  return stored.map((column) => ({ type: column.type, value: column.at(0) }));
}

for (const kind of ["row.v1", "row.v2"]) {
  each(kind, (input, expected) => {
    const [, list = ""] = /^\{(.*?)\}(?: \(| with|$)/.exec(input) ?? [];
    const given = list.split(/, (?=\d+:)/).flatMap((text) => {
      const [, id, value = ""] = /^(\d+):(.*?) ?$/.exec(text) ?? [];
      return id === undefined ? [] : [{ id: Number(id), ...typedValue(value) }];
    });
    assert.equal(readRow(fromHex(expected), given).map(printed), given.map(printed));
  });
}

/** A NULL's place in a column of fixed size may hold anything. */
function withoutNulls(bytes: Uint8Array, values: readonly unknown[], size: number): string {
  const copy = new Uint8Array(bytes);
  const from = copy.length - values.length * size;
  values.forEach((value, i) => {
    if (value === null && from >= 8) copy.fill(0, from + i * size, from + (i + 1) * size);
  });
  return toHex(copy);
}

/** Expressions never see sets: they are sent in rows. */
const isSet = (input: string): boolean => input.startsWith("set ");

each("chunk.column", (input, expected) => {
  if (isSet(input)) return;
  const [, name = "", list = ""] = /^(\w+(?:\(\d+\))?(?: unsigned)?) \[(.*)\]/.exec(input) ?? [];
  const type = sqlType(name);
  const texts = list.replace("0..7", "0,1,2,3,4,5,6,7").split(/,(?![^[{]*[\]}])/);
  const values = (list === "" ? [] : texts).map((text) =>
    text === "NULL" ? null : sqlValue(type, text.replace(/^(\d+)='.*/, "$1")),
  );
  const out = new ByteWriter();
  writeChunkColumn(
    out,
    new ValueColumn(type, values, utc),
    values.map((_, row) => row),
  );
  const size = type.tp === TYPE.float ? 4 : 8;
  const isFixed = type.tp !== TYPE.varchar;
  assert.is(toHex(out.finish()), isFixed ? withoutNulls(fromHex(expected), values, size) : expected);
});

/** Reads a text that is quoted as in Python. */
function unquote(text: string): Uint8Array {
  const json = text.replace(/\\U000(\w{5})/g, (_, hex: string) => String.fromCodePoint(Number.parseInt(hex, 16)));
  return utf8(JSON.parse(json.replace(/\\x/g, "\\u00")) as string);
}

each("collation.id", (input, expected) => {
  assert.ok(expected.startsWith(`wire id ${COLLATIONS[input]} `));
  assert.type(collatorOf(COLLATIONS[input] as number).compare, "function");
});

each("collation.key", (input, expected) => {
  const [, name = "", text = ""] = /^(\w+) (".*")$/.exec(input) ?? [];
  const key = collatorOf(COLLATIONS[name] as number).key(unquote(text));
  assert.is(toHex(key) || "(empty)", expected);
});

each("collation.compare", (input, expected) => {
  const [, name = "", a = "", b = ""] = /^(\w+) (".*") \? (".*")$/.exec(input) ?? [];
  const collator = collatorOf(COLLATIONS[name] as number);
  assert.is(Math.sign(collator.compare(unquote(a), unquote(b))), Number(expected));
});

each("key.row.int", (input, expected) => {
  const key = fromHex(expected);
  checkRowKey(key);
  assert.is(`table=${tableIdOf(key)} handle=${handleOf(key)}`, input);
});

/** Runs an index scan over one entry; prints the columns of the index, then the handle or the primary key. */
function scanEntry(
  key: Uint8Array,
  value: Uint8Array,
  columns: readonly { id: number; type: FieldType }[],
  primaryIds: readonly number[],
): string[] {
  const infos = columns.map(({ id, type }) => ({
    columnId: id,
    tp: type.tp,
    flag: type.flag,
    collation: type.collate,
    pkHandle: id === -1,
  }));
  const scan = new IndexScan(
    { columns: infos, primaryColumnIds: [...primaryIds] } as never,
    utc,
    arraySource([{ key, value }]),
  );
  const batch = scan.next(1);
  return batch.columns.map((column) => printed({ type: column.type, value: column.at(0) }));
}

each("index.key", (input, expected) => {
  const value = ROWS.find(([kind, own]) => kind === "index.value" && own === input)?.[2] as string;
  const [, pk] = /^common handle v1 \((.*?)\), /.exec(input) ?? [];
  const [, list = ""] = /unique (?:global (?:v1 )?)?\((.*?)\)/.exec(input) ?? [];
  // The primary key's text is written without its type.
  const primary = typedValues((pk ?? "").replace("'Ab' general_ci", "varchar 'Ab' utf8mb4_general_ci"));
  const indexed = typedValues(list);
  // Column 2 of the tables has text that compares by its bytes, column 3 has other text.
  const first = pk === undefined && !list.includes("general_ci") ? 2 : 3;
  const columns = [
    ...indexed.map((each, i) => ({ id: first + i, ...each })),
    ...primary.map((each, i) => ({ id: 1 + i, ...each })),
    ...(pk === undefined ? [{ id: -1, ...typedValue("int 7") }] : []),
  ];
  const partition = /partition (\d+)/.exec(input)?.[1];
  if (partition !== undefined) columns.push({ id: -3, ...typedValue(`int ${partition}`) });
  const primaryIds = primary.map((_, i) => 1 + i);
  assert.equal(scanEntry(fromHex(expected), fromHex(value), columns, primaryIds), columns.map(printed));
});

test.run();
