/**
 * Time zones: fixed offsets, and names of the IANA database that Node carries. Finding an offset takes
 * microseconds, and most times of a request lie close together, so each zone remembers the offsets of
 * the days that it was asked for. No zone has changed its offset twice within a day, so a day whose ends
 * have one offset has it throughout; in another, the second of the change is searched once.
 */

import { rethrowAssertion } from "../../../base/index.js";
import { ERROR, EvaluationError } from "../errors.js";
import { fieldsOfSeconds, Time, type TimeFields, wallSeconds, YEAR_MAX } from "./time.js";

const DAY = 86_400;
/** Days that a zone remembers; then it begins anew. */
const REMEMBERED_MAX = 65_536;
/** Largest offset of a zone, and more than any change of one, in seconds. */
const OFFSET_MAX = 86_400;

/** The offsets of a day in UTC: `before` until the second `change`, `after` from it on. */
interface Day {
  readonly before: number;
  readonly change: number;
  readonly after: number;
}

/** Folders of the database that repeat all its names; a machine's own zone may lie in one. */
const VARIANT = /^(?:posix|right)\//;

export class TimeZone {
  private readonly known = new Map<number, Day>();

  private constructor(
    readonly name: string,
    /** A fixed offset; undefined: ask the format. */
    private readonly fixed: number | undefined,
    private readonly format: Intl.DateTimeFormat | undefined,
  ) {}

  static readonly utc = new TimeZone("UTC", 0, undefined);

  /** Returns the zone with a fixed offset in seconds. */
  static fixed(seconds: number): TimeZone {
    if (seconds === 0) return TimeZone.utc;
    if (Math.abs(seconds) >= OFFSET_MAX) throw unknownZone(`${seconds}s`);
    return new TimeZone(String(seconds), seconds, undefined);
  }

  /** Returns the zone of a name; "system" is that of this process. Throws for an unknown one. */
  static named(name: string): TimeZone {
    const key = name.toLowerCase().replace(VARIANT, "");
    if (key === "utc") return TimeZone.utc;
    const found = zones.get(key);
    if (found !== undefined) return found;
    try {
      const format = new Intl.DateTimeFormat("en-US", {
        ...(key !== "system" && { timeZone: key }),
        hourCycle: "h23",
        era: "short",
        year: "numeric",
        month: "numeric",
        day: "numeric",
        hour: "numeric",
        minute: "numeric",
        second: "numeric",
      });
      const zone = new TimeZone(name, undefined, format);
      zones.set(key, zone);
      return zone;
    } catch (error) {
      rethrowAssertion(error);
      throw unknownZone(name);
    }
  }

  /** Returns the seconds that clocks are ahead of UTC at a moment. */
  offsetAt(utcSeconds: number): number {
    if (this.fixed !== undefined) return this.fixed;
    const number = Math.floor(utcSeconds / DAY);
    let day = this.known.get(number);
    if (day === undefined) {
      day = this.dayOf(number);
      if (this.known.size >= REMEMBERED_MAX) this.known.clear();
      this.known.set(number, day);
    }
    return utcSeconds < day.change ? day.before : day.after;
  }

  /** Returns the local time of a moment that is stored in UTC; the zero date stays. */
  fromUtc(time: Time): Time {
    if (this === TimeZone.utc || time.isIncomplete) return time;
    const seconds = wallSeconds(time);
    return Time.of(fieldsOfSeconds(seconds + this.offsetAt(seconds), time.micro), time.kind, time.fsp);
  }

  /** Returns the moment of a local time in UTC; undefined: clocks skipped it, or it is out of range. */
  toUtc(time: Time): Time | undefined {
    if (this === TimeZone.utc || time.isZero) return time;
    const seconds = this.secondsOf(time);
    if (seconds === undefined) return undefined;
    const fields = fieldsOfSeconds(seconds, time.micro);
    if (fields.year < 0 || fields.year > YEAR_MAX) return undefined;
    return Time.of(fields, time.kind, time.fsp);
  }

  /**
   * Returns the seconds since 1970 of a local time; undefined if clocks skipped it. Of a time that
   * came twice, the first.
   */
  secondsOf(fields: TimeFields): number | undefined {
    const wall = wallSeconds(fields);
    const offsets = [this.offsetAt(wall - OFFSET_MAX), this.offsetAt(wall + OFFSET_MAX)];
    for (const offset of offsets) if (this.offsetAt(wall - offset) === offset) return wall - offset;
    return undefined;
  }

  /** Returns the seconds since 1970 at which clocks skipped a local time. */
  changeOver(fields: TimeFields): number {
    const wall = wallSeconds(fields);
    return this.changeIn(wall - OFFSET_MAX, wall + OFFSET_MAX, (at) => this.offsetAt(at));
  }

  /** Returns the first second in `(from, to]` that has another offset than `from`. */
  private changeIn(from: number, to: number, offsetAt: (seconds: number) => number): number {
    const before = offsetAt(from);
    let [low, high] = [from, to];
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (offsetAt(middle) === before) low = middle;
      else high = middle;
    }
    return high;
  }

  private dayOf(number: number): Day {
    const [start, end] = [number * DAY, (number + 1) * DAY];
    const before = this.known.get(number - 1)?.after ?? this.ask(start);
    const after = this.known.get(number + 1)?.before ?? this.ask(end);
    const change = before === after ? end : this.changeIn(start, end, (at) => this.ask(at));
    return { before, change, after };
  }

  private ask(utcSeconds: number): number {
    const parts = new Map<string, string>();
    for (const { type, value } of (this.format as Intl.DateTimeFormat).formatToParts(utcSeconds * 1000)) {
      parts.set(type, value);
    }
    const part = (type: string): number => Number(parts.get(type));
    const year = parts.get("era") === "BC" ? 1 - part("year") : part("year");
    const fields = {
      year,
      month: part("month"),
      day: part("day"),
      hour: part("hour"),
      minute: part("minute"),
      second: part("second"),
      micro: 0,
    };
    return wallSeconds(fields) - utcSeconds;
  }
}

/** Bounded: there are about 600 names. */
const zones = new Map<string, TimeZone>();

function unknownZone(name: string): EvaluationError {
  return new EvaluationError(ERROR.unknownTimeZone, `unknown or incorrect time zone: ${name}`);
}
