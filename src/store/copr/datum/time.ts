/**
 * Dates and times as MySQL has them: zero dates and zero months are values. A timestamp is stored in
 * UTC and has the request's zone while it is in memory; dates and datetimes have no zone.
 * Source: tikv tidb_query_datatype/src/codec/mysql/time/mod.rs.
 */
import { DAY_MS } from "../../../base/index.js";
import { fromHalves, type Int } from "./integer.js";

export type TimeKind = "date" | "datetime" | "timestamp";

/** Microseconds of a second. */
export const MICROS = 1_000_000;
/** Days from 0000-00-00 to 1970-01-01, as TO_DAYS counts. */
const EPOCH_DAYS = 719_528;
export const YEAR_MAX = 9999;

/** The fields of a datetime. */
export interface TimeFields {
  readonly year: number;
  readonly month: number;
  readonly day: number;
  readonly hour: number;
  readonly minute: number;
  readonly second: number;
  readonly micro: number;
}

export class Time {
  constructor(
    /** Year * 13 + month, 5 bits of day, 5 of hour, 6 of minute, 6 of second: the order of time. */
    readonly core: number,
    readonly micro: number,
    readonly kind: TimeKind,
    /** Digits of the second's fraction that are shown. */
    readonly fsp: number,
  ) {}

  static of(fields: TimeFields, kind: TimeKind, fsp: number): Time {
    return new Time(coreOf(fields), fields.micro, kind, fsp);
  }

  get date(): number {
    return Math.floor(this.core / 2 ** 17);
  }
  get year(): number {
    return Math.floor((this.date >> 5) / 13);
  }
  get month(): number {
    return (this.date >> 5) % 13;
  }
  get day(): number {
    return this.date & 31;
  }
  get hour(): number {
    return (this.core % 2 ** 17) >> 12;
  }
  get minute(): number {
    return ((this.core % 2 ** 17) >> 6) & 63;
  }
  get second(): number {
    return (this.core % 2 ** 17) & 63;
  }

  /** Whether all fields are 0. */
  get isZero(): boolean {
    return this.core === 0 && this.micro === 0;
  }

  /** Whether year, month or day is missing. */
  get isIncomplete(): boolean {
    return this.month === 0 || this.day === 0;
  }

  get fields(): TimeFields {
    const { year, month, day, hour, minute, second, micro } = this;
    return { year, month, day, hour, minute, second, micro };
  }

  /** Returns the same datetime as another kind; a date loses its clock. */
  as(kind: TimeKind, fsp = this.fsp): Time {
    if (kind !== "date") return new Time(this.core, this.micro, kind, fsp);
    return new Time(this.core - (this.core % 2 ** 17), 0, kind, 0);
  }

  toString(): string {
    const date = `${pad(this.year, 4)}-${pad(this.month)}-${pad(this.day)}`;
    if (this.kind === "date") return date;
    const clock = `${pad(this.hour)}:${pad(this.minute)}:${pad(this.second)}`;
    return `${date} ${clock}${fractionText(this.micro, this.fsp)}`;
  }

  /** Returns YYYYMMDDHHMMSS, or YYYYMMDD of a date. The fraction is left out. */
  toNumber(): number {
    const date = this.year * 10_000 + this.month * 100 + this.day;
    if (this.kind === "date") return date;
    return date * MICROS + this.hour * 10_000 + this.minute * 100 + this.second;
  }
}

export const pad = (value: number, length = 2): string => String(value).padStart(length, "0");

/** Returns ".123" for the first `fsp` digits of a fraction, nothing for none. */
export function fractionText(micro: number, fsp: number): string {
  return fsp === 0 ? "" : `.${pad(micro, 6).slice(0, fsp)}`;
}

function coreOf({ year, month, day, hour, minute, second }: TimeFields): number {
  const date = ((year * 13 + month) << 5) | day;
  return date * 2 ** 17 + ((hour << 12) | (minute << 6) | second);
}

/** Returns -1, 0 or 1; kind and fsp do not count. */
export function compareTimes(a: Time, b: Time): number {
  const difference = a.core - b.core || a.micro - b.micro;
  return Math.sign(difference);
}

/** Reads the packed form of keys and rows; 0 is the zero date. */
export function unpackTime(packed: Int, kind: TimeKind, fsp: number): Time {
  const bits = typeof packed === "number" ? packed : Number(packed >> 24n);
  const core = typeof packed === "number" ? Math.floor(bits / 2 ** 24) : bits;
  const micro = typeof packed === "number" ? packed % 2 ** 24 : Number(packed & 0xff_ffffn);
  return new Time(core, micro, kind, fsp);
}

/** Returns the packed form. */
export function packTime({ core, micro }: Time): Int {
  const high = Math.floor(core / 2 ** 8);
  return fromHalves((core % 2 ** 8) * 2 ** 24 + micro, high);
}

/** Low bits of a chunk value: the fsp and whether it is a timestamp, or that it is a date. */
function kindBits({ kind, fsp }: Time): number {
  if (kind === "date") return 0b1110;
  return (fsp << 1) | (kind === "timestamp" ? 1 : 0);
}

