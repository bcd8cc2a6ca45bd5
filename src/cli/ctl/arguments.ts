/**
 * Parses the arguments of `rutile ctl`, before any request is sent. An invalid argument is wrong
 * usage: one line and exit code 2.
 */
import { InvalidArgumentError } from "commander";
import {
  type ClusterUrl,
  errorMessage,
  type KeyRange,
  nextKey,
  parseBytes,
  parseClusterUrl,
  parseDuration,
  prefixNext,
  rethrowAssertion,
  toHex,
  utf8Decode,
} from "../../base/index.js";
import { checkClientOptions, connectOptions } from "../../client/internal.js";
import {
  arrayPrefixRange,
  composeTs,
  encodeArrayKey,
  FIRST_REAL_TS,
  isAmongTexts,
  type KeyPart,
  parseArrayKey,
  parseKey,
  quoteKey,
  TS_MAX,
  tsPhysical,
} from "../../format/codec/index.js";

/** Returns a reader of whole numbers from `least` on. */
export function countFrom(least: number): (text: string) => number {
  return (text) => {
    const count = Number(text);
    if (/^\d+$/.test(text) && Number.isSafeInteger(count) && count >= least) return count;
    throw new InvalidArgumentError(`Expected a whole number of at least ${least}.`);
  };
}

/** Returns seconds, fractions allowed. */
export function secondsOf(text: string): number {
  const seconds = Number(text);
  if (/^[\d.]+$/.test(text) && seconds > 0) return seconds;
  throw new InvalidArgumentError("Expected a positive number of seconds, such as 10 or 0.5.");
}

/** Returns the parts of addresses or a URL. Like connect(), it refuses an unknown option, such as "keyspac". */
export function urlOf(text: string): ClusterUrl {
  const read = parseClusterUrl(text);
  if (!read.ok) throw new InvalidArgumentError(`Expected HOST or HOST:PORT, such as 127.0.0.1:2379: ${read.error}.`);
  try {
    checkClientOptions(connectOptions(text, {}));
  } catch (error) {
    rethrowAssertion(error);
    throw new InvalidArgumentError(`Expected a URL as for open(): ${errorMessage(error)}`);
  }
  return read.value;
}

const GIVEN_IN_HEX = new WeakSet<Uint8Array>();

/** Returns a range's end, or a value: text, or hex after 0x; may be empty. */
export function bytesOf(text: string): Uint8Array {
  const bytes = parsedBy(parseBytes, text);
  if (text.startsWith("0x")) GIVEN_IN_HEX.add(bytes);
  return bytes;
}

/** Returns the word that bytesOf() has read. Hex means its bytes, even if they spell an array. */
export function wordOf(given: Uint8Array): string {
  return GIVEN_IN_HEX.has(given) ? `0x${toHex(given)}` : utf8Decode(given);
}

/** As bytesOf, for a key: it is an array if it is spelled as one. */
export function spelledKeyOf(text: string): Uint8Array {
  return parsedBy(parseKey, text);
}

/** Returns the keys with a prefix, which is an array if it is spelled as one. */
export function spelledPrefixOf(text: string): KeyRange {
  const parts = parseArrayKey(text);
  return parts === undefined ? { start: bytesOf(text), end: prefixNext(bytesOf(text)) } : rangeOfArray(parts);
}

/** Returns the keys with an array as their prefix. Commands work on whole ranges, so the range must hold no others. */
export function rangeOfArray(parts: readonly KeyPart[]): KeyRange {
  const range = arrayPrefixRange(parts);
  if (!isAmongTexts(parts)) return range;
  throw new InvalidArgumentError(
    `string keys lie among the arrays with the prefix ${quoteKey(encodeArrayKey(parts))}; ` +
      `to select both, pass the prefix 0x${toHex(range.start)}`,
  );
}

function parsedBy(parse: (text: string) => Uint8Array, text: string): Uint8Array {
  try {
    return parse(text);
  } catch (error) {
    rethrowAssertion(error);
    throw new InvalidArgumentError(`Expected hex digits after 0x: ${errorMessage(error)}.`);
  }
}

/** Returns a key: as bytesOf, not empty. */
export function keyOf(text: string): Uint8Array {
  if (text === "" || text === "0x") throw new InvalidArgumentError("A key must have at least one byte.");
  return bytesOf(text);
}

/** Returns the range that holds one key and no other. */
export function rangeOfKey(key: Uint8Array): {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
} {
  return { start: key, end: nextKey(key) };
}

