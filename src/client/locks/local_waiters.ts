/**
 * The calls of one client that wait for one lock, in their order. Only the first has a place in the stored line and
 * talks to the store, so the others cost nothing while they wait. A linked list, because any call can give up.
 */
import { offAbort, onAbort } from "../../base/timers/index.js";

interface Link<T> {
  readonly call: T;
  before: Link<T> | undefined;
  after: Link<T> | undefined;
  wake?: () => void;
}

export class LocalWaiters<T> {
  readonly #links = new Map<T, Link<T>>();
  #first: Link<T> | undefined;
  #last: Link<T> | undefined;

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  add(call: T): void {
    const link: Link<T> = { call, before: this.#last, after: undefined };
    if (this.#last === undefined) this.#first = link;
    else this.#last.after = link;
    this.#last = link;
    this.#links.set(call, link);
  }

  delete(call: T): void {
    const link = this.#links.get(call);
    if (link === undefined) return;
    this.#links.delete(call);
    const { after, before } = link;
    if (after === undefined) this.#last = before;
    else after.before = before;
    if (before === undefined) this.#first = after;
    else before.after = after;
    this.#first?.wake?.();
  }

  /** Returns whether an earlier call still waits. False for a call that is not in the list. */
  isBehind(call: T): boolean {
    return this.#links.get(call)?.before !== undefined;
  }

  /** Returns the first call other than `call`. */
  firstBesides(call: T): T | undefined {
    return (this.#first?.call === call ? this.#first.after : this.#first)?.call;
  }

  /** Resolves when no earlier call waits, or when the signal fires. */
  async reached(call: T, signal: AbortSignal): Promise<void> {
    const link = this.#links.get(call);
    if (link?.before === undefined || signal.aborted) return;
    const wake = await new Promise<() => void>((resolve) => {
      const wake = (): void => resolve(wake);
      link.wake = wake;
      onAbort(signal, wake);
    });
    offAbort(signal, wake);
  }
}
