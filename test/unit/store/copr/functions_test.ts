/** Functions at the edges that TiKV's source pins: bytes, collations, enums and bits, rounding, zones. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { encodeDecimal, parseDecimal, readDecimal } from "../../../../src/store/copr/datum/decimal.js";
import { parseTime } from "../../../../src/store/copr/datum/parse_time.js";
import { TimeZone } from "../../../../src/store/copr/datum/zone.js";
import { type FieldType, FLAG, fieldTypeOf, TYPE } from "../../../../src/store/copr/field_type.js";
import {
  answerOf,
  bytes,
  type CallOptions,
  decimal,
  int,
  json,
  real,
  TYPES,
  text,
  time,
  vector,
} from "../../../support/copr/calls.js";
import { type Argument, COLLATIONS } from "../../../support/copr/expressions.js";

type Case = readonly [
  name: string,
  type: FieldType,
  args: readonly Argument[],
  expected: string,
  options?: CallOptions,
];

/** Each case runs over columns, and with constants after the first argument. */
function table(title: string, cases: readonly Case[]): void {
  test(title, () => {
    const wrong = cases.flatMap(([name, type, args, expected, options], i) =>
      [() => false, (place: number) => place > 0]
        .map((isConstant) => answerOf(name, type, args, { isConstant, ...options }))
        .filter((answer) => answer !== expected)
        .map((answer) => `case ${i}, ${name}: ${answer}, not ${expected}`),
    );
    assert.equal(wrong, []);
  });
}

const under = (collation: string | number): FieldType => ({
  ...TYPES.int,
  collate: typeof collation === "number" ? collation : (COLLATIONS[collation] as number),
});
const like = (
  collation: string | number,
  value: Argument,
  pattern: Argument,
  expected: 0 | 1,
  escapeCode = 92,
): Case => ["LikeSig", under(collation), [value, pattern, int(escapeCode)], String(expected)];

table("LIKE reads bytes, code points or weights, as its collation says", [
  like("binary", bytes("fe41"), bytes("fe25"), 1),
  like("binary", bytes("fd41"), bytes("fe25"), 0),
  like("binary", bytes("fd41"), bytes("fe5f"), 0),
  like("binary", bytes("c3a9"), bytes("5f"), 0),
  like("binary", bytes("c3a9"), bytes("5f5f"), 1),
  like("binary", bytes("c3a9"), bytes("25a9"), 1),
  like("binary", bytes("2580"), bytes("ff2580"), 1, 255),
  like(-249, text("字"), text("___"), 1),
  like("gbk_bin", text("字"), text("_"), 1),
  like("latin1_bin", text("é"), text("_"), 1),
  like(63, text("é"), text("_"), 1),
  like("utf8mb4_bin", bytes("e4b841"), text("__A"), 1),
  like("utf8mb4_bin", bytes("ff41"), text("\ufffd%"), 1),
  like("utf8mb4_bin", text("a "), text("a"), 0),
  like("utf8mb4_general_ci", text("😀"), text("😺"), 1),
  like("utf8mb4_unicode_ci", text("😀"), text("😺"), 0),
  like("utf8mb4_unicode_ci", text("x😀É"), text("%😀e"), 1),
  like("utf8mb4_unicode_ci", text("ß"), text("ss"), 0),
  like("utf8mb4_0900_ai_ci", text("😀Å"), text("😀a"), 1),
  like("utf8mb4_0900_ai_ci", text("😀"), text("😺"), 0),
  like("utf8mb4_bin", text("ab"), text("a%"), 0, 37),
  like("utf8mb4_general_ci", text("A%"), text("a%"), 1, 37),
  like("binary", text("ab"), text("a_"), 0, 95),
  like(-249, text("字z"), text("%__z"), 1),
  like("gbk_bin", text("字z"), text("%__z"), 0),
  like("gbk_chinese_ci", bytes("e5"), bytes("b0"), 1),
  like("utf8mb4_0900_bin", text("A"), text("a%"), 0),
  like("gbk_chinese_ci", text("A字"), text("a_"), 1),
  like("utf8mb4_bin", text("ab"), text("a%"), 0, 37),
  like("utf8mb4_bin", text("a%"), text("a%"), 1, 37),
  like("utf8mb4_bin", text("a\\"), text("a\\"), 1),
]);

