/**
 * Dates and times as people write them: any punctuation between the parts, two-digit years, digits
 * without separators, fractions, zone suffixes. Durations are in parse_duration.ts.
 * Source: tikv mysql/time/mod.rs parser, tidb pkg/types/time.go parseDatetime.
 */
import type { Int } from "./integer.js";
import { isValidTime, roundTime, Time, type TimeFields, type TimeKind } from "./time.js";
import { TimeZone } from "./zone.js";

/** Last second that a timestamp has. */
const TIMESTAMP_MAX = 2 ** 31 - 1;
/** Largest offset of a zone suffix, in minutes. */
const OFFSET_MAX = 14 * 60;

/** Years of two digits are those from 1970 to 2069. */
export function fullYear(year: number, digits: number): number {
  if (digits > 2 || year >= 100) return year;
  return year + (year < 70 ? 2000 : 1900);
}

/** Returns the datetime as its kind has it; undefined: it is none of that kind. */
function checked(time: Time, kind: TimeKind, fsp: number, zone: TimeZone): Time | undefined {
  return kind === "timestamp" && !isTimestamp(time, zone) ? undefined : time.as(kind, fsp);
}

/** Whether a local time is one that a timestamp can hold: clocks showed it, from 1970 to 2038. */
export function isTimestamp(time: Time, zone: TimeZone): boolean {
  if (time.isZero) return true;
  const seconds = time.isIncomplete ? undefined : zone.secondsOf(time.fields);
  return seconds !== undefined && seconds >= 0 && seconds <= TIMESTAMP_MAX;
}

interface Parts {
  /** Digits of the year, month, day, hour, minute, second and fraction, as far as the text goes. */
  readonly digits: readonly string[];
  /** Seconds that the time's zone is ahead of UTC; undefined: the text names none. */
  readonly offset: number | undefined;
}

