/**
 * Runs calls that have a key in common one after the other, in the order in which they enter. Calls on
 * other keys do not wait.
 *
 * Invariant: a call waits only for calls that entered before it, so waits cannot form a cycle.
 */
import { mapKey } from "../../arguments.js";
import { ClientError } from "../../errors.js";
import type { WireRange } from "../../key_mode.js";
import { type NamedRange, namedRange, RangeMap } from "./range_map.js";

/** What a call works on: some keys, or all of a range. */
export type KeySpan = readonly Uint8Array[] | WireRange;

export interface LatchEntry {
  /** Resolves when the earlier calls on the keys have ended; undefined if there are none. */
  readonly ready: Promise<unknown> | undefined;
  /** Releases the latches. A call that leaves early still keeps the later ones behind the earlier ones. */
  readonly leave: () => void;
}

/** A call is represented by a promise that resolves when it ends. */
type Call = Promise<void>;

/** Throws TooManyPending if `waiting` calls are already the most that may wait. */
export function checkPending(waiting: number, pendingMax: number): void {
  if (waiting < pendingMax) return;
  const text = `${pendingMax} calls are already waiting (pendingMax)`;
  throw new ClientError("RUTILE:Client:TooManyPending", text);
}

export class KeyLatches {
  readonly #pendingMax: number;
  readonly #calls = new Set<Call>();
  /** By map key: the last call on it, if that entered after the last range. Only a range needs keys sorted. */
  readonly #recent = new Map<string, Call>();
  /** For every other key, the last call on it, which may have ended. */
  readonly #sorted = new RangeMap<Call>();
  /** Adds the keys of the only call to #recent. That is put off until a second call arrives. */
  #nameSingle: (() => void) | undefined;
  /** The size of #sorted when ended calls were last removed. */
  #sweptSize = 0;

  constructor(pendingMax: number) {
    this.#pendingMax = pendingMax;
  }

  get isIdle(): boolean {
    return this.#calls.size === 0;
  }

  /** Enters the queues of all keys at once; `span` must not change afterwards. Throws TooManyPending. */
  enter(span: KeySpan): LatchEntry {
    checkPending(this.#calls.size, this.#pendingMax);
    let resolve = (): void => {};
    const call = new Promise<void>((done) => {
      resolve = done;
    });
    let names: readonly string[] = [];
    const take = (): (Call | undefined)[] => {
      if ("start" in span) return this.#takeRange(namedRange(span), call);
      names = span.map(mapKey);
      return this.#takeKeys(names, call);
    };
    this.#nameSingle?.();
    this.#nameSingle = this.isIdle ? take : undefined;
    const isPending = (other: Call | undefined): other is Call => other !== undefined && this.#calls.has(other);
    const earlier = this.isIdle ? [] : take().filter(isPending);
    const ready = earlier.length === 0 ? undefined : Promise.all(new Set(earlier));
    this.#calls.add(call);
    const end = (): void => {
      for (const name of names) if (this.#recent.get(name) === call) this.#recent.delete(name);
      this.#calls.delete(call);
      if (this.#nameSingle === take) this.#nameSingle = undefined;
      else if (this.isIdle) this.#sweep();
      resolve();
    };
    return { ready, leave: ready === undefined ? end : () => void ready.then(end) };
  }

  /** Runs `work` under the latches of `span`, at once if no call is before it. `wait` can limit the wait. */
  async run<T>(
    span: KeySpan,
    work: () => T | Promise<T>,
    wait = (ready: Promise<unknown>): Promise<unknown> => ready,
  ): Promise<T> {
    const { leave, ready } = this.enter(span);
    try {
      if (ready !== undefined) await wait(ready);
      return await work();
    } finally {
      leave();
    }
  }

  /** Resolves when all calls that have entered so far have ended. */
  async idle(): Promise<void> {
    await Promise.all(this.#calls);
  }

  /** Makes `call` the last one on some keys, and returns its predecessors. */
  #takeKeys(names: readonly string[], call: Call): (Call | undefined)[] {
    const last = names.map((name) => this.#recent.get(name) ?? this.#sorted.get(name));
    for (const name of names) this.#recent.set(name, call);
    return last;
  }

  /** The same for a range. */
  #takeRange(range: NamedRange, call: Call): (Call | undefined)[] {
    if (this.#sorted.size > 2 * this.#sweptSize) this.#sweep();
    for (const name of [...this.#recent.keys()].sort()) {
      this.#sorted.set({ start: name, end: `${name}\0` }, this.#recent.get(name) as Call);
    }
    this.#recent.clear();
    return this.#sorted.set(range, call);
  }

  #sweep(): void {
    this.#sorted.keep((call) => this.#calls.has(call));
    this.#sweptSize = this.#sorted.size;
  }
}
