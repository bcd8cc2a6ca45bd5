/** Instants and the local times of a zone. A local time is given as the instant that reads the same in UTC. */
import { DAY_MS } from "../../base/index.js";
import { invalidArgument } from "../errors.js";

export class CronZone {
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
    // A day is above every offset, and below the time between two changes of one.
    const byOld = localMs - this.offsetAt(localMs - DAY_MS);
    const byNew = localMs - this.offsetAt(localMs + DAY_MS);
    return [byOld, byNew].find((ms) => ms + this.offsetAt(ms) === localMs) ?? this.changeBetween(byNew, byOld);
  }
}
