/**
 * The writes that a transaction's function makes through the client instead of the transaction. Each commits by itself,
 * and again in every attempt. If the transaction uses such a key, every attempt also loses on it. So that transaction
 * must not be retried.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { replaceRemedy } from "../../errors.js";
import type { TxnClientContext } from "../context.js";
import { CommitUndeterminedError, WriteConflictError } from "../errors.js";
import { OWN_CALL_REMEDY } from "../order/own_calls.js";

/** The keys that one attempt remembers. Further ones count as another program's writes. */
const KEYS_MAX = 65_536;

/** The innermost function in whose asynchronous context the code runs. */
const RUNNING = new AsyncLocalStorage<OutsideWrites>();
const OWN_CONFLICTS = new WeakSet<object>();

interface OutsideWrite {
  /** As a message names it. */
  readonly call: string;
  readonly keys: readonly Uint8Array[];
  /** False once the call has ended without a change. */
  mayHaveWritten: boolean;
  /** Set once a call with `hasChosen` has succeeded. */
  hasChosen?: (userKey: Uint8Array) => boolean;
}

/** An attempt that has failed. */
interface Loser {
  /** Whether its function's write of the key conflicts with it, or would with a retry. */
  conflictsOn(key: Uint8Array): boolean;
}

/** Whether a transaction has lost on its own function's write. An outer one must not run that function again. */
export function isOwnConflict(error: unknown): boolean {
  return error instanceof WriteConflictError && OWN_CONFLICTS.has(error);
}

/** A call of the program that writes. */
export interface WritingCall<T> {
  readonly call: string;
  readonly keys: () => readonly Uint8Array[];
  /** The default is true. */
  readonly hasWritten?: ((result: T) => boolean) | undefined;
  /** For a call that chooses new keys itself: whether a key is one of them. */
  readonly hasChosen?: (result: T, userKey: Uint8Array) => boolean;
}

export class OutsideWrites {
  readonly #context: TxnClientContext;
  /** The function that has called this one's transaction. */
  #outer: OutsideWrites | undefined;
  #isRunning = false;
  readonly #writes: OutsideWrite[] = [];
  #keysCount = 0;

  constructor(context: TxnClientContext) {
    this.#context = context;
  }

  /** Returns `writing`. If it was begun within the functions of the same client's transactions, they note it. */
  static note<T>(
    context: TxnClientContext,
    writing: Promise<T>,
    { call, hasChosen, hasWritten, keys }: WritingCall<T>,
  ): Promise<T> {
    let write: OutsideWrite | undefined;
    for (let within = RUNNING.getStore(); within !== undefined; within = within.#outer) {
      if (within.#context !== context || !within.#isRunning || within.#keysCount >= KEYS_MAX) continue;
      write ??= { call, keys: keys(), mayHaveWritten: true };
      within.#writes.push(write);
      within.#keysCount += Math.max(1, write.keys.length);
    }
    const noted = write;
    if (noted === undefined) return writing;
    const onResult = (result: T): void => {
      noted.mayHaveWritten = hasWritten?.(result) ?? true;
      if (hasChosen) noted.hasChosen = (userKey) => hasChosen(result, userKey);
    };
    // Assertions: the caller gets the error through `writing`.
    writing.then(onResult, (error: unknown) => {
      noted.mayHaveWritten = error instanceof CommitUndeterminedError;
    });
    return writing;
  }

  /** Runs the function of an attempt. A call that it does not await may write until the attempt ends. */
  during<T>(work: () => Promise<T>): Promise<T> {
    this.#outer = RUNNING.getStore();
    this.#isRunning = true;
    return RUNNING.run(this, work);
  }

  /** Call it when the attempt has ended. */
  end(): void {
    // A timer that the function has started keeps its context, which must not keep a chain of others.
    this.#outer = undefined;
    this.#isRunning = false;
  }

  /** Throws WriteConflict if one of the writes has made the attempt fail. Its own error names only `lostKey`. */
  checkNoneOf(attempt: Loser, lostKey: Uint8Array | undefined): void {
    for (const { call, hasChosen, keys } of this.#writes.filter(({ mayHaveWritten }) => mayHaveWritten)) {
      const known = keys.find((it) => attempt.conflictsOn(it));
      const key = known ? this.#context.parts.mode.fromWire(known) : lostKey;
      if (key === undefined || !(known || hasChosen?.(key))) continue;
      const reason = `the transaction's own function has written it with ${call}, so it is not run again`;
      const error = new WriteConflictError(key, 0n, 0n, reason);
      replaceRemedy(error, OWN_CALL_REMEDY);
      OWN_CONFLICTS.add(error);
      throw error;
    }
  }
}
