/**
 * Builds expressions from text such as `PlusInt(int 1, uint 2) -> bigint(20) unsigned`, and prints their
 * results in the same way.
 */
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { tipb } from "../../../src/format/pb/tipb/index.js";
import { writeDatum } from "../../../src/store/copr/datum/datum.js";
import { type Decimal, parseDecimal } from "../../../src/store/copr/datum/decimal.js";
import { durationText } from "../../../src/store/copr/datum/duration.js";
import { type Int, intOf } from "../../../src/store/copr/datum/integer.js";
import { parseDuration } from "../../../src/store/copr/datum/parse_duration.js";
import { parseTime } from "../../../src/store/copr/datum/parse_time.js";
import type { Time } from "../../../src/store/copr/datum/time.js";
import type { Value } from "../../../src/store/copr/datum/value.js";
import { ByteWriter } from "../../../src/store/copr/datum/writer.js";
import { TimeZone } from "../../../src/store/copr/datum/zone.js";
import { EvalContext } from "../../../src/store/copr/expr/context.js";
import {
  type EvalKind,
  type FieldType,
  FLAG,
  fieldTypeOf,
  kindOf,
  TYPE,
  UNSPECIFIED,
} from "../../../src/store/copr/field_type.js";
import { decodeJson, encodeJson } from "../../../src/store/copr/json/binary.js";
import type { JsonNode } from "../../../src/store/copr/json/node.js";
import { jsonText, parseJson } from "../../../src/store/copr/json/text.js";

/** Wire ids of collations by name. */
export const COLLATIONS: Readonly<Record<string, number>> = {
  binary: -63,
  utf8mb4_bin: -46,
  utf8mb4_general_ci: -45,
  utf8mb4_unicode_ci: -224,
  utf8mb4_0900_ai_ci: -255,
  utf8mb4_0900_bin: -309,
  gbk_bin: -87,
  gbk_chinese_ci: -28,
  latin1_bin: -47,
  gb18030_chinese_ci: -248,
};

const NAMES: Readonly<Record<string, number>> = {
  bigint: TYPE.longlong,
  double: TYPE.double,
  decimal: TYPE.decimal,
  var_string: TYPE.varString,
  binary: TYPE.string,
  datetime: TYPE.datetime,
  date: TYPE.date,
  time: TYPE.duration,
  json: TYPE.json,
};

/** Reads `decimal(5,2) unsigned utf8mb4_bin`. A length that only says "not given" is left out. */
export function typeOf(text: string): FieldType {
  const [, name = "", length, decimal] = /^(\w+)(?:\((\d+)(?:,(\d+))?\))?/.exec(text) ?? [];
  const isGiven = length !== undefined && !/^(var_string\(5\)|decimal\(65,30\)|bigint)/.test(text);
  const collation = Object.keys(COLLATIONS).find((each) => text.endsWith(` ${each}`));
  return fieldTypeOf({
    tp: NAMES[name] ?? 0,
    flag: text.includes("unsigned") ? 32 : 0,
    flen: isGiven ? Number(length) : UNSPECIFIED,
    decimal: isGiven && decimal !== undefined ? Number(decimal) : UNSPECIFIED,
    collate: name === "binary" ? -63 : (COLLATIONS[collation ?? "utf8mb4_bin"] as number),
  });
}

/** An argument: its type and its value. */
export interface Argument {
  readonly type: FieldType;
  readonly value: Value;
}

const ARGUMENT_TYPES: Readonly<Record<string, string>> = {
  int: "bigint(20)",
  uint: "bigint(20) unsigned",
  real: "double",
  decimal: "decimal(65,30)",
  string: "var_string(5)",
  binary: "var_string(5) binary",
  datetime: "datetime",
  time: "time",
  json: "json",
};

function argumentOf(text: string): Argument {
  if (text === "NULL") return { type: fieldTypeOf({ tp: TYPE.null }), value: null };
  const [, word = "", given = ""] = /^(\w+) (.*)$/s.exec(text) ?? [];
  const type = typeOf(ARGUMENT_TYPES[word] as string);
  const fraction = /\.(\d+)$/.exec(given)?.[1]?.length ?? 0;
  switch (word) {
    case "int":
    case "uint":
      return { type, value: intOf(BigInt(given)) };
    case "real":
      return { type, value: Number(given) };
    case "decimal":
      return { type, value: parseDecimal(given).value };
    case "datetime":
      return {
        type: { ...type, decimal: fraction },
        value: parseTime(given, "datetime", fraction, TimeZone.utc) ?? null,
      };
    case "time":
      return { type: { ...type, decimal: 6 }, value: parseDuration(given, 6)?.nanos ?? null };
    case "json":
      return { type, value: encodeJson(parseJson(given) as JsonNode) };
    default:
      return { type, value: utf8(JSON.parse(given.replace(/\\x/g, "\\u00")) as string) };
  }
}

