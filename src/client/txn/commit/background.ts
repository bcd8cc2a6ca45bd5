/**
 * Runs work that callers need not wait for: second phases of commits, rollbacks, and the resolution of locks of ended
 * transactions. If a task fails, the next client that meets the locks finishes it.
 *
 * Invariant: at most `max` tasks run in the background; beyond that the caller waits for its task.
 */
import { errorMessage, type Logger, logAssertion } from "../../../base/index.js";
import type { ClientTime } from "../../ports.js";

export class Background {
  readonly #running = new Set<Promise<void>>();
  readonly #max: number;
  readonly #time: ClientTime;
  readonly #log: Logger;

  constructor(max: number, time: ClientTime, log: Logger) {
    this.#max = max;
    this.#time = time;
    this.#log = log;
  }

  /** Tasks that are running. */
  get size(): number {
    return this.#running.size;
  }

  /**
   * Starts `work`; resolves at once, or after the work if `max` tasks are running. Never rejects.
   */
  async run(what: string, work: () => Promise<void>): Promise<void> {
    const isFull = this.#running.size >= this.#max;
    const running = this.#runLogged(what, work);
    if (isFull) await running;
    else {
      this.#running.add(running);
      void running.then(() => this.#running.delete(running));
    }
  }

  /** Starts `work`; resolves when it is done, or after `ms`. Never rejects. */
  async runAwhile(what: string, ms: number, work: () => Promise<void>): Promise<void> {
    const over = new AbortController();
    const done = new Promise<void>((resolve) => {
      void this.run(what, () => work().finally(resolve));
    });
    await Promise.race([done, this.#time.sleep(ms, [over.signal])]);
    over.abort();
  }

  /** Waits at most `ms` for all tasks to end. Returns whether they have. */
  async drain(ms: number): Promise<boolean> {
    const over = new AbortController();
    const timeout = this.#time.sleep(ms, [over.signal]).then(() => true);
    for (let isOver = false; this.#running.size > 0 && !isOver;) {
      const idle = Promise.all(this.#running).then(() => false);
      isOver = await Promise.race([idle, timeout]);
    }
    over.abort();
    return this.#running.size === 0;
  }

  async #runLogged(what: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      logAssertion(this.#log, error);
      this.#log.warn("a transaction's unfinished work is left to other clients", {
        what,
        message: errorMessage(error),
      });
    }
  }
}
