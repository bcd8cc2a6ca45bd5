/**
 * Named backoffs and the budget that all retries of one request share. Times are client-go's
 * (config/retry/config.go), but shorter in the first seconds, within which a lost leader is replaced.
 * Waiting for a busy store does not count against the budget, only against the operation's timeout.
 */

import type { ErrorCode } from "../../base/index.js";
import { graceMs } from "../../base/timers/index.js";
import { ClientError } from "../errors.js";
import type { BackoffDeps } from "../ports.js";

export interface BackoffKind {
  /** First and longest wait, ms. */
  readonly baseMs: number;
  readonly capMs: number;
  /** Caps the first waits. Later the cap is EARLY_SHARE of the time that the call has waited. */
  readonly earlyMs?: number;
  /** "equal": between half of the wait and all of it. */
  readonly jitter: "none" | "equal";
  /** The error code to throw if this kind of wait has used most of an exhausted budget. */
  readonly code: ErrorCode;
  /** Whether waits do not count against the budget. */
  readonly excluded?: boolean;
}

const EARLY_SHARE = 1 / 20;

const STORE = "RUTILE:Client:StoreUnavailable";
const REGION = "RUTILE:Client:RegionUnavailable";

const LOCKED = "KV:Storage:KeyIsLocked";

export const BACKOFFS = {
  tikvRpc: { baseMs: 100, capMs: 2000, earlyMs: 100, jitter: "equal", code: STORE },
  pdRpc: {
    baseMs: 500,
    capMs: 3000,
    earlyMs: 100,
    jitter: "equal",
    code: "RUTILE:Client:PdUnavailable",
  },
  regionMiss: { baseMs: 2, capMs: 500, earlyMs: 100, jitter: "none", code: REGION },
  regionScheduling: { baseMs: 2, capMs: 500, earlyMs: 100, jitter: "none", code: REGION },
  tikvServerBusy: { baseMs: 2000, capMs: 10_000, jitter: "equal", code: STORE, excluded: true },
  storeWithoutPd: { baseMs: 50, capMs: 300, jitter: "equal", code: STORE, excluded: true },
  tikvDiskFull: { baseMs: 500, capMs: 5000, earlyMs: 500, jitter: "none", code: "RUTILE:Client:DiskFull" },
  regionRecoveryInProgress: { baseMs: 100, capMs: 10_000, jitter: "equal", code: REGION },
  staleCommand: { baseMs: 2, capMs: 1000, earlyMs: 100, jitter: "none", code: REGION },
  maxTsNotSynced: { baseMs: 2, capMs: 500, earlyMs: 100, jitter: "none", code: REGION },
  dataNotReady: { baseMs: 2, capMs: 2000, jitter: "none", code: REGION },
  regionNotInitialized: { baseMs: 2, capMs: 1000, jitter: "none", code: REGION },
  txnLock: { baseMs: 100, capMs: 3000, earlyMs: 500, jitter: "equal", code: LOCKED },
  txnLockFast: { baseMs: 2, capMs: 3000, earlyMs: 500, jitter: "equal", code: LOCKED },
  txnNotFound: { baseMs: 2, capMs: 500, jitter: "none", code: LOCKED },
  isWitness: { baseMs: 1000, capMs: 10_000, jitter: "equal", code: REGION },
} as const satisfies Record<string, BackoffKind>;

export type BackoffName = keyof typeof BACKOFFS;

/** The maximum number of reasons that an error lists. Beyond that, the middle ones are dropped. */
const ATTEMPTS_MAX = 6;

/** A reason for a retry, and how often it occurred in a row. */
interface Attempt {
  readonly reason: string;
  times: number;
}

interface Waits {
  count: number;
  /** Sum of the waits that count against the budget, ms. */
  spentMs: number;
}

/** Returns the wait before attempt `n` (from 0) of `kind`, after waits of `spentMs` in all. */
export function backoffMs(kind: BackoffKind, n: number, random: number, spentMs = Infinity): number {
  const earlyMs = Math.max(kind.earlyMs ?? Infinity, spentMs * EARLY_SHARE);
  const full = Math.min(kind.capMs, earlyMs, kind.baseMs * 2 ** Math.min(n, 30));
  return kind.jitter === "none" ? full : full / 2 + random * (full / 2);
}

