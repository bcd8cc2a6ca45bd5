/** Functions on vectors: distances, length, text. */
import { floatsOf } from "../../datum/vector.js";
import { ERROR, EvaluationError } from "../../errors.js";
import { define } from "../signature.js";
import { bytesOf, realText } from "./strings.js";

type Measure = (a: Float32Array, b: Float32Array) => number;

/** Sums over both vectors, which have one length. TiDB and TiKV round each step to a 4-byte float. */
function over(a: Float32Array, b: Float32Array, term: (x: number, y: number) => number): number {
  let sum = 0;
  for (let i = 0; i < a.length; i++) {
    sum = Math.fround(sum + Math.fround(term(a[i] as number, b[i] as number)));
  }
  return sum;
}

const dot: Measure = (a, b) => over(a, b, (x, y) => x * y);

const MEASURES = {
  VecL1DistanceSig: (a, b) => over(a, b, (x, y) => Math.abs(x - y)),
  VecL2DistanceSig: (a, b) => Math.sqrt(over(a, b, (x, y) => Math.fround(x - y) ** 2)),
  VecNegativeInnerProductSig: (a, b) => -dot(a, b),
  VecCosineDistanceSig: (a, b) => {
    const similarity = dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b));
    return 1 - Math.max(-1, Math.min(1, similarity));
  },
} as const satisfies Record<string, Measure>;

for (const [name, measure] of Object.entries(MEASURES)) {
  define(name as keyof typeof MEASURES, ["vector", "vector"], "real", () => (left, right) => {
    const [a, b] = [floatsOf(left), floatsOf(right)];
    if (a.length !== b.length) {
      const text = `vectors have different dimensions: ${a.length} and ${b.length}`;
      throw new EvaluationError(ERROR.unknown, text);
    }
    const value = measure(a, b);
    return Number.isNaN(value) ? null : value;
  });
}

define("VecL2NormSig", ["vector"], "real", () => (vector) => {
  // The norm alone is summed in doubles.
  const floats = floatsOf(vector);
  const value = Math.sqrt(floats.reduce((sum, x) => sum + x * x, 0));
  return Number.isNaN(value) ? null : value;
});
define("VecDimsSig", ["vector"], "int", () => (vector) => floatsOf(vector).length);

/** Returns the shortest text that reads back as the same 4-byte float; it has no exponent. */
export function floatText(value: number): string {
  if (Object.is(value, -0)) return "-0";
  for (let digits = 1; digits <= 9; digits++) {
    const text = value.toPrecision(digits);
    if (Math.fround(Number(text)) === value) return realText(Number(text));
  }
  return realText(value);
}

const vectorText = (vector: Uint8Array): string => `[${Array.from(floatsOf(vector), floatText).join(",")}]`;

define(
  ["VecAsTextSig", "CastVectorFloat32AsString"],
  ["vector"],
  "string",
  () => (vector) => bytesOf(vectorText(vector)),
);
define("CastVectorFloat32AsVectorFloat32", ["vector"], "vector", ({ type }) => (vector) => {
  const size = floatsOf(vector).length;
  if (type.flen < 0 || type.flen === size) return vector;
  throw new EvaluationError(ERROR.unknown, `vector has ${size} dimensions, does not fit VECTOR(${type.flen})`);
});
