/** The times of a schedule. The library sees only local times, because it mishandles daylight saving transitions. */
import { Cron, CronPattern } from "croner";
import { DAY_MS, errorMessage, rethrowAssertion } from "../../base/index.js";
import { invalidArgument } from "../errors.js";

export interface Times {
  readonly cron: string;
  readonly timeZone: string;
}

const EXPECTED = 'expected five fields such as "0 3 * * *", or six with the seconds first';

/** Lets "0/15" mean every 15, starting at 0. */
const SYNTAX = { sloppyRanges: true };

/** Returns the first local time after `localMs` that matches the pattern. */
type NextLocal = (localMs: number) => number | undefined;

/** For a pattern with specific hours: each local time fires once, when the clocks first reach it. */
function nextTimeOfDay(next: NextLocal, zone: CronZone, afterMs: number): number | undefined {
  let localMs = next(afterMs + zone.offsetAt(afterMs));
  while (localMs !== undefined && zone.reaches(localMs) <= afterMs) localMs = next(localMs);
  return localMs && zone.reaches(localMs);
}

/**
 * For a pattern that matches every hour: it fires whenever the clocks show a matching time, even in a repeated hour.
 */
function nextInstant(next: NextLocal, zone: CronZone, afterMs: number): number | undefined {
  const offset = zone.offsetAt(afterMs + 1);
  const localMs = next(afterMs + offset);
  if (localMs === undefined) return undefined;
  const ms = localMs - offset;
  return zone.offsetAt(ms) === offset ? ms : nextInstant(next, zone, zone.changeBetween(afterMs + 1, ms) - 1);
}

/** Returns the first time after `afterMs`; undefined if none is left. Throws InvalidArgument. */
export function nextTime({ cron, timeZone }: Times, afterMs: number): number | undefined {
  const zone = new CronZone(timeZone);
  // The library would parse such a string as a date.
  if (cron.includes(":")) throw invalidArgument(`cron: ${JSON.stringify(cron)} has a colon, ${EXPECTED}`);
  try {
    const pattern = new Cron(cron, { utcOffset: 0, ...SYNTAX });
    const next: NextLocal = (localMs) => pattern.nextRun(new Date(localMs))?.getTime();
    const hasEveryHour = new CronPattern(cron, undefined, SYNTAX).hour.every(Boolean);
    return (hasEveryHour ? nextInstant : nextTimeOfDay)(next, zone, afterMs);
  } catch (error) {
    rethrowAssertion(error);
    const why = errorMessage(error).replace(/^CronPattern: |\.$/g, "");
    throw invalidArgument(`cron: ${JSON.stringify(cron)} cannot be parsed (${why}), ${EXPECTED}`);
  }
}

/**
 * Converts between instants and the local times of a zone. A local time is represented by the instant that reads the
 * same in UTC.
 */
class CronZone {
  readonly #format: Intl.DateTimeFormat;

  /** Throws InvalidArgument. */
  constructor(timeZone: string) {
    try {
      this.#format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
    } catch {
      const expected = 'expected a name such as "Europe/Berlin" or "UTC"';
      throw invalidArgument(`timeZone: unknown time zone ${JSON.stringify(timeZone)}, ${expected}`);
    }
  }

  offsetAt(ms: number): number {
    const [, sign, hours = 0, minutes = 0] = /GMT(.)(\d+):(\d+)/.exec(this.#format.format(ms)) ?? [];
    return (sign === "+" ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  }

  /** Returns the instant in `(fromMs, toMs]` at which the offset changes; it must differ at the two ends. */
  changeBetween(fromMs: number, toMs: number): number {
    const offset = this.offsetAt(fromMs);
    let [low, high] = [fromMs, toMs];
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.offsetAt(middle) === offset) low = middle;
      else high = middle;
    }
    return high;
  }

  /** Returns the first instant at which the clocks have reached a local time. */
  reaches(localMs: number): number {
    // A day is longer than any offset, and shorter than the time between two offset changes.
    const byOld = localMs - this.offsetAt(localMs - DAY_MS);
    const byNew = localMs - this.offsetAt(localMs + DAY_MS);
    return [byOld, byNew].find((ms) => ms + this.offsetAt(ms) === localMs) ?? this.changeBetween(byNew, byOld);
  }
}