export interface Expression {
  readonly name: string;
  readonly args: readonly Argument[];
  readonly type: FieldType;
}

const NEXT_ARGUMENT = /, (?=(?:int|uint|real|decimal|string|binary|datetime|time|json) |NULL)/;

export function parseExpression(text: string): Expression {
  const [, name = "", args = "", typeText = ""] = /^(\w+)\((.*)\) -> (.*)$/s.exec(text) ?? [];
  const type = typeOf(typeText.replace(/ \{.*\}$/, ""));
  // The rows do not say whether a text is to be parsed: only documents are.
  const parses = name === "CastStringAsJson" && args.includes("{");
  return {
    name,
    args: args === "" ? [] : args.split(NEXT_ARGUMENT).map(argumentOf),
    type: parses ? { ...type, flag: FLAG.parseToJson } : type,
  };
}

/** ExprTypes of constants by kind. */
const CONSTANTS: Readonly<Record<EvalKind, number>> = {
  int: tipb.ExprType.Int64,
  real: tipb.ExprType.Float64,
  decimal: tipb.ExprType.MysqlDecimal,
  string: tipb.ExprType.String,
  time: tipb.ExprType.MysqlTime,
  duration: tipb.ExprType.MysqlDuration,
  json: tipb.ExprType.MysqlJson,
  enum: tipb.ExprType.MysqlEnum,
  vector: tipb.ExprType.TiDBVectorFloat32,
};

/** Returns the constant as a plan has it; timestamps are given in `zone`. */
export function constantExpr({ type, value }: Argument, zone = TimeZone.utc): tipb.IExpr {
  if (value === null) return { tp: tipb.ExprType.Null, fieldType: type };
  const kind = kindOf(type) as EvalKind;
  const out = new ByteWriter();
  writeDatum(out, value, type, zone);
  const isUnsigned = kind === "int" && (type.flag & 32) !== 0;
  const tp = isUnsigned ? tipb.ExprType.Uint64 : CONSTANTS[kind];
  // A datum is the constant with a flag before it; text has its length, too.
  const val = kind === "string" ? (value as Uint8Array) : out.finish().slice(1);
  return { tp, val, fieldType: type };
}

/** Returns the column with this offset as a plan has it. */
export function columnExpr(offset: number, type: FieldType): tipb.IExpr {
  const val = Buffer.alloc(8);
  val.writeBigUInt64BE(BigInt(offset) + (1n << 63n));
  return { tp: tipb.ExprType.ColumnRef, val, fieldType: type };
}

export function functionExpr({ name, type }: Expression, children: readonly tipb.IExpr[]): tipb.IExpr {
  const sig = (tipb.ScalarFuncSig as unknown as Record<string, number>)[name] as number;
  return { tp: tipb.ExprType.ScalarFunc, sig, fieldType: type, children };
}

/** Prints a value as the vectors do: `int 1`, `string "a"`. */
export function printValue(value: Value, type: FieldType): string {
  if (value === null) return "NULL";
  switch (kindOf(type)) {
    case "int":
      return `${(type.flag & 32) !== 0 ? "uint" : "int"} ${value as Int}`;
    case "real":
      return `real ${Object.is(value, -0) ? "-0" : value}`;
    case "decimal":
      return `decimal ${value as Decimal}`;
    case "time":
      return `datetime ${value as Time}`;
    case "duration":
      return `time ${durationText(value as number, 0)}`;
    case "json":
      return `json ${jsonText(decodeJson(value as Uint8Array))}`;
    default:
      return `string ${JSON.stringify(utf8Decode(value as Uint8Array))}`;
  }
}

/** Flags of a SELECT. */
const SELECT_FLAGS = 482;

export function testContext(flags = SELECT_FLAGS, zone = TimeZone.utc): EvalContext {
  return new EvalContext({
    flags,
    zone,
    warningsMax: 64,
    divPrecisionIncrement: 4,
    nowMicros: () => 1_709_210_096_000_000,
    random: (size) => new Uint8Array(size),
  });
}
