/** Casts to integers, doubles and decimals. */
import { tipb } from "../../../../format/pb/tipb/index.js";
import { Decimal, fitDecimal, parseDecimal } from "../../datum/decimal.js";
import { durationNumber, roundDuration } from "../../datum/duration.js";
import {
  asBits,
  asI64,
  asU64,
  I64_MAX,
  I64_MIN,
  type Int,
  intOf,
  intOfNumber,
  isI64,
  isU64,
  U64_MAX,
} from "../../datum/integer.js";
import { roundTime, type Time } from "../../datum/time.js";
import type { Value } from "../../datum/value.js";
import { ERROR, EvaluationError, outOfRange, PlanError } from "../../errors.js";
import { type FieldType, fspOf, isBinaryText, isUnsigned, TYPE, UNSPECIFIED } from "../../field_type.js";
import { decodeJson } from "../../json/binary.js";
import { JsonInt, type JsonNode } from "../../json/node.js";
import { jsonText } from "../../json/text.js";
import type { EvalContext } from "../context.js";
import { type Call, define } from "../signature.js";
import { roundReal, roundToEven } from "./math.js";
import { textOf } from "./strings.js";

function truncated(ctx: EvalContext, type: string, text: string): void {
  ctx.truncated(ERROR.truncatedWrongValue, `Truncated incorrect ${type} value: '${text}'`);
}

/** Returns an integer that fits the type: what does not fit becomes the nearest that does. */
function clampedInt(value: Int, unsigned: boolean): Int {
  if (unsigned) return value < 0 ? 0 : value > U64_MAX ? U64_MAX : value;
  return value < I64_MIN ? I64_MIN : value > I64_MAX ? I64_MAX : value;
}

function realToInt({ ctx, type }: Call, value: number): Int {
  const unsigned = isUnsigned(type);
  const round = unsigned ? roundReal : roundToEven;
  const rounded = intOfNumber(round(Math.max(-1e300, Math.min(1e300, value))));
  if (unsigned ? isU64(rounded) : isI64(rounded)) return rounded;
  // The largest integer is no double: it becomes the next power of two, and comes back from there.
  if (value === (unsigned ? 2 ** 64 : 2 ** 63)) return clampedInt(rounded, unsigned);
  ctx.overflowed(new EvaluationError(ERROR.outOfRange, `constant ${value} overflows bigint`));
  if (!unsigned || rounded > 0) return clampedInt(rounded, unsigned);
  return ctx.clipsToZero ? 0 : asU64(clampedInt(rounded, false));
}

function decimalToInt({ ctx, type }: Call, value: Decimal): Int {
  const unsigned = isUnsigned(type);
  const rounded = value.toInt();
  if (unsigned ? isU64(rounded) : isI64(rounded)) return rounded;
  ctx.overflowed(new EvaluationError(ERROR.truncatedWrongValue, cutDecimal(value)));
  return clampedInt(rounded, unsigned);
}

/** Reads the integer that a text begins with. */
function textToInt({ ctx, type }: Pick<Call, "ctx" | "type">, text: string): Int {
  const unsigned = isUnsigned(type);
  const match = /^\s*([+-]?\d+)\s*$/.exec(text) ?? /^\s*([+-]?\d+)/.exec(text);
  if (match === null) {
    truncated(ctx, "INTEGER", text);
    return 0;
  }
  if (match[0].length < text.length) truncated(ctx, "INTEGER", text);
  const value = intOf(BigInt((match[1] as string).replace("+", "")));
  if (value < I64_MIN || value > U64_MAX) truncated(ctx, "INTEGER", text);
  else if (!unsigned && value > I64_MAX) {
    ctx.warn(ERROR.unknown, "Cast to signed converted positive out-of-range integer to it's negative complement");
  }
  const limited = value < I64_MIN ? intOf(I64_MIN) : value > U64_MAX ? U64_MAX : value;
  if (unsigned && limited < 0 && limited === value) {
    ctx.warn(ERROR.unknown, "Cast to unsigned converted negative integer to it's positive complement");
  }
  return asBits(limited, unsigned);
}

/** A literal such as x'61' is sent as binary text of no fixed length, and is a number of its bytes. */
function isLiteral({ constants, types }: Call): boolean {
  const [type] = types;
  if (constants[0] === undefined || type === undefined) return false;
  return isBinaryText(type) && type.tp !== TYPE.null && type.tp !== TYPE.string;
}

function literalToInt(bytes: Uint8Array): Int {
  let value = 0n;
  for (const byte of bytes.subarray(-8)) value = (value << 8n) | BigInt(byte);
  return intOf(value);
}

/** Whether TiDB has put the cast over a branch of a UNION. */
function isInUnion({ metadata }: Call): boolean {
  try {
    return metadata.length > 0 && tipb.InUnionMetadata.decode(metadata).inUnion;
  } catch {
    throw new PlanError("the metadata of a cast cannot be decoded");
  }
}

/** In a UNION, a negative value becomes 0 on its way into an unsigned type. */
const clipsNegative = (call: Call): boolean => isUnsigned(call.type) && isInUnion(call);

