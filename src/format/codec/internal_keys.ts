/**
 * The shapes of the keys of queues and locks (src/client/queue/README.md), told from their bytes. The prefix of a
 * keyspace makes no difference. A program's key may have such a shape too, but a collection's never counts as one.
 * Hot path: each key of a scan or sum passes.
 */
import { KIB } from "../../base/index.js";
import { TXN_PREFIX } from "./api_version.js";
import { arrayPrefixRange } from "./array_keys/array_key.js";
import { endOfPart, TUPLE_CODE } from "./array_keys/tuple.js";
import { LOCK_PREFIX } from "./lock_keys.js";

export type QueueSection = "waiting" | "active" | "failed" | "lease" | "timer" | "job-key" | "job-schedule" | "bell";

/** PERSISTED: the second part of a collection's keys. The first is its name. */
export const SECTION = { index: "#index", migration: "#migration", record: "#record" } as const;

/** Below the stores' default limit, so that a long value fails the call that writes it and not the commit. */
export const COLLECTION_KEY_BYTES_MAX = 4 * KIB;

/** PERSISTED: the parts that name the section "timer". It begins where the leases end, so one scan reads both. */
export const TIMER_PARTS = ["lease", "a"] as const;

const { number: NUMBER_CODE, text: TEXT_CODE } = TUPLE_CODE;
const NUMBER_BYTES = 9;
/** A stamp, and an id or place, as parts of a key. */
const [STAMP_BYTES, ID_BYTES] = [18, 26];
const STAMP_DIGITS = 16;
const KEYSPACE_BYTES = 4;
const LOCKS = arrayPrefixRange(LOCK_PREFIX).start;

const partOf = (section: QueueSection): Uint8Array => arrayPrefixRange([section]).start;
const [WAITING, ACTIVE, FAILED, LEASE] = [partOf("waiting"), partOf("active"), partOf("failed"), partOf("lease")];
const [POINTER, SCHEDULE, BELL] = [partOf("job-key"), partOf("job-schedule"), partOf("bell")];
const TIMER = arrayPrefixRange(TIMER_PARTS).start;
const OF_COLLECTION = Object.values(SECTION).map((section) => arrayPrefixRange([section]).start);

function endsAt(key: Uint8Array, end: number, part: Uint8Array): boolean {
  for (let i = 1; i <= part.length; i++) if (key[end - i] !== part[part.length - i]) return false;
  return true;
}

/** Whether the part at `at` is a text that begins with a stamp. */
function isStampAt(key: Uint8Array, at: number): boolean {
  if (at < 0 || key[at] !== TEXT_CODE) return false;
  for (let i = at + 1; i <= at + STAMP_DIGITS; i++) {
    const digit = key[i] as number;
    if (!((digit >= 0x30 && digit <= 0x39) || (digit >= 0x61 && digit <= 0x66))) return false;
  }
  return true;
}

/** Returns the section of a key whose last part, at `at`, begins with a stamp. */
function sectionOfStamped(key: Uint8Array, at: number, part: Uint8Array): QueueSection | undefined {
  if (endsAt(key, at, part)) return part === FAILED ? "failed" : "lease";
  const dueAt = at - NUMBER_BYTES;
  if (key[dueAt] !== NUMBER_CODE) return undefined;
  if (endsAt(key, dueAt, BELL)) return "bell";
  if (part !== FAILED) return undefined;
  if (endsAt(key, dueAt, WAITING)) return "waiting";
  return endsAt(key, dueAt, TIMER) ? "timer" : undefined;
}

/** Returns the section of a key whose last part is any text. */
function sectionOfNamed(key: Uint8Array, start: number, end: number): QueueSection | undefined {
  for (let at = end - 2; at > start + POINTER.length; at--) {
    // A zero within a text is followed by 0xff.
    if (key[at - 1] !== 0 || key[at] === 0xff) continue;
    if (key[at] !== TEXT_CODE) return undefined;
    if (endsAt(key, at, POINTER)) return "job-key";
    return endsAt(key, at, SCHEDULE) ? "job-schedule" : undefined;
  }
  return undefined;
}

/** Returns where a collection's name and section end; -1 for any other key. */
function endOfSection(key: Uint8Array, start: number, end: number): number {
  // No array begins with the letter of a keyspace.
  const nameAt = key[start] === TXN_PREFIX ? start + KEYSPACE_BYTES : start;
  const at = (key[nameAt] === TEXT_CODE && endOfPart(key, nameAt)) || end;
  const section = OF_COLLECTION.find(
    (part) => at + part.length <= end && endsAt(key, at + part.length, part) && key[at + part.length] !== 0xff,
  );
  return section === undefined ? -1 : at + section.length;
}

/** Returns whether two keys lie in one section of one collection, and with them all keys in between. */
export function areOfOneSection(a: Uint8Array, b: Uint8Array): boolean {
  const end = endOfSection(a, 0, a.length);
  return end >= 0 && end === endOfSection(b, 0, b.length) && endsAt(b, end, a.subarray(0, end));
}

/** Returns the section of a queue whose shape `key[start..end]` has. */
export function queueSectionOf(key: Uint8Array, start = 0, end = key.length): QueueSection | undefined {
  const section = sectionByShape(key, start, end);
  return section !== undefined && endOfSection(key, start, end) >= 0 ? undefined : section;
}

function sectionByShape(key: Uint8Array, start: number, end: number): QueueSection | undefined {
  const claimAt = end - NUMBER_BYTES;
  const workerAt = claimAt - STAMP_BYTES;
  if (workerAt > start && key[claimAt] === NUMBER_CODE && isStampAt(key, workerAt) && endsAt(key, workerAt, ACTIVE))
    return "active";
  if (key[end - 1] !== 0) return undefined;
  return (
    (isStampAt(key, end - ID_BYTES) && sectionOfStamped(key, end - ID_BYTES, FAILED)) ||
    (isStampAt(key, end - STAMP_BYTES) && sectionOfStamped(key, end - STAMP_BYTES, LEASE)) ||
    sectionOfNamed(key, start, end)
  );
}

/** Returns false if `key[start..end]` cannot belong to a queue or a lock. */
export function mayBeInternalKey(key: Uint8Array, start = 0, end = key.length): boolean {
  const at = start + LOCKS.length;
  const isOfLock = at + KEYSPACE_BYTES < end && (endsAt(key, at, LOCKS) || endsAt(key, at + KEYSPACE_BYTES, LOCKS));
  return isOfLock || queueSectionOf(key, start, end) !== undefined;
}
