/** Types of columns of random tables, with values that are usual, empty or extreme. */

/** What expressions take a column for. */
export type Kind = "int" | "decimal" | "real" | "text" | "time" | "duration" | "json";

export interface ColumnType {
  readonly sql: string;
  readonly kind: Kind;
  /** Literals; NULL comes by itself. */
  readonly values: readonly string[];
  /** Whether an index may have it. */
  readonly hasOrder: boolean;
  /** Bytes of an index entry's prefix, for types that need one. */
  readonly prefix?: number;
}

const TEXTS = [
  "''",
  "'a'",
  "'A'",
  "'a '",
  "'ab'",
  "'Ab c'",
  "'abc%'",
  "'ä'",
  "'ß'",
  "'12'",
  "'-3.5x'",
  "'zz_top'",
  "'ÄÖ'",
  "'中文'",
  "'😀'",
  "'1e2'",
  "'2020-01-02'",
];
const BYTES = ["''", "'a'", "'A'", "x'00'", "x'0001ff'", "x'ff'", "'ab'", "'12'"];
const TIMES = [
  "'1000-01-01 00:00:00'",
  "'1999-12-31 23:59:59'",
  "'2020-02-29 12:30:45.678901'",
  "'2021-03-04 05:06:07.5'",
  "'9999-12-31 23:59:59'",
  "'2021-03-04'",
];
const STAMPS = [
  "'1970-01-01 00:00:01'",
  "'2038-01-19 03:14:07'",
  "'2020-02-29 12:30:45.678'",
  "'2021-03-04 05:06:07'",
];
/** None ends in a half: TiDB rounds a negative one towards zero, the store away from it. */
const DURATIONS = ["'-838:59:59'", "'838:59:59'", "'00:00:00'", "'-00:00:01.26'", "'11:12:13.999'"];
const DECIMALS = [
  "0",
  "1.5",
  "-1.5",
  "0.01",
  "99999.99999",
  "-99999.99999",
  "12345.678",
  "2",
  "-7",
];
const REALS = ["0", "1.5", "-1.5", "0.1", "1e-5", "12345678.9", "-3e7", "2", "100"];
const JSONS = [
  "'null'",
  "'1'",
  // Not -2.5: as an integer that is -3 to TiKV and -2 to TiDB.
  "'-1.5'",
  "'\"a\"'",
  "'[]'",
  "'{}'",
  "'[1, 2, [3], \"x\"]'",
  '\'{"a": 1, "b": {"c": [true, null]}}\'',
  "'true'",
  '\'{"a": "text"}\'',
];

/** Returns the bounds of an integer type, and what lies between. */
function ints(bits: number): readonly string[] {
  const top = 2n ** BigInt(bits - 1);
  return [-top, top - 1n, 0n, 1n, -1n, 2n, 3n, 10n, 100n, -7n].map(String);
}

function unsigned(bits: number): readonly string[] {
  return [2n ** BigInt(bits) - 1n, 2n ** BigInt(bits - 1), 0n, 1n, 2n, 3n, 10n, 100n].map(String);
}

const int = (sql: string, values: readonly string[]): ColumnType => {
  return { sql, kind: "int", values, hasOrder: true };
};
const text = (sql: string, values: readonly string[], prefix?: number): ColumnType => {
  return { sql, kind: "text", values, hasOrder: true, ...(prefix !== undefined && { prefix }) };
};
const time = (sql: string, values: readonly string[]): ColumnType => {
  return { sql, kind: "time", values, hasOrder: true };
};

export const COLUMN_TYPES: readonly ColumnType[] = [
  int("tinyint", ints(8)),
  int("tinyint unsigned", unsigned(8)),
  int("smallint", ints(16)),
  int("smallint unsigned", unsigned(16)),
  int("mediumint", ints(24)),
  int("mediumint unsigned", unsigned(24)),
  int("int", ints(32)),
  int("int unsigned", unsigned(32)),
  int("bigint", ints(64)),
  int("bigint unsigned", unsigned(64)),
  int("year", ["1901", "2155", "2000", "0", "2021"]),
  int("bit(1)", ["0", "1"]),
  int("bit(20)", ["0", "1", "1048575", "97"]),
  { sql: "decimal(10, 5)", kind: "decimal", values: DECIMALS, hasOrder: true },
  { sql: "decimal(40, 20)", kind: "decimal", values: DECIMALS, hasOrder: true },
  {
    sql: "decimal(8, 0) unsigned",
    kind: "decimal",
    values: ["0", "1", "99999999"],
    hasOrder: true,
  },
  { sql: "float", kind: "real", values: REALS, hasOrder: true },
  { sql: "double", kind: "real", values: REALS, hasOrder: true },
  text("char(10)", TEXTS),
  text("varchar(20)", TEXTS),
  text("varchar(20) collate utf8mb4_general_ci", TEXTS),
  text("varchar(20) collate utf8mb4_unicode_ci", TEXTS),
  text("varchar(20) character set latin1", ["''", "'a'", "'A'", "'b '"]),
  text("text", TEXTS, 5),
  text("text collate utf8mb4_general_ci", TEXTS, 3),
  text("binary(4)", BYTES),
  text("varbinary(10)", BYTES),
  text("blob", BYTES, 2),
  text("enum('a', 'B', 'c d')", ["'a'", "'B'", "'c d'"]),
  text("set('x', 'y', 'z')", ["'x'", "'x,z'", "''", "'y'"]),
  time("date", TIMES),
  time("datetime", TIMES),
  time("datetime(6)", TIMES),
  time("timestamp", STAMPS),
  time("timestamp(3)", STAMPS),
  { sql: "time", kind: "duration", values: DURATIONS, hasOrder: true },
  { sql: "time(2)", kind: "duration", values: DURATIONS, hasOrder: true },
  { sql: "json", kind: "json", values: JSONS, hasOrder: false },
];