const INVALID = "ERROR 1300";
const JUNK = bytes("41fe");

table("a function on characters refuses bytes that are none; one on bytes keeps them", [
  ["RegexpSig", TYPES.int, [JUNK, text("A.")], INVALID],
  ["RegexpLikeSig", TYPES.int, [text("A"), JUNK], INVALID],
  ["RegexpSubstrSig", TYPES.text, [JUNK, text(".")], INVALID],
  ["RegexpInStrSig", TYPES.int, [JUNK, text(".")], INVALID],
  ["RegexpReplaceSig", TYPES.text, [JUNK, text("A"), text("B")], INVALID],
  ["UpperUTF8", TYPES.text, [JUNK], INVALID],
  ["LowerUTF8", TYPES.text, [JUNK], INVALID],
  ["ReverseUTF8", TYPES.text, [JUNK], INVALID],
  ["CharLengthUTF8", TYPES.int, [JUNK], INVALID],
  ["LeftUTF8", TYPES.text, [JUNK, int(1)], INVALID],
  ["Substring2ArgsUTF8", TYPES.text, [JUNK, int(2)], INVALID],
  ["Locate2ArgsUTF8", TYPES.int, [JUNK, text("A")], INVALID],
  ["JsonUnquoteSig", TYPES.text, [JUNK], INVALID],
  ["JsonObjectSig", TYPES.json, [JUNK, json("1")], INVALID],
  ["DateFormatSig", TYPES.text, [time("2020-01-02"), JUNK], INVALID],
  ["EQString", under("utf8mb4_general_ci"), [JUNK, text("a")], "0"],
  ["EQString", under("utf8mb4_general_ci"), [JUNK, text("ab")], "1"],
  ["LTString", under("utf8mb4_general_ci"), [JUNK, text("b")], "1"],
  ["Quote", TYPES.bytes, [bytes("fe2700")], "27fe5c275c3027"],
  ["JsonQuoteSig", TYPES.bytes, [bytes("fe22")], "22fe5c2222"],
  ["Ord", TYPES.int, [bytes("c3a9")], "195"],
  ["Ord", TYPES.int, [text("é")], "50089"],
  ["Ord", TYPES.int, [text("")], "0"],
  ["Left", TYPES.bytes, [JUNK, int(-1)], ""],
  ["FromBase64", TYPES.bytes, [text("QQ\u00a0==")], "NULL"],
]);

const GBK = { charset: "gbk" };
const GB18030 = { charset: "gb18030" };

table("charsets and cases", [
  ["ToBinary", TYPES.bytes, [text("字€ǹ", GBK)], "d7d680a8bf"],
  ["ToBinary", TYPES.bytes, [text("😀", GB18030)], "9439fc36"],
  ["ToBinary", TYPES.bytes, [text("😀", GBK)], "ERROR 3854"],
  ["FromBinary", { ...TYPES.text, ...GBK }, [bytes("d7d6fe50")], "字⺁"],
  [
    "FromBinary",
    { ...TYPES.text, charset: "utf8mb4" },
    [bytes("ffffff")],
    "ERROR Cannot convert string '\\xFF\\xFF\\xFF' from binary to utf8mb4",
    { showsMessage: true },
  ],
  ["FromBinary", { ...TYPES.text, charset: "ascii" }, [bytes("c3a9")], "ERROR 3854"],
  ["LTString", under("gbk_bin"), [text("z"), text("€")], "1"],
  ["EQString", under("gbk_bin"), [text("㑇"), text("?")], "0"],
  ["EQString", under("utf8mb4_0900_ai_ci"), [text("a "), text("A")], "0"],
  ["EQString", under("utf8mb4_0900_ai_ci"), [text("ß"), text("SS")], "1"],
  ["UpperUTF8", TYPES.text, [text("éßᾳᾀ")], "Éßᾼᾈ"],
  ["UpperUTF8", TYPES.text, [text("éaω", GBK)], "éAΩ"],
  ["LowerUTF8", TYPES.text, [text("ⅫⅩ", GBK)], "Ⅻⅹ"],
  ["LowerUTF8", TYPES.text, [text("İΣ𐐀")], "iσ𐐨"],
  ["UpperUTF8", TYPES.text, [text("ςɡé", GB18030)], "ςɡÉ"],
  ["LowerUTF8", TYPES.text, [text("ςᎠÉ", GB18030)], "σᎠé"],
  ["Locate2ArgsUTF8", under("utf8mb4_general_ci"), [text("ÉB"), text("aéb")], "2"],
  ["Locate2ArgsUTF8", under("utf8mb4_bin"), [text("B"), text("ab")], "0"],
  ["Locate3ArgsUTF8", under("utf8mb4_0900_ai_ci"), [text("A"), text("aéa"), int(2)], "3"],
  ["InstrUTF8", under("gbk_chinese_ci"), [text("字B"), text("b")], "2"],
]);

