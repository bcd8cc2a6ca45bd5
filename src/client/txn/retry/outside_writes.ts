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
    { call, hasWritten, keys }: WritingCall<T>,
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
    // Assertions: the caller gets the error through `writing`.
    writing.then(
      (result) => Object.assign(noted, { mayHaveWritten: hasWritten?.(result) ?? true }),
      (error: unknown) => Object.assign(noted, { mayHaveWritten: error instanceof CommitUndeterminedError }),
    );
    return writing;
  }

  /** Runs the function of an attempt. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    this.#outer = RUNNING.getStore();
    this.#isRunning = true;
    try {
      return await RUNNING.run(this, work);
    } finally {
      // A timer that the function has started keeps its context, which must not keep a chain of others.
      this.#outer = undefined;
      this.#isRunning = false;
    }
  }

  /** Throws WriteConflict if one of the writes has made the attempt fail. Its own error names only one of the keys. */
  checkNoneOf(attempt: Loser): void {
    for (const { call, keys } of this.#writes.filter(({ mayHaveWritten }) => mayHaveWritten)) {
      const key = keys.find((it) => attempt.conflictsOn(it));
      if (key === undefined) continue;
      const reason = `the transaction's own function has written it with ${call}, so it is not run again`;
      const error = new WriteConflictError(this.#context.parts.mode.fromWire(key), 0n, 0n, reason);
      replaceRemedy(error, OWN_CALL_REMEDY);
      OWN_CONFLICTS.add(error);
      throw error;
    }
  }
}
