/** + - * / DIV % and the unary minus, with MySQL's ranges. */
import {
  addDecimals,
  compareDecimals,
  type Decimal,
  divideDecimals,
  multiplyDecimals,
  remainderOfDecimals,
  subtractDecimals,
} from "../../datum/decimal.js";
import {
  add,
  asBits,
  type Int,
  isI64,
  isU64,
  multiply,
  negate,
  quotient,
  remainder,
  subtract,
} from "../../datum/integer.js";
import { ERROR, outOfRange } from "../../errors.js";
import { isUnsigned } from "../../field_type.js";
import { type Call, define } from "../signature.js";

/** Returns the check of a result: it is unsigned when an argument is. */
function ranged({ type: result, types }: Call, sign: string): (value: Int, a: Int, b: Int) => Int {
  const unsigned = types.some(isUnsigned);
  const [fits, type] = unsigned ? [isU64, "BIGINT UNSIGNED"] : [isI64, "BIGINT"];
  const isResultUnsigned = isUnsigned(result);
  return (value, a, b) => {
    if (fits(value)) return asBits(value, isResultUnsigned);
    throw outOfRange(type, `(${a} ${sign} ${b})`);
  };
}

define(
  ["PlusInt", "PlusIntUnsignedUnsigned", "PlusIntUnsignedSigned", "PlusIntSignedUnsigned", "PlusIntSignedSigned"],
  ["int", "int"],
  "int",
  (call) => {
    const check = ranged(call, "+");
    return (a, b) => check(add(a, b), a, b);
  },
);
define("MinusInt", ["int", "int"], "int", (call) => {
  const check = ranged(call, "-");
  return (a, b) => check(subtract(a, b), a, b);
});
define(["MultiplyInt", "MultiplyIntUnsigned"], ["int", "int"], "int", (call) => {
  const check = ranged(call, "*");
  return (a, b) => check(multiply(a, b), a, b);
});
define("IntDivideInt", ["int", "int"], "int", (call) => {
  const check = ranged(call, "/");
  return (a, b) => (b === 0 ? null : check(quotient(a, b), a, b));
});
define(
  ["ModInt", "ModIntUnsignedUnsigned", "ModIntUnsignedSigned", "ModIntSignedUnsigned", "ModIntSignedSigned"],
  ["int", "int"],
  "int",
  () => (a, b) => (b === 0 ? null : remainder(a, b)),
);

const finite = (value: number, type: string, operation: () => string): number => {
  if (Number.isFinite(value)) return value;
  throw outOfRange(type, operation());
};

define("PlusReal", ["real", "real"], "real", () => (a, b) => finite(a + b, "DOUBLE", () => `(${a} + ${b})`));
define("MinusReal", ["real", "real"], "real", () => (a, b) => finite(a - b, "DOUBLE", () => `(${a} - ${b})`));
define("MultiplyReal", ["real", "real"], "real", () => (a, b) => finite(a * b, "REAL", () => `(${a} * ${b})`));
define("DivideReal", ["real", "real"], "real", ({ ctx }) => (a, b) => {
  if (b === 0) return ctx.dividedByZero();
  const value = a / b;
  if (Number.isFinite(value)) return value;
  ctx.warn(ERROR.outOfRange, outOfRange("DOUBLE", `(${a} / ${b})`).message);
  return null;
});
define("ModReal", ["real", "real"], "real", () => (a, b) => (b === 0 ? null : a % b));

define("PlusDecimal", ["decimal", "decimal"], "decimal", () => addDecimals);
define("MinusDecimal", ["decimal", "decimal"], "decimal", () => subtractDecimals);
define("MultiplyDecimal", ["decimal", "decimal"], "decimal", () => multiplyDecimals);
define(
  "DivideDecimal",
  ["decimal", "decimal"],
  "decimal",
  ({ ctx }) =>
    (a, b) =>
      divideDecimals(a, b, ctx.divPrecisionIncrement) ?? ctx.dividedByZero(),
);
define(
  "ModDecimal",
  ["decimal", "decimal"],
  "decimal",
  ({ ctx }) =>
    (a, b) =>
      remainderOfDecimals(a, b) ?? ctx.dividedByZero(),
);

/** Returns the quotient without its fraction. The divisor is not 0. */
function wholeQuotient(a: Decimal, b: Decimal): Int {
  const rest = remainderOfDecimals(a, b) as Decimal;
  const exact = divideDecimals(subtractDecimals(a, rest), b, 0) as Decimal;
  return exact.toInt();
}

define("IntDivideDecimal", ["decimal", "decimal"], "int", (call) => {
  const fits = isUnsigned(call.type) ? isU64 : isI64;
  const type = isUnsigned(call.type) ? "BIGINT UNSIGNED" : "BIGINT";
  return (a, b) => {
    if (b.isZero) return call.ctx.dividedByZero();
    const value = compareDecimals(a, b) === 0 ? 1 : wholeQuotient(a, b);
    if (fits(value)) return value;
    throw outOfRange(type, `(${a} / ${b})`);
  };
});

define("UnaryMinusInt", ["int"], "int", () => (value) => {
  const negated = negate(value);
  if (isI64(negated)) return negated;
  throw outOfRange("BIGINT", `-${value}`);
});
define("UnaryMinusReal", ["real"], "real", () => (value) => -value);
define("UnaryMinusDecimal", ["decimal"], "decimal", () => (value) => value.negated());
