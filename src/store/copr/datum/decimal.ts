/**
 * MySQL's decimals: an integer and the number of its digits after the point. TiKV and TiDB compute in
 * words of nine digits, nine words at most, and clients can see that: a quotient keeps whole words of
 * fraction, and a result that does not fit loses its last words.
 * Source: tikv tidb_query_datatype/src/codec/mysql/decimal.rs.
 */
import { assert } from "../../../base/index.js";
import { corrupted, outOfRange } from "../errors.js";
import {
  absolute,
  add,
  compareInts,
  type Int,
  intOf,
  multiply,
  negate,
  powerOfTen,
  quotient,
  remainder,
  subtract,
} from "./integer.js";

const DIGITS_PER_WORD = 9;
const WORDS_MAX = 9;
const DIGITS_MAX = WORDS_MAX * DIGITS_PER_WORD;
/** Most digits after the point that SQL knows. */
export const FRACTION_MAX = 30;
/** Most digits after the point of a product: one more, by which it is rounded when it is shown. */
const PRODUCT_FRACTION_MAX = 31;
/** Length of the form in memory, which chunks carry. */
export const DECIMAL_CHUNK_BYTES = 40;
/** From this many digits on, a value may not fit into a number. */
const SAFE_DIGITS = 15;
/** Bytes of a group of 0 to 9 digits in the stored form. */
const GROUP_BYTES = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4] as const;

const wordsOf = (digits: number): number => Math.ceil(digits / DIGITS_PER_WORD);
const digitsOf = (value: Int): string => absolute(value).toString();

export class Decimal {
  constructor(
    /** The value without its point. */
    readonly unscaled: Int,
    /** Digits after the point. */
    readonly frac: number,
    /** Digits after the point that are shown. */
    readonly shownFrac = frac,
    /** Digits before the point that its stored form has room for. */
    readonly intDigitsMax = DIGITS_MAX,
  ) {}

  static readonly zero = new Decimal(0, 0);

  static ofInt(value: Int): Decimal {
    return new Decimal(value, 0);
  }

  /** Returns the decimal with the shortest text of a number. The number is finite. */
  static ofNumber(value: number): Decimal {
    return Number.isSafeInteger(value) ? new Decimal(value + 0, 0) : parseDecimal(String(value)).value;
  }

  get isZero(): boolean {
    return this.unscaled === 0;
  }

  get isNegative(): boolean {
    return this.unscaled < 0;
  }

  /** Digits before the point, at least one. */
  get intDigits(): number {
    return Math.max(1, digitsOf(this.unscaled).length - this.frac);
  }

  negated(): Decimal {
    return new Decimal(negate(this.unscaled), this.frac, this.shownFrac, this.intDigitsMax);
  }

  /** Returns the value with `frac` digits after the point; a negative `frac` clears digits before it. */
  round(frac: number, mode: "half" | "cut" = "half"): Decimal {
    if (frac === this.frac) return frac === this.shownFrac ? this : new Decimal(this.unscaled, frac);
    if (frac > this.frac) {
      return new Decimal(multiply(this.unscaled, powerOfTen(frac - this.frac)), frac);
    }
    const unit = powerOfTen(Math.min(this.frac - frac, 90));
    let rounded = quotient(this.unscaled, unit);
    if (mode === "half") {
      const twice = multiply(absolute(remainder(this.unscaled, unit)), 2);
      if (twice >= unit) rounded = this.unscaled < 0 ? subtract(rounded, 1) : add(rounded, 1);
    }
    if (frac >= 0) return new Decimal(rounded, frac);
    return new Decimal(multiply(rounded, powerOfTen(Math.min(-frac, 90))), 0);
  }

  /** Returns the integer nearest to the value, halves away from 0. */
  toInt(): Int {
    return this.round(0).unscaled;
  }

  toNumber(): number {
    if (this.frac === 0 && this.shownFrac === 0) return Number(this.unscaled);
    return Number(this.toString());
  }

  toString(): string {
    const { unscaled } = this.round(this.shownFrac);
    const sign = unscaled < 0 ? "-" : "";
    const digits = digitsOf(unscaled).padStart(this.shownFrac + 1, "0");
    if (this.shownFrac === 0) return sign + digits;
    const point = digits.length - this.shownFrac;
    return `${sign}${digits.slice(0, point)}.${digits.slice(point)}`;
  }
}

/** Cuts a result to nine words. Throws when its integer part alone does not fit. */
export function fitted(unscaled: Int, frac: number, shownFrac: number, operation: () => string): Decimal {
  // Two words of integer and four of fraction.
  if (typeof unscaled === "number" && frac <= FRACTION_MAX) {
    return new Decimal(unscaled, frac, shownFrac);
  }
  const intWords = wordsOf(Math.max(0, digitsOf(unscaled).length - frac));
  if (intWords > WORDS_MAX) throw outOfRange("DECIMAL", operation());
  const fracMax = (WORDS_MAX - intWords) * DIGITS_PER_WORD;
  if (frac <= fracMax) return new Decimal(unscaled, frac, shownFrac);
  const cut = new Decimal(unscaled, frac).round(fracMax, "cut");
  return new Decimal(cut.unscaled, fracMax, Math.min(shownFrac, fracMax));
}