/** Returns a timestamp. */
export function timestampOf(text: string): bigint {
  if (/^\d{1,20}$/.test(text)) return BigInt(text);
  throw new InvalidArgumentError("Expected a timestamp, as printed by ctl tso.");
}

export const POINT_IN_TIME_HELP = "a timestamp, a date such as 2026-03-01T14:05:00Z, or an age such as 5m";

/** A point in time as the user gave it. An age is relative to the current time; see timestampAt. */
export type PointInTime = { readonly text: string } & (
  | { readonly kind: "timestamp" | "time"; readonly ts: bigint }
  | { readonly kind: "age"; readonly ms: number }
);

/** ISO 8601, and the times of our log and of PostgreSQL. */
const DATE = /^(\d{4}([-/])\d\d\2\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$/i;
/** Milliseconds in one unit of Unix time, by its number of digits in this century. */
const UNIX_UNITS: Readonly<Record<number, number>> = { 10: 1000, 13: 1 };

/** Date would guess, and an undo could go back an hour too far. */
function checkUnambiguous(minute: string): void {
  if (minute.endsWith("T24:00")) return;
  const [local, zone] = [Temporal.PlainDateTime.from(minute), Temporal.Now.timeZoneId()];
  const [earlier, later] = (["earlier", "later"] as const).map(
    (disambiguation) => local.toZonedDateTime(zone, { disambiguation }).offset,
  );
  if (earlier === later) return;
  throw new InvalidArgumentError(`The clocks change at this time in ${zone}. Add its offset, ${earlier} or ${later}.`);
}

/** A date without a zone is in this machine's. Returns NaN for anything else. */
function timeOfDate(text: string): number {
  const [, given = "", , time, zone = ""] = DATE.exec(text.replace(/^\[(.*)\]$/, "$1")) ?? [];
  const day = given.replaceAll("/", "-");
  // Date would take February 30 for a day in March.
  const isDay = new Date(`${day}T00:00Z`).toJSON()?.startsWith(day) === true;
  // In 2026-03-01-14, the end is more likely an hour than a zone.
  if (!isDay || (time === undefined && /^[+-]/.test(zone))) return Number.NaN;
  const offset = zone.replace(/^(z|utc)$/i, "Z").replace(/^[+-]\d\d$/, "$&:00");
  const ms = Date.parse(`${day}T${time ?? "00:00"}${offset}`);
  if (zone === "" && time !== undefined && !Number.isNaN(ms)) checkUnambiguous(`${day}T${time.slice(0, 5)}`);
  return ms;
}

/** Unix time must not pass for a timestamp: as one, it lies in 1970. */
export function parsePointInTime(given: string): PointInTime {
  const text = given.trim();
  const isNumber = /^\d+$/.test(text);
  if (isNumber && (text.length < 10 || BigInt(text) >= FIRST_REAL_TS))
    return { text, kind: "timestamp", ts: timestampOf(text) };
  const ms = isNumber ? undefined : parseDuration(text);
  if (ms !== undefined && ms <= Date.now()) return { text, kind: "age", ms };
  const atMs = isNumber ? Number(text) * (UNIX_UNITS[text.length] ?? Number.NaN) : timeOfDate(text);
  if (atMs >= 0 && atMs <= tsPhysical(TS_MAX)) return { text, kind: "time", ts: composeTs(BigInt(atMs), 0n) };
  throw new InvalidArgumentError(`Expected ${POINT_IN_TIME_HELP}, or Unix seconds or milliseconds.`);
}

/** Returns the timestamp of a point in time; an age counts back from `nowTs`. */
export function timestampAt(time: PointInTime, nowTs: bigint): bigint {
  if (time.kind !== "age") return time.ts;
  const ageTs = composeTs(BigInt(Math.ceil(time.ms)), 0n);
  return ageTs < nowTs ? nowTs - ageTs : 0n;
}

/** Returns the id of a region or store. */
export function idOf(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected a numeric id.");
}

export type Pairs = readonly (readonly [string, string])[];

/** Returns `before` with one more "key=value", as commander folds an argument that repeats. */
export function pairsOf(text: string, before: Pairs = []): Pairs {
  const at = text.indexOf("=");
  if (at < 1) throw new InvalidArgumentError("Expected key=value.");
  return [...before, [text.slice(0, at), text.slice(at + 1)]];
}
