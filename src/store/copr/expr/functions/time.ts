/** Parts of dates and times, calendars, formats, conversion from and to numbers of days and seconds. */
import { Decimal } from "../../datum/decimal.js";
import { clampDuration, clockOf, DURATION_MAX, durationOf, roundDuration } from "../../datum/duration.js";
import { dayOfYear, formatTime, MONTHS, WEEKDAYS, weekdayOf, weekOf } from "../../datum/format_time.js";
import { asI64, type Int, intOf } from "../../datum/integer.js";
import { singleInterval } from "../../datum/interval.js";
import { clockNanos } from "../../datum/parse_duration.js";
import { parseFormattedTime } from "../../datum/parse_formatted_time.js";
import { fullYear } from "../../datum/parse_time.js";
import {
  dateOfDayNumber,
  dayNumber,
  daysInMonth,
  fieldsOfSeconds,
  MICROS,
  Time,
  wallSeconds,
  YEAR_MAX,
} from "../../datum/time.js";
import { ERROR, EvaluationError } from "../../errors.js";
import { type FieldType, fspOf, timeKindOf } from "../../field_type.js";
import type { EvalContext } from "../context.js";
import { define, defineMany } from "../signature.js";
import { bytesOf, charsOf, textOf } from "./strings.js";

define("Year", ["time"], "int", () => (time) => time.year);
define("Month", ["time"], "int", () => (time) => time.month);
define("DayOfMonth", ["time"], "int", () => (time) => time.day);
define("Quarter", ["time"], "int", () => (time) => Math.ceil(time.month / 3));
define("Hour", ["duration"], "int", () => (nanos) => clockOf(nanos).hours);
define("Minute", ["duration"], "int", () => (nanos) => clockOf(nanos).minutes);
define("Second", ["duration"], "int", () => (nanos) => clockOf(nanos).seconds);
define("MicroSecond", ["duration"], "int", () => (nanos) => clockOf(nanos).micro);

/** Returns a function of whole dates: others give NULL and a warning. */
function ofDate<R>(ctx: EvalContext, use: (time: Time) => R): (time: Time) => R | null {
  return (time) => (time.isIncomplete ? ctx.invalidTime(time) : use(time));
}

define(
  "Date",
  ["time"],
  "time",
  ({ ctx }) =>
    (time) =>
      time.isIncomplete ? ctx.invalidTime(time) : time.as("date"),
);
define("DayOfWeek", ["time"], "int", ({ ctx }) => ofDate(ctx, (time) => weekdayOf(time) + 1));
define("WeekDay", ["time"], "int", ({ ctx }) => ofDate(ctx, (time) => (weekdayOf(time) + 6) % 7));
define("DayOfYear", ["time"], "int", ({ ctx }) => ofDate(ctx, dayOfYear));
define("WeekOfYear", ["time"], "int", ({ ctx }) => ofDate(ctx, (time) => weekOf(time, 3).week));
define("WeekWithoutMode", ["time"], "int", ({ ctx }) => ofDate(ctx, (time) => weekOf(time, 0).week));
define(
  "WeekWithMode",
  ["time", "int"],
  "int",
  ({ ctx }) =>
    (time, mode) =>
      time.isIncomplete ? ctx.invalidTime(time) : weekOf(time, Number(mode) & 7).week,
);

function yearWeek(time: Time, mode: number): Int {
  const { year, week } = weekOf(time, mode | 2);
  return year < 0 ? 0xffff_ffff : year * 100 + week;
}

define("YearWeekWithoutMode", ["time"], "int", ({ ctx }) => ofDate(ctx, (time) => yearWeek(time, 0)));
define(
  "YearWeekWithMode",
  ["time", "int"],
  "int",
  ({ ctx }) =>
    (time, mode) =>
      time.isIncomplete ? ctx.invalidTime(time) : yearWeek(time, Number(mode) & 7),
);
define("MonthName", ["time"], "string", ({ ctx }) => ofDate(ctx, (time) => bytesOf(MONTHS[time.month - 1] as string)));
define("DayName", ["time"], "string", ({ ctx }) => ofDate(ctx, (time) => bytesOf(WEEKDAYS[weekdayOf(time)] as string)));
define("LastDay", ["time"], "time", ({ ctx }) => (time) => {
  if (time.month === 0) return ctx.invalidTime(time);
  const day = daysInMonth(time.year, time.month);
  return Time.of({ ...time.fields, day }, "datetime", 0).as("date");
});
define("DateFormatSig", ["time", "string"], "string", ({ ctx }) => (time, format) => {
  if (time.isIncomplete) return ctx.invalidTime(time);
  const text = formatTime(time, charsOf(format));
  return text === undefined ? ctx.invalidTime(time) : bytesOf(text);
});