/** Returns both values without their points, on the finer scale of the two. */
function aligned(a: Decimal, b: Decimal): readonly [a: Int, b: Int, frac: number] {
  if (a.frac === b.frac) return [a.unscaled, b.unscaled, a.frac];
  if (a.frac > b.frac) {
    return [a.unscaled, multiply(b.unscaled, powerOfTen(a.frac - b.frac)), a.frac];
  }
  return [multiply(a.unscaled, powerOfTen(b.frac - a.frac)), b.unscaled, b.frac];
}

/** Returns -1, 0 or 1. */
export function compareDecimals(a: Decimal, b: Decimal): number {
  const [left, right] = aligned(a, b);
  return compareInts(left, right);
}

export function addDecimals(a: Decimal, b: Decimal): Decimal {
  const [left, right, frac] = aligned(a, b);
  const shown = Math.max(a.shownFrac, b.shownFrac);
  return fitted(add(left, right), frac, shown, () => `(${a} + ${b})`);
}

export function subtractDecimals(a: Decimal, b: Decimal): Decimal {
  const [left, right, frac] = aligned(a, b);
  const shown = Math.max(a.shownFrac, b.shownFrac);
  return fitted(subtract(left, right), frac, shown, () => `(${a} - ${b})`);
}

/** Returns the digits before the point without leading zeros. */
const neededIntDigits = ({ frac, unscaled }: Decimal): number =>
  unscaled === 0 ? 0 : Math.max(0, digitsOf(unscaled).length - frac);

/** Returns those digits as TiDB counts them: whole words, as far as the stored form has room. */
const heldDigits = (value: Decimal, needed = neededIntDigits(value)): number =>
  Math.min(value.intDigitsMax, wordsOf(needed) * DIGITS_PER_WORD);

/** Whether a value has two words at most on either side of its point. */
const isShort = ({ frac, unscaled }: Decimal): boolean => typeof unscaled === "number" && frac <= 2 * DIGITS_PER_WORD;

/**
 * Returns the factors that TiDB multiplies. If their product could need more than nine words, each
 * loses half of the excess from its end, and the one with the longer fraction loses the odd word.
 */
function shortenedFactors(a: Decimal, b: Decimal): readonly [Int, Int] {
  const intWords = wordsOf(heldDigits(a) + heldDigits(b));
  if (intWords > WORDS_MAX) throw outOfRange("DECIMAL", `(${a} * ${b})`);
  const [wordsA, wordsB] = [wordsOf(a.frac), wordsOf(b.frac)];
  const excess = Math.max(0, intWords + wordsA + wordsB - WORDS_MAX);
  const lostA = wordsA > wordsB ? Math.ceil(excess / 2) : Math.floor(excess / 2);
  const cut = (value: Decimal, words: number): Int =>
    value.round(words * DIGITS_PER_WORD, "cut").round(value.frac).unscaled;
  return [cut(a, wordsA - lostA), cut(b, wordsB - (excess - lostA))];
}

export function multiplyDecimals(a: Decimal, b: Decimal): Decimal {
  const digits = isShort(a) && isShort(b) ? multiply(a.unscaled, b.unscaled) : multiply(...shortenedFactors(a, b));
  const product = new Decimal(digits, a.frac + b.frac);
  const { unscaled, frac } = product.frac > PRODUCT_FRACTION_MAX ? product.round(PRODUCT_FRACTION_MAX, "cut") : product;
  const shown = Math.min(a.shownFrac + b.shownFrac, FRACTION_MAX);
  return fitted(unscaled, frac, shown, () => `(${a} * ${b})`);
}

/**
 * Returns the quotient, cut after a whole word; undefined when the divisor is 0. `increment`: how many
 * more digits than the dividend it shows.
 */
export function divideDecimals(a: Decimal, b: Decimal, increment: number): Decimal | undefined {
  if (b.isZero) return undefined;
  const [fullA, fullB] = [a, b].map(({ frac }) => wordsOf(frac) * DIGITS_PER_WORD) as [number, number];
  const missing = Math.max(0, increment - (fullA - a.frac) - (fullB - b.frac));
  const frac = wordsOf(fullA + fullB + missing) * DIGITS_PER_WORD;
  const scaled = intOf(BigInt(a.unscaled) * 10n ** BigInt(frac + b.frac));
  const unscaled = quotient(quotient(scaled, b.unscaled), powerOfTen(a.frac));
  const shown = Math.min(a.shownFrac + increment, FRACTION_MAX);
  return fitted(unscaled, frac, shown, () => `(${a} / ${b})`);
}

