/**
 * Durations as people write them. Source: tikv mysql/duration.rs, tidb pkg/types/time.go ParseDuration.
 */
import { clampDuration, DURATION_MAX, durationOf, roundDuration } from "./duration.js";
import type { Int } from "./integer.js";
import { parseTime, timeOfNumber } from "./parse_time.js";
import { MICROS, type Time } from "./time.js";
import { TimeZone } from "./zone.js";

/** A duration, and what was lost: `clamped`: it was too long; `cut`: something follows it. */
export interface ParsedDuration {
  readonly nanos: number;
  readonly problem: "clamped" | "cut" | undefined;
}

/** Days, hours, minutes, seconds and a fraction; or digits without colons. */
const DURATION = /^(?:(\d+)\s+)?(\d+)(?:\s*:\s*(\d+))?(?:\s*:\s*(\d+))?\s*(?:\.(\d*))?/;
/** A text that may be a datetime: a date with a clock, or 12 or 14 digits. */
const DATETIME_TEXT = /^(?:\d{12}(?!\d)|\d{14}(?!\d)|\d+[!-/:-@[-`{-~]\d+[!-/:-@[-`{-~]\d+[ T])/;
/** From this length on, what follows a duration makes it none. */
const CUT_LENGTH_MAX = 12;
const HOURS_MAX = 838;

/** Reads `[-][D ]HH:MM[:SS][.f]`, or HHMMSS; undefined: the text is no duration. */
export function parseDuration(text: string, fsp: number): ParsedDuration | undefined {
  const trimmed = text.trim();
  const isNegative = trimmed.startsWith("-");
  const rest = isNegative ? trimmed.slice(1).trimStart() : trimmed;
  const match = DURATION.exec(rest);
  if (match === null) return undefined;
  const isCut = match[0].length < rest.length;
  const isDatetime = DATETIME_TEXT.test(rest);
  const clock = isCut && (isDatetime || rest.length >= CUT_LENGTH_MAX) ? undefined : clockOf(match);
  if (clock === undefined) {
    const time = isDatetime ? parseTime(rest, "datetime", fsp, TimeZone.utc) : undefined;
    return time === undefined ? undefined : { nanos: clockNanos(time), problem: undefined };
  }
  if (clock.minutes > 59 || clock.seconds > 59) return undefined;
  const nanos = roundDuration(durationOf({ isNegative, ...clock }), fsp);
  const isClamped = clock.hours > HOURS_MAX || Math.abs(nanos) > DURATION_MAX;
  const problem = isClamped ? "clamped" : isCut ? "cut" : undefined;
  return { nanos: clampDuration(nanos), problem };
}

type Clock = Omit<Parameters<typeof durationOf>[0], "isNegative">;

/** Returns the clock of a match; undefined: a number in it is absurd. */
function clockOf(match: RegExpExecArray): Clock | undefined {
  const [, days, first = "", minutes, seconds, fraction = ""] = match;
  if ([days, first, minutes, seconds].some((part) => Number(part ?? 0) >= 2 ** 32)) return undefined;
  const micro = Number(fraction.slice(0, 7).padEnd(7, "0")) / 10;
  if (days === undefined && minutes === undefined) return { ...partsOfNumber(Number(first)), micro };
  return {
    hours: Number(first) + 24 * Number(days ?? 0),
    minutes: Number(minutes ?? 0),
    seconds: Number(seconds ?? 0),
    micro,
  };
}

function partsOfNumber(size: number): Omit<Clock, "micro"> {
  const [minutes, seconds] = [Math.floor(size / 100) % 100, size % 100];
  return { hours: Math.floor(size / 10_000), minutes, seconds };
}

/** Reads HHMMSS; undefined: the number is no duration, `clamped`: it is too large for one. */
export function durationOfNumber(value: Int, fsp: number): number | "clamped" | undefined {
  const size = Math.abs(Number(value));
  if (size > HOURS_MAX * 10_000 + 5959) {
    const time = value >= 1e10 ? timeOfNumber(value, "datetime", fsp) : undefined;
    return time === undefined ? "clamped" : clockNanos(time);
  }
  const clock = partsOfNumber(size);
  if (clock.minutes > 59 || clock.seconds > 59) return undefined;
  return durationOf({ isNegative: value < 0, micro: 0, ...clock });
}

/** Returns the time of day as a duration. */
export function clockNanos({ hour, minute, second, micro }: Time): number {
  return ((hour * 3600 + minute * 60 + second) * MICROS + micro) * 1000;
}
