/**
 * Reads JSON without changing the digits of its integers. Hot path: a reviver makes JSON.parse several times slower, so
 * a text is parsed again with one only if three tests, each dearer than the last, all find a sign of a bigint.
 */

/** A number keeps every integer with fewer digits. */
const DIGITS_MIN = 16;
/** Unlike with {16}, V8 skips through a text with this spelling. */
const LONG_RUN = new RegExp("\\d".repeat(DIGITS_MIN));
const INTEGER = /^-?\d+$/;
/** It also matches within some strings. */
const LONG_INTEGERS = /(?<![\d."])\d{16,}(?![\d.])/g;
/** A deeper value is not searched, so that the stack cannot overflow. */
const DEPTH_MAX = 100;

/**
 * Returns what the json view reads for the digits of an integer: a bigint if a number would be written back with other
 * digits. So whatever JSON.stringify has written for a number stays a number, however large it is.
 */
export function jsonInteger(digits: string): number | bigint {
  const number = Number(digits);
  return Number.isSafeInteger(number) || `${number}` === digits ? number : BigInt(digits);
}

function mayHaveUnsafeNumber(value: unknown, depth: number): boolean {
  if (typeof value === "number") return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (typeof value !== "object" || value === null) return false;
  if (depth === DEPTH_MAX) return true;
  if (Array.isArray(value)) {
    for (const item of value) {
      // Without this test, each number of a long array would be boxed for the call.
      if (typeof item === "number" && Math.abs(item) <= Number.MAX_SAFE_INTEGER) continue;
      if (mayHaveUnsafeNumber(item, depth + 1)) return true;
    }
  } else
    for (const name in value) if (mayHaveUnsafeNumber((value as Record<string, unknown>)[name], depth + 1)) return true;
  return false;
}

function withBigints(_name: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  return typeof value === "number" && !Number.isSafeInteger(value) && INTEGER.test(source)
    ? jsonInteger(source)
    : value;
}

/** Like JSON.parse, with integers as jsonInteger() reads them. Throws SyntaxError. */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (text.length < DIGITS_MIN || !LONG_RUN.test(text) || !mayHaveUnsafeNumber(value, 0)) return value;
  const isChanged = text.matchAll(LONG_INTEGERS).some(([digits]) => typeof jsonInteger(digits) === "bigint");
  return isChanged ? JSON.parse(text, withBigints) : value;
}
