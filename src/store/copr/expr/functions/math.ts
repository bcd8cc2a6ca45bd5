/** Functions on numbers: rounding, powers, logarithms, angles, CRC32, CONV, RAND. */
import { crc32 } from "node:zlib";
import { Decimal, FRACTION_MAX } from "../../datum/decimal.js";
import {
  absolute,
  asBits,
  asI64,
  asU64,
  I64_MAX,
  I64_MIN,
  type Int,
  intOf,
  intOfNumber,
  isI64,
  U64_MAX,
} from "../../datum/integer.js";
import { outOfRange } from "../../errors.js";
import { isUnsigned } from "../../field_type.js";
import { type Call, define, defineNullable } from "../signature.js";
import { bytesOf, textOf } from "./strings.js";

define("AbsInt", ["int"], "int", () => (value) => {
  const size = absolute(value);
  if (isI64(size)) return size;
  throw outOfRange("BIGINT", `abs(${value})`);
});
define("AbsUInt", ["int"], "int", () => (value) => value);
define("AbsReal", ["real"], "real", () => Math.abs);
define("AbsDecimal", ["decimal"], "decimal", () => (value) => (value.isNegative ? value.negated() : value));

/** Returns the nearest integer above (`up`) or below. */
function bound(value: Decimal, up: boolean): Decimal {
  const cut = value.round(0, "cut");
  const isExact = cut.round(value.frac).unscaled === value.unscaled;
  if (isExact || value.isNegative === up) return cut;
  return new Decimal(intOf(BigInt(cut.unscaled) + (up ? 1n : -1n)), 0);
}

for (const [word, up, round] of [
  ["Ceil", true, Math.ceil],
  ["Floor", false, Math.floor],
] as const) {
  define(`${word}Real`, ["real"], "real", () => (value) => round(value) + 0);
  define(`${word}DecToDec`, ["decimal"], "decimal", () => (value) => bound(value, up));
  define(`${word}DecToInt`, ["decimal"], "int", ({ type }) => (value) => {
    const { unscaled } = bound(value, up);
    if (isI64(unscaled)) return asBits(unscaled, isUnsigned(type));
    throw outOfRange("BIGINT", `${word.toLowerCase()}(${value})`);
  });
  define(`${word}IntToInt`, ["int"], "int", () => (value) => value);
  define(`${word}IntToDec`, ["int"], "decimal", () => Decimal.ofInt);
}

/** Rounds halves away from 0. */
export function roundReal(value: number): number {
  const size = Math.abs(value);
  // Adding 0.5 to a large odd number, or to the largest one below 0.5, would round once too often.
  const rounded = size % 1 === 0 ? size : Math.floor(size) + (size % 1 >= 0.5 ? 1 : 0);
  return value < 0 ? -rounded : rounded;
}

/** Rounds halves to the even neighbour. */
export function roundToEven(value: number): number {
  const rounded = roundReal(value);
  return Math.abs(value % 1) === 0.5 && rounded % 2 !== 0 ? Math.trunc(value) : rounded;
}

define("RoundReal", ["real"], "real", () => roundToEven);
define("RoundInt", ["int"], "int", () => (value) => value);
define("RoundDec", ["decimal"], "decimal", () => (value) => value.round(0));

/** A count of digits, which may be absurd. */
const digits = (count: Int): number => Math.max(-400, Math.min(400, Number(count)));

function roundTo(value: number, count: number, round: (value: number) => number): number {
  if (count >= 0) {
    const scaled = value * 10 ** count;
    return Number.isFinite(scaled) ? round(scaled) / 10 ** count : value;
  }
  const unit = 10 ** -count;
  return Number.isFinite(unit) ? round(value / unit) * unit : 0;
}

define(
  "RoundWithFracReal",
  ["real", "int"],
  "real",
  () => (value, count) => roundTo(value, digits(count), roundToEven),
);
define("TruncateReal", ["real", "int"], "real", () => (value, count) => roundTo(value, digits(count), Math.trunc));

/** Rounds an integer left of its point. */
function roundedInt({ type }: Call, value: Int, count: Int, mode: "half" | "cut"): Int {
  if (count >= 0) return value;
  const rounded = new Decimal(value, 0).round(Math.max(-30, Number(count)), mode).unscaled;
  return asBits(rounded, isUnsigned(type));
}

define("RoundWithFracInt", ["int", "int"], "int", (call) => (value, count) => roundedInt(call, value, count, "half"));
define(
  ["TruncateInt", "TruncateUint"],
  ["int", "int"],
  "int",
  (call) => (value, count) => roundedInt(call, value, count, "cut"),
);

function roundedDecimal({ type }: Call, value: Decimal, count: Int, mode: "half" | "cut"): Decimal {
  const wanted = Math.max(-80, Math.min(FRACTION_MAX, Number(count)));
  const shown = type.decimal < 0 ? wanted : Math.min(wanted, type.decimal);
  return value.round(Math.min(shown, Math.max(value.frac, 0)), mode).round(Math.max(shown, 0));
}

