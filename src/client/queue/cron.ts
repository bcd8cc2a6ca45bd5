/** The times of a schedule. */
import { Cron } from "croner";
import { errorMessage } from "../../base/index.js";
import { invalidArgument } from "../errors.js";

export interface Times {
  readonly cron: string;
  readonly timeZone: string;
}

const EXPECTED = 'expected five fields such as "0 3 * * *", or six with the seconds first';

function checkTimeZone(timeZone: string): void {
  try {
    new Intl.DateTimeFormat("en", { timeZone });
  } catch {
    const expected = 'expected a name such as "Europe/Berlin" or "UTC"';
    throw invalidArgument(`timeZone: there is no zone ${JSON.stringify(timeZone)}, ${expected}`);
  }
}

/** Returns the first time after `afterMs`; undefined if none is left. Throws InvalidArgument. */
export function nextTime({ cron, timeZone }: Times, afterMs: number): number | undefined {
  checkTimeZone(timeZone);
  // The library would take such a text for a date.
  if (cron.includes(":"))
    throw invalidArgument(`cron: ${JSON.stringify(cron)} has a colon, ${EXPECTED}`);
  try {
    return new Cron(cron, { timezone: timeZone }).nextRun(new Date(afterMs))?.getTime();
  } catch (error) {
    const why = errorMessage(error).replace(/^CronPattern: |\.$/g, "");
    throw invalidArgument(`cron: ${JSON.stringify(cron)} cannot be read (${why}), ${EXPECTED}`);
  }
}
