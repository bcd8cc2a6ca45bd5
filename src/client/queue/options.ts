/** Checks the arguments of a queue's calls. Each function throws InvalidArgument. */
import { isDate } from "node:util/types";
import {
  BOOLEAN,
  HOUR_MS,
  integerFrom,
  invalidValueText,
  MIB,
  numberFrom,
  type OptionKind,
  type OptionKinds,
  oneOf,
  optionsProblem,
  problemOf,
  TEXT,
} from "../../base/index.js";
import { invalidArgument } from "../errors.js";
import { CALL_KINDS } from "../options/kinds.js";
import { isGiven } from "../options/rules.js";
import type { OperationOptions } from "../types.js";
import type { NewJob } from "./changes.js";
import type { Times } from "./cron.js";
import type { JobName } from "./finder.js";
import { PRIORITY_MAX } from "./layout.js";
import type { JobOptions, JobRef, NewJobEntry, ScheduleTimes } from "./types.js";
import type { WorkPlan } from "./worker/rounds.js";

/** A whole batch of such jobs still fits into a transaction. */
const JOB_BYTES_MAX = MIB;
const NAME_BYTES_MAX = 1024;
/** The last time that a Date can hold. */
export const TIME_MAX_MS = 8.64e15;

export const WORK_DEFAULTS: WorkPlan = {
  concurrency: 1,
  attempts: 5,
  backoffMs: 1000,
  backoffMaxMs: HOUR_MS,
  leaseMs: 30_000,
  jobTimeoutMs: Infinity,
};

const DELAY = numberFrom(0, Number.MAX_SAFE_INTEGER);
const TIME: OptionKind = {
  expected: "a valid Date, or milliseconds since 1970",
  accepts: (given) => (isDate(given) || typeof given === "number") && Math.abs(+given) <= TIME_MAX_MS,
};
/** The format of a job's key and of a schedule's name. A zero byte would end that part of the stored key. */
export const NAME: OptionKind = {
  expected: `a string of 1 to ${NAME_BYTES_MAX} bytes without \\0`,
  accepts: (given) =>
    typeof given === "string" &&
    /^[^\0]+$/.test(given) &&
    given.isWellFormed() &&
    Buffer.byteLength(given) <= NAME_BYTES_MAX,
};
/** Jobs.join() checks it. */
const TXN = CALL_KINDS.prefix;

const PRIORITY = integerFrom(0, PRIORITY_MAX);

const JOB = { delayMs: DELAY, at: TIME, key: NAME, replace: BOOLEAN, priority: PRIORITY };
/** The view checks the value. */
const ENTRY = { value: CALL_KINDS.prefix, ...JOB };
const OPERATION = { timeoutMs: CALL_KINDS.timeoutMs, signal: CALL_KINDS.signal };
const PAGE = { limit: CALL_KINDS.limit, after: TEXT, ...OPERATION };
export const STATE = oneOf("waiting", "delayed", "active", "failed");

export const KINDS = {
  operation: OPERATION,
  add: { ...JOB, txn: TXN, ...OPERATION },
  inTxn: { txn: TXN, ...OPERATION },
  counts: { limit: CALL_KINDS.limit, ...OPERATION },
  failed: PAGE,
  list: { state: STATE, ...PAGE },
  work: {
    concurrency: integerFrom(1, 10_000),
    attempts: numberFrom(1),
    backoffMs: DELAY,
    backoffMaxMs: DELAY,
    leaseMs: numberFrom(100, 24 * HOUR_MS),
    jobTimeoutMs: numberFrom(1),
    signal: CALL_KINDS.signal,
  },
};

function refuse(problem: string | undefined, where = ""): void {
  if (problem !== undefined) throw invalidArgument(where + problem);
}

export function check(what: string, given: unknown, kind: OptionKind): void {
  refuse(problemOf(what, given, kind));
}

/** Checks a call's options, and returns `signal` and `timeoutMs`, which every operation takes. */
export function checkedOperation(options: OperationOptions, kinds: OptionKinds): OperationOptions {
  refuse(optionsProblem("options", options, kinds));
  const { signal, timeoutMs } = options;
  return { ...(isGiven(signal) && { signal }), ...(isGiven(timeoutMs) && { timeoutMs }) };
}

export function checkSize(what: string, { length }: Uint8Array): void {
  const advice = "store the data under a key, and put that key in the job";
  if (length > JOB_BYTES_MAX) refuse(`${what} has ${length} bytes, more than ${JOB_BYTES_MAX}; ${advice}`);
}

export function toNewJob(bytes: Uint8Array, { at, delayMs, key, priority, replace }: JobOptions, where = ""): NewJob {
  if (isGiven(at) && isGiven(delayMs))
    refuse("at and delayMs both set when the job is due; pass only one of them", where);
  if (replace && !isGiven(key)) refuse("replace: requires the key option, which identifies the job to replace", where);
  return {
    bytes,
    delayMs: delayMs ?? 0,
    atMs: isGiven(at) ? +at : undefined,
    key: key ?? undefined,
    replaces: replace ?? false,
    priority: priority || undefined,
  };
}

export function toNewJobs(
  given: Iterable<NewJobEntry<unknown>>,
  bytesOf: (value: unknown, what: string) => Uint8Array,
): NewJob[] {
  if (typeof given !== "object" || !(Symbol.iterator in Object(given)))
    refuse(invalidValueText("jobs", given, "an array such as [{ value: … }]"));
  return Array.from(given, (entry, at) => {
    const what = `jobs[${at}]`;
    if (!("value" in Object(entry))) refuse(invalidValueText(what, entry, "an object such as { value: … }"));
    refuse(optionsProblem("the job", entry, ENTRY), `${what}: `);
    return toNewJob(bytesOf(entry.value, `${what}.value`), entry, `${what}: `);
  });
}

export function toJobName(given: JobRef): JobName {
  if (typeof given === "string") return { id: given };
  const { id, key } = Object(given) as { readonly id?: unknown; readonly key?: unknown };
  // A job of list() or of a handler may have both, and the id is more specific.
  if (typeof id === "string") return { id };
  if (isGiven(id) || !isGiven(key)) refuse(invalidValueText("the job", given, "its id, { id } or { key }"));
  check("key", key, NAME);
  return { key: key as string };
}

export function toTimes(given: ScheduleTimes): Times & Pick<ScheduleTimes, "key" | "priority"> {
  refuse(optionsProblem("the times", given, { cron: NAME, timeZone: NAME, key: NAME, priority: PRIORITY }));
  check("cron", given.cron, NAME);
  return {
    cron: given.cron.trim(),
    timeZone: given.timeZone ?? "UTC",
    key: given.key ?? undefined,
    priority: given.priority || undefined,
  };
}
