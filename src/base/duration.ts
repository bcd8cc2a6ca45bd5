/**
 * Durations as text, in TiKV's notation: one or more numbers with a unit, largest unit first
 * ("1h30m", "100ms", "2.5s"). Values are milliseconds, with a fraction for microseconds.
 */

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;
/** How long before its end a certificate is worth a warning. */
export const CERTIFICATE_ENDS_SOON_MS = 14 * DAY_MS;
/** BigInt, as times in nanoseconds since the Unix epoch are above 2^53. */
export const NANOS_PER_MS = 1_000_000n;

const UNITS: readonly (readonly [string, number])[] = [
  ["d", DAY_MS],
  ["h", HOUR_MS],
  ["m", MINUTE_MS],
  ["s", 1000],
  ["ms", 1],
  ["us", 0.001],
];

const PART = /^(\d+(?:\.\d+)?)(ms|us|µs|d|h|m|s)/;
const PRECISION = 1000;

/** Returns milliseconds, or undefined when `text` is not a duration. "0" needs no unit. */
export function parseDuration(text: string): number | undefined {
  let rest = text.trim();
  if (rest === "0") return 0;
  if (rest === "") return undefined;
  let total = 0;
  let unitMax = Number.POSITIVE_INFINITY;
  while (rest !== "") {
    const match = PART.exec(rest);
    if (match === null) return undefined;
    const name = match[2] === "µs" ? "us" : match[2];
    const unit = UNITS.find(([unitName]) => unitName === name)?.[1] as number;
    if (unit >= unitMax) return undefined;
    unitMax = unit;
    total += Number(match[1]) * unit;
    rest = rest.slice(match[0].length);
  }
  const rounded = Math.round(total * PRECISION) / PRECISION;
  return Number.isSafeInteger(Math.round(total)) ? rounded : undefined;
}

/** Returns the shortest text that parses back to `ms`; "0s" for zero. */
export function formatDuration(ms: number): string {
  let microseconds = Math.round(ms * PRECISION);
  let text = "";
  for (const [name, unit] of UNITS) {
    const size = Math.round(unit * PRECISION);
    const count = Math.floor(microseconds / size);
    if (count === 0) continue;
    text += `${count}${name}`;
    microseconds -= count * size;
  }
  return text === "" ? "0s" : text;
}

/**
 * Returns how long a process that starts waits for the first run of a periodic duty. Even an overdue one waits a
 * minute, in which Regions elect their leaders and clients renew the GC barriers that an outage has let expire.
 */
export function firstWaitMs(intervalMs: number, dueInMs: number): number {
  return Math.min(intervalMs, Math.max(MINUTE_MS, dueInMs));
}
