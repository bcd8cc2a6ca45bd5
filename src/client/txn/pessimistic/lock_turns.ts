/**
 * Runs the lock calls of a pessimistic transaction one at a time, in call order. Consecutive getForUpdate calls without
 * options form a group, and share their requests.
 */

import { isRetryable } from "../errors.js";
import type { KeyLatches, KeySpan } from "../order/latches.js";

/** A getForUpdate also locks the keys of up to this many calls that are queued behind it. */
const LOCKS_AHEAD_MAX = 255;

/** A call's position in its group. */
export interface GroupMember {
  readonly isFirst: boolean;
  /** Returns the keys of the calls that have joined the group after it. */
  ahead(): Uint8Array[];
}

export class LockTurns {
  readonly #latches: KeyLatches;
  /** The end of the latest call. */
  #last: Promise<unknown> = Promise.resolve();
  /** The keys of the group that further calls can join. */
  #group: Uint8Array[] | undefined;
  readonly #unfinished = new Set<readonly Uint8Array[]>();

  constructor(latches: KeyLatches) {
    this.#latches = latches;
  }

  /** The keys of the calls that have not ended, or that a conflict has ended. A retry will ask for them again. */
  get unfinishedKeys(): Uint8Array[] {
    return [...this.#unfinished].flat();
  }

  /** Runs `work` under the latches of `span`, after all earlier calls have ended. */
  run<T>(span: KeySpan, work: () => Promise<T>): Promise<T> {
    const before = this.#last;
    const keys = "start" in span ? [] : span;
    this.#group = undefined;
    const turn = this.#latches.run(span, () => before.then(work));
    this.#unfinished.add(keys);
    // Assertions: the caller gets the error through `turn`.
    this.#last = turn.then(
      () => this.#unfinished.delete(keys),
      (error: unknown) => {
        if (!isRetryable(error)) this.#unfinished.delete(keys);
        return before;
      },
    );
    return turn;
  }

  /** Like run(), for a call that joins the group. `prepare` is called at once, and returns the work. */
  runInGroup<T>(key: Uint8Array, prepare: (member: GroupMember) => () => Promise<T>): Promise<T> {
    const group = this.#group ?? [];
    const place = group.push(key);
    const work = prepare({ isFirst: place === 1, ahead: () => group.slice(place, place + LOCKS_AHEAD_MAX) });
    const turn = this.run([key], work);
    this.#group = group;
    return turn;
  }
}
