/**
 * Lets only so many calls of a client run at once; the others wait before they take their timestamps. A commit
 * that waited behind thousands of others after that would be too old for one phase, and its locks would need
 * heartbeats, so each call would cost more the more there are.
 *
 * A call that runs for long waits for something, such as a lock or a lost store. It stops counting, so that it
 * does not hold up the calls on other keys.
 */

import type { ClientTime } from "../../ports.js";
import { type Backoffer, beforeEnd } from "../../region/backoff.js";
import { checkPending } from "./latches.js";

/** Enough to fill the messages to several stores, and few enough to be answered well within SAFE_WINDOW_MS. */
export const WINDOW_CALLS = 1024;
/** A call stops counting after one to two times this. */
export const WINDOW_PATIENCE_MS = 1000;
/** A timer that is so late shows that calls wait for this process, which more of them would only slow down. */
const BUSY_MS = 20;

/** A call, as the function that lets it run. */
type Call = () => void;

export class CallWindow {
  readonly #pendingMax: number;
  readonly #time: ClientTime;
  readonly #capacity: number;
  /** Each call with its weight. */
  readonly #running = new Map<Call, number>();
  readonly #waiting = new Map<Call, number>();
  /** The weight of the running calls. Invariant: calls wait only while it has reached the capacity. */
  #load = 0;
  /** Never reaches its end. A new iterator would step over all deleted calls again. */
  readonly #heads = this.#waiting.entries();
  #cancel: (() => void) | undefined;

  constructor(pendingMax: number, time: ClientTime, capacity = WINDOW_CALLS) {
    this.#capacity = capacity;
    this.#pendingMax = pendingMax;
    this.#time = time;
  }

  /**
   * Runs `work` when there is room, which `work` may give up early with `leave`. Throws TooManyPending, and what ends
   * `op` while it waits.
   */
  async run<T>(op: Backoffer, work: (leave: () => void) => Promise<T>, weight = 1): Promise<T> {
    let call: Call = () => {};
    const leave = (): void => {
      this.#forget(call);
      this.#waiting.delete(call);
      this.#fill();
    };
    try {
      if (this.#load < this.#capacity) {
        this.#count(call, weight);
      } else {
        checkPending(this.#waiting.size, this.#pendingMax);
        const room = new Promise<void>((resolve) => {
          call = resolve;
        });
        this.#waiting.set(call, weight);
        this.#fill();
        await beforeEnd(op, this.#time, room);
      }
      return await work(leave);
    } finally {
      leave();
    }
  }

  #count(call: Call, weight: number): void {
    this.#running.set(call, weight);
    this.#load += weight;
  }

  #forget(call: Call): void {
    this.#load -= this.#running.get(call) ?? 0;
    this.#running.delete(call);
  }

  #fill(): void {
    while (this.#waiting.size > 0) {
      if (this.#load >= this.#capacity) {
        this.#cancel ??= this.#watch();
        return;
      }
      const [call, weight] = this.#heads.next().value as [Call, number];
      this.#waiting.delete(call);
      this.#count(call, weight);
      call();
    }
    this.#cancel?.();
    this.#cancel = undefined;
  }

  /** Forgets the calls that run now and still do after WINDOW_PATIENCE_MS. Returns what cancels that. */
  #watch(): () => void {
    const calls = [...this.#running.keys()];
    const dueMs = this.#time.nowMs() + WINDOW_PATIENCE_MS;
    return this.#time.after(WINDOW_PATIENCE_MS, () => {
      this.#cancel = undefined;
      const isBusy = this.#time.nowMs() - dueMs > BUSY_MS;
      if (!isBusy) for (const call of calls) this.#forget(call);
      this.#fill();
    });
  }
}