const isNegativeText = (text: string): boolean => /^\s*-\s*\S/.test(text);

/** Returns what gives an integer the sign of the result: a negative one keeps its bits, or is clipped. */
function signOf(call: Call): (value: Int) => Int {
  if (!isUnsigned(call.type)) return (value) => value;
  return isInUnion(call) ? (value) => (value < 0 ? 0 : value) : asU64;
}

define("CastIntAsInt", ["int"], "int", (call) => (isUnsigned(call.type) ? signOf(call) : asI64));
define("CastRealAsInt", ["real"], "int", (call) => {
  const clips = clipsNegative(call);
  return (value) => (clips && value < 0 ? 0 : realToInt(call, value));
});
define("CastDecimalAsInt", ["decimal"], "int", (call) => {
  const clips = clipsNegative(call);
  return (value) => (clips && value.isNegative ? 0 : decimalToInt(call, value));
});
define("CastStringAsInt", ["string"], "int", (call) => {
  if (isLiteral(call)) return (bytes) => asBits(literalToInt(bytes), isUnsigned(call.type));
  const clips = clipsNegative(call);
  return (bytes) => {
    const text = textOf(bytes);
    return clips && isNegativeText(text) ? 0 : textToInt(call, text);
  };
});

/** Returns the digits of a datetime, rounded to seconds. */
const timeToInt = (time: Time): number => (roundTime(time, 0) ?? time).toNumber();

define("CastTimeAsInt", ["time"], "int", () => timeToInt);
define(
  "CastDurationAsInt",
  ["duration"],
  "int",
  ({ type }) =>
    (nanos) =>
      asBits(durationNumber(roundDuration(nanos, 0)), isUnsigned(type)),
);
/** Reads the number that a text in a document begins with, and rounds it. */
function documentTextToInt({ ctx, type }: Call, text: string): Int {
  const { value, problem } = parseDecimal(text);
  if (problem !== undefined && problem !== "overflow") truncated(ctx, "INTEGER", text);
  const unsigned = isUnsigned(type);
  const rounded = value.toInt();
  if (unsigned ? isU64(rounded) : isI64(rounded)) return rounded;
  ctx.overflowed(outOfRange(unsigned ? "BIGINT UNSIGNED" : "BIGINT", text));
  return clampedInt(rounded, unsigned);
}

/** A negative integer of a document keeps its bits. One that is too large is clamped, as in TiDB. */
function documentIntToInt({ ctx, type }: Call, value: Int): Int {
  if (isUnsigned(type)) return asU64(value);
  if (isI64(value)) return value;
  ctx.overflowed(new EvaluationError(ERROR.outOfRange, `constant ${value} overflows bigint`));
  return I64_MAX;
}

define("CastJsonAsInt", ["json"], "int", (call) => (document) => {
  const node = decodeJson(document);
  if (node instanceof JsonInt) return documentIntToInt(call, node.value);
  if (node === null || typeof node === "boolean") return node ? 1 : 0;
  if (typeof node === "number") return realToInt(call, node);
  if (typeof node === "string") return documentTextToInt(call, node);
  return unfitting(call, "INTEGER", node);
});

/** Reports a document that is no number. */
function unfitting({ ctx }: Call, type: string, node: JsonNode): number {
  truncated(ctx, type, jsonText(node));
  return 0;
}

/** Rounds and clamps the double of a text as the type of the result says; other casts do not. */
function fittedReal(ctx: EvalContext, value: number, type: FieldType): number {
  const { flen, decimal } = type;
  if (isUnsigned(type) && value < 0) {
    ctx.overflowed(outOfRange("DOUBLE", String(value)));
    return 0;
  }
  if (flen === UNSPECIFIED || decimal === UNSPECIFIED) return value;
  const scale = 10 ** decimal;
  const scaled = value * scale;
  const rounded = Number.isFinite(scaled) ? roundReal(scaled) / scale : value;
  const largest = 10 ** (flen - decimal) - 1 / scale;
  if (Math.abs(rounded) <= largest) return rounded;
  ctx.overflowed(outOfRange("DOUBLE", String(value)));
  return rounded < 0 ? -largest : largest;
}

const REAL_PREFIX = /^\s*[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?/;

function textToReal(ctx: EvalContext, text: string): number {
  const match = REAL_PREFIX.exec(text);
  const rest = match === null ? text : text.slice(match[0].length);
  const value = match === null ? 0 : Number(match[0]);
  if (rest.trim() !== "" || !Number.isFinite(value)) truncated(ctx, "DOUBLE", text);
  return Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, value));
}

/** Returns what a double goes through on its way into the result. */
const clipOf = (call: Call): ((value: number) => number) =>
  clipsNegative(call) ? (value) => Math.max(0, value) : (value) => value;

define("CastIntAsReal", ["int"], "real", (call) => {
  const signed = signOf(call);
  return (value) => Number(signed(value));
});
define("CastRealAsReal", ["real"], "real", clipOf);
define("CastDecimalAsReal", ["decimal"], "real", (call) => {
  const clip = clipOf(call);
  return (value) => clip(value.toNumber());
});
define("CastStringAsReal", ["string"], "real", (call) => {
  const { ctx, type } = call;
  if (isLiteral(call)) return (text) => Number(literalToInt(text));
  const clip = clipOf(call);
  return (text) => fittedReal(ctx, clip(textToReal(ctx, textOf(text))), type);
});