/** Returns what `work` returns; throws Timeout, Aborted or Closed when the operation ends first. */
export async function beforeEnd<T>(op: Backoffer, time: BackoffDeps, work: Promise<T>): Promise<T> {
  const settled = new AbortController();
  const signals = op.signal ? [op.signal, settled.signal] : [settled.signal];
  const dueMs = time.nowMs() + op.leftMs();
  const end = time.sleep(op.leftMs(), signals).then(async () => {
    if (settled.signal.aborted) return work;
    // After a stall of this process, the response may be waiting in a socket.
    await time.sleep(graceMs(time.nowMs() - dueMs), signals);
    if (settled.signal.aborted) return work;
    op.check();
    throw op.error("RUTILE:Client:Timeout", "timed out");
  });
  try {
    return await Promise.race([work, end]);
  } finally {
    // Passing a reason avoids creating an AbortError and its stack.
    settled.abort(null);
  }
}

/**
 * The deadline, signals and retry budget of one operation, or of one of its parts. Variables of this type are named
 * `op`.
 *
 * Invariant: the waits of kinds that are not excluded add up to at most budgetMs, and no wait ends after the deadline.
 */
export class Backoffer {
  readonly signal: AbortSignal | undefined;
  readonly #closing: AbortSignal | undefined;
  readonly #deps: BackoffDeps;
  readonly #budgetMs: number;
  readonly #timeoutMs: number;
  #deadlineMs: number;
  /** Waits so far, by kind. Created at the first wait: most operations never wait. */
  #waits: Map<BackoffName, Waits> | undefined;
  #attempts: Attempt[] | undefined;
  #spentMs = 0;

  constructor(
    options: {
      readonly budgetMs: number;
      readonly timeoutMs: number;
      /** The caller's signal. */
      readonly signal?: AbortSignal | undefined;
      /** Fires when the client is closed. */
      readonly closing?: AbortSignal | undefined;
    },
    deps: BackoffDeps,
  ) {
    this.#deps = deps;
    this.#budgetMs = options.budgetMs;
    this.#timeoutMs = options.timeoutMs;
    this.#deadlineMs = deps.nowMs() + options.timeoutMs;
    this.signal = options.signal;
    this.#closing = options.closing;
  }

  /** When the operation times out, by the monotonic clock. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Counts the timeout from now on, for an operation that has finished one of many pages. */
  restart(): void {
    this.#deadlineMs = this.#deps.nowMs() + this.#timeoutMs;
  }

