/**
 * STR_TO_DATE: reads a time by the letters of a format. It knows the letters that TiDB knows.
 * Source: tidb pkg/types/time.go StrToDate, tikv mysql/time/mod.rs date_format_parser.
 */
import { MONTHS } from "./format_time.js";
import { fullYear } from "./parse_time.js";
import { isValidTime, Time, type TimeFields } from "./time.js";

const SPACES = /\p{White_Space}*/uy;
const TWO_DIGITS = /\d{1,2}/y;
const MONTH_NAME = new RegExp(MONTHS.join("|"), "iy");
const SHORT_MONTH_NAME = new RegExp(MONTHS.map((name) => name.slice(0, 3)).join("|"), "iy");

/** A text, how much of it was read, and what that part says. */
class Reading {
  readonly fields: Record<keyof TimeFields, number> = {
    year: 0,
    month: 0,
    day: 0,
    hour: 0,
    minute: 0,
    second: 0,
    micro: 0,
  };
  /** The letters of the format so far, with the one at which the text ended. */
  readonly letters = new Set<string>();
  /** What `%p` has read. */
  half: string | undefined;
  private at = 0;

  constructor(private readonly text: string) {}

  /** Reads what a sticky pattern matches; undefined: the text goes on otherwise. */
  take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text)?.[0];
    this.at += found?.length ?? 0;
    return found;
  }

  /** Skips spaces, and returns whether anything follows them. */
  goesOn(): boolean {
    this.take(SPACES);
    return this.at < this.text.length;
  }

  literal(expected: string): boolean {
    const isThere = this.text.startsWith(expected, this.at);
    if (isThere) this.at += expected.length;
    return isThere;
  }
}

/** Reads one part, and returns whether the text has it. */
type Part = (reading: Reading) => boolean;

function numberPart(field: keyof TimeFields, least: number, most: number): Part {
  return (reading) => {
    const value = Number(reading.take(TWO_DIGITS) ?? -1);
    reading.fields[field] = value;
    return value >= least && value <= most;
  };
}

function yearPart(pattern: RegExp): Part {
  return (reading) => {
    const digits = reading.take(pattern);
    if (digits !== undefined) reading.fields.year = fullYear(Number(digits), digits.length);
    return digits !== undefined;
  };
}

function monthPart(pattern: RegExp): Part {
  return (reading) => {
    const name = reading.take(pattern)?.toLowerCase();
    if (name === undefined) return false;
    reading.fields.month = MONTHS.findIndex((each) => each.toLowerCase().startsWith(name)) + 1;
    return true;
  };
}

const skipped =
  (pattern: RegExp): Part =>
  (reading) =>
    reading.take(pattern) !== undefined;

const MONTH = numberPart("month", 0, 12);
const DAY = numberPart("day", 0, 31);
const HOUR_OF_24 = numberPart("hour", 0, 23);
const HOUR_OF_12 = numberPart("hour", 1, 12);
const MINUTE = numberPart("minute", 0, 59);
const SECOND = numberPart("second", 0, 59);

const halfOf = (reading: Reading): string | undefined => reading.take(/[ap]m/iy)?.toLowerCase();

/** Reads `:mm:ss`. The text may end before or after each colon. */
function restOfClock(reading: Reading): boolean {
  for (const part of [MINUTE, SECOND]) {
    if (!reading.goesOn()) return true;
    if (!reading.literal(":")) return false;
    if (!reading.goesOn()) return true;
    if (!part(reading)) return false;
  }
  return true;
}

/** Reads `hh:mm:ss AM`. A text that ends early means the morning. */
function clockOf12(reading: Reading): boolean {
  if (!HOUR_OF_12(reading) || !restOfClock(reading)) return false;
  const half = reading.goesOn() ? halfOf(reading) : "am";
  reading.fields.hour = (reading.fields.hour % 12) + (half === "pm" ? 12 : 0);
  return half !== undefined;
}

const PARTS: Readonly<Record<string, Part>> = {
  "%Y": yearPart(/\d{1,4}/y),
  "%y": yearPart(TWO_DIGITS),
  "%M": monthPart(MONTH_NAME),
  "%b": monthPart(SHORT_MONTH_NAME),
  "%m": MONTH,
  "%c": MONTH,
  "%d": DAY,
  "%e": DAY,
  // TiDB reads the day of the year and does not use it.
  "%j": (reading) => Number(reading.take(/\d{1,3}/y) ?? 0) > 0,
  "%H": HOUR_OF_24,
  "%k": HOUR_OF_24,
  "%h": HOUR_OF_12,
  "%I": HOUR_OF_12,
  "%l": HOUR_OF_12,
  "%i": MINUTE,
  "%s": SECOND,
  "%S": SECOND,
  "%f": (reading) => {
    reading.fields.micro = Number((reading.take(/\d{1,6}/y) ?? "").padEnd(6, "0"));
    return true;
  },
  "%p": (reading) => {
    reading.half = halfOf(reading);
    return reading.half !== undefined;
  },
  "%r": clockOf12,
  "%T": (reading) => HOUR_OF_24(reading) && restOfClock(reading),
  "%#": skipped(/\p{N}*/uy),
  "%.": skipped(/\p{P}*/uy),
  "%@": skipped(/\p{L}*/uy),
};

/** Returns the hour of 24; undefined: AM or PM belongs to no hour of 12. */
function hourOf({ fields: { hour }, half, letters }: Reading): number | undefined {
  const hasAny = (...names: string[]): boolean => names.some((name) => letters.has(name));
  if (!hasAny("%p")) return hasAny("%h", "%I", "%l") && hour === 12 ? 0 : hour;
  if (hasAny("%H", "%k") || hour === 0) return undefined;
  if (half === "pm") return hour === 12 ? hour : hour + 12;
  return half === "am" && hour === 12 ? 0 : hour;
}

export interface FormattedTime {
  /** Parts that the text does not have are 0. */
  readonly time: Time;
  /** Whether the text goes on after the end of the format. */
  readonly hasRest: boolean;
}

/** Reads a time; undefined: the text does not follow the format, or the calendar has no such day. */
export function parseFormattedTime(text: string, format: string): FormattedTime | undefined {
  const reading = new Reading(text);
  for (const [token] of format.matchAll(/%.?|\P{White_Space}/gsu)) {
    if (token === "%") return undefined;
    const part = PARTS[token];
    if (part !== undefined) reading.letters.add(token);
    if (!reading.goesOn()) break;
    if (!(part === undefined ? reading.literal(token) : part(reading))) return undefined;
  }
  const hour = hourOf(reading);
  if (hour === undefined) return undefined;
  const fields = { ...reading.fields, hour };
  if (!isValidTime(fields)) return undefined;
  return { time: Time.of(fields, "datetime", 6), hasRest: reading.goesOn() };
}
