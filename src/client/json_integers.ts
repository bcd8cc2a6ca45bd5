/**
 * Reads JSON without changing the digits of its integers. Hot path: a reviver makes JSON.parse several times slower, so
 * it is used only for a text that may have a bigint. A search of the bytes rules that out for a few percent in records.
 * In long strings and long numbers it would add up to 50 %, so there the parsed value is examined first.
 */
import { utf8Decode } from "../base/index.js";

/** A number keeps every integer with fewer digits. */
const DIGITS_MIN = 16;
/** Also as a database prints a decimal: 9007199254740993.0. */
const INTEGER = /^(-?\d+)(?:\.0+)?$/;
const POINT = 0x2e;
const QUOTE = 0x22;

/** A text with a stretch of this length without a quote is likely to consist of long strings or arrays of numbers. */
const STRETCH_LENGTH = 128;
/** Where that stretch is looked for. The middle of a list is often the start of a record. */
const STRETCH_AT = 0.382;
/** A value with more than one item for this many characters is left to the search of the bytes. */
const STEP_LENGTH = 12;
/** It also limits the depth of the stack. */
const STEPS_MAX = 1000;
/** Shorter arrays are often tuples of several types, which would make the loop for doubles slow for all arrays. */
const DOUBLES_MIN = 16;

/**
 * Returns what the json view reads for the digits of an integer: a bigint if a number would be written back with other
 * digits. So whatever JSON.stringify has written for a number stays a number, however large it is.
 */
export function jsonInteger(digits: string): number | bigint {
  const number = Number(digits);
  return Number.isSafeInteger(number) || `${number}` === digits ? number : BigInt(digits);
}

const isSafe = (value: unknown): boolean => typeof value === "number" && Math.abs(value) <= Number.MAX_SAFE_INTEGER;

/** The loop is quick only while V8 sees arrays of doubles in it, and none of small integers. */
function areSafeDoubles(items: readonly unknown[]): boolean {
  const sample = items.length < DOUBLES_MIN ? undefined : items.at(-1);
  if (typeof sample !== "number" || sample === (sample | 0)) return false;
  for (let i = 0; i < items.length; i++) if (!isSafe(items[i])) return false;
  return true;
}

/** Returns the steps that remain; a negative count if they do not suffice, or if a number is beyond 2^53. */
function stepsAfter(value: unknown, steps: number): number {
  if (typeof value === "number") return isSafe(value) ? steps : -1;
  if (steps < 0 || typeof value !== "object" || value === null) return steps;
  let left = steps;
  if (!Array.isArray(value)) {
    for (const name in value) {
      left = stepsAfter((value as Record<string, unknown>)[name], left - 1);
      if (left < 0) break;
    }
  } else if (!areSafeDoubles(value)) {
    left -= value.length;
    // With value[i], V8 would convert an array of doubles into one of boxed numbers.
    for (let i = 0; i < value.length && left >= 0; i++) left = stepsAfter(value.at(i), left);
  }
  return left;
}

/** Returns true only if the value has no number beyond 2^53, and this is cheap to show. */
function isClearlySafe(value: unknown, text: string): boolean {
  if (text.length < 4 * STRETCH_LENGTH) return false;
  const start = (text.length * STRETCH_AT) | 0;
  if (text.slice(start, start + STRETCH_LENGTH).includes('"')) return false;
  return stepsAfter(value, Math.min(text.length / STEP_LENGTH, STEPS_MAX) | 0) >= 0;
}

const isDigit = (bytes: Uint8Array, at: number): boolean => ((bytes[at] as number) - 0x30) >>> 0 < 10;

/** It also returns true for some strings. Most bytes are skipped: `at` is the first at which a long integer can end. */
function mayHaveBigint(bytes: Uint8Array): boolean {
  for (let at = DIGITS_MIN - 1; at < bytes.length; at += DIGITS_MIN) {
    if (!isDigit(bytes, at)) continue;
    let before = at - 1;
    while (before >= 0 && isDigit(bytes, before)) before--;
    if (at - before < DIGITS_MIN) {
      at = before;
      continue;
    }
    while (at < bytes.length && isDigit(bytes, at)) at++;
    if (before >= 0 && (bytes[before] === POINT || bytes[before] === QUOTE)) continue;
    if (typeof jsonInteger(utf8Decode(bytes.subarray(before + 1, at))) === "bigint") return true;
  }
  return false;
}

function withBigints(_name: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  const digits = typeof value === "number" && !isSafe(value) ? INTEGER.exec(source)?.[1] : undefined;
  return digits === undefined ? value : jsonInteger(digits);
}

/** Like JSON.parse, with integers as jsonInteger() reads them. `text` is decoded from `bytes`. Throws SyntaxError. */
export function parseJson(text: string, bytes: Uint8Array): unknown {
  const value: unknown = JSON.parse(text);
  return isClearlySafe(value, text) || !mayHaveBigint(bytes) ? value : JSON.parse(text, withBigints);
}