/** Digits, and what separates them from the next ones. */
const TOKEN = /(\d+)(\s+|[TZ]|[!-/:-@[-`{-~]+)?/y;

function partsOf(text: string): Parts | undefined {
  const digits: string[] = [];
  const marks: string[] = [];
  for (let at = 0; at < text.length; at = TOKEN.lastIndex) {
    TOKEN.lastIndex = at;
    const match = TOKEN.exec(text);
    if (match === null) return undefined;
    const [, number = "", mark = ""] = match;
    const count = digits.push(number);
    const isEnd = TOKEN.lastIndex === text.length;
    if (mark === "") {
      if (!isEnd) return undefined;
    } else if (mark === "Z") {
      if (!isEnd || count < 6 || count > 7) return undefined;
    } else if (isEnd || (/^[\sT]/.test(mark) && count !== 3)) return undefined;
    marks.push(mark);
  }
  const signAt = marks.findIndex((mark, i) => i >= 5 && (mark === "+" || mark === "-"));
  let offset = marks.at(-1) === "Z" ? 0 : undefined;
  if (signAt >= 0) {
    const isAfterFraction = signAt === 6 && marks[5] === ".";
    if (signAt !== 5 && !isAfterFraction) return undefined;
    if (digits.length === signAt + 3 && marks[signAt + 1] !== ":") return undefined;
    offset = offsetOf(marks[signAt] as string, digits.splice(signAt + 1));
    if (offset === undefined) return undefined;
  }
  const { length } = digits;
  if (length > 7 || ((length === 2 || length === 7) && marks[length - 2] !== ".")) return undefined;
  return { digits, offset };
}

/** Reads "08", "0800", or "08" and "00"; undefined: no zone has this offset. */
function offsetOf(sign: string, digits: readonly string[]): number | undefined {
  const text = digits.join("");
  if (!/^(\d{2}|\d{4})$/.test(text)) return undefined;
  const [hours, minutes] = [Number(text.slice(0, 2)), Number(text.slice(2))];
  const total = hours * 60 + minutes;
  if (minutes > 59 || total > OFFSET_MAX || (sign === "-" && total === 0)) return undefined;
  return (sign === "-" ? -60 : 60) * total;
}

/** Cuts digits without separators: 14 or 8 have a year of four, others of two. */
function compactFields(digits: string): number[] | undefined {
  if (digits.length < 5 || digits.length === 13 || digits.length > 14) return undefined;
  const yearDigits = digits.length === 14 || digits.length === 8 ? 4 : 2;
  const rest = digits.slice(yearDigits).match(/\d{1,2}/g) ?? [];
  return [fullYear(Number(digits.slice(0, yearDigits)), yearDigits), ...rest.map(Number)];
}

function separatedFields(digits: readonly string[]): number[] {
  const fields = digits.slice(0, 6).map(Number);
  const isZero = digits.every((part) => Number(part) === 0);
  if (digits[0]?.length === 2 && !isZero) fields[0] = fullYear(fields[0] as number, 2);
  return fields;
}

function fieldsOf(numbers: readonly number[]): TimeFields {
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = numbers;
  return { year, month, day, hour, minute, second, micro: 0 };
}

/** Returns valid fields with a fraction, rounded to `fsp` digits by the one after them. */
function withFraction(fields: TimeFields, fraction: string, kind: TimeKind, fsp: number): Time | undefined {
  if (!isValidTime(fields)) return undefined;
  const micro = Number(fraction.slice(0, 7).padEnd(7, "0")) / 10;
  return roundTime(new Time(Time.of(fields, kind, 6).core, micro, kind, 6), fsp);
}

/** What a text is without a type: a date without a clock, or a datetime. */
function kindOfParts({ digits }: Parts): TimeKind {
  if (digits.length !== 1) return digits.length === 3 ? "date" : "datetime";
  return [5, 6, 8].includes((digits[0] as string).length) ? "date" : "datetime";
}

/**
 * Reads a datetime; undefined: the text is none. A zone suffix is converted to `zone`. Without a kind the
 * text decides.
 */
export function parseTime(
  text: string,
  givenKind: TimeKind | undefined,
  fsp: number,
  zone: TimeZone,
): Time | undefined {
  const parts = partsOf(text.trim());
  if (parts === undefined || parts.digits.length === 0) return undefined;
  const { digits, offset } = parts;
  const kind = givenKind ?? kindOfParts(parts);
  const isCompact = digits.length <= 2;
  const whole = digits[0] as string;
  if (digits.length === 2 && ![10, 12, 14].includes(whole.length)) return undefined;
  const numbers = isCompact ? compactFields(whole) : separatedFields(digits);
  if (numbers === undefined) return undefined;
  const fraction = digits[isCompact ? 1 : 6] ?? "";
  const time = withFraction(fieldsOf(numbers), fraction, kind, fsp);
  if (time === undefined || offset === undefined)
    return time === undefined ? undefined : checked(time, kind, fsp, zone);
  const utc = time.isIncomplete ? undefined : TimeZone.fixed(offset).toUtc(time);
  return utc === undefined ? undefined : checked(zone.fromUtc(utc), kind, fsp, zone);
}

/**
 * Reads YYYYMMDD, YYMMDD, and both with HHMMSS; undefined: the number is no datetime. Without a kind the
 * length decides.
 */
export function timeOfNumber(
  value: Int,
  givenKind: TimeKind | undefined,
  fsp: number,
  zone = TimeZone.utc,
): Time | undefined {
  const number = Number(value);
  const kind = givenKind ?? (number < 101_000_000 ? "date" : "datetime");
  if (number === 0) return new Time(0, 0, kind, kind === "date" ? 0 : fsp);
  const century = (twoDigits: number): number => (twoDigits < 70 ? 20 : 19);
  let aligned: number;
  if (number < 101 || number > 99_991_231_235_959) return undefined;
  if (number <= 991_231) aligned = (number + century(number / 10_000) * 1e6) * 1e6;
  else if (number <= 99_991_231) aligned = number * 1e6;
  else if (number < 101_000_000) return undefined;
  else if (number <= 991_231_235_959) aligned = number + century(number / 1e10) * 1e12;
  else if (number < 1e12) return undefined;
  else aligned = number;
  const parts = [1e10, 1e8, 1e6, 1e4, 100, 1].map((unit) => Math.floor(aligned / unit));
  const fields = fieldsOf(parts.map((part, i) => (i === 0 ? part : part % 100)));
  return isValidTime(fields) ? checked(Time.of(fields, kind, fsp), kind, fsp, zone) : undefined;
}

/** As `timeOfNumber`, for the text of a number with a fraction, which belongs to the seconds. */
export function timeOfDecimal(text: string, kind: TimeKind, fsp: number, zone: TimeZone): Time | undefined {
  const match = /^(\d+)(?:\.(\d+))?$/.exec(text);
  if (match === null) return undefined;
  const [, whole = "", fraction = ""] = match;
  const time = timeOfNumber(Number(whole), "datetime", fsp);
  if (time === undefined) return undefined;
  const hasClock = !time.isZero && whole.length >= 9 && whole.length <= 14;
  const exact = hasClock ? withFraction(time.fields, fraction, kind, fsp) : time;
  return exact === undefined ? undefined : checked(exact, kind, fsp, zone);
}
