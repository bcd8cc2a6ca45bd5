/** PERSISTED: the keys and values of a queue. README.md has their table. */
import { compareBytes, concatBytes, type KeyRange, keyInRange, utf8 } from "../../base/index.js";
import {
  arrayPrefixRange,
  decodeArrayKey,
  encodeArrayKey,
  type KeyPart,
  queueSectionOf,
  TUPLE_CODE,
  tsPhysical,
} from "../../format/codec/index.js";
import { MARK_LENGTH_MAX } from "../records/presence.js";
import { fieldsOf, JOB_ID, joinHeaded, pathOf, type Section, splitHeaded } from "../records/recognize.js";
import { withJobs } from "../txn/internal_keys.js";

/** Why an attempt has failed. */
export interface Failure {
  readonly error: string;
  readonly errorName: string | undefined;
  readonly stack: string | undefined;
}

/** Workers of older versions drop the fields that they do not know when they move a job. */
export interface StoredJob {
  readonly id: string;
  /** The number of attempts that have begun. */
  readonly attempts: number;
  /** This field and the next two are the Failure of the last attempt. */
  readonly error?: string | undefined;
  readonly errorName?: string | undefined;
  readonly stack?: string | undefined;
  readonly key?: string | undefined;
  /** From 1 to PRIORITY_MAX. */
  readonly priority?: number | undefined;
  /** The option `at` of its add. */
  readonly atMs?: number | undefined;
  /** The schedule that has added it, and for which time. */
  readonly schedule?: string | undefined;
  readonly scheduledMs?: number | undefined;
  readonly bytes: Uint8Array;
}

export interface Lease {
  readonly worker: string;
  readonly untilMs: number;
  /** The worker holds no claim with a lower number. */
  readonly firstClaim: number;
  /** Identifies the worker's process (../records/presence.ts). */
  readonly process: string | undefined;
  /** Set if an undo or an import holds the lease. Until it ends, workers claim no job and schedules add none. */
  readonly isPause?: boolean;
}

/** An index entry: the job that has a key, and its latest position among the waiting jobs. */
export interface Pointer {
  readonly job: string;
  /** The number in the job's key: a time or a rank. */
  readonly dueMs: number;
  readonly place: string;
}

export interface StoredSchedule {
  readonly cron: string;
  readonly timeZone: string;
  /** The key and the priority of its jobs. */
  readonly key?: string | undefined;
  readonly priority?: number | undefined;
  /** The first time that has no job yet; undefined if none is left. */
  readonly nextMs: number | undefined;
  readonly bytes: Uint8Array;
}

export function plainFailure(error: string): Failure {
  return { error, errorName: undefined, stack: undefined };
}

/** The error of an attempt whose lease has expired. */
export const ABANDONED = "its worker died or stalled";
/** The error for a value among the jobs that was not written by a queue. */
export const NO_JOB = "the stored value is not a job";

export const LEASE_BYTES_MAX = 80 + MARK_LENGTH_MAX;
/** An upper bound for the head of a job with only its id and attempts, together with the value of a pointer. */
const PLAIN_BYTES_MAX = 100;
/** An upper bound for a place together with a keyspace prefix. */
const KEY_REST_BYTES_MAX = 32;
export const STAMP_DIGITS = 16;
/** The time in the notification for a pause. */
const PAUSE_DUE_MS = Number.MAX_SAFE_INTEGER;
/** In an encoded array key: the size of a number part, and the first byte of a string part. */
const NUMBER_BYTES = 9;

export const PRIORITY_MAX = 100;
/** The 53 bits of a rank: 7 for the priority, and 46 for the time, as in a timestamp. */
const [RANK_PRIORITIES, RANK_TIMES] = [2 ** 7, 2 ** 46];
/** Set in the serial number of the id of a job with a priority. It only tells a search where to begin. */
export const PRIORITY_SERIAL = 0x8000_0000;