/** Returns the remainder, with the sign of the dividend; undefined when the divisor is 0. */
export function remainderOfDecimals(a: Decimal, b: Decimal): Decimal | undefined {
  if (b.isZero) return undefined;
  const [left, right, frac] = aligned(a, b);
  return new Decimal(remainder(left, right), frac, Math.max(a.shownFrac, b.shownFrac));
}

/** The largest value with `precision` digits, `frac` of them after the point. */
function largestDecimal(precision: number, frac: number): Decimal {
  return new Decimal(subtract(powerOfTen(precision), 1), frac);
}

/** What a text begins with. */
export interface ParsedDecimal {
  readonly value: Decimal;
  /** `bad`: no number at all, read as 0; `truncated`: something else follows the number. */
  readonly problem: "bad" | "truncated" | "overflow" | undefined;
}

const NUMBER = /^\s*([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?/;

/** Reads the decimal that a text begins with, exponent included. */
export function parseDecimal(text: string): ParsedDecimal {
  const match = NUMBER.exec(text) as RegExpExecArray;
  const [matched, sign, int = "", fraction = "", exponentText] = match;
  if (int.length + fraction.length === 0) return { value: Decimal.zero, problem: "bad" };
  const exponent = Math.max(-1000, Math.min(1000, Number(exponentText ?? 0)));
  let digits = (int + fraction).replace(/^0+/, "");
  let frac = fraction.length - exponent;
  if (frac < 0) {
    if (digits !== "" && digits.length - frac > DIGITS_MAX) {
      const largest = largestDecimal(DIGITS_MAX, 0);
      return { value: sign === "-" ? largest.negated() : largest, problem: "overflow" };
    }
    if (digits !== "") digits += "0".repeat(-frac);
    frac = 0;
  }
  if (digits.length - frac > DIGITS_MAX) {
    const largest = largestDecimal(DIGITS_MAX, 0);
    return { value: sign === "-" ? largest.negated() : largest, problem: "overflow" };
  }
  const fracMax = (WORDS_MAX - wordsOf(Math.max(0, digits.length - frac))) * DIGITS_PER_WORD;
  let problem: ParsedDecimal["problem"];
  if (frac > fracMax) {
    digits = digits.slice(0, Math.max(0, digits.length - (frac - fracMax)));
    frac = fracMax;
    problem = "truncated";
  }
  if (text.slice(matched.length).trim() !== "") problem = "truncated";
  const unscaled = digits.length <= SAFE_DIGITS ? Number(digits) : intOf(BigInt(digits));
  return { value: new Decimal(sign === "-" ? negate(unscaled) : unscaled, frac), problem };
}

/** Returns the length of the stored digits of decimal(precision, frac). */
export function decimalBytes(precision: number, frac: number): number {
  const int = precision - frac;
  if (int < 0 || frac > DIGITS_MAX || int > DIGITS_MAX) {
    throw corrupted(`a decimal with ${precision} digits, ${frac} of them after the point`);
  }
  const [intRest, fracRest] = [int % DIGITS_PER_WORD, frac % DIGITS_PER_WORD];
  const words = (int - intRest + frac - fracRest) / DIGITS_PER_WORD;
  return words * 4 + (GROUP_BYTES[intRest] as number) + (GROUP_BYTES[fracRest] as number);
}

/**
 * Reads a stored decimal: a byte for the precision, one for the fraction, groups of up to nine digits.
 * Returns its end, too.
 */
export function readDecimal(bytes: Uint8Array, at: number): { readonly value: Decimal; readonly end: number } {
  const precision = bytes[at] ?? 0;
  const frac = bytes[at + 1] ?? 0;
  const from = at + 2;
  const end = from + decimalBytes(precision, frac);
  if (end > bytes.length || precision === 0) throw corrupted("a decimal is cut");
  const int = precision - frac;
  const mask = (bytes[from] as number) & 0x80 ? 0 : 0xff;
  let next = from;
  let unscaled: Int = 0;
  const take = (digits: number): void => {
    if (digits === 0) return;
    let group = 0;
    for (let left = GROUP_BYTES[digits] as number; left > 0; left--) {
      const byte = (bytes[next] as number) ^ mask ^ (next === from ? 0x80 : 0);
      group = group * 256 + byte;
      next++;
    }
    const shifted = precision <= SAFE_DIGITS ? (unscaled as number) * 10 ** digits + group : undefined;
    unscaled = shifted ?? add(multiply(unscaled, powerOfTen(digits)), group);
  };
  take(int % DIGITS_PER_WORD);
  for (let words = Math.floor(int / DIGITS_PER_WORD); words > 0; words--) take(DIGITS_PER_WORD);
  for (let words = Math.floor(frac / DIGITS_PER_WORD); words > 0; words--) take(DIGITS_PER_WORD);
  take(frac % DIGITS_PER_WORD);
  return { value: new Decimal(mask === 0 ? unscaled : negate(unscaled), frac, frac, int), end };
}

/** Whether the fraction takes all nine words, so that no word is left for the 0 before the point. */
const isAllFraction = ({ frac }: Decimal): boolean => wordsOf(frac) === WORDS_MAX;

/** Writes a decimal as `readDecimal` reads it; by default with the value's own digits. */
export function encodeDecimal(
  value: Decimal,
  precision = (isAllFraction(value) ? 0 : value.intDigits) + value.frac,
  frac = value.frac,
): Uint8Array {
  const { unscaled } = value.round(frac);
  const digits = digitsOf(unscaled).padStart(precision, "0");
  assert(digits.length === precision, "a decimal fits into its column");
  const out = new Uint8Array(2 + decimalBytes(precision, frac));
  out[0] = precision;
  out[1] = frac;
  const mask = unscaled < 0 ? 0xff : 0;
  let at = 2;
  let from = 0;
  const put = (count: number): void => {
    if (count === 0) return;
    const group = Number(digits.slice(from, from + count));
    from += count;
    for (let left = (GROUP_BYTES[count] as number) - 1; left >= 0; left--) {
      out[at++] = (group >>> (8 * left)) ^ mask;
    }
  };
  const int = precision - frac;
  put(int % DIGITS_PER_WORD);
  for (let words = Math.floor(int / DIGITS_PER_WORD); words > 0; words--) put(DIGITS_PER_WORD);
  for (let words = Math.floor(frac / DIGITS_PER_WORD); words > 0; words--) put(DIGITS_PER_WORD);
  put(frac % DIGITS_PER_WORD);
  out[2] = (out[2] as number) ^ 0x80;
  return out;
}

/**
 * Returns the digits before the point in a chunk, of which `needed` are no leading zeros. A stored value
 * has those that TiDB counts when it reads the value itself, since its long products depend on them.
 */
function chunkIntDigits(value: Decimal, needed: number): number {
  const isStored = value.intDigitsMax < DIGITS_MAX;
  if (needed > 0) return isStored ? Math.max(needed, heldDigits(value, needed)) : needed;
  return (isStored && value.frac > 0) || isAllFraction(value) ? 0 : 1;
}

/** Writes the 40 bytes of a chunk: counts of digits, the sign, nine words. */
export function writeDecimalChunk(view: DataView, at: number, value: Decimal): void {
  const { unscaled, frac, shownFrac } = value;
  view.setUint8(at + 1, frac);
  view.setUint8(at + 2, shownFrac);
  view.setUint8(at + 3, unscaled < 0 ? 1 : 0);
  let word = at + 4;
  if (typeof unscaled === "number" && frac <= DIGITS_PER_WORD) {
    const unit = 10 ** frac;
    const size = Math.abs(unscaled);
    const int = Math.floor(size / unit);
    const intDigits = chunkIntDigits(value, int < 10 ? Math.min(int, 1) : int.toString().length);
    view.setUint8(at, intDigits);
    if (int >= 1e9) {
      view.setUint32(word, Math.floor(int / 1e9), true);
      word += 4;
    }
    if (intDigits > 0) {
      view.setUint32(word, int % 1e9, true);
      word += 4;
    }
    if (frac > 0) view.setUint32(word, (size - int * unit) * 10 ** (DIGITS_PER_WORD - frac), true);
    return;
  }
  const int = chunkIntDigits(value, neededIntDigits(value));
  view.setUint8(at, int);
  const digits = digitsOf(unscaled).padStart(wordsOf(int) * DIGITS_PER_WORD + frac, "0");
  for (let from = 0; from < digits.length; from += DIGITS_PER_WORD, word += 4) {
    const group = digits.slice(from, from + DIGITS_PER_WORD).padEnd(DIGITS_PER_WORD, "0");
    view.setUint32(word, Number(group), true);
  }
}

/** Returns the value as decimal(precision, frac) holds it, and whether it had to be cut. */
export function fitDecimal(
  value: Decimal,
  precision: number,
  frac: number,
): { readonly value: Decimal; readonly problem: "overflow" | "truncated" | undefined } {
  const rounded = value.round(frac);
  if (!rounded.isZero && rounded.intDigits > precision - frac) {
    const isFraction = precision === frac && digitsOf(rounded.unscaled).length <= precision;
    if (!isFraction) {
      const largest = largestDecimal(precision, frac);
      return { value: value.isNegative ? largest.negated() : largest, problem: "overflow" };
    }
  }
  const isCut = value.frac > frac && compareDecimals(value, rounded) !== 0;
  return { value: rounded, problem: isCut ? "truncated" : undefined };
}