/** Writes the 8 bytes of a chunk. */
export function writeTimeChunk(view: DataView, at: number, time: Time): void {
  view.setUint32(at, lowChunkBits(time), true);
  view.setUint32(at + 4, highChunkBits(time), true);
}

/** Bits 63 to 32: year 14, month 4, day 5, hour 5, and four of the minute's six. */
function highChunkBits({ year, month, day, hour, minute }: Time): number {
  return year * 2 ** 18 + ((month << 14) | (day << 9) | (hour << 4) | (minute >> 2));
}

function lowChunkBits(time: Time): number {
  const { minute, second, micro } = time;
  return (minute & 3) * 2 ** 30 + second * 2 ** 24 + micro * 16 + kindBits(time);
}

/** Returns the form that chunks and JSON documents carry. */
export function timeBits(time: Time): Int {
  return fromHalves(lowChunkBits(time), highChunkBits(time));
}

/** Reads what `timeBits` returns. */
export function timeOfBits(bits: Int): Time {
  const value = BigInt(bits);
  const take = (at: bigint, size: bigint): number => Number((value >> at) & ((1n << size) - 1n));
  const low = take(0n, 4n);
  const kind = low === 0b1110 ? "date" : low & 1 ? "timestamp" : "datetime";
  const fields = {
    year: take(50n, 14n),
    month: take(46n, 4n),
    day: take(41n, 5n),
    hour: take(36n, 5n),
    minute: take(30n, 6n),
    second: take(24n, 6n),
    micro: take(4n, 20n),
  };
  return Time.of(fields, kind, kind === "date" ? 0 : low >> 1);
}

export function isLeapYear(year: number): boolean {
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
}

const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31] as const;

/** Returns the length of a month from 1 to 12. */
export function daysInMonth(year: number, month: number): number {
  return month === 2 && isLeapYear(year) ? 29 : (MONTH_DAYS[month - 1] ?? 31);
}

/** Whether the fields are a datetime that MySQL stores; missing months and days are allowed. */
export function isValidTime(fields: TimeFields): boolean {
  const { year, month, day, hour, minute, second, micro } = fields;
  if (year < 0 || year > YEAR_MAX || month > 12 || hour > 23 || minute > 59 || second > 59) return false;
  return micro < MICROS && day <= (month === 0 ? 31 : daysInMonth(year, month));
}

/** Returns the milliseconds of a date since 1970-01-01, without a zone. */
function dateToMs(year: number, month: number, day: number): number {
  const date = new Date(0);
  date.setUTCFullYear(year, month - 1, day);
  return date.getTime();
}

/** Returns TO_DAYS: days since the year 0, in which MySQL has no leap day. */
export function dayNumber(year: number, month: number, day: number): number {
  if (year === 0 && month === 0) return 0;
  const days = 365 * year + 31 * (month - 1) + day;
  const past = month <= 2 ? year - 1 : year;
  const shortened = month <= 2 ? 0 : Math.floor((month * 4 + 23) / 10);
  const centuries = Math.floor(((Math.trunc(past / 100) + 1) * 3) / 4);
  return days - shortened + Math.trunc(past / 4) - centuries;
}

/** Returns the date of a day number. */
export function dateOfDayNumber(days: number): { year: number; month: number; day: number } {
  const date = new Date((days - EPOCH_DAYS) * DAY_MS);
  return { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() };
}

/**
 * Returns seconds since 1970-01-01 00:00:00 as the fields say, without a zone; the fraction is left
 * out.
 */
export function wallSeconds(time: TimeFields): number {
  const { year, month, day, hour, minute, second } = time;
  return dateToMs(year, month, day) / 1000 + hour * 3600 + minute * 60 + second;
}

/** The reverse of `wallSeconds`, for any whole number of seconds. */
export function fieldsOfSeconds(seconds: number, micro: number): TimeFields {
  const date = new Date(seconds * 1000);
  return {
    year: date.getUTCFullYear(),
    month: date.getUTCMonth() + 1,
    day: date.getUTCDate(),
    hour: date.getUTCHours(),
    minute: date.getUTCMinutes(),
    second: date.getUTCSeconds(),
    micro,
  };
}

/** Returns the time with its fraction rounded to `fsp` digits; undefined beyond the year 9999. */
export function roundTime(time: Time, fsp: number): Time | undefined {
  const unit = 10 ** (6 - fsp);
  const micro = Math.round(time.micro / unit) * unit;
  if (micro < MICROS) return new Time(time.core, micro, time.kind, fsp);
  // A zero date has no next day; its clock can still move on.
  if (time.isIncomplete) {
    const seconds = time.hour * 3600 + time.minute * 60 + time.second + 1;
    if (seconds >= 86_400) return undefined;
    const clock = {
      hour: Math.floor(seconds / 3600),
      minute: Math.floor(seconds / 60) % 60,
      second: seconds % 60,
    };
    return Time.of({ ...time.fields, ...clock, micro: 0 }, time.kind, fsp);
  }
  const fields = fieldsOfSeconds(wallSeconds(time) + 1, 0);
  return fields.year > YEAR_MAX ? undefined : Time.of(fields, time.kind, fsp);
}
