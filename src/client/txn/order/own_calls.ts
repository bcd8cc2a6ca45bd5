/**
 * Recognizes a write on the client inside one of its own transactions, on a key of that transaction, and names
 * that mistake in the error. It never fails a call or changes a code: a program may write so in some runs only,
 * or without awaiting the write, and then succeeds.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { type ErrorCode, equalBytes, keyInRange } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";
import { ClientError, replaceRemedy } from "../../errors.js";
import type { KeyMode } from "../../key_mode.js";
import { LockTimeoutError, WriteConflictError } from "../errors.js";
import type { KeySpan } from "./latches.js";

const REMEDY =
  "A call on db inside its own transaction is no part of that transaction: make it on txn, or after the commit.";
/** Beyond so many, transactions are not followed, and their errors keep the general remedy. */
const HOLDERS_MAX = 1024;
const SUSPECTS_MAX = 64;
/** AsyncLocalStorage slows all promises on Node 20, so it is only used after so many suspicious runs in a row. */
const RUNS_BEFORE_TRACE = 2;
const ENDS_OF_WAITS: readonly ErrorCode[] = [
  "KV:Storage:KeyIsLocked",
  "RUTILE:Client:LockTimeout",
  "RUTILE:Client:Timeout",
];

/** The locks of a pessimistic transaction. */
interface Holder {
  has(key: Uint8Array): boolean;
}

/** Is told of a write; with start_ts if that is a transaction. */
type OnWrite = (span: KeySpan, startTs?: bigint) => void;

export class OwnCalls {
  readonly #holders = new Set<Holder>();
  readonly #listeners = new Set<OnWrite>();

  get hasSuspects(): boolean {
    return this.#listeners.size > 0;
  }

  /** Notes that a single write begins, or that the transaction with `startTs` has committed. */
  onWrite(span: KeySpan, startTs?: bigint): void {
    for (const listener of this.#listeners) listener(span, startTs);
  }

  /** Returns what follows the next run of a transaction that has lost on `key`. */
  suspect(key: Uint8Array, earlier: Suspect | undefined): Suspect {
    return earlier && equalBytes(earlier.key, key) ? earlier : new Suspect(key, this.#listeners);
  }

  addHolder(holder: Holder): void {
    // The oldest goes, because a transaction that was abandoned never removes itself.
    if (this.#holders.size >= HOLDERS_MAX) this.removeHolder(this.#holders.values().next().value);
    this.#holders.add(holder);
  }

  removeHolder(holder: Holder | undefined): void {
    if (holder !== undefined) this.#holders.delete(holder);
  }

  /** Names the mistake if a single write of `keys` has waited in vain for a transaction of this client. */
  explainWait(error: unknown, keys: readonly Uint8Array[], mode: KeyMode): void {
    if (!(error instanceof ClientError && ENDS_OF_WAITS.includes(error.code))) return;
    for (const holder of this.#holders) {
      const key = keys.find((wanted) => holder.has(wanted));
      if (key === undefined) continue;
      const held = `An open transaction of this same client has locked ${quoteKey(mode.fromWire(key))}`;
      replaceRemedy(error, `${held}, and cannot end if it awaits this call. ${REMEDY}`);
      return;
    }
  }
}

/** Finds out whether the function of a transaction itself writes the key on which it keeps losing. */
export class Suspect {
  readonly key: Uint8Array;
  readonly #listeners: Set<OnWrite>;
  /** The latest runs in a row during which this client wrote the key. */
  #runs = 0;
  #isCleared = false;

  constructor(key: Uint8Array, listeners: Set<OnWrite>) {
    this.key = key;
    this.#listeners = listeners;
  }

  /** Whether the function has written the key in its latest run. */
  get isProven(): boolean {
    return this.#runs > RUNS_BEFORE_TRACE;
  }

  /** Runs the function of the transaction with `ownTs`. */
  async follow<T>(ownTs: bigint, work: () => Promise<T>): Promise<T> {
    const before = this.#runs;
    this.#runs = 0;
    if (this.#isCleared || this.#listeners.size >= SUSPECTS_MAX) return work();
    const inside = before >= RUNS_BEFORE_TRACE ? new AsyncLocalStorage<true>() : undefined;
    const listener: OnWrite = (span, startTs) => {
      if ((startTs !== undefined && startTs <= ownTs) || (inside && !inside.getStore())) return;
      if (covers(span, this.key)) this.#runs = before + 1;
    };
    this.#listeners.add(listener);
    try {
      return await (inside ? inside.run(true, work) : work());
    } finally {
      this.#listeners.delete(listener);
      inside?.disable();
      this.#isCleared = inside !== undefined && !this.isProven;
    }
  }
}

function covers(span: KeySpan, key: Uint8Array): boolean {
  if ("start" in span) return keyInRange(key, span.start, span.end);
  return span.some((written) => equalBytes(written, key));
}

/** Names the mistake if the transaction with `startTs` has failed by a call of its own function. */
export function explainFailure(
  error: unknown,
  startTs: bigint,
  suspect: Suspect | undefined,
): void {
  const isOwn =
    (error instanceof LockTimeoutError && error.heldBy === startTs) ||
    (error instanceof WriteConflictError && (error.conflictTs === startTs || suspect?.isProven));
  if (!isOwn) return;
  replaceRemedy(error, `The transaction's function writes this key through the client. ${REMEDY}`);
}
