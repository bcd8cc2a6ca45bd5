/** A set of map keys in key order. A change costs about as much in a large set as in a small one. Pure. */
import { lowerBound } from "../../../base/index.js";
import type { NamedRange } from "./range_map.js";

const BLOCK_NAMES_MAX = 1024;

export class SortedNames {
  /** Invariant: in key order, and no block is empty. */
  readonly #blocks: string[][] = [];

  /** `names` must be distinct. */
  constructor(names: Iterable<string>) {
    const sorted = [...names].sort();
    for (let at = 0; at < sorted.length; at += BLOCK_NAMES_MAX)
      this.#blocks.push(sorted.slice(at, at + BLOCK_NAMES_MAX));
  }

  /** Adds a name that is not in the set. */
  add(name: string): void {
    const at = Math.min(this.#blockOf(name), this.#blocks.length - 1);
    const block = this.#blocks[at];
    if (block === undefined) {
      this.#blocks.push([name]);
      return;
    }
    block.splice(placeIn(block, name), 0, name);
    if (block.length > BLOCK_NAMES_MAX) this.#blocks.splice(at + 1, 0, block.splice(BLOCK_NAMES_MAX / 2));
  }

  /** Removes a name that is in the set. */
  delete(name: string): void {
    const at = this.#blockOf(name);
    const block = this.#blocks[at] as string[];
    if (block.length === 1) this.#blocks.splice(at, 1);
    else block.splice(placeIn(block, name), 1);
  }

  /** Yields the names in a range. The set must not change meanwhile. */
  *within({ end, start }: NamedRange, reverse = false): Generator<string, void> {
    const [bound, step] = reverse ? [end, -1] : [start, 1];
    for (let at = Math.min(this.#blockOf(bound), this.#blocks.length - 1); ; at += step) {
      const block = this.#blocks[at];
      if (block === undefined) return;
      for (let i = placeIn(block, bound) - Number(reverse); i >= 0 && i < block.length; i += step) {
        const name = block[i] as string;
        if (name < start || name >= end) return;
        yield name;
      }
    }
  }

  /** Returns the index of the first block that does not end below `name`. */
  #blockOf(name: string): number {
    return lowerBound(this.#blocks, (block) => (block.at(-1) as string) < name);
  }
}

function placeIn(block: readonly string[], name: string): number {
  return lowerBound(block, (other) => other < name);
}
