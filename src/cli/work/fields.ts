/** The Dates of a collection's records, for commands that get their values as text. Nothing depends on the machine. */

export const DATE_EXPECTED = "a date such as 2026-03-01 or 2026-03-01T14:05:00Z";
export const DATE_ORDERS = ["dmy", "mdy"] as const;

/** What a text may leave open. */
export interface DateChoice {
  /** The zone of a date or time that names none. Without it, a date is in UTC, and a time is refused. */
  readonly timeZone?: string | undefined;
  /** How to read a date that ends with its year. */
  readonly dateOrder?: (typeof DATE_ORDERS)[number] | undefined;
}

const YEAR_FIRST = /(?<year>\d{4}|[+-]\d{6})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)/;
const YEAR_LAST = /(?<first>\d\d?)[-/.](?<second>\d\d?)[-/.](?<lastYear>\d{4})/;
const TIME = /(?:T|,? )(?<hour>\d\d?)(?<rest>:\d\d(?::\d\d(?:[.,]\d+)?)?)(?:\s?(?<half>[AP]M))?/;
/** PostgreSQL prints seconds in old offsets, and Go adds the zone's abbreviation. */
const OFFSET = / ?(?:(?<utc>Z|UTC|GMT)|(?<offset>[+-]\d\d(?::?\d\d){0,2})(?: (?!BC)[A-Z]{3,5})?)/;
const DATE_TIME = new RegExp(
  `^(?:${YEAR_FIRST.source}|${YEAR_LAST.source})(?:${TIME.source}(?:${OFFSET.source})?)?(?<bc> BC)?$`,
  "i",
);

type Parts = Partial<Record<string, string>>;

/** Throws RangeError for a day or time that the calendar lacks. */
function localOf(parts: Parts, { dateOrder }: DateChoice): Temporal.PlainDateTime {
  const { bc, first, half, hour = "0", lastYear, rest = ":00", second } = parts;
  const [day, month] = dateOrder === "dmy" ? [first, second] : [second, first];
  const year = Number(parts.year ?? lastYear);
  const date = new Temporal.PlainDate(bc ? 1 - year : year, Number(parts.month ?? month), Number(parts.day ?? day));
  if (half !== undefined && Number(hour) > 12) throw new RangeError("the hour is above 12");
  const hours = half === undefined ? hour : `${(Number(hour) % 12) + (/p/i.test(half) ? 12 : 0)}`;
  // Temporal takes no more than nanoseconds.
  return date.toPlainDateTime(`${hours.padStart(2, "0")}${rest.slice(0, ":00:00.123456789".length)}`);
}

/** Returns the Date, without digits below a millisecond; or else what is wrong with the text, and how to read it. */
export function dateOrProblem(text: string, choice: DateChoice): Date | string {
  const parts: Parts | undefined = DATE_TIME.exec(text)?.groups;
  if (parts === undefined) return `is not ${DATE_EXPECTED}; write it so, or pass --null if it means no value`;
  if (parts.lastYear !== undefined && choice.dateOrder === undefined) {
    return "ends with its year, so the order of day and month must be named; pass --date-order dmy or --date-order mdy";
  }
  const offset = parts.utc === undefined ? parts.offset : "Z";
  const zone = choice.timeZone ?? (parts.hour === undefined ? "UTC" : undefined);
  let local: Temporal.PlainDateTime | undefined;
  try {
    local = localOf(parts, choice);
    if (offset !== undefined) return new Date(Temporal.Instant.from(`${local}${offset}`).epochMilliseconds);
    if (zone === undefined) return "has no time zone; pass --time-zone, such as UTC or Europe/Berlin";
    const disambiguation = parts.hour === undefined ? "compatible" : "reject";
    return new Date(local.toZonedDateTime(zone, { disambiguation }).epochMilliseconds);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    if (local === undefined || offset !== undefined)
      return "is not a valid date; pass --null if this text means no value";
    return `is skipped or repeated when the clocks change in ${zone}; add its offset, or pass an offset to --time-zone`;
  }
}

export function parseDate(text: string): Date | undefined {
  const date = dateOrProblem(text, {});
  return typeof date === "string" ? undefined : date;
}
