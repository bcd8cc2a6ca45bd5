/** How often a client has recently added to each key. Only the speed of a commit depends on it. Pure. */
import { mapKey } from "../../arguments.js";
import type { Keyed } from "../../region/chunks.js";

/** After so many adds, all counts are halved. That also bounds their number. */
const HALVING_ADDS = 1024;
/** A key is clearly hotter than another if it has twice its count, and so many more. */
const LEAD = 8;

export class AddCounts {
  readonly #counts = new Map<string, number>();
  #sinceHalving = 0;

  /** Counts an add to each key, and returns the one with the highest count. */
  note<T extends Keyed>(adds: readonly T[]): T {
    for (const { key } of adds) {
      this.#counts.set(mapKey(key), this.#countOf(key) + 1);
      if (++this.#sinceHalving === HALVING_ADDS) this.#halve();
    }
    return adds.reduce((top, it) => (this.#countOf(it.key) > this.#countOf(top.key) ? it : top));
  }

  /** Whether other clients with the same load will agree that `hot` is the hotter key. */
  leads(hot: Keyed, other: Keyed): boolean {
    return this.#countOf(hot.key) >= 2 * this.#countOf(other.key) + LEAD;
  }

  #countOf(key: Uint8Array): number {
    return this.#counts.get(mapKey(key)) ?? 0;
  }

  #halve(): void {
    this.#sinceHalving = 0;
    for (const [name, count] of this.#counts) {
      if (count > 1) this.#counts.set(name, count >> 1);
      else this.#counts.delete(name);
    }
  }
}