/**
 * Returns the *rank* of a job that has a priority and is due: an exact fraction between 0 and 1, which takes the place
 * of the time in its key. Ranks sort by descending priority and then by time. To workers of older versions, they are
 * times that have long passed.
 */
export function rankOf(priority: number, dueMs: number): number {
  return (RANK_PRIORITIES - priority + dueMs / RANK_TIMES) / RANK_PRIORITIES;
}

/** The last rank. No job with a priority gets it, because that would be due in the year 4199. */
const LAST_RANK = rankOf(1, RANK_TIMES - 1);

/** Returns the number in the key of a job without a rank. A test's time of 0 would lie before all ranks. */
export function positionOf(dueMs: number): number {
  return dueMs === 0 ? LAST_RANK : dueMs;
}

/** Returns the cluster's time at a timestamp. No clock of a client is ever stored. */
export function msOf(ts: bigint): number {
  return Number(tsPhysical(ts));
}

/** Returns the *stamp* of a timestamp: a hex string that sorts as the timestamp does. */
export function stampOf(ts: bigint): string {
  return ts.toString(16).padStart(STAMP_DIGITS, "0");
}

/** No two transactions have the same `startTs`, so ids need no shared counter. */
export function idOf(startTs: bigint, serial: number): string {
  return stampOf(startTs) + (serial >>> 0).toString(16).padStart(8, "0");
}

export function addedMsOf(id: string): number {
  return msOf(BigInt(`0x${id.slice(0, STAMP_DIGITS)}`));
}

export function mayHavePriority(id: string): boolean {
  return Number.parseInt(id.slice(STAMP_DIGITS), 16) >= PRIORITY_SERIAL;
}

const textIn = (field: unknown): string | undefined => (typeof field === "string" ? field : undefined);
const numberIn = (field: unknown): number | undefined => (typeof field === "number" ? field : undefined);
const priorityIn = (field: unknown): number | undefined =>
  typeof field === "number" && Number.isInteger(field) && field >= 1 && field <= PRIORITY_MAX ? field : undefined;

function headOf(job: StoredJob): object {
  const { atMs, attempts, error, errorName, id, key, priority, schedule, scheduledMs, stack } = job;
  return { id, attempts, error, errorName, key, priority, atMs, schedule, scheduledMs, stack };
}

export function encodeJob(job: StoredJob): Uint8Array {
  return joinHeaded(headOf(job), job.bytes);
}

/**
 * Accepts any bytes. A value that is not a job becomes a job with the error NO_JOB, so that it cannot block the queue.
 */
export function decodeJob(stored: Uint8Array, fallbackId: () => string): StoredJob {
  const { bytes, head } = splitHeaded(stored);
  const { attempts, id } = head;
  if (typeof id !== "string" || !JOB_ID.test(id) || typeof attempts !== "number") {
    return { id: fallbackId(), attempts: 0, error: NO_JOB, bytes: stored };
  }
  return {
    id,
    attempts,
    error: textIn(head.error),
    errorName: textIn(head.errorName),
    stack: textIn(head.stack),
    key: textIn(head.key)?.toWellFormed(),
    priority: priorityIn(head.priority),
    atMs: numberIn(head.atMs),
    schedule: textIn(head.schedule),
    scheduledMs: numberIn(head.scheduledMs),
    bytes,
  };
}

export function encodeLease({ firstClaim, isPause, process, untilMs }: Lease): Uint8Array {
  return utf8(JSON.stringify({ untilMs, firstClaim, process, pause: isPause || undefined }));
}

export function decodeLease(key: Uint8Array, stored: Uint8Array): Lease {
  const fields = fieldsOf(stored);
  const [untilMs, firstClaim] = [Number(fields.untilMs) || 0, Number(fields.firstClaim) || 0];
  const isPause = fields.pause === true;
  return { worker: lastPartOf(key), untilMs, firstClaim, process: textIn(fields.process), isPause };
}