table(
  "long texts are compared up to their first difference, wherever it lies",
  [31, 32, 33, 256, 3000].flatMap((length): Case[] => {
    const [lower, upper] = ["a".repeat(length), "A".repeat(length)];
    const type = under("utf8mb4_unicode_ci");
    return [
      ["Strcmp", type, [text(`${lower}ß`), text(`${upper}SS `)], "0"],
      ["Strcmp", type, [text(`${lower}b`), text(`${upper}C`)], "-1"],
      ["Strcmp", type, [text(`${lower}b`), text(upper)], "1"],
    ];
  }),
);

table("regular expressions count matches as Go and Rust do", [
  ["RegexpReplaceSig", TYPES.text, [text("abc"), text("b*"), text("-")], "-a-c-"],
  ["RegexpReplaceSig", TYPES.text, [text("😀"), text("x*"), text("-")], "-😀-"],
  ["RegexpReplaceSig", TYPES.text, [text("aa"), text("a"), text("b"), int(1), int(-4)], "ba"],
  ["RegexpReplaceSig", TYPES.text, [text("a"), text("(a)"), text("\\1\\1\\")], "aa"],
  ["RegexpReplaceSig", TYPES.text, [text("a"), text("(a)"), text("\\2")], "ERROR 1139"],
  ["RegexpInStrSig", TYPES.int, [text("abc"), text("b*"), int(1), int(3)], "4"],
  ["RegexpInStrSig", TYPES.int, [text("a"), text("z"), int(1), int(1), int(2)], "ERROR 1105"],
]);

const ENUM = {
  type: fieldTypeOf({ tp: TYPE.enum, collate: -46, elems: ["7", "2001-02-03"] }),
  value: 2,
};
const bits = (value: number, flen: number): Argument => ({
  type: fieldTypeOf({ tp: TYPE.bit, flag: 32, flen }),
  value,
});

table("an enum is its number or its name, a bit string its number or its bytes", [
  ["CastStringAsInt", TYPES.int, [ENUM], "2"],
  ["CastStringAsReal", TYPES.real, [ENUM], "2"],
  ["CastStringAsDecimal", TYPES.decimal, [ENUM], "2"],
  ["CastIntAsString", TYPES.text, [ENUM], "2001-02-03"],
  ["CastIntAsTime", { ...TYPES.time, decimal: 0 }, [ENUM], "2001-02-03 00:00:00"],
  ["CastIntAsJson", TYPES.json, [ENUM], '"2001-02-03"'],
  ["CastStringAsString", TYPES.text, [{ ...ENUM, value: 0 }], ""],
  ["CastIntAsString", TYPES.bytes, [bits(0x4142, 16)], "4142"],
  ["CastStringAsString", { ...TYPES.text, tp: TYPE.string, flen: 3, charset: "binary" }, [text("a")], "a\0\0"],
  ["CastStringAsString", TYPES.bytes, [bits(5, 17)], "000005"],
  ["CastIntAsString", { ...TYPES.bytes, flen: 2 }, [bits(5, -1)], "0005"],
  ["CastStringAsInt", TYPES.uint, [bits(65, 8)], "65"],
  ["Concat", TYPES.text, [bits(65, 8), text("b")], "Ab"],
]);

const IN_UNION = { metadata: tipb.InUnionMetadata.encode({ inUnion: true }).finish() };
const unsigned = (type: FieldType): FieldType => ({ ...type, flag: FLAG.unsigned });

