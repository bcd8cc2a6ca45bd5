/** PERSISTED: the keys and values of a queue. README.md has their table. */
import { concatBytes, type KeyRange, utf8, utf8Decode } from "../../base/index.js";
import { decodeArrayKey, encodeArrayKey, type KeyPart, tsPhysical } from "../../codec/index.js";

export interface StoredJob {
  readonly id: string;
  /** The runs that have begun. */
  readonly attempts: number;
  /** Why the last run has failed. */
  readonly error?: string | undefined;
  readonly bytes: Uint8Array;
}

export interface Lease {
  readonly worker: string;
  readonly untilMs: number;
  /** The worker holds no claim with a lower number. */
  readonly firstClaim: number;
}

/** The error of a run whose lease has ended. */
export const ABANDONED = "its worker died or stalled";
/** The error of a value among the jobs that no queue has written. */
export const NO_JOB = "the stored value is no job";

export const LEASE_BYTES_MAX = 64;
/** The first line of a job without the text of its error, and a letter of that text in JSON. */
const HEAD_BYTES_MAX = 80;
const LETTER_BYTES_MAX = 6;
/** A place, and the prefix of a keyspace. */
const KEY_REST_BYTES_MAX = 32;

const LINE_END = 0x0a;
const STAMP_DIGITS = 16;
const ID = /^[0-9a-f]{24}$/;

/** Returns the cluster's time at a timestamp. No clock of a client is ever stored. */
export function msOf(ts: bigint): number {
  return Number(tsPhysical(ts));
}

/** Returns a text that sorts as the timestamp does. */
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

export function encodeJob({ attempts, bytes, error, id }: StoredJob): Uint8Array {
  return Buffer.concat([Buffer.from(`${JSON.stringify({ id, attempts, error })}\n`), bytes]);
}

function fieldsOf(json: Uint8Array): Record<string, unknown> {
  try {
    return Object(JSON.parse(utf8Decode(json)));
  } catch {
    return {};
  }
}

/** Takes any bytes: what is no job becomes one with the error NO_JOB, so that it cannot block the queue. */
export function decodeJob(stored: Uint8Array, spareId: () => string): StoredJob {
  const from = stored.indexOf(LINE_END) + 1;
  const { attempts, error, id } = fieldsOf(stored.subarray(0, from));
  if (typeof id !== "string" || !ID.test(id) || typeof attempts !== "number") {
    return { id: spareId(), attempts: 0, error: NO_JOB, bytes: stored };
  }
  const bytes = stored.subarray(from);
  return { id, attempts, error: typeof error === "string" ? error : undefined, bytes };
}

export function encodeLease({ firstClaim, untilMs }: Lease): Uint8Array {
  return utf8(JSON.stringify({ untilMs, firstClaim }));
}

/** A lease that cannot be read has ended. */
export function decodeLease(key: Uint8Array, stored: Uint8Array): Lease {
  const { firstClaim, untilMs } = fieldsOf(stored);
  const worker = lastPartOf(key);
  return { worker, untilMs: Number(untilMs) || 0, firstClaim: Number(firstClaim) || 0 };
}

export function lastPartOf(key: Uint8Array): string {
  return String(decodeArrayKey(key)?.at(-1));
}

type Section = "active" | "bell" | "failed" | "lease" | "waiting";

export class QueueLayout {
  readonly bells: KeyRange;
  readonly failed: KeyRange;
  readonly leases: KeyRange;
  readonly waiting: KeyRange;
  readonly keyBytesMax: number;
  readonly #name: readonly KeyPart[];

  constructor(name: readonly KeyPart[]) {
    this.#name = name;
    this.bells = { start: this.key("bell", 0), end: this.key("bell", Infinity) };
    this.failed = { start: this.key("failed", "0"), end: this.key("failed", "g") };
    this.leases = { start: this.key("lease", "0"), end: this.key("lease", "g") };
    this.waiting = { start: this.key("waiting", 0), end: this.key("waiting", Infinity) };
    this.keyBytesMax = this.waiting.start.length + KEY_REST_BYTES_MAX;
  }

  /** Returns the most bytes that a job, its key and its bell add to a transaction. */
  bytesToStore({ bytes, error = "" }: Pick<StoredJob, "bytes" | "error">): number {
    return 2 * this.keyBytesMax + HEAD_BYTES_MAX + LETTER_BYTES_MAX * error.length + bytes.length;
  }

  key(section: Section, ...parts: KeyPart[]): Uint8Array {
    return encodeArrayKey([...this.#name, section, ...parts]);
  }

  claimsOf({ firstClaim, worker }: Lease): KeyRange {
    const start = this.key("active", worker, firstClaim);
    return { start, end: this.key("active", worker, Infinity) };
  }

  /** Returns the key just before the waiting jobs that a bell announces. */
  placeOf(bell: Uint8Array): Uint8Array {
    return concatBytes(this.key("waiting"), bell.subarray(this.key("bell").length));
  }

  dueMsOf(waiting: Uint8Array): number {
    return Number(decodeArrayKey(waiting)?.[this.#name.length + 1] ?? Infinity);
  }
}
