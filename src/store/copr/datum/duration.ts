/**
 * MySQL's TIME: a signed length of time up to 838:59:59.999999. Its nanoseconds fit into a number. The
 * digits of its fraction belong to the type, not to the value.
 */
import { fractionText, pad } from "./time.js";

const NANOS = 1_000_000_000;
const SECONDS_MAX = 838 * 3600 + 59 * 60 + 59;
/** The longest duration that a value of SQL has; a fraction may follow. */
export const DURATION_MAX = SECONDS_MAX * NANOS;

/** The clock of a duration, which is never negative. */
export interface Clock {
  readonly isNegative: boolean;
  readonly hours: number;
  readonly minutes: number;
  readonly seconds: number;
  readonly micro: number;
}

export function clockOf(nanos: number): Clock {
  const size = Math.abs(nanos);
  const seconds = Math.floor(size / NANOS);
  return {
    isNegative: nanos < 0,
    hours: Math.floor(seconds / 3600),
    minutes: Math.floor(seconds / 60) % 60,
    seconds: seconds % 60,
    micro: Math.floor((size % NANOS) / 1000),
  };
}

export function durationOf({ isNegative, hours, minutes, seconds, micro }: Clock): number {
  const nanos = (hours * 3600 + minutes * 60 + seconds) * NANOS + micro * 1000;
  return isNegative ? 0 - nanos : nanos;
}

/** Returns the nearest duration that SQL has. */
export function clampDuration(nanos: number): number {
  return Math.max(-DURATION_MAX, Math.min(DURATION_MAX, nanos));
}

/** Rounds to `fsp` digits of a second, halves away from 0. */
export function roundDuration(nanos: number, fsp: number): number {
  const unit = 10 ** (9 - fsp);
  const size = Math.round(Math.abs(nanos) / unit) * unit;
  return nanos < 0 ? 0 - size : size;
}

export function durationText(nanos: number, fsp: number): string {
  const { isNegative, hours, minutes, seconds, micro } = clockOf(nanos);
  const clock = `${pad(hours)}:${pad(minutes)}:${pad(seconds)}${fractionText(micro, fsp)}`;
  return isNegative ? `-${clock}` : clock;
}

/** Returns HHMMSS; the fraction is left out. */
export function durationNumber(nanos: number): number {
  const { isNegative, hours, minutes, seconds } = clockOf(nanos);
  const digits = hours * 10_000 + minutes * 100 + seconds;
  return isNegative ? 0 - digits : digits;
}