table("casts of numbers", [
  ["CastIntAsInt", TYPES.uint, [int(-3)], "0", IN_UNION],
  ["CastIntAsInt", TYPES.int, [int(-3)], "-3", IN_UNION],
  ["CastRealAsInt", TYPES.uint, [real(-3)], "0", IN_UNION],
  ["CastDecimalAsInt", TYPES.uint, [decimal("-3.2")], "0", IN_UNION],
  ["CastStringAsInt", TYPES.uint, [text(" -3")], "0", IN_UNION],
  ["CastIntAsReal", unsigned(TYPES.real), [int(-3)], "0", IN_UNION],
  ["CastRealAsReal", unsigned(TYPES.real), [real(-3)], "0", IN_UNION],
  ["CastDecimalAsReal", unsigned(TYPES.real), [decimal("-3")], "0", IN_UNION],
  ["CastStringAsReal", unsigned(TYPES.real), [text("-3")], "0", IN_UNION],
  ["CastIntAsDecimal", unsigned(TYPES.decimal), [int(-3)], "0", IN_UNION],
  ["CastIntAsDecimal", unsigned(TYPES.decimal), [int(-3)], "18446744073709551613"],
  ["CastDecimalAsReal", unsigned(TYPES.real), [decimal("-3.5")], "-3.5"],
  ["CastRealAsReal", { ...TYPES.real, flen: 4, decimal: 1 }, [real(1234.56)], "1234.56"],
  ["CastStringAsReal", { ...TYPES.real, flen: 4, decimal: 1 }, [text("12.56")], "12.6"],
  ["CastRealAsInt", TYPES.int, [real(4.5)], "4"],
  ["CastRealAsInt", TYPES.int, [real(-5.5)], "-6"],
  ["CastRealAsInt", TYPES.int, [real(2 ** 63)], "9223372036854775807"],
  ["CastRealAsInt", TYPES.int, [real(2 ** 64)], "9223372036854775807 | 1690"],
  ["RoundReal", TYPES.real, [real(6.5)], "6"],
  ["RoundWithFracReal", TYPES.real, [real(0.125), int(2)], "0.12"],
  ["CastRealAsString", TYPES.text, [{ type: fieldTypeOf({ tp: TYPE.float }), value: Math.fround(1e-8) }], "0.00000001"],
  ["Degrees", TYPES.real, [real(1e308)], "ERROR 1690"],
  ["Conv", TYPES.text, [text("1ffffffffffffffff"), int(16), int(2)], "ERROR 1690"],
  ["OctString", TYPES.text, [text("-99999999999999999999")], "1777777777777777777777"],
]);

table("in a UNION a negative value becomes the decimal 0, and its text is not read", [
  ["CastRealAsDecimal", TYPES.decimal, [real(-3.5)], "0", IN_UNION],
  ["CastRealAsDecimal", TYPES.decimal, [real(-3.5)], "-3.5"],
  ["CastIntAsDecimal", TYPES.decimal, [int(-3)], "-3", IN_UNION],
  ["CastDecimalAsDecimal", TYPES.decimal, [decimal("-3.5")], "-3.5", IN_UNION],
  ["CastDecimalAsDecimal", unsigned(TYPES.decimal), [decimal("-3.5")], "0", IN_UNION],
  ["CastStringAsDecimal", TYPES.decimal, [text("-3x")], "-3 | 1292", IN_UNION],
  ["CastStringAsDecimal", unsigned(TYPES.decimal), [text(" -3x")], "0", IN_UNION],
  ["CastStringAsInt", TYPES.uint, [text("- ")], "0 | 1292", IN_UNION],
]);

table("the shortest lists of arguments that TiDB's table of functions allows", [
  ["CaseWhenString", TYPES.text, [text("else")], "else"],
  ["CaseWhenInt", TYPES.int, [int(0)], "0"],
  ["CaseWhenString", TYPES.text, [int(0), text("then")], "NULL"],
  ["CoalesceInt", TYPES.int, [int(4)], "4"],
  ["IntAnyValue", TYPES.int, [int(4)], "4"],
  ["InInt", TYPES.int, [int(4), { type: TYPES.int, value: null }], "NULL"],
  ["FieldInt", TYPES.int, [int(4), int(4)], "1"],
]);