define(
  "RoundWithFracDec",
  ["decimal", "int"],
  "decimal",
  (call) => (value, count) => roundedDecimal(call, value, count, "half"),
);
define(
  "TruncateDecimal",
  ["decimal", "int"],
  "decimal",
  (call) => (value, count) => roundedDecimal(call, value, count, "cut"),
);

/** Returns NULL for what has no value. */
const defined = (value: number): number | null => (Number.isNaN(value) ? null : value);

define("Sqrt", ["real"], "real", () => (value) => defined(Math.sqrt(value)));
define("Log1Arg", ["real"], "real", () => (value) => (value > 0 ? Math.log(value) : null));
define("Log2", ["real"], "real", () => (value) => (value > 0 ? Math.log2(value) : null));
define("Log10", ["real"], "real", () => (value) => (value > 0 ? Math.log10(value) : null));
define(
  "Log2Args",
  ["real", "real"],
  "real",
  () => (base, value) => (base > 0 && base !== 1 && value > 0 ? Math.log(value) / Math.log(base) : null),
);

function bounded(value: number, operation: () => string): number {
  if (Number.isFinite(value)) return value;
  throw outOfRange("DOUBLE", operation());
}

define("Exp", ["real"], "real", () => (value) => bounded(Math.exp(value), () => `exp(${value})`));
define("Pow", ["real", "real"], "real", () => (a, b) => bounded(a ** b, () => `pow(${a}, ${b})`));
define("Cot", ["real"], "real", () => (value) => bounded(1 / Math.tan(value), () => `cot(${value})`));
define("Sin", ["real"], "real", () => Math.sin);
define("Cos", ["real"], "real", () => Math.cos);
define("Tan", ["real"], "real", () => Math.tan);
define("Asin", ["real"], "real", () => (value) => defined(Math.asin(value)));
define("Acos", ["real"], "real", () => (value) => defined(Math.acos(value)));
define("Atan1Arg", ["real"], "real", () => Math.atan);
define("Atan2Args", ["real", "real"], "real", () => Math.atan2);
define("Degrees", ["real"], "real", () => (value) => bounded(value * (180 / Math.PI), () => `degrees(${value})`));
define("Radians", ["real"], "real", () => (value) => value * (Math.PI / 180));
define("Sign", ["real"], "int", () => (value) => Math.sign(value) + 0);
define("PI", [], "real", () => () => Math.PI);
define("CRC32", ["string"], "int", () => (text) => crc32(text));

/** The digits that a text begins with in a base from 2 to 36. */
function leadingDigits(text: string, base: number): string {
  const last = base <= 10 ? String.fromCharCode(47 + base) : "9";
  const letters = base > 10 ? `a-${String.fromCharCode(86 + base)}` : "";
  return new RegExp(`^[0-${last}${letters}]*`, "i").exec(text)?.[0] ?? "";
}

function convert(text: string, from: number, to: number): string | null {
  const [fromBase, toBase] = [Math.abs(from), Math.abs(to)];
  if (fromBase < 2 || fromBase > 36 || toBase < 2 || toBase > 36) return null;
  const trimmed = text.trim();
  const isNegative = trimmed.startsWith("-");
  const given = leadingDigits(trimmed.replace(/^[+-]/, ""), fromBase);
  let value = 0n;
  for (const digit of given) {
    value = value * BigInt(fromBase) + BigInt(Number.parseInt(digit, 36));
    if (value > U64_MAX) throw outOfRange("BIGINT UNSIGNED", `conv(${given.slice(0, 128)})`);
  }
  if (from < 0) {
    // A negative base reads a signed number.
    if (isNegative && value > -I64_MIN) value = -I64_MIN;
    if (!isNegative && value > I64_MAX) value = I64_MAX;
  }
  if (isNegative) value = BigInt.asUintN(64, -value);
  const signed = BigInt.asIntN(64, value);
  const printed = to < 0 ? signed : value;
  return printed.toString(toBase).toUpperCase();
}

define("Conv", ["string", "int", "int"], "string", () => (text, from, to) => {
  const result = convert(textOf(text), Number(from), Number(to));
  return result === null ? null : bytesOf(result);
});

const RAND_MAX = 0x3fff_ffff;

/** MySQL's generator: two numbers that feed each other. */
class MysqlRandom {
  private first: number;
  private second: number;

  constructor(seed: Int) {
    const low = Number(BigInt.asUintN(32, BigInt(asI64(seed))));
    this.first = (((low * 0x10001 + 55_555_555) % 2 ** 32) % RAND_MAX) | 0;
    this.second = Number((BigInt(low) * 0x1000_0001n) % 2n ** 32n) % RAND_MAX;
  }

  next(): number {
    this.first = (this.first * 3 + this.second) % RAND_MAX;
    this.second = (this.first + this.second + 33) % RAND_MAX;
    return this.first / RAND_MAX;
  }
}

define("Rand", [], "real", ({ ctx }) => {
  const random = new MysqlRandom(intOfNumber(ctx.nowMicros % 2 ** 32));
  return () => random.next();
});
defineNullable(
  "RandWithSeedFirstGen",
  ["int"],
  "real",
  () => (seed) => new MysqlRandom(seed === null ? 0 : asU64(seed)).next(),
);
