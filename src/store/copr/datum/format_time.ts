/**
 * Weeks, and DATE_FORMAT. Source: MySQL's calc_week, tikv mysql/time/mod.rs convert_date_format.
 */
import { dayNumber, isLeapYear, pad, type Time } from "./time.js";

export const MONTHS = [
  "January",
  "February",
  "March",
  "April",
  "May",
  "June",
  "July",
  "August",
  "September",
  "October",
  "November",
  "December",
] as const;
export const WEEKDAYS = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"] as const;

/** Returns 0 for Sunday to 6. */
export function weekdayOf({ year, month, day }: Time): number {
  return (dayNumber(year, month, day) + 6) % 7;
}

/** Returns the day of the year, from 1 on. */
export function dayOfYear({ year, month, day }: Time): number {
  return dayNumber(year, month, day) - dayNumber(year, 1, 1) + 1;
}

/** Bits of the modes of WEEK. */
const MONDAY_FIRST = 1;
const WEEK_YEAR = 2;
const FIRST_WEEKDAY = 4;

export interface Week {
  readonly year: number;
  readonly week: number;
}

/** Returns the week of a date, and the year that it belongs to, by one of MySQL's eight modes. */
export function weekOf(time: Time, givenMode: number): Week {
  let mode = givenMode & 7;
  if ((mode & MONDAY_FIRST) === 0) mode ^= FIRST_WEEKDAY;
  const mondayFirst = (mode & MONDAY_FIRST) !== 0;
  const firstWeekday = (mode & FIRST_WEEKDAY) !== 0;
  let weekYear = (mode & WEEK_YEAR) !== 0;
  let { year } = time;
  const day = dayNumber(year, time.month, time.day);
  let firstDay = dayNumber(year, 1, 1);
  const weekday = (number: number): number => (number + (mondayFirst ? 5 : 6)) % 7;
  let first = weekday(firstDay);
  if (time.month === 1 && time.day <= 7 - first) {
    const isBefore = (firstWeekday && first !== 0) || (!firstWeekday && first >= 4);
    if (!weekYear && isBefore) return { year, week: 0 };
    weekYear = true;
    year--;
    const days = isLeapYear(year) ? 366 : 365;
    firstDay -= days;
    first = (first + 53 * 7 - days) % 7;
  }
  const isShort = (firstWeekday && first !== 0) || (!firstWeekday && first >= 4);
  const days = isShort ? day - (firstDay + 7 - first) : day - (firstDay - first);
  if (weekYear && days >= 52 * 7) {
    const next = (first + (isLeapYear(year) ? 366 : 365)) % 7;
    if ((!firstWeekday && next < 4) || (firstWeekday && next === 0)) return { year: year + 1, week: 1 };
  }
  return { year, week: Math.floor(days / 7) + 1 };
}

const ordinal = (day: number): string => {
  const isTeen = day >= 11 && day <= 13;
  return `${day}${isTeen ? "th" : (["th", "st", "nd", "rd"][day % 10] ?? "th")}`;
};

const twelve = (hour: number): number => (hour % 12 === 0 ? 12 : hour % 12);

/** The year before the year 0 is printed as MySQL's unsigned integer of 32 bits. */
const weekYearText = ({ year }: Week): string => pad(year >>> 0, 4);

/** What each letter of a format prints; undefined: the time has no such part. */
const LETTERS: Readonly<Record<string, (time: Time) => string | undefined>> = {
  b: ({ month }) => MONTHS[month - 1]?.slice(0, 3),
  M: ({ month }) => MONTHS[month - 1],
  m: ({ month }) => pad(month),
  c: ({ month }) => String(month),
  D: ({ day }) => ordinal(day),
  d: ({ day }) => pad(day),
  e: ({ day }) => String(day),
  j: (time) => pad(dayOfYear(time), 3),
  H: ({ hour }) => pad(hour),
  k: ({ hour }) => String(hour),
  h: ({ hour }) => pad(twelve(hour)),
  I: ({ hour }) => pad(twelve(hour)),
  l: ({ hour }) => String(twelve(hour)),
  i: ({ minute }) => pad(minute),
  p: ({ hour }) => (hour < 12 ? "AM" : "PM"),
  r: (time) => formatTime(time, "%h:%i:%s %p"),
  T: (time) => formatTime(time, "%H:%i:%s"),
  S: ({ second }) => pad(second),
  s: ({ second }) => pad(second),
  f: ({ micro }) => pad(micro, 6),
  U: (time) => pad(weekOf(time, 0).week),
  u: (time) => pad(weekOf(time, 1).week),
  V: (time) => pad(weekOf(time, 2).week),
  v: (time) => pad(weekOf(time, 3).week),
  X: (time) => weekYearText(weekOf(time, 2)),
  x: (time) => weekYearText(weekOf(time, 3)),
  a: (time) => WEEKDAYS[weekdayOf(time)]?.slice(0, 3),
  W: (time) => WEEKDAYS[weekdayOf(time)],
  w: (time) => String(weekdayOf(time)),
  Y: ({ year }) => pad(year, 4),
  y: ({ year }) => pad(year % 100),
};

/** Prints a time by MySQL's letters; undefined: it lacks a part that the format names. */
export function formatTime(time: Time, format: string): string | undefined {
  let isMissing = false;
  const text = format.replace(/%(.)/gsu, (_, letter: string) => {
    const print = LETTERS[letter];
    if (print === undefined) return letter;
    const part = print(time);
    isMissing ||= part === undefined;
    return part ?? "";
  });
  return isMissing ? undefined : text;
}