table("periods count their months in 64 bits, and complete a year of two digits", [
  ["PeriodAdd", TYPES.int, [int(6912), int(1)], "207001"],
  ["PeriodAdd", TYPES.int, [int(10_001), int(-1)], "199912"],
  ["PeriodAdd", TYPES.int, [int(10_001), int(-1199)], "200002"],
  ["PeriodAdd", TYPES.int, [int(10_001), int(-1200)], "0"],
  ["PeriodAdd", TYPES.int, [int(10_001), int(-1201)], "6148914691236517176"],
  ["PeriodAdd", TYPES.int, [int(9_000_000_000_000_000_012n), int(1)], "9000000000000000101"],
  ["PeriodAdd", TYPES.int, [{ type: TYPES.uint, value: 2n ** 63n }, int(1)], "ERROR 1210"],
  ["PeriodDiff", TYPES.int, [int(9_000_000_000_000_000_012n), int(10_001)], "1079999999999998811"],
]);

const day = (value: string): Argument => ({
  type: fieldTypeOf({ tp: TYPE.date }),
  value: parseTime(value, "date", 0, TimeZone.utc) ?? null,
});

table("a date and a time in a text add up to the text of a moment", [
  ["AddDateAndString", TYPES.text, [day("2031-02-28"), text("25:00:01")], "2031-03-01 01:00:01"],
  ["AddDateAndString", TYPES.text, [day("2031-01-01"), text("-0.5")], "2030-12-31 23:59:59.500000"],
  ["AddDateAndString", TYPES.text, [day("2031-01-01"), text("2031-01-01 00:00:01")], "NULL"],
  ["AddDateAndString", TYPES.text, [day("0000-00-00"), text("1")], "NULL"],
]);

/** A value of a column decimal(precision, 30). */
function stored(digits: string, precision: number): Argument {
  const bytes = encodeDecimal(parseDecimal(digits).value, precision, 30);
  return { type: TYPES.decimal, value: readDecimal(bytes, 0).value };
}

test("a product of more than nine words loses the last words of its factors", () => {
  const product = (...factors: Argument[]): string => answerOf("MultiplyDecimal", TYPES.decimal, factors);
  const [long, zeros] = [`1.${"0".repeat(29)}7`, "0".repeat(28)];
  assert.is(product(stored("2", 32), stored(long, 32)), `2.${zeros}14`);
  assert.is(product(stored("2", 65), stored(long, 65)), `2.${zeros}00`);
  assert.is(product(stored(long, 65), stored("2", 65)), `2.${zeros}14`);
  assert.is(product(decimal(`1${"0".repeat(45)}`), decimal(`1${"0".repeat(35)}`)), "ERROR 1690");
});

table("addresses and random bytes", [
  ["InetAton", TYPES.uint, [text("1..0002")], String(2 ** 24 + 2)],
  ["InetAton", TYPES.uint, [text("1.2.")], "NULL"],
  ["IsIPv4Compat", TYPES.int, [bytes("00".repeat(16))], "1"],
  ["IsIPv6", TYPES.int, [text("fe80::1%eth0")], "0"],
  ["RandomBytes", TYPES.bytes, [int(0)], "ERROR 1690"],
]);

const BERLIN = { zone: "Europe/Berlin" };
const fsp = (digits: number): FieldType => ({ ...TYPES.time, decimal: digits });

table("seconds since 1970", [
  ["FromUnixTime1Arg", fsp(6), [decimal("86399.9999996")], "1970-01-02 00:00:00.000000"],
  ["FromUnixTime1Arg", fsp(1), [decimal("1.0499996")], "1970-01-01 00:00:01.0"],
  ["FromUnixTime1Arg", fsp(-1), [decimal("1.25")], "1970-01-01 00:00:01.25"],
  ["FromUnixTime1Arg", fsp(0), [decimal("1616893199.7")], "2021-03-28 03:00:00", BERLIN],
  ["FromUnixTime2Arg", TYPES.text, [decimal("59.9999999"), text("%i:%s.%f")], "01:00.000000"],
  ["UnixTimestampInt", TYPES.int, [time("2021-03-28 02:40:00")], "1616893200", BERLIN],
  ["UnixTimestampInt", TYPES.int, [time("2021-10-31 02:30:00")], "1635640200", BERLIN],
  ["UnixTimestampDec", { ...TYPES.decimal, decimal: 2 }, [time("1970-01-01 00:00:07.129")], "7.12"],
  ["UnixTimestampDec", { ...TYPES.decimal, decimal: 1 }, [time("1970-01-01 00:00:00.5")], "0.0"],
  ["LastDay", TYPES.time, [time("2024-02-00")], "2024-02-29"],
]);

