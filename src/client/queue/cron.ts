/** The times of a schedule. The library sees only local times, because it mishandles daylight saving transitions. */
import { Cron, CronPattern } from "croner";
import { errorMessage, rethrowAssertion } from "../../base/index.js";
import { invalidArgument } from "../errors.js";
import { CronZone } from "./time_zone.js";

export interface Times {
  readonly cron: string;
  readonly timeZone: string;
}

const EXPECTED = 'expected five fields such as "0 3 * * *", or six with the seconds first';

/** Lets "0/15" mean every 15 from 0 on. */
const SYNTAX = { sloppyRanges: true };

/** Returns the first local time of a pattern after another. */
type NextLocal = (localMs: number) => number | undefined;

/** Each time of day counts once, when the clocks first reach it. */
function nextTimeOfDay(next: NextLocal, zone: CronZone, afterMs: number): number | undefined {
  let localMs = next(afterMs + zone.offsetAt(afterMs));
  while (localMs !== undefined && zone.reaches(localMs) <= afterMs) localMs = next(localMs);
  return localMs && zone.reaches(localMs);
}

/** Each instant counts at which the clocks show a time of the pattern. */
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
  // The library would take such a text for a date.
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
