/**
 * The transactions of a worker that wait for a lock. A program may hold a job's keys for a long time, or continuously,
 * so these transactions run alongside the worker's loops, which never wait for such a key.
 */
import { setMaxListeners } from "node:events";
import { logAssertion } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import { CLIENT_DEFAULTS } from "../../options/client.js";
import type { TxnClientContext } from "../../txn/context.js";
import type { OperationOptions } from "../../types.js";

/** Beyond this, start() refuses, and the loop keeps trying the key itself. */
export const SIDE_TASKS_MAX = 1024;
const FAILURE_PAUSE_MS = 100;

export class SideTasks {
  readonly #context: TxnClientContext;
  readonly #signal: AbortSignal;
  readonly #onEnd: (key: Uint8Array) => void;
  /** By map key. */
  readonly #running = new Set<string>();

  /**
   * `onEnd` is called however a task ends. The loop then reads what is left to do, and reports any persistent error.
   */
  constructor(context: TxnClientContext, signal: AbortSignal, onEnd: (key: Uint8Array) => void) {
    this.#context = context;
    this.#signal = signal;
    this.#onEnd = onEnd;
    setMaxListeners(0, signal);
  }

  get size(): number {
    return this.#running.size;
  }

  has(key: Uint8Array): boolean {
    return this.size > 0 && this.#running.has(mapKey(key));
  }

  /** Returns whether it has started the task, which `key` identifies. */
  start(key: Uint8Array, task: (options: OperationOptions) => Promise<unknown>): boolean {
    if (this.size >= SIDE_TASKS_MAX || this.has(key)) return false;
    const { options, parts } = this.#context;
    const signal = this.#signal;
    this.#running.add(mapKey(key));
    // A short timeout would cost the task its place in the key's queue again and again.
    void task({ signal, timeoutMs: Math.max(options.timeoutMs, CLIENT_DEFAULTS.timeoutMs) })
      .catch((error: unknown) => {
        logAssertion(options.log, error);
        return parts.time.sleep(FAILURE_PAUSE_MS, [signal]);
      })
      .finally(() => {
        this.#running.delete(mapKey(key));
        this.#onEnd(key);
      });
    return true;
  }
}