const DATE = fieldTypeOf({ tp: TYPE.date });
const CLOCK = fieldTypeOf({ tp: TYPE.duration, decimal: 6 });
const read = (value: string, format: string, expected: string, digits = 0): Case => [
  "StrToDateDatetime",
  fsp(digits),
  [text(value), text(format)],
  expected,
];
const NO_TIME = "NULL | 1292";

table("STR_TO_DATE reads dates", [
  read("7.3.1984", "%e.%c.%Y", "1984-03-07 00:00:00"),
  read("690307", "%y%m%d", "2069-03-07 00:00:00"),
  read("70 3 7", "%Y%m%d", "1970-03-07 00:00:00"),
  read("070 3 7", "%Y%m%d", "0070-03-07 00:00:00"),
  read(" 9  sEPtember\t2031 ", "%d%M %Y", "2031-09-09 00:00:00"),
  read("JUL 4 1999", "%b %d %Y", "1999-07-04 00:00:00"),
  read("2031年9月1日", "%Y年%m月%d日", "2031-09-01 00:00:00"),
  read("week17?!2031-9-1", "%@%#%.%Y-%m-%d", "2031-09-01 00:00:00"),
  read("2031", "%Y-%m-%d", "2031-00-00 00:00:00"),
  read("2031 45", "%Y %j", "2031-00-00 00:00:00"),
  read("2032-2-29 or so", "%Y-%m-%d", "2032-02-29 00:00:00 | 1292"),
  read("2031-2-29", "%Y-%m-%d", NO_TIME),
  read("2031-13-1", "%Y-%m-%d", NO_TIME),
  read("2031/1/1", "%Y-%m-%d", NO_TIME),
  read("Sept 2031", "%M %Y", NO_TIME),
  read("Monday", "%W", NO_TIME),
  read("2031", "%Y%", NO_TIME),
  ["StrToDateDate", DATE, [text("1/2/2031"), text("%d/%m/%Y")], "2031-02-01"],
]);

table("STR_TO_DATE reads clocks", [
  read("12:05 am", "%h:%i %p", "0000-00-00 00:05:00"),
  read("12:05 PM", "%I:%i %p", "0000-00-00 12:05:00"),
  read("pm 3", "%p %l", "0000-00-00 15:00:00"),
  read("12", "%h", "0000-00-00 00:00:00"),
  read("12:1:2pm", "%r", "0000-00-00 12:01:02"),
  read("12 : 1", "%r", "0000-00-00 00:01:00"),
  read("23:4:", "%T", "0000-00-00 23:04:00"),
  read("8.025", "%s.%f", "0000-00-00 00:00:08.025000", 6),
  read("3 pm", "%H %p", NO_TIME),
  read("0", "%h", NO_TIME),
  read("1:2:3 x", "%r", NO_TIME),
  read("1-2", "%T", NO_TIME),
  read("1:60", "%T", NO_TIME),
  ["StrToDateDuration", CLOCK, [text("1:00.5"), text("%i:%s.%f")], "60500000000"],
]);

table("fractions of doubles in times, and the weeks before the first year", [
  [
    "AddDateRealInt",
    TYPES.text,
    [real(20310405060708.3), int(1), text("DAY")],
    "2031-04-06 06:07:08.300781",
    { isConstant: (place) => place > 0 },
  ],
  [
    "SubDateRealInt",
    TYPES.text,
    [real(20310405.7), int(1), text("DAY")],
    "2031-04-04",
    { isConstant: (place) => place > 0 },
  ],
  ["MakeTime", CLOCK, [int(0), int(0), real(20.0000015)], "20000002000"],
  ["MakeTime", CLOCK, [int(0), int(0), real(30.0000005)], "30000001000"],
  ["MakeTime", CLOCK, [int(0), int(0), real(59.9999996)], "60000000000"],
  ["DateFormatSig", TYPES.text, [time("0000-01-01"), text("%x")], "4294967295"],
  ["DateFormatSig", TYPES.text, [time("0001-06-01"), text("%X %x")], "0001 0001"],
]);

table("ORD takes one character of the charset", [
  ["Ord", TYPES.int, [text("éa")], String(0xc3a9)],
  ["Ord", TYPES.int, [text("éa", { collate: -47 })], String(0xc3)],
  ["Ord", TYPES.int, [text("éa", { collate: 65 })], String(0xc3)],
  ["Ord", TYPES.int, [bytes("c3a9")], String(0xc3)],
]);