const daysOf = ({ year, month, day }: Time): number => dayNumber(year, month, day);

define("DateDiff", ["time", "time"], "int", ({ ctx }) => (a, b) => {
  if (a.isIncomplete) return ctx.invalidTime(a);
  return b.isIncomplete ? ctx.invalidTime(b) : daysOf(a) - daysOf(b);
});
define("ToDays", ["time"], "int", ({ ctx }) => ofDate(ctx, daysOf));
define("ToSeconds", ["time"], "int", ({ ctx }) =>
  ofDate(ctx, (time) => daysOf(time) * 86_400 + time.hour * 3600 + time.minute * 60 + time.second),
);

/** Below this number of days there is no date. */
const FIRST_DAY = 366;
const LAST_DAY = 3_652_424;

function dateOfDays(days: number): Time {
  const date = { ...dateOfDayNumber(days), hour: 0, minute: 0, second: 0, micro: 0 };
  return Time.of(date, "date", 0);
}

define("FromDays", ["int"], "time", () => (value) => {
  const days = Number(value);
  if (days < FIRST_DAY || days > LAST_DAY) return new Time(0, 0, "date", 0);
  return dateOfDays(days);
});
define("MakeDate", ["int", "int"], "time", () => (givenYear, givenDay) => {
  const [year, day] = [Number(givenYear), Number(givenDay)];
  if (day <= 0 || year < 0 || year > YEAR_MAX) return null;
  const days = dayNumber(fullYear(year, 2), 1, 1) + day - 1;
  if (days > LAST_DAY) return null;
  return dateOfDays(days);
});
define("MakeTime", ["int", "int", "real"], "duration", ({ ctx, type }) => (hour, minute, second) => {
  if (minute < 0 || minute > 59 || second < 0 || second >= 60) return null;
  const hours = Math.abs(Number(hour));
  const isNegative = hour < 0;
  // TiDB rounds the shortest text of the seconds, in which 30.0000005 is no less than it looks.
  const micros = Number(Decimal.ofNumber(second).round(6).unscaled);
  const clock = {
    isNegative,
    hours,
    minutes: Number(minute),
    seconds: Math.floor(micros / MICROS),
    micro: micros % MICROS,
  };
  const nanos = roundDuration(durationOf(clock), fspOf(type));
  if (Math.abs(nanos) > DURATION_MAX) {
    ctx.warn(ERROR.truncatedWrongValue, `Truncated incorrect time value: '${hour}:${minute}:${second}'`);
  }
  return clampDuration(nanos);
});
define("TimeToSec", ["duration"], "int", () => (nanos) => Math.trunc(nanos / 1e9) + 0);

/** Returns STR_TO_DATE with a result that `use` makes of the time. */
function strToDate<R>(ctx: EvalContext, use: (time: Time) => R): (text: Uint8Array, format: Uint8Array) => R | null {
  return (text, format) => {
    const given = textOf(text);
    const parsed = parseFormattedTime(given, textOf(format));
    if (parsed === undefined) return ctx.invalidTime(given);
    if (parsed.hasRest) {
      ctx.warn(ERROR.truncatedWrongValue, `Truncated incorrect datetime value: '${given}'`);
    }
    return use(parsed.time);
  };
}

define("StrToDateDate", ["string", "string"], "time", ({ ctx }) => strToDate(ctx, (time) => time.as("date")));
define("StrToDateDatetime", ["string", "string"], "time", ({ ctx, type }) =>
  strToDate(ctx, (time) => time.as("datetime", fspOf(type))),
);
define("StrToDateDuration", ["string", "string"], "duration", ({ ctx }) => strToDate(ctx, clockNanos));

const periodYear = (year: bigint): bigint => (year < 100n ? BigInt(fullYear(Number(year), 2)) : year);

/** Returns the months of YYYYMM; a year of two digits is completed. */
function periodMonths(period: Int, name: string): bigint {
  const value = BigInt(asI64(period));
  const month = value % 100n;
  if (month < 1n || month > 12n) throw new EvaluationError(1210, `Incorrect arguments to ${name}`);
  return periodYear(value / 100n) * 12n + month - 1n;
}

// As in TiDB, months and periods wrap around at 64 bits, and the month 0 is the period 0.
define("PeriodAdd", ["int", "int"], "int", () => (period, count) => {
  const months = BigInt.asUintN(64, periodMonths(period, "period_add") + BigInt(count));
  if (months === 0n) return 0;
  return intOf(BigInt.asIntN(64, periodYear(months / 12n) * 100n + (months % 12n) + 1n));
});
define(
  "PeriodDiff",
  ["int", "int"],
  "int",
  () => (a, b) => intOf(periodMonths(a, "period_diff") - periodMonths(b, "period_diff")),
);

