/**
 * Lets operations wait for watches that are beginning, so that a write which follows the call of
 * watch() gets a later timestamp than the watch. The open watches of a client bound it.
 */
import { keyInRange } from "../../base/index.js";
import type { WireRange } from "../key_mode.js";

export class Gate {
  readonly #bars = new Map<Promise<unknown>, WireRange | undefined>();

  /** Holds back operations on a range, or all of them, until `until` has resolved or failed. */
  shut(until: Promise<unknown>, range?: WireRange): void {
    const lift = (): void => void this.#bars.delete(until);
    this.#bars.set(until, range);
    // Assertions: whoever has shut the gate awaits `until`.
    until.then(lift, lift);
  }

  /** Returns what an operation on `keys` must wait for; undefined if nothing. It never rejects. */
  opening(keys: readonly Uint8Array[] = []): Promise<unknown> | undefined {
    if (this.#bars.size === 0) return undefined;
    const awaited: Promise<unknown>[] = [];
    for (const [until, range] of this.#bars) {
      const isHeld = !range || keys.some((key) => keyInRange(key, range.start, range.end));
      if (isHeld) awaited.push(until);
    }
    // Assertions: whoever has shut the gate awaits `until`.
    return awaited.length === 0 ? undefined : Promise.allSettled(awaited);
  }
}