table("vectors are summed in floats of 4 bytes, their norm in doubles", [
  ["VecL1DistanceSig", TYPES.real, [vector(2 ** 24, 1), vector(0, 0)], String(2 ** 24)],
  ["VecL2DistanceSig", TYPES.real, [vector(4096, 1), vector(0, 0)], "4096"],
  ["VecNegativeInnerProductSig", TYPES.real, [vector(3e38), vector(2)], "-Infinity"],
  ["VecCosineDistanceSig", TYPES.real, [vector(0, 0), vector(1, 2)], "NULL"],
  ["VecCosineDistanceSig", TYPES.real, [vector(1, 2), vector(-2, -4)], "2"],
  ["VecL2NormSig", TYPES.real, [vector(4096, 1)], String(Math.sqrt(2 ** 24 + 1))],
  ["VecL2DistanceSig", TYPES.real, [vector(1), vector(1, 2)], "ERROR 1105"],
  ["VecAsTextSig", TYPES.text, [vector(1e-7, 1e22, 0.1)], "[0.0000001,10000000000000000000000,0.1]"],
  ["LTVectorFloat32", TYPES.int, [vector(1), vector(1, -5)], "1"],
]);

test("constant bytes are a number, unless they come from a cast to BINARY(n)", () => {
  const answers = [TYPE.varString, TYPE.string].map((tp) =>
    answerOf("CastStringAsInt", TYPES.int, [bytes("3132", { tp })], { isConstant: () => true }),
  );
  assert.equal(answers, ["12594", "12"]);
});

table("documents", [
  ["CastJsonAsInt", TYPES.int, [json("18446744073709551615")], "9223372036854775807 | 1690"],
  ["CastJsonAsInt", TYPES.uint, [json("18446744073709551615")], "18446744073709551615"],
  ["CastJsonAsInt", TYPES.uint, [json("-1")], "18446744073709551615"],
  [
    "CastJsonAsString",
    TYPES.text,
    [json("[1e15, 1e16, 1.5e-7, 0.00001]")],
    "[1000000000000000.0, 1e16, 1.5e-7, 0.00001]",
  ],
  ["LTJson", TYPES.int, [json('{"a": 1}'), json('{"b": 1}')], "1"],
  ["LTJson", TYPES.int, [json('{"b": 1}'), json('{"a": 1}')], "0"],
  ["LTJson", TYPES.int, [json('{"k": {"a": 1, "b": 2}}'), json('{"k": true}')], "1"],
  ["LTJson", TYPES.int, [json('{"z": 1}'), json('{"a": 1, "b": 1}')], "1"],
  ["EQJson", TYPES.int, [json('{"a": [{"b": 1}]}'), json('{"a": [{"b": 1.0}]}')], "1"],
  ["JsonKeysSig", TYPES.json, [json('{"😀": 1, "ｚ": 2}')], '["ｚ", "😀"]'],
  ["JsonExtractSig", TYPES.json, [json('["a", "a"]'), text("$**[0]")], '["a", "a"]'],
  ["JsonExtractSig", TYPES.json, [json("7"), text("$[last]")], "NULL"],
  ["JsonExtractSig", TYPES.json, [json("7"), text("$[0 to last]")], "[7]"],
  ["JsonExtractSig", TYPES.json, [json("[1, 2]"), text("$[last - 5 to 1]")], "NULL"],
  ["JsonExtractSig", TYPES.json, [json('{"a\\"b": 1}'), text('$."a\\"b" ')], "1"],
  ["JsonExtractSig", TYPES.json, [json("{}"), text('$."\\x"')], "ERROR 3143"],
  ["JsonInsertSig", TYPES.json, [json("[1]"), text("$[last - 3]"), json("2")], "[1, 2]"],
  ["JsonArrayAppendSig", TYPES.json, [json("1"), text("$"), json("[2, [3]]")], "[1, 2, [3]]"],
  ["JsonUnquoteSig", TYPES.text, [text('"a"b"')], "ERROR 3140"],
  ["UnaryNotJSON", TYPES.int, [json("-0.0")], "1"],
  [
    "CastStringAsJson",
    { ...TYPES.json, flag: FLAG.parseToJson },
    [bytes("31", { tp: TYPE.string, flen: 3 })],
    '"base64:type254:MQAA"',
  ],
]);

test.run();
