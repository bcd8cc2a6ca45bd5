/**
 * Bounds the calls that a client has in flight. The others wait here, before they take their timestamps. If a commit
 * queued behind thousands of others after taking its timestamp, its locks would need heartbeats, so each call would
 * cost more the more there are.
 *
 * A call that runs for long is waiting for something, such as a lock or a lost store. It then stops counting, so that
 * it does not delay calls on other keys.
 */

import type { ClientTime } from "../../ports.js";
import { type Backoffer, beforeEnd } from "../../region/backoff.js";
import { checkPending } from "./latches.js";

/** Enough to fill the messages to several stores, and few enough to be answered before their first heartbeat is due. */
export const WINDOW_CALLS = 1024;
/** A call stops counting after one to two such periods. */
export const WINDOW_PATIENCE_MS = 1000;
/** If a timer fires this late, the process itself is the bottleneck, and more calls would only slow it down. */
const BUSY_MS = 20;

/** A call is represented by the function that lets it run. */
type Call = () => void;

export interface WindowEntry {
  /** Resolves when there is room, and rejects if the operation ends first; undefined if there is room already. */
  readonly ready: Promise<void> | undefined;
  /** Idempotent. */
  readonly leave: () => void;
}

export class CallWindow {
  readonly #pendingMax: number;
  readonly #time: ClientTime;
  readonly #capacity: number;
  /** Each call with its weight. */
  readonly #running = new Map<Call, number>();
  readonly #waiting = new Map<Call, number>();
  /** The weight of the running calls. Invariant: calls wait only while it has reached the capacity. */
  #load = 0;
  /** One iterator serves for ever, because a new one would have to skip all deleted calls again. */
  readonly #heads = this.#waiting.entries();
  #cancel: (() => void) | undefined;

  constructor(pendingMax: number, time: ClientTime, capacity = WINDOW_CALLS) {
    this.#capacity = capacity;
    this.#pendingMax = pendingMax;
    this.#time = time;
  }

  /** Queues a call, which must `leave` whatever happens. Throws TooManyPending. */
  enter(op: Backoffer, weight = 1): WindowEntry {
    let call: Call = () => {};
    const leave = (): void => {
      this.#forget(call);
      this.#waiting.delete(call);
      this.#fill();
    };
    if (this.#load < this.#capacity) {
      this.#count(call, weight);
      return { ready: undefined, leave };
    }
    checkPending(this.#waiting.size, this.#pendingMax);
    const room = new Promise<void>((resolve) => {
      call = resolve;
    });
    this.#waiting.set(call, weight);
    this.#fill();
    return { ready: beforeEnd(op, this.#time, room), leave };
  }

  /** Runs `work` when there is room. */
  async run<T>(op: Backoffer, work: () => Promise<T>, weight = 1): Promise<T> {
    const { leave, ready } = this.enter(op, weight);
    try {
      if (ready) await ready;
      return await work();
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

  /** Stops counting the present calls if they still run after WINDOW_PATIENCE_MS. Returns a cancel function. */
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
