/** The fields of a collection's records, for commands that get their values as text. */

/** A date, or a time with its zone. Without a zone, the result would depend on the machine. */
const ISO_DATE = /^(\d{4}-\d\d-(\d\d))([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d(:\d\d)?))?$/;

export const DATE_EXPECTED = "a date such as 2026-03-01 or 2026-03-01T14:05:00Z";

export function parseDate(text: string): Date | undefined {
  const [, date = "", day] = ISO_DATE.exec(text) ?? [];
  const time = new Date(text);
  // Date takes February 30 for a day in March.
  return new Date(date).getUTCDate() !== Number(day) || Number.isNaN(time.getTime()) ? undefined : time;
}
