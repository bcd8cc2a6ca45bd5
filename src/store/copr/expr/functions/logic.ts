/** Logic, bits, and the functions that choose: IF, IFNULL, CASE, ANY_VALUE. */
import { asU64, type Int, intOf } from "../../datum/integer.js";
import type { Value } from "../../datum/value.js";
import { define, defineMany, defineNullable, type SigName } from "../signature.js";
import { truthOf } from "../truth.js";
import { KIND_NAMES, type KindName } from "./kinds.js";

defineNullable("LogicalAnd", ["int", "int"], "int", () => (a, b) => {
  if (a === 0 || b === 0) return 0;
  return a === null || b === null ? null : 1;
});
defineNullable("LogicalOr", ["int", "int"], "int", () => (a, b) => {
  if ((a !== null && a !== 0) || (b !== null && b !== 0)) return 1;
  return a === null || b === null ? null : 0;
});
define("LogicalXor", ["int", "int"], "int", () => (a, b) => ((a === 0) === (b === 0) ? 0 : 1));

for (const [name, kind] of [
  ["UnaryNotInt", "int"],
  ["UnaryNotReal", "real"],
  ["UnaryNotDecimal", "decimal"],
  ["UnaryNotJSON", "json"],
] as const) {
  const isTrue = truthOf(kind);
  define(name, [kind], "int", () => (value) => (isTrue(value) ? 0 : 1));
}

const bits = (value: Int): bigint => BigInt.asUintN(64, BigInt(value));
const unsigned = (value: bigint): Int => intOf(BigInt.asUintN(64, value));

define("BitAndSig", ["int", "int"], "int", () => (a, b) => unsigned(bits(a) & bits(b)));
define("BitOrSig", ["int", "int"], "int", () => (a, b) => unsigned(bits(a) | bits(b)));
define("BitXorSig", ["int", "int"], "int", () => (a, b) => unsigned(bits(a) ^ bits(b)));
define("BitNegSig", ["int"], "int", () => (value) => unsigned(~bits(value)));
define("LeftShift", ["int", "int"], "int", () => (a, b) => (asU64(b) >= 64 ? 0 : unsigned(bits(a) << BigInt(b))));
define("RightShift", ["int", "int"], "int", () => (a, b) => (asU64(b) >= 64 ? 0 : unsigned(bits(a) >> BigInt(b))));
define("BitCount", ["int"], "int", () => (value) => {
  let count = 0;
  for (let rest = bits(value); rest > 0n; rest &= rest - 1n) count++;
  return count;
});

for (const name of Object.keys(KIND_NAMES) as KindName[]) {
  const kind = KIND_NAMES[name];
  const word = name === "Json" ? "JSON" : name;
  defineMany(
    `${word}AnyValue` as SigName,
    { args: [kind], takesNull: true },
    kind,
    () => (values) => (values[0] ?? null) as never,
  );
  if (name === "VectorFloat32") continue;
  defineNullable(
    `If${name}` as SigName,
    ["int", kind, kind],
    kind,
    () => (condition, a, b) => (condition !== null && condition !== 0 ? a : b) as never,
  );
  defineNullable(`IfNull${name}` as SigName, [kind, kind], kind, () => (a, b) => (a ?? b) as never);
  const pairs = { args: ["int", kind], optional: 1, repeated: 2, takesNull: true } as const;
  defineMany(`CaseWhen${name}` as SigName, pairs, kind, () => (values) => caseOf(values) as never);
}

/** The first value after a true condition; a last value without one is that of ELSE. */
function caseOf(values: readonly Value[]): Value {
  let at = 0;
  for (; at + 1 < values.length; at += 2) {
    const condition = values[at];
    if (condition !== null && condition !== 0) return values[at + 1] as Value;
  }
  return values[at] ?? null;
}
