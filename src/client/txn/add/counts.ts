/** How often a client has recently added to each key. Only the speed of a commit depends on it. Pure. */
import { mapKey } from "../../arguments.js";

/** After so many adds, all counts are halved. That also bounds their number. */
const HALVING_ADDS = 1024;

export class AddCounts {
  readonly #counts = new Map<string, number>();
  #sinceHalving = 0;

  /** Counts an add to each key, and returns their counts. */
  note(keys: readonly Uint8Array[]): number[] {
    const names = keys.map(mapKey);
    for (const name of names) {
      this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
      if (++this.#sinceHalving === HALVING_ADDS) this.#halve();
    }
    return names.map((name) => this.#counts.get(name) ?? 0);
  }

  #halve(): void {
    this.#sinceHalving = 0;
    for (const [name, count] of this.#counts) {
      if (count > 1) this.#counts.set(name, count >> 1);
      else this.#counts.delete(name);
    }
  }
}
