/** Calls of single functions, for tables of cases: arguments of every kind, and what comes out. */
import { fromHex, toHex, utf8 } from "../../../src/base/index.js";
import { ValueColumn } from "../../../src/store/copr/datum/column.js";
import { parseDecimal } from "../../../src/store/copr/datum/decimal.js";
import { intOf } from "../../../src/store/copr/datum/integer.js";
import { parseTime } from "../../../src/store/copr/datum/parse_time.js";
import type { Value } from "../../../src/store/copr/datum/value.js";
import { TimeZone } from "../../../src/store/copr/datum/zone.js";
import { EvaluationError } from "../../../src/store/copr/errors.js";
import { buildExpr } from "../../../src/store/copr/expr/build.js";
import { type FieldType, fieldTypeOf, kindOf, TYPE } from "../../../src/store/copr/field_type.js";
import { decodeJson, encodeJson } from "../../../src/store/copr/json/binary.js";
import type { JsonNode } from "../../../src/store/copr/json/node.js";
import { jsonText, parseJson } from "../../../src/store/copr/json/text.js";
import { type Argument, columnExpr, constantExpr, functionExpr, testContext } from "./expressions.js";

export const TYPES = {
  int: fieldTypeOf({ tp: TYPE.longlong }),
  uint: fieldTypeOf({ tp: TYPE.longlong, flag: 32 }),
  real: fieldTypeOf({ tp: TYPE.double }),
  decimal: fieldTypeOf({ tp: TYPE.decimal }),
  text: fieldTypeOf({ tp: TYPE.varString, collate: -46 }),
  bytes: fieldTypeOf({ tp: TYPE.varString, collate: -63 }),
  time: fieldTypeOf({ tp: TYPE.datetime, decimal: 6 }),
  json: fieldTypeOf({ tp: TYPE.json }),
} as const;

export const int = (value: number | bigint): Argument => ({
  type: TYPES.int,
  value: intOf(BigInt(value)),
});
export const real = (value: number): Argument => ({ type: TYPES.real, value });
export const decimal = (digits: string): Argument => ({
  type: TYPES.decimal,
  value: parseDecimal(digits).value,
});
export const text = (value: string, more: Partial<FieldType> = {}): Argument => ({
  type: { ...TYPES.text, ...more },
  value: utf8(value),
});
export const bytes = (hex: string, more: Partial<FieldType> = {}): Argument => ({
  type: { ...TYPES.bytes, ...more },
  value: fromHex(hex),
});
export const time = (value: string): Argument => ({
  type: TYPES.time,
  value: parseTime(value, "datetime", 6, TimeZone.utc) ?? null,
});
export const json = (document: string): Argument => ({
  type: TYPES.json,
  value: encodeJson(parseJson(document) as JsonNode),
});

export function vector(...floats: number[]): Argument {
  const value = Buffer.alloc(4 + 4 * floats.length);
  value.writeUInt32LE(floats.length);
  for (const [i, float] of floats.entries()) value.writeFloatLE(float, 4 + 4 * i);
  return { type: fieldTypeOf({ tp: TYPE.vector }), value };
}

export interface CallOptions {
  /** Whether an error shows as its message, and not as its code. */
  readonly showsMessage?: boolean;
  readonly zone?: string;
  readonly metadata?: Uint8Array;
  /** Whether the argument at a place is a constant; the others are columns. */
  readonly isConstant?: (place: number) => boolean;
}

function printed(value: Value, type: FieldType): string {
  if (value === null) return "NULL";
  if (kindOf(type) === "json") return jsonText(decodeJson(value as Uint8Array));
  if (!(value instanceof Uint8Array)) return String(value);
  return type.collate === TYPES.bytes.collate ? toHex(value) : Buffer.from(value).toString();
}

/** Returns the value of a call, binary text in hex, and the codes of its warnings; or its error. */
export function answerOf(name: string, type: FieldType, args: readonly Argument[], options: CallOptions = {}): string {
  const { isConstant = () => false, metadata, zone = "UTC" } = options;
  // As in a scan, a column does not know its charset.
  const columns = args.map((arg) => new ValueColumn({ ...arg.type, charset: "" }, [arg.value], TimeZone.utc));
  const children = args.map((arg, place) => (isConstant(place) ? constantExpr(arg) : columnExpr(place, arg.type)));
  const expr = { val: metadata ?? null, ...functionExpr({ name, args, type }, children) };
  const ctx = testContext(undefined, TimeZone.named(zone));
  try {
    const node = buildExpr(
      expr,
      columns.map((column) => column.type),
      ctx,
    );
    const [value] = node.evaluate({ columns, rows: [0] });
    return [printed(value as Value, type), ...ctx.warnings.map(({ code }) => code)].join(" | ");
  } catch (error) {
    if (error instanceof EvaluationError) return `ERROR ${options.showsMessage ? error.message : error.code}`;
    throw error;
  }
}