  /** Waits for a request that is shared with other operations, but not beyond the end of this one. */
  join<T>(shared: Promise<T>): Promise<T> {
    return beforeEnd(this, this.#deps, shared);
  }

  /** Milliseconds until the operation's timeout; at least 0. */
  leftMs(): number {
    return Math.max(0, this.#deadlineMs - this.#deps.nowMs());
  }

  /** Milliseconds of waiting that have counted against the budget. */
  get spentMs(): number {
    return this.#spentMs;
  }

  /**
   * Returns a Backoffer for one part of the operation, such as one chunk of a batch. The part has the same deadline and
   * begins with the waits so far, but its further waits count only for itself. Otherwise an operation with many parts
   * would use up its budget although each part waits only briefly.
   */
  fork(): Backoffer {
    const options = {
      budgetMs: this.#budgetMs,
      timeoutMs: this.#timeoutMs,
      signal: this.signal,
      closing: this.#closing,
    };
    const part = new Backoffer(options, this.#deps);
    part.#deadlineMs = this.#deadlineMs;
    part.#spentMs = this.#spentMs;
    part.#waits = this.#waits && new Map([...this.#waits].map(([name, waits]) => [name, { ...waits }]));
    part.#attempts = this.#attempts?.map((attempt) => ({ ...attempt }));
    return part;
  }

  /** Throws Closed, Aborted or Timeout when the operation is over. */
  check(): void {
    if (this.#closing?.aborted === true) {
      const { reason } = this.#closing;
      if (reason instanceof ClientError) throw reason;
      throw this.#error("RUTILE:Client:Closed", "the client was closed");
    }
    if (this.signal?.aborted === true) {
      throw this.#error("RUTILE:Client:Aborted", "aborted", this.signal.reason);
    }
    if (this.leftMs() <= 0) throw this.#error("RUTILE:Client:Timeout", "timed out");
  }

  /** Records the reason for a retry without a wait. */
  note(reason: string): void {
    this.#attempts ??= [];
    const last = this.#attempts.at(-1);
    if (last?.reason === reason) {
      last.times++;
      return;
    }
    if (this.#attempts.length >= ATTEMPTS_MAX) this.#attempts.splice(ATTEMPTS_MAX / 2, 1);
    this.#attempts.push({ reason, times: 1 });
  }

  /**
   * Waits as the backoff `name` prescribes, at least `leastMs`, at most `mostMs`. When the budget
   * is used up, throws the code of the kind with the longest total wait: that is the cause, while
   * the latest may be a consequence. Throws Timeout when the wait would end after the deadline,
   * Aborted or Closed when a signal fires.
   */
  async wait(name: BackoffName, reason: string, leastMs = 0, mostMs = Number.POSITIVE_INFINITY): Promise<void> {
    const kind: BackoffKind = BACKOFFS[name];
    // Recorded first, so that an error thrown here names it.
    this.note(`${name}: ${reason}`);
    this.check();
    const waits = this.#waitsOf(name);
    const ownMs = backoffMs(kind, waits.count++, this.#deps.random(), this.#spentMs);
    const waitMs = Math.min(mostMs, Math.max(leastMs, ownMs));
    if (kind.excluded !== true) {
      if (this.#spentMs + waitMs > this.#budgetMs) {
        const spent = `gave up after ${Math.round(this.#spentMs)} ms of waiting`;
        throw this.#error(this.#longestWait(name), spent);
      }
      this.#spentMs += waitMs;
      waits.spentMs += waitMs;
    }
    const signals = [this.signal, this.#closing].filter((signal) => signal !== undefined);
    const leftMs = this.leftMs();
    await this.#deps.sleep(Math.min(waitMs, leftMs), signals);
    this.check();
    // Timers fire up to a millisecond early; the rest is too short for another attempt.
    if (waitMs >= leftMs) throw this.#error("RUTILE:Client:Timeout", "timed out");
  }

  /** Waits as wait() does, and then until `end` fires, for at most `mostMs` and within the budget. */
  async waitFor(name: BackoffName, reason: string, end: AbortSignal, mostMs: number): Promise<void> {
    await this.wait(name, reason);
    if (end.aborted) return;
    const beganMs = this.#deps.nowMs();
    // Half of the remaining budget and time is kept for attempts that do not depend on `end`.
    const waitMs = Math.min(mostMs, (this.#budgetMs - this.#spentMs) / 2, this.leftMs() / 2);
    const signals = [end, this.signal, this.#closing].filter((signal) => signal !== undefined);
    await this.#deps.sleep(waitMs, signals);
    const spentMs = Math.min(waitMs, this.#deps.nowMs() - beganMs);
    this.#spentMs += spentMs;
    this.#waitsOf(name).spentMs += spentMs;
    this.check();
  }

  #waitsOf(name: BackoffName): Waits {
    this.#waits ??= new Map();
    const waits = this.#waits.get(name) ?? { count: 0, spentMs: 0 };
    this.#waits.set(name, waits);
    return waits;
  }

  /** Returns the error code of the kind with the longest total wait, or the code of `name` if there was no wait. */
  #longestWait(name: BackoffName): ErrorCode {
    let longest: BackoffName = name;
    let longestMs = 0;
    for (const [kind, { spentMs }] of this.#waits ?? []) {
      if (spentMs > longestMs) [longest, longestMs] = [kind, spentMs];
    }
    return BACKOFFS[longest].code;
  }

  /** Returns an error that lists what was tried. */
  error(code: ErrorCode, message: string, cause?: unknown): ClientError {
    return this.#error(code, message, cause);
  }

  #error(code: ErrorCode, message: string, cause?: unknown): ClientError {
    const attempts = (this.#attempts ?? []).map(({ reason, times }) =>
      times === 1 ? reason : `${reason} (${times} times)`,
    );
    return new ClientError(code, message, { cause, attempts });
  }
}
