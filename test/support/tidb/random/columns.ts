/** Types of columns of random tables, with values that are usual, empty or extreme. */

/** What expressions take a column for. */
export type Kind = "int" | "decimal" | "real" | "text" | "time" | "duration" | "json";

export interface ColumnType {
  readonly sql: string;
  readonly kind: Kind;
  /** Literals; NULL comes by itself. */
  readonly values: readonly string[];
  /** Further literals at the edges of the type, with which few expressions can compute. */
  readonly extremes: readonly string[];
  /** Returns another value for each number below 5,000; absent: the type has too few. */
  readonly nth?: (n: number) => string;
  /** Whether an index may have it. */
  readonly hasOrder: boolean;
  /** Whether an index may hold its first characters only, or has to. */
  readonly prefix?: "may" | "must";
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
const STAMPS = ["'1970-01-01 00:00:01'", "'2038-01-19 03:14:07'", "'2020-02-29 12:30:45.678'", "'2021-03-04 05:06:07'"];
/** None ends in a half: TiDB rounds a negative one towards zero, the store away from it. */
const DURATIONS = ["'-838:59:59'", "'838:59:59'", "'00:00:00'", "'-00:00:01.26'", "'11:12:13.999'"];
const DECIMALS = ["0", "1.5", "-1.5", "0.01", "99999.99999", "-99999.99999", "12345.678", "2", "-7"];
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

const ASCII = ["''", "'a'", "'A'", "'b '", "'ab'", "'12'"];
/** The character set utf8 has no characters of four bytes. */
const BASIC_TEXTS = TEXTS.filter((text) => text !== "'😀'");

/** Keys hold texts in groups of eight bytes, and without the spaces at their end. */
const SHORT_EXTREMES = ["' '", "'abcdefg'", "'abcdefgh'", "'abcdefghi'", "'a\\0'", "'a\\t'", "'a   '"];
const TEXT_EXTREMES = [...SHORT_EXTREMES, "'ss'", "'ǅ'", "'ｱ'", "'é'", "'\uffff'", "'😁'"];
/** Around one byte of length, and around the size of a value that lies beside its version. */
const LONG_EXTREMES = [127, 128, 255, 256, 299].flatMap((size) => [
  `concat('a', space(${size}))`,
  `repeat('b', ${size})`,
]);
const BYTE_EXTREMES = ["x'0000'", "x'ffffffff'", "x'c3'", "x'c3a4'", "x'6120'", "x'80'"];
const TIME_EXTREMES = [
  "'0000-00-00 00:00:00'",
  "'2020-00-00 00:00:00'",
  "'0001-01-01 00:00:00'",
  "'9999-12-31 23:59:59.499999'",
];
/** The zero, and the moments around two changes of summer time. */
const STAMP_EXTREMES = [
  "'0000-00-00 00:00:00'",
  "'2021-03-14 05:29:59'",
  "'2021-03-14 05:30:00'",
  "'2021-03-28 01:00:00'",
];
const JSON_EXTREMES = [
  "'18446744073709551615'",
  "'-9223372036854775808'",
  "'1e308'",
  "'\"😀\"'",
  "concat(repeat('[', 40), repeat(']', 40))",
];

/** Numbers next to the powers of two at which an encoding takes another byte, or a double loses digits. */
const STEPS = [7n, 8n, 15n, 16n, 31n, 32n, 53n, 63n].flatMap((bits) => {
  const power = 2n ** bits;
  return [power - 1n, power, power + 1n, -power, -power - 1n];
});

function integer(name: string, bits: number): ColumnType[] {
  const top = 2n ** BigInt(bits - 1);
  const between = (least: bigint, end: bigint): string[] =>
    STEPS.filter((value) => value >= least && value < end).map(String);
  const common = { kind: "int", hasOrder: true } as const;
  return [
    {
      ...common,
      sql: name,
      values: [-top, top - 1n, 0n, 1n, -1n, 2n, 3n, 10n, 100n, -7n].map(String),
      extremes: between(-top, top),
      ...(bits > 8 && { nth: (n: number) => String(n % 2 === 0 ? 101 + n : -101 - n) }),
    },
    {
      ...common,
      sql: `${name} unsigned`,
      values: [2n * top - 1n, top, 0n, 1n, 2n, 3n, 10n, 100n].map(String),
      extremes: between(0n, 2n * top),
      ...(bits > 8 && { nth: (n: number) => String((n % 2 === 0 ? 101n : top) + BigInt(n)) }),
    },
  ];
}

type More = Partial<Pick<ColumnType, "extremes" | "nth" | "prefix">>;

function ordered(sql: string, kind: Kind, values: readonly string[], more: More = {}): ColumnType {
  return { sql, kind, values, hasOrder: true, extremes: [], ...more };
}

function decimal(precision: number, scale: number, values = DECIMALS): ColumnType {
  const largest = `${"9".repeat(precision - scale) || "0"}.${"9".repeat(scale)}`;
  const least = scale === 0 ? "1" : `0.${"1".padStart(scale, "0")}`;
  const extremes = [largest, least].flatMap((value) => [value, `-${value}`]);
  const nth = (n: number): string => String(n - 2000);
  const more = { extremes, ...(precision - scale > 3 && { nth }) };
  return ordered(`decimal(${precision}, ${scale})`, "decimal", values, more);
}

function real(sql: string, largest: string, least: string): ColumnType {
  const extremes = [largest, least, "16777217", "9007199254740993"].flatMap((v) => [v, `-${v}`]);
  return ordered(sql, "real", REALS, { extremes, nth: (n) => String((n - 2000) * 0.375) });
}

/** Texts differ in their first three characters, so that most prefixes of them do too. */
const nthText = (n: number): string => `'${[...n.toString(36).padStart(3, "0")].reverse().join("")}'`;

function texts(options: string, values: readonly string[], extremes: string[]): ColumnType[] {
  const long = [...extremes, ...LONG_EXTREMES];
  const text = (sql: string, more: More): ColumnType =>
    ordered(`${sql} ${options}`.trim(), "text", values, { nth: nthText, prefix: "may", ...more });
  return [
    text("char(10)", { extremes }),
    text("varchar(300)", { extremes: long }),
    text("text", { extremes: long, prefix: "must" }),
  ];
}

function bytes(sql: string, prefix: "may" | "must", extremes = BYTE_EXTREMES): ColumnType {
  return ordered(sql, "text", BYTES, { nth: nthText, prefix, extremes });
}

function time(sql: string): ColumnType {
  const isStamp = sql.startsWith("timestamp");
  const nth = (n: number): string => `'${new Date(Date.UTC(1990, 0, n, 12)).toISOString().slice(0, 19)}'`;
  const extremes = isStamp ? STAMP_EXTREMES : TIME_EXTREMES;
  return ordered(sql, "time", isStamp ? STAMPS : TIMES, { nth, extremes });
}

function duration(sql: string): ColumnType {
  const nth = (n: number): string => `sec_to_time(${(n - 2000) * 61})`;
  const extremes = ["'00:00:00.000001'", "'-00:00:00.000001'", "'-838:59:58.999999'", "'24:00:00'"];
  return ordered(sql, "duration", DURATIONS, { nth, extremes });
}

export const [INT] = integer("int", 32) as [ColumnType];
export const [SMALLINT] = integer("smallint", 16) as [ColumnType];

export const INTEGER_TYPES: readonly ColumnType[] = [
  ...integer("tinyint", 8),
  ...integer("smallint", 16),
  ...integer("mediumint", 24),
  ...integer("int", 32),
  ...integer("bigint", 64),
];

const WHOLE_DECIMALS = ["0", "1", "5", "-5", "6", "99999"];
const MANY_NAMES = Array.from({ length: 64 }, (_, i) => `'n${63 - i}'`);

export const COLUMN_TYPES: readonly ColumnType[] = [
  ...INTEGER_TYPES,
  ordered("year", "int", ["1901", "2155", "2000", "0", "2021"]),
  ordered("bit(1)", "int", ["0", "1"]),
  ordered("bit(20)", "int", ["0", "1", "1048575", "97"], { nth: (n) => String(n + 100) }),
  ordered("bit(64)", "int", ["0", "1", "97"], { extremes: ["18446744073709551615", "1 << 63"] }),
  decimal(10, 5),
  decimal(40, 20),
  decimal(65, 30),
  decimal(9, 9, ["0", "0.5", "-0.25", "0.001"]),
  // The keys of these two have the length of an integer's key.
  decimal(10, 0, WHOLE_DECIMALS),
  decimal(11, 0, WHOLE_DECIMALS),
  ordered("decimal(8, 0) unsigned", "decimal", ["0", "1", "99999999"], { nth: String }),
  real("float", "3.4e38", "1.2e-38"),
  real("double", "1.7976931348623157e308", "5e-324"),
  ordered("double unsigned", "real", ["0", "1.5", "0.1", "100"]),
  ordered("float(7, 2)", "real", ["0", "1.5", "-0.1", "99999.99"]),
  ...texts("", TEXTS, TEXT_EXTREMES),
  ...texts("collate utf8mb4_general_ci", TEXTS, TEXT_EXTREMES),
  ...texts("collate utf8mb4_unicode_ci", TEXTS, TEXT_EXTREMES),
  ...["utf8_bin", "utf8_general_ci", "utf8_unicode_ci"].map(
    (name) => texts(`collate ${name}`, BASIC_TEXTS, SHORT_EXTREMES)[1] as ColumnType,
  ),
  ...["latin1", "ascii"].map((name) => texts(`character set ${name}`, ASCII, SHORT_EXTREMES)[1] as ColumnType),
  bytes("binary(4)", "may"),
  bytes("varbinary(10)", "may", [...BYTE_EXTREMES, ...SHORT_EXTREMES]),
  bytes("blob", "must"),
  // A row of more than 64 KiB has wider offsets.
  bytes("mediumblob", "must", [...BYTE_EXTREMES, ...SHORT_EXTREMES, "repeat('z', 65536)"]),
  ordered("enum('a', 'B', 'c d')", "text", ["'a'", "'B'", "'c d'"]),
  ordered("enum('z', '', 'A', '2') collate utf8mb4_general_ci", "text", ["'z'", "''", "'A'"]),
  ordered("set('x', 'y', 'z')", "text", ["'x'", "'x,z'", "''", "'y'"]),
  // The embedded store passes a SET through a double, so no value has members more than 52 places apart.
  ordered(`set(${MANY_NAMES})`, "text", ["'n0'", "'n63'", "'n50,n0'", "'n63,n20'", "''"]),
  ...["date", "datetime", "datetime(6)", "timestamp", "timestamp(3)"].map(time),
  ...["time", "time(2)", "time(6)"].map(duration),
  { sql: "json", kind: "json", values: JSONS, extremes: JSON_EXTREMES, hasOrder: false },
];
