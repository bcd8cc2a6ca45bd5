/**
 * Queues the transactions of one client that have lost a conflict, by the key of that conflict. If all of them ran
 * again at once, all but one would lose again.
 *
 * The queue only saves work, and the stores still decide. So every wait has an end: the function of a transaction
 * may itself wait for one that is behind it.
 */
import { mapKey } from "../../arguments.js";
import type { ClientTime } from "../../ports.js";
import { type Backoffer, beforeEnd } from "../../region/backoff.js";
import { KeyLatches } from "./latches.js";

/** Others wait for a run this many times as long as a run is expected to take. */
const PATIENCE = 4;
/** The least that the queue waits for its head, and that a newcomer does. */
const QUEUE_PATIENCE_MS = 1000;
const NEWCOMER_PATIENCE_MS = 20;

export class HotKeys {
  readonly #time: ClientTime;
  readonly #latches: KeyLatches;
  /** By map key: fires when the time of the present head is over. */
  readonly #heads = new Map<string, AbortSignal>();

  constructor(pendingMax: number, time: ClientTime) {
    this.#time = time;
    this.#latches = new KeyLatches(pendingMax);
  }

  /** Waits for the latch of `key`, for a run of about `runMs`. Returns the function that releases it. */
  async take(key: Uint8Array, runMs: number, op: Backoffer): Promise<() => void> {
    const { leave, ready } = this.#latches.enter([key]);
    try {
      if (ready !== undefined) await beforeEnd(op, this.#time, ready);
    } catch (error) {
      leave();
      throw error;
    }
    const over = new AbortController();
    const end = (): void => {
      if (over.signal.aborted) return;
      cancel();
      this.#heads.delete(mapKey(key));
      over.abort(null);
      leave();
    };
    const cancel = this.#time.after(QUEUE_PATIENCE_MS + PATIENCE * runMs, end);
    this.#heads.set(mapKey(key), over.signal);
    return end;
  }

  /**
   * Lets the head of a queue go before a first run that has taken `runMs` and is about to write `keys`. A steady
   * stream of first runs would otherwise starve the queue. Returns undefined if no key has a queue.
   */
  giveWay(keys: readonly { readonly key: Uint8Array }[], runMs: number): Promise<void> | undefined {
    if (this.#heads.size === 0) return undefined;
    const heads = keys.flatMap(({ key }) => this.#heads.get(mapKey(key)) ?? []);
    if (heads.length === 0) return undefined;
    const waitMs = Math.min(NEWCOMER_PATIENCE_MS + PATIENCE * runMs, QUEUE_PATIENCE_MS);
    return this.#time.sleep(waitMs, heads);
  }
}