export function isPausedAt(leases: readonly Lease[], nowMs: number): boolean {
  return leases.some(({ isPause, untilMs }) => isPause && untilMs > nowMs);
}

export function encodePointer({ dueMs, job, place }: Pointer): Uint8Array {
  return utf8(JSON.stringify({ job, dueMs, place }));
}

/** A pointer that cannot be read leaves its key free. */
export function decodePointer(stored: Uint8Array | undefined): Pointer | undefined {
  const { dueMs, job, place } = stored === undefined ? {} : fieldsOf(stored);
  if (typeof job !== "string" || !JOB_ID.test(job)) return undefined;
  return { job, dueMs: numberIn(dueMs) ?? 0, place: textIn(place)?.toWellFormed() ?? "" };
}

export function encodeTimer({ id }: StoredJob): Uint8Array {
  return utf8(JSON.stringify({ timedJob: id }));
}

export function encodeSchedule({ bytes, cron, key, nextMs, priority, timeZone }: StoredSchedule): Uint8Array {
  return joinHeaded({ cron, timeZone, nextMs, key, priority }, bytes);
}

/** A schedule that cannot be read has no time left. */
export function decodeSchedule(stored: Uint8Array): StoredSchedule {
  const { bytes, head } = splitHeaded(stored);
  const [cron = "", timeZone = ""] = [textIn(head.cron), textIn(head.timeZone)];
  const [key, priority] = [textIn(head.key)?.toWellFormed(), priorityIn(head.priority)];
  return {
    cron,
    timeZone,
    ...(key !== undefined && { key }),
    ...(priority !== undefined && { priority }),
    nextMs: numberIn(head.nextMs),
    bytes,
  };
}

export function lastPartOf(key: Uint8Array): string {
  return String(decodeArrayKey(key)?.at(-1));
}

/**
 * The key range of a section. A program's records, and the keys of a nested queue such as ["mails", "failed"], may be
 * in it too.
 */
export interface SectionRange extends KeyRange {
  /** The offset at which the last part of the section's own keys begins. That part is a string. */
  readonly lastPartAt: number;
  /** Set if that part is a name. Otherwise it begins with a stamp. */
  readonly isNamed?: true;
}

/** Returns whether a key of a section's range has the section's shape, and no further parts. Hot path. */
export function isOwnKey({ lastPartAt }: SectionRange, key: Uint8Array): boolean {
  return (
    key[lastPartAt] === TUPLE_CODE.text &&
    key.indexOf(0, lastPartAt) === key.length - 1 &&
    queueSectionOf(key) !== undefined
  );
}

export class QueueLayout {
  readonly notifications: KeyRange;
  readonly failed: SectionRange;
  readonly leases: SectionRange;
  readonly schedules: SectionRange;
  readonly waiting: SectionRange;
  readonly keyBytesMax: number;
  readonly #name: readonly KeyPart[];
  readonly #firstPauseKey: Uint8Array;

  constructor(name: readonly KeyPart[]) {
    this.#name = name;
    const ofStamps = (section: Section): SectionRange => ({
      start: this.key(section, "0"),
      // Stamps begin with a digit, and the sections of a queue with a longer name with a letter.
      end: this.key(section, "a"),
      lastPartAt: this.key(section).length,
    });
    this.notifications = { start: this.key("bell", 0), end: this.key("bell", Infinity) };
    this.#firstPauseKey = this.pauseKey("");
    this.failed = ofStamps("failed");
    this.leases = ofStamps("lease");
    const schedules = arrayPrefixRange([...name, "job-schedule"]);
    this.schedules = { ...schedules, lastPartAt: schedules.start.length, isNamed: true };
    this.waiting = this.dueBetween(0, Infinity);
    this.keyBytesMax = this.waiting.start.length + KEY_REST_BYTES_MAX;
  }

