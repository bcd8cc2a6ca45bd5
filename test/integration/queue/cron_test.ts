/** The times of schedules around changes of the clocks, against a model that reads a clock every quarter of an hour. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { nextTime } from "../../../src/client/queue/cron.js";

const [STEP_MS, DAY_MS] = [900_000, 86_400_000];
/** By an hour, by half an hour, at midnight, and not at all. */
const CHANGES = {
  "Europe/Berlin": ["2025-03-30", "2025-10-26"],
  "Australia/Lord_Howe": ["2025-04-06", "2025-10-05"],
  "America/Santiago": ["2025-04-06", "2025-09-07"],
  UTC: ["2025-01-01"],
};
const PATTERNS = {
  "30 2,14 * * *": /(02|14):30/,
  "0,45 0-2,23 * * *": /(00|01|02|23):(00|45)/,
  "15 */2 * * *": /[02468]:15/,
  "0/15 * * * *": /:/,
  "30 * * * *": /:30/,
};

for (const [timeZone, days] of Object.entries(CHANGES)) {
  test(`in ${timeZone}, a time of day comes once, and hourly times come evenly`, () => {
    const format = new Intl.DateTimeFormat("sv", {
      timeZone,
      dateStyle: "short",
      timeStyle: "short",
    });
    const localAt = (ms: number): number => Date.parse(`${format.format(ms)}Z`);
    for (const dayMs of days.map(Date.parse)) {
      const instants = Array.from({ length: 192 }, (_, i) => dayMs - DAY_MS / 2 + i * STEP_MS);
      for (const [cron, times] of Object.entries(PATTERNS)) {
        const fits = (localMs: number): boolean => times.test(new Date(localMs).toJSON().slice(11, 16));
        let dueMs = localAt(instants[0] as number);
        const expected = instants.filter((ms) => {
          const reached: number[] = [];
          for (; dueMs <= localAt(ms); dueMs += STEP_MS) reached.push(dueMs);
          return cron.endsWith("* * * *") ? fits(localAt(ms)) : reached.some(fits);
        });
        for (const afterMs of instants.slice(0, 80).flatMap((ms) => [ms, ms + 1234])) {
          const what = `${cron} after ${new Date(afterMs).toJSON()}`;
          assert.is(
            nextTime({ cron, timeZone }, afterMs),
            expected.find((ms) => ms > afterMs),
            what,
          );
        }
      }
    }
  });
}

test.run();
