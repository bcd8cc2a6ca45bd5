/**
 * INTERVAL: an amount and a unit, and dates that move by it.
 * Source: tikv mysql/time/interval.rs, tidb pkg/types/time.go ParseDurationValue, AddDate.
 */
import { DURATION_MAX } from "./duration.js";
import { daysInMonth, fieldsOfSeconds, MICROS, Time, wallSeconds, YEAR_MAX } from "./time.js";

export interface Interval {
  readonly months: number;
  readonly seconds: number;
  readonly micros: number;
}

/** An interval, or why there is none; `isCut`: a part of the amount did not fit the unit. */
export type ParsedInterval =
  { readonly interval: Interval; readonly isCut: boolean } | { readonly interval: undefined; readonly isCut: boolean };

const DAY = 86_400;
const SECONDS: Readonly<Record<string, number>> = {
  WEEK: 7 * DAY,
  DAY,
  HOUR: 3600,
  MINUTE: 60,
  SECOND: 1,
};
const MONTHS: Readonly<Record<string, number>> = { YEAR: 12, QUARTER: 3, MONTH: 1 };
const PARTS = ["DAY", "HOUR", "MINUTE", "SECOND", "MICROSECOND"] as const;
/** Amounts are 64-bit integers; from here on they are unreadable, or overflow. */
const AMOUNT_END = 2 ** 63;

/** Returns the interval of a whole amount of a single unit; undefined: it has no such unit. */
export function singleInterval(unit: string, amount: number): Interval | undefined {
  if (unit === "MICROSECOND") return { months: 0, seconds: 0, micros: amount };
  const seconds = SECONDS[unit];
  if (seconds !== undefined) return { months: 0, seconds: amount * seconds, micros: 0 };
  const months = MONTHS[unit];
  return months === undefined ? undefined : { months: amount * months, seconds: 0, micros: 0 };
}

/** Returns the names of the parts of a compound unit, largest first; undefined: there is no such unit. */
export function partsOfUnit(unit: string): readonly string[] | undefined {
  if (unit === "YEAR_MONTH") return ["YEAR", "MONTH"];
  const [first = "", last = ""] = unit.split("_");
  const [from, to] = [PARTS.indexOf(first as "DAY"), PARTS.indexOf(last as "DAY")];
  return from >= 0 && to > from ? PARTS.slice(from, to + 1) : undefined;
}

/** Whether an upper-case text names a unit. */
export function isUnit(unit: string): boolean {
  return singleInterval(unit, 0) !== undefined || partsOfUnit(unit) !== undefined;
}

/** Reads an amount such as "1:30" for HOUR_MINUTE. The unit exists. */
export function parseInterval(text: string, unit: string): ParsedInterval {
  const parts = partsOfUnit(unit);
  const { interval, isCut } = parts === undefined ? parseSingle(text, unit) : parseCompound(text, parts);
  const { months, seconds, micros } = interval;
  const isTooLarge = [months, seconds, micros * 1000].some((size) => Math.abs(size) >= AMOUNT_END);
  return { interval: isTooLarge ? undefined : interval, isCut };
}

/** Only seconds have a fraction; that of other units rounds them. */
function parseSingle(text: string, unit: string): { interval: Interval; isCut: boolean } {
  const match = /^([+-]?\d+)?(?:\.(\d{0,6})?(.*))?$/s.exec(text);
  const [, whole, fraction = "", rest = ""] = match ?? [];
  const isReadable = whole !== undefined && Math.abs(Number(whole)) < AMOUNT_END;
  const amount = isReadable ? Number(whole) : 0;
  const sign = text.startsWith("-") ? -1 : 1;
  const micros = Number(fraction.padEnd(6, "0"));
  const hasFraction = fraction + rest !== "";
  if (unit === "SECOND") {
    return { interval: { months: 0, seconds: amount, micros: sign * micros }, isCut: !isReadable };
  }
  const rounded = amount + (micros >= MICROS / 2 ? sign : 0);
  return { interval: singleInterval(unit, rounded) as Interval, isCut: !isReadable || hasFraction };
}

function parseCompound(text: string, parts: readonly string[]): { interval: Interval; isCut: boolean } {
  const groups = text.match(/\d+/g) ?? [];
  const sum = { months: 0, seconds: 0, micros: 0 };
  if (groups.length > parts.length) return { interval: sum, isCut: true };
  const sign = text.trim().startsWith("-") ? -1 : 1;
  let isCut = false;
  // Fewer numbers than parts: the largest parts are missing.
  parts.slice(parts.length - groups.length).forEach((part, i) => {
    const group = groups[i] as string;
    const amount = Number(part === "MICROSECOND" ? group.padEnd(6, "0") : group);
    isCut ||= amount >= AMOUNT_END;
    const { months, seconds, micros } = singleInterval(part, amount >= AMOUNT_END ? 0 : amount) as Interval;
    sum.months += sign * months;
    sum.seconds += sign * seconds;
    sum.micros += sign * micros;
  });
  return { interval: sum, isCut };
}

/** Whether a unit changes the clock of a date. */
export function isClockUnit(unit: string): boolean {
  return /HOUR|MINUTE|SECOND/.test(unit);
}

/** A month as a length of time. */
const MONTH_DAYS = 30;

/** Returns the nanoseconds of an interval; undefined: no duration is that long. */
export function nanosOfInterval(interval: Interval, unit: string): number | undefined {
  const { months, seconds, micros } = interval;
  const isMonths = unit === "MONTH" ? Math.abs(months) > 1 : months !== 0;
  const nanos = (months * MONTH_DAYS * DAY + seconds) * 1e9 + micros * 1000;
  return isMonths || Math.abs(nanos) > DURATION_MAX ? undefined : nanos;
}

/** Returns the datetime `interval` later, `sign` -1: earlier; undefined: it is before 0 or after 9999. */
export function addInterval(time: Time, interval: Interval, sign: number): Time | undefined {
  const micros = time.micro + sign * interval.micros;
  const carried = Math.floor(micros / MICROS);
  const seconds = wallSeconds(time) + sign * interval.seconds + carried;
  // Beyond the range of dates JavaScript has no fields.
  if (!(Math.abs(seconds) < 1e12)) return undefined;
  const fields = fieldsOfSeconds(seconds, micros - carried * MICROS);
  const months = fields.year * 12 + fields.month - 1 + sign * interval.months;
  const [year, month] = [Math.floor(months / 12), (((months % 12) + 12) % 12) + 1];
  if (!(year >= 0 && year <= YEAR_MAX)) return undefined;
  // The year 0 has no months and days.
  const date = year === 0 ? { month: 0, day: 0 } : { month, day: fields.day };
  const day = Math.min(date.day, daysInMonth(year, month));
  return Time.of({ ...fields, ...date, year, day }, time.kind, time.fsp);
}
