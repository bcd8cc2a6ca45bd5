/** Reads typed values such as `decimal(10,2) 123.45` or `varchar 'ab' utf8mb4_bin`, as the vectors write them. */
import { utf8 } from "../../../src/base/index.js";
import { parseDecimal } from "../../../src/store/copr/datum/decimal.js";
import { intOf } from "../../../src/store/copr/datum/integer.js";
import { parseDuration } from "../../../src/store/copr/datum/parse_duration.js";
import { parseTime } from "../../../src/store/copr/datum/parse_time.js";
import type { TimeKind } from "../../../src/store/copr/datum/time.js";
import type { Value } from "../../../src/store/copr/datum/value.js";
import { ByteWriter } from "../../../src/store/copr/datum/writer.js";
import { TimeZone } from "../../../src/store/copr/datum/zone.js";
import { type FieldType, FLAG, fieldTypeOf, TYPE } from "../../../src/store/copr/field_type.js";
import { encodeJson } from "../../../src/store/copr/json/binary.js";
import type { JsonNode } from "../../../src/store/copr/json/node.js";
import { parseJson } from "../../../src/store/copr/json/text.js";
import { COLLATIONS } from "./expressions.js";

export interface TypedValue {
  readonly type: FieldType;
  readonly value: Value;
}

const TYPES: Readonly<Record<string, number>> = {
  int: TYPE.longlong,
  uint: TYPE.longlong,
  bigint: TYPE.longlong,
  tinyint: TYPE.tiny,
  year: TYPE.year,
  double: TYPE.double,
  float: TYPE.float,
  bytes: TYPE.blob,
  varchar: TYPE.varchar,
  varbinary: TYPE.varchar,
  decimal: TYPE.decimal,
  datetime: TYPE.datetime,
  date: TYPE.date,
  timestamp: TYPE.timestamp,
  time: TYPE.duration,
  duration: TYPE.duration,
  enum: TYPE.enum,
  set: TYPE.set,
  bit: TYPE.bit,
  json: TYPE.json,
  vector: TYPE.vector,
};

/** Reads `decimal(10,2)`, `bigint unsigned`, `varchar utf8mb4_bin`. */
export function sqlType(text: string): FieldType {
  const [, word = "", length, decimal] = /^(\w+)(?:\((\d+)(?:,(\d+))?\))?/.exec(text) ?? [];
  const collation = Object.keys(COLLATIONS).find((name) => text.endsWith(` ${name}`));
  return fieldTypeOf({
    tp: TYPES[word] as number,
    flag: word === "uint" || text.includes("unsigned") ? FLAG.unsigned : 0,
    flen: length === undefined ? -1 : Number(length),
    decimal: decimal === undefined ? (/fsp (\d)/.exec(text)?.[1] ?? -1) : decimal,
    collate: COLLATIONS[collation ?? "binary"],
    elems: ["a", "b", "c"],
  } as never);
}

/** Reads the value of a type. */
export function sqlValue(type: FieldType, text: string): Value {
  const fraction = /\.(\d+)$/.exec(text)?.[1]?.length ?? 0;
  switch (type.tp) {
    case TYPE.double:
    case TYPE.float:
      return type.tp === TYPE.float ? Math.fround(Number(text)) : Number(text);
    case TYPE.decimal:
      return parseDecimal(text).value;
    case TYPE.datetime:
    case TYPE.date:
    case TYPE.timestamp: {
      const kind = Object.keys(TYPES).find((name) => TYPES[name] === type.tp) as TimeKind;
      return parseTime(text, kind, fraction, TimeZone.utc) ?? null;
    }
    case TYPE.duration:
      return parseDuration(text, 6)?.nanos ?? null;
    case TYPE.bit:
      return intOf(BigInt(text.replace(/^b'([01]*)'$/, "0b$1")));
    case TYPE.json:
      return encodeJson(parseJson(text) as JsonNode);
    case TYPE.vector: {
      const floats = JSON.parse(text) as number[];
      const out = new ByteWriter();
      out.u32(floats.length);
      for (const each of floats) out.f32(each);
      return out.finish();
    }
    case TYPE.varchar:
    case TYPE.blob:
      return utf8(text.replace(/^'(.*)'$/, "$1"));
    default:
      return intOf(BigInt(text));
  }
}

/** Reads a type and a value, or NULL, which is given the type of an integer. */
export function typedValue(text: string): TypedValue {
  if (text === "NULL") return { type: sqlType("int"), value: null };
  const [, name = "", rest = ""] = /^(\w+(?:\([\d,]+\))?) (.*)$/.exec(text) ?? [];
  const [, given = "", more = ""] = /^(?:value )?('.*'|.*?)((?: fsp \d| \w+_\w+| \(widened.*)?)$/.exec(rest) ?? [];
  const type = sqlType(name + more);
  return { type, value: sqlValue(type, given) };
}

/** Splits a list of typed values at the commas between them. */
export function typedValues(text: string): TypedValue[] {
  const words = [...Object.keys(TYPES), "NULL"].join("|");
  return text === "" ? [] : text.split(new RegExp(`, (?=(?:${words})\\b)`)).map(typedValue);
}
