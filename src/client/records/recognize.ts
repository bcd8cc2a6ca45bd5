/**
 * Recognizes the pairs of queues and locks among a program's own, so that views and tools can read them. A program's
 * keys may have the same shape, so the value must match too. Pure. The layouts are in src/client/queue/README.md and
 * docs/reference/formats.md.
 */
import { keyInRange, latin1, rethrowAssertion, utf8, utf8Decode } from "../../base/index.js";
import {
  arrayPrefixRange,
  decodeArrayKey,
  type KeyPart,
  LOCK_PREFIX,
  queueSectionOf,
  TIMER_PARTS,
} from "../../format/codec/index.js";
import { parseJson } from "../json_integers.js";
import { jsonText } from "../json_text.js";
import { sectionIn } from "./collection_sections.js";

export type Fields = Readonly<Record<string, unknown>>;

/** A line of JSON, called the head, followed by the bytes of a program's value. */
export interface Headed {
  readonly head: Fields;
  readonly bytes: Uint8Array;
}

const LINE_END = 0x0a;
const STAMP = /^[0-9a-f]{16}$/;
export const JOB_ID = /^[0-9a-f]{24}$/;
const JOB = {
  first: ["id", "attempts"],
  further: ["error", "errorName", "stack", "key", "priority", "atMs", "schedule", "scheduledMs"],
  start: /^\{"id":"[0-9a-f]{24}","attempts":/,
  isHeaded: true,
} as const;
/** How many leading bytes of a value the `start` patterns need. */
const START_BYTES = 80;
const OPENING_BRACE = 0x7b;

const isText = (part: KeyPart | undefined): boolean => typeof part === "string";
const isNumber = (part: KeyPart | undefined): boolean => typeof part === "number";
const isStamp = (part: KeyPart | undefined): boolean => STAMP.test(`${part}`);

/** For each section of a queue: the parts that follow it in a key, the fields of a value, and how it begins. */
const SECTIONS = {
  waiting: { rest: [isNumber, isText], ...JOB },
  active: { rest: [isStamp, isNumber], ...JOB },
  failed: { rest: [(part?: KeyPart) => JOB_ID.test(`${part}`)], ...JOB },
  lease: {
    rest: [isStamp],
    first: ["untilMs", "firstClaim"],
    further: ["process", "pause"],
    start: /^\{"untilMs":\d+,"firstClaim":\d+[,}]/,
    isHeaded: false,
  },
  timer: {
    rest: [isNumber, isText],
    first: ["timedJob"],
    further: [],
    start: /^\{"timedJob":"[0-9a-f]{24}"/,
    isHeaded: false,
  },
  "job-key": {
    rest: [isText],
    first: ["job", "dueMs"],
    further: ["place"],
    start: /^\{"job":"[0-9a-f]{24}","dueMs":/,
    isHeaded: false,
  },
  "job-schedule": {
    rest: [isText],
    first: ["cron"],
    further: ["timeZone", "nextMs", "key", "priority"],
    start: /^\{"cron":"/,
    isHeaded: true,
  },
} as const;

export type Section = keyof typeof SECTIONS;

const SECTION_NAMES = Object.keys(SECTIONS) as Section[];

export interface QueuePlace {
  readonly queue: KeyPart[];
  readonly section: Section;
  readonly rest: KeyPart[];
}

/** Returns the parts that follow the name of a queue in all keys of a section. */
export function pathOf(section: Section | "bell"): readonly string[] {
  return section === "timer" ? TIMER_PARTS : [section];
}

/** Returns the queue and section to which an array key would belong, judging only by its shape. */
export function queuePlaceOf(parts: readonly KeyPart[]): QueuePlace | undefined {
  if (sectionIn(parts) !== undefined) return undefined;
  for (const section of SECTION_NAMES) {
    const { rest: shape } = SECTIONS[section];
    const path = pathOf(section);
    const at = parts.length - shape.length - path.length;
    if (at < 1 || path.some((part, i) => parts[at + i] !== part)) continue;
    const rest = parts.slice(at + path.length);
    if (shape.every((fits, i) => fits(rest[i]))) return { queue: parts.slice(0, at), section, rest };
  }
  return undefined;
}

/** JSON that a program stores never contains a newline, whereas a newline ends the head of a job or schedule. */
function fitsSection(section: Section, value: Uint8Array): boolean {
  const { isHeaded, start } = SECTIONS[section];
  return start.test(latin1(value.subarray(0, START_BYTES))) && (!isHeaded || value.includes(LINE_END));
}

/**
 * Returns the queue and section of a pair that a queue has written. The first bytes of the value rule out nearly all
 * other pairs.
 */
export function queueRecordOf(key: Uint8Array, value: Uint8Array): QueuePlace | undefined {
  if (value[0] !== OPENING_BRACE || !SECTION_NAMES.some((section) => fitsSection(section, value))) return undefined;
  const place = queuePlaceOf(decodeArrayKey(key) ?? []);
  return place && fitsSection(place.section, value) ? place : undefined;
}

/**
 * Returns whether a queue that finds this pair among its keys treats it as its own. It does not decode the key. Hot
 * path.
 */
export function isQueuePair(key: Uint8Array, value: Uint8Array): boolean {
  const section = queueSectionOf(key);
  return section !== undefined && section !== "bell" && fitsSection(section, value);
}

/**
 * Returns whether a program's range operations skip a pair. The test is strict, because there may be no queue here, and
 * the views of 0.7.0 added a head to records that merely resemble jobs. So the pair must be exactly what a queue
 * writes: it has no other field, and its id begins with 0, as stamps do until the year 2109. A key without a value is
 * judged by its shape.
 */
export function isSurelyOfQueue(key: Uint8Array, value: Uint8Array | undefined): boolean {
  const section = queueSectionOf(key);
  if (section === undefined || value === undefined) return section !== undefined;
  if (section === "bell" || !fitsSection(section, value)) return false;
  const { first, further, isHeaded } = SECTIONS[section];
  const fields = isHeaded ? splitHeaded(value).head : fieldsOf(value);
  const known: readonly string[] = [...first, ...further];
  if (!Object.keys(fields).every((name) => known.includes(name))) return false;
  if (section === "job-schedule") return "timeZone" in fields;
  return section === "lease" || `${fields[first[0]]}`.startsWith("0");
}

export const ALL_LOCKS = arrayPrefixRange(LOCK_PREFIX);

/** Returns the name of the lock to which a key belongs. */
export function lockNameOf(key: Uint8Array): Uint8Array | undefined {
  if (!keyInRange(key, ALL_LOCKS.start, ALL_LOCKS.end)) return undefined;
  const name = decodeArrayKey(key)?.[LOCK_PREFIX.length];
  return name instanceof Uint8Array ? name : undefined;
}

/** Returns whether a key belongs to a lock. Only its holder and its waiters may write such a key. */
export function isLockKey(key: Uint8Array): boolean {
  return lockNameOf(key) !== undefined;
}

/** Returns undefined if the bytes are not valid JSON. */
export function parsed(json: Uint8Array): unknown {
  try {
    return parseJson(utf8Decode(json), json);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

export function fieldsOf(json: Uint8Array): Fields {
  return Object(parsed(json));
}

export function joinHeaded(head: object, bytes: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`${JSON.stringify(head)}\n`), bytes]);
}

/** Splits a stored value into its head and the rest. It accepts any bytes. */
export function splitHeaded(stored: Uint8Array): Headed {
  const from = stored.indexOf(LINE_END) + 1;
  return { head: fieldsOf(stored.subarray(0, from)), bytes: stored.subarray(from) };
}

/**
 * Decodes a pair that a queue or a lock has written; returns undefined for any other pair. For a job or schedule, the
 * result has the fields of its head, and `read` of its bytes as `value`.
 */
export function readRecord(key: Uint8Array, stored: Uint8Array, read: (bytes: Uint8Array) => unknown): unknown {
  const section = queueRecordOf(key, stored)?.section;
  if (section === undefined) return isLockKey(key) ? parsed(stored) : undefined;
  if (!SECTIONS[section].isHeaded) return parsed(stored);
  const { bytes, head } = splitHeaded(stored);
  return { ...head, value: read(bytes) };
}

/** Returns whether a value has a field of a queue's records. That rules out nearly all others. Hot path. */
export function mayBeRecord(given: unknown): given is Fields {
  if (typeof given !== "object" || given === null) return false;
  return "attempts" in given || "cron" in given || "firstClaim" in given || "place" in given || "timedJob" in given;
}

/**
 * The inverse of readRecord() for a queue's pair. Returns undefined if `given` is not a record that belongs under
 * `key`.
 */
export function writeRecord(
  key: Uint8Array,
  given: Fields,
  write: (value: unknown) => Uint8Array,
): Uint8Array | undefined {
  const section = queuePlaceOf(decodeArrayKey(key) ?? [])?.section;
  if (section === undefined) return undefined;
  const { value, ...fields } = given;
  const { first, isHeaded, start } = SECTIONS[section];
  if (!isHeaded && "value" in given) return undefined;
  if (!first.every((name) => /string|number/.test(typeof fields[name]))) return undefined;
  const leading = Object.fromEntries(first.map((name) => [name, fields[name]]));
  if (!start.test(JSON.stringify(leading))) return undefined;
  const head = jsonText("the record of a queue", { ...leading, ...fields });
  // A job with an empty value is valid JSON as a whole, so a view returns its head without a `value`.
  const tail = "value" in given ? [write(value)] : [];
  return isHeaded ? Buffer.concat([utf8(`${head}\n`), ...tail]) : utf8(head);
}
