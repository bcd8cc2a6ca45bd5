/**
 * The transactions of one client that want a key. Only the first few send a request, because the store wakes only the
 * oldest. The others wait here, where thousands cost nothing. Pure.
 */
import { mapKey } from "../../arguments.js";
import { checkPending } from "./latches.js";

/** The holder, and enough waiters that the key never stays free while the next one is on its way. */
const IN_STORE_MAX = 8;

export interface Place {
  /** Resolves when the transaction may ask the store, or has left; undefined if it may at once. */
  readonly ready: Promise<void> | undefined;
  /** Idempotent. */
  readonly leave: () => void;
}

/** Invariant: transactions wait only while `inStore` is full. A waiter is the function that admits it. */
interface Queue {
  readonly inStore: Set<() => void>;
  readonly waiting: Set<() => void>;
}

export class KeyPlaces {
  readonly #pendingMax: number;
  /** By map key. */
  readonly #queues = new Map<string, Queue>();

  constructor(pendingMax: number) {
    this.#pendingMax = pendingMax;
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  has(key: Uint8Array): boolean {
    return this.#queues.has(mapKey(key));
  }

  /** Throws TooManyPending. */
  enter(key: Uint8Array): Place {
    const name = mapKey(key);
    const queue = this.#queues.get(name) ?? { inStore: new Set(), waiting: new Set() };
    const { inStore, waiting } = queue;
    checkPending(waiting.size, this.#pendingMax);
    this.#queues.set(name, queue);
    let admit = (): void => {};
    const mustWait = inStore.size >= IN_STORE_MAX;
    const ready = mustWait
      ? new Promise<void>((resolve) => {
          admit = resolve;
        })
      : undefined;
    (mustWait ? waiting : inStore).add(admit);
    const leave = (): void => {
      if (waiting.delete(admit)) admit();
      if (!inStore.delete(admit)) return;
      const [next] = waiting;
      if (next !== undefined) {
        waiting.delete(next);
        inStore.add(next);
        next();
      } else if (inStore.size === 0) this.#queues.delete(name);
    };
    return { ready, leave };
  }
}