  /** Returns the most bytes that a job, its key, its notification, its pointer and its timer add to a transaction. */
  bytesToStore(job: StoredJob): number {
    const plain = 2 * this.keyBytesMax + PLAIN_BYTES_MAX + job.bytes.length;
    if ((job.error ?? job.key ?? job.priority ?? job.atMs ?? job.schedule) === undefined) return plain;
    const timer = job.priority === undefined ? 0 : this.keyBytesMax + PLAIN_BYTES_MAX;
    const pointer = job.key === undefined ? 0 : this.keyBytesMax + Buffer.byteLength(job.key);
    return plain + timer + pointer + Buffer.byteLength(JSON.stringify(headOf(job)));
  }

  key(section: Section | "bell", ...parts: KeyPart[]): Uint8Array {
    return encodeArrayKey([...this.#name, ...pathOf(section), ...parts]);
  }

  /** The jobs that an undo or an import has taken out of "active". They are due at 0. */
  get requeued(): SectionRange {
    return this.dueBetween(0, Number.MIN_VALUE);
  }

  /** The jobs that have a rank. */
  get ranked(): SectionRange {
    return this.dueBetween(Number.MIN_VALUE, 1);
  }

  rangeOf(state: "waiting" | "delayed" | "failed", nowMs: number): SectionRange {
    if (state === "failed") return this.failed;
    return state === "waiting" ? this.dueBetween(0, nowMs + 1) : this.dueBetween(nowMs + 1, Infinity);
  }

  /** Returns the timers that are due by `nowMs`. */
  timersBy(nowMs: number): SectionRange {
    const start = this.key("timer", 0);
    return { start, end: this.key("timer", nowMs + 1), lastPartAt: start.length };
  }

  /** Returns the key of the timer of a job under `key`. A waiting job has one if it has a priority but no rank yet. */
  timerOf(key: Uint8Array, { priority }: StoredJob): Uint8Array | undefined {
    if (priority === undefined || !keyInRange(key, this.ranked.end, this.waiting.end)) return undefined;
    return this.#moved(key, "waiting", "timer");
  }

  waitingKeyOf(timer: Uint8Array): Uint8Array {
    return this.#moved(timer, "timer", "waiting");
  }

  /** Returns the waiting jobs whose keys have a time or rank in `[fromMs, toMs)`. */
  dueBetween(fromMs: number, toMs: number): SectionRange {
    const lastPartAt = this.key("waiting").length + NUMBER_BYTES;
    return { start: this.key("waiting", fromMs), end: this.key("waiting", toMs), lastPartAt };
  }

  claimsOf({ firstClaim, worker }: Lease): KeyRange {
    const start = this.key("active", worker, firstClaim);
    return withJobs({ start, end: this.key("active", worker, Infinity) });
  }

  /** Returns the notification for a pause that begins or is renewed. It sorts behind those of all jobs. */
  pauseKey(stamp: string): Uint8Array {
    return this.key("bell", PAUSE_DUE_MS, stamp);
  }

  /** Returns the notification for the end of a pause. It announces all jobs. */
  resumeKey(): Uint8Array {
    return this.key("bell", 0, stampOf(0n));
  }

  /** Returns the key just before the waiting jobs that a notification announces. A pause announces all jobs. */
  placeOf(notification: Uint8Array): Uint8Array {
    if (compareBytes(notification, this.#firstPauseKey) >= 0) return this.waiting.start;
    return this.#moved(notification, "bell", "waiting");
  }

  dueMsOf(waiting: Uint8Array): number {
    const number = Number(decodeArrayKey(waiting)?.[this.#name.length + 1] ?? Infinity);
    if (number === LAST_RANK) return 0;
    return number < 1 ? ((number * RANK_PRIORITIES) % 1) * RANK_TIMES : number;
  }

  #moved(key: Uint8Array, from: Section | "bell", to: Section): Uint8Array {
    return concatBytes(this.key(to), key.subarray(this.key(from).length));
  }
}