/** Whole months from `a` to a later `b`. */
function monthsBetween(a: Time, b: Time): number {
  const months = (b.year - a.year) * 12 + b.month - a.month;
  const rest = (time: Time): number => ((time.day * 24 + time.hour) * 60 + time.minute) * 60 + time.second;
  const isEarlier = rest(b) < rest(a) || (rest(b) === rest(a) && b.micro < a.micro);
  return months - (isEarlier ? 1 : 0);
}

define("TimestampDiff", ["string", "time", "time"], "int", ({ ctx }) => (unitText, a, b) => {
  if (a.isIncomplete) return ctx.invalidTime(a);
  if (b.isIncomplete) return ctx.invalidTime(b);
  const unit = textOf(unitText).toUpperCase();
  const interval = singleInterval(unit, 1);
  if (interval === undefined) throw new EvaluationError(ERROR.unknown, `unknown unit ${unit}`);
  const seconds = wallSeconds(b) - wallSeconds(a);
  const difference = BigInt(seconds) * BigInt(MICROS) + BigInt(b.micro - a.micro);
  if (interval.months === 0) return intOf(difference / BigInt(interval.seconds * MICROS + interval.micros));
  const whole = difference < 0n ? -monthsBetween(b, a) : monthsBetween(a, b);
  return Math.trunc(whole / interval.months) + 0;
});

/** Seconds of the last datetime that UNIX_TIMESTAMP knows, in the year 3001. */
const UNIX_MAX = 32_536_771_199;

/** Returns microseconds since 1970; 0 outside of the range. A time that clocks skipped is their change. */
function unixMicros({ zone }: EvalContext, time: Time): Int {
  if (time.isIncomplete) return 0;
  const shown = zone.secondsOf(time.fields);
  const seconds = shown ?? zone.changeOver(time.fields);
  if (seconds < 1 || seconds > UNIX_MAX) return 0;
  return intOf(BigInt(seconds) * BigInt(MICROS) + BigInt(shown === undefined ? 0 : time.micro));
}

define(
  "UnixTimestampInt",
  ["time"],
  "int",
  ({ ctx }) =>
    (time) =>
      intOf(BigInt(unixMicros(ctx, time)) / BigInt(MICROS)),
);
define(
  "UnixTimestampDec",
  ["time"],
  "decimal",
  ({ ctx, type }) =>
    (time) =>
      new Decimal(unixMicros(ctx, time), 6).round(fspOf(type), "cut"),
);

/** Returns the local time of seconds since 1970; null outside of the range. */
function fromUnix(ctx: EvalContext, value: Decimal, type: FieldType): Time | null {
  if (value.isNegative || value.round(0, "cut").toNumber() > UNIX_MAX) return null;
  const fsp = type.decimal < 0 ? Math.min(6, value.frac) : fspOf(type);
  // Rounding comes before the zone: the next second may have another offset.
  const micros = BigInt(value.round(fsp).round(6).unscaled);
  const seconds = Number(micros / BigInt(MICROS));
  const local = seconds + ctx.zone.offsetAt(seconds);
  return Time.of(fieldsOfSeconds(local, Number(micros % BigInt(MICROS))), "datetime", fsp);
}

define(
  "FromUnixTime1Arg",
  ["decimal"],
  "time",
  ({ ctx, type }) =>
    (value) =>
      fromUnix(ctx, value, type),
);
define("FromUnixTime2Arg", ["decimal", "string"], "string", ({ ctx, type }) => (value, format) => {
  const time = fromUnix(ctx, value, type);
  const text = time === null ? undefined : formatTime(time, charsOf(format));
  return text === undefined ? null : bytesOf(text);
});

defineMany(
  ["SysDateWithFsp", "SysDateWithoutFsp"],
  { args: ["int"], optional: 1, repeated: 0 },
  "time",
  ({ ctx, type }) =>
    ([fsp]) => {
      const micros = ctx.nowMicros;
      const seconds = Math.floor(micros / MICROS);
      const fields = fieldsOfSeconds(seconds + ctx.zone.offsetAt(seconds), micros - seconds * MICROS);
      const digits = Math.max(0, Math.min(6, Number((fsp as Int | null | undefined) ?? 0)));
      const unit = 10 ** (6 - digits);
      const micro = Math.floor(fields.micro / unit) * unit;
      return Time.of({ ...fields, micro }, timeKindOf(type), digits);
    },
);
