/**
 * Lets the single writes of one client take turns on each key. The stores would keep them apart too, but
 * by conflicts: of n writes to a hot key, n - 1 would have to begin again after each commit.
 *
 * Invariant: a write waits only for writes that entered before it, so there is no circle of waits.
 */
import { mapKey } from "../../arguments.js";

export interface KeyTurn {
  /** Resolves when the earlier writes of the keys have ended; undefined if there are none. */
  readonly ready: Promise<unknown> | undefined;
  /** Ends the turn. A write that leaves early still keeps the later ones behind the earlier ones. */
  readonly leave: () => void;
}

export class KeyTurns {
  /** By map key: the end of the write that entered last. */
  readonly #last = new Map<string, Promise<void>>();

  /** Enters the queues of all `keys` at once. */
  enter(keys: readonly Uint8Array[]): KeyTurn {
    const names = keys.map(mapKey);
    const earlier = new Set(names.flatMap((name) => this.#last.get(name) ?? []));
    const ready = earlier.size === 0 ? undefined : Promise.all(earlier);
    let resolve = (): void => {};
    const ended = new Promise<void>((done) => {
      resolve = done;
    });
    for (const name of names) this.#last.set(name, ended);
    const end = (): void => {
      for (const name of names) if (this.#last.get(name) === ended) this.#last.delete(name);
      resolve();
    };
    return { ready, leave: ready === undefined ? end : () => void ready.then(end) };
  }

  /** Resolves when all writes that have entered so far have ended. */
  async idle(): Promise<void> {
    await Promise.all(new Set(this.#last.values()));
  }
}