/** Returns the digits of a datetime with its fraction. */
function timeToDecimal(time: Time): Decimal {
  const micros = BigInt(time.toNumber()) * 1_000_000n + BigInt(time.micro);
  return new Decimal(intOf(micros), 6).round(time.fsp);
}

function durationToDecimal(nanos: number, fsp: number): Decimal {
  const micro = Math.floor((Math.abs(nanos) % 1e9) / 1000);
  const size = BigInt(Math.abs(durationNumber(nanos))) * 1_000_000n + BigInt(micro);
  return new Decimal(intOf(nanos < 0 ? -size : size), 6).round(fsp);
}

define("CastTimeAsReal", ["time"], "real", () => (time) => timeToDecimal(time).toNumber());
define(
  "CastDurationAsReal",
  ["duration"],
  "real",
  (call) => (nanos) => durationToDecimal(nanos, durationFsp(call)).toNumber(),
);

/** A constant keeps all digits; a column has those of its type. */
export function durationFsp({ constants, types }: Call): number {
  return constants[0] !== undefined ? 6 : fspOf(types[0] as FieldType);
}

function jsonToReal(call: Call, node: JsonNode): number {
  if (typeof node === "number") return node;
  if (node instanceof JsonInt) return Number(node.value);
  if (node === null || typeof node === "boolean") return node ? 1 : 0;
  if (typeof node === "string") return textToReal(call.ctx, node);
  return unfitting(call, "DOUBLE", node);
}

define("CastJsonAsReal", ["json"], "real", (call) => (document) => jsonToReal(call, decodeJson(document)));

const cutDecimal = (value: Decimal): string => `Truncated incorrect DECIMAL value: '${value}'`;

/** Fits a decimal into the type of the result. */
function fittedDecimal(ctx: EvalContext, value: Decimal, type: FieldType): Decimal {
  const { flen, decimal } = type;
  const positive = isUnsigned(type) && value.isNegative ? Decimal.zero : value;
  if (flen === UNSPECIFIED || decimal === UNSPECIFIED) return positive;
  if (flen < decimal) {
    const text = "For float(M,D), double(M,D) or decimal(M,D), M must be >= D (column '').";
    throw new EvaluationError(ERROR.precisionBelowScale, text);
  }
  const { value: fitted, problem } = fitDecimal(positive, flen, decimal);
  if (problem === "overflow") ctx.overflowed(outOfRange("DECIMAL", `(${flen}, ${decimal})`));
  // A write keeps what fits and warns, even when it is strict.
  if (problem === "truncated" && !fitted.isZero) {
    if (ctx.inWrite) ctx.warn(ERROR.truncatedWrongValue, cutDecimal(value));
    else ctx.truncated(ERROR.truncatedWrongValue, cutDecimal(value));
  }
  return fitted;
}

function textToDecimal(ctx: EvalContext, text: string): Decimal {
  const { value, problem } = parseDecimal(text);
  if (problem !== undefined) truncated(ctx, "DECIMAL", text);
  return value;
}

define("CastIntAsDecimal", ["int"], "decimal", (call) => {
  const signed = signOf(call);
  return (value) => fittedDecimal(call.ctx, Decimal.ofInt(signed(value)), call.type);
});
define("CastRealAsDecimal", ["real"], "decimal", (call) => {
  // Unlike the other casts, this one clips in a UNION whatever the sign of its type.
  const least = isInUnion(call) ? 0 : -Infinity;
  return (value) => fittedDecimal(call.ctx, Decimal.ofNumber(Math.max(least, value)), call.type);
});
define(
  "CastDecimalAsDecimal",
  ["decimal"],
  "decimal",
  ({ ctx, type }) =>
    (value) =>
      fittedDecimal(ctx, value, type),
);
define("CastStringAsDecimal", ["string"], "decimal", (call) => {
  const { ctx, type } = call;
  const clips = clipsNegative(call);
  return (bytes) => {
    const text = textOf(bytes);
    const value = clips && isNegativeText(text) ? Decimal.zero : textToDecimal(ctx, text);
    return fittedDecimal(ctx, value, type);
  };
});
define(
  "CastTimeAsDecimal",
  ["time"],
  "decimal",
  ({ ctx, type }) =>
    (time) =>
      fittedDecimal(ctx, timeToDecimal(time), type),
);
define(
  "CastDurationAsDecimal",
  ["duration"],
  "decimal",
  (call) => (nanos) => fittedDecimal(call.ctx, durationToDecimal(nanos, durationFsp(call)), call.type),
);
define("CastJsonAsDecimal", ["json"], "decimal", (call) => (document) => {
  const node = decodeJson(document);
  const value: Value =
    node instanceof JsonInt
      ? Decimal.ofInt(node.value)
      : typeof node === "string"
        ? textToDecimal(call.ctx, node)
        : Decimal.ofNumber(jsonToReal(call, node));
  return fittedDecimal(call.ctx, value, call.type);
});
