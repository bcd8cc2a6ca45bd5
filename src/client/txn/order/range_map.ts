/** Values by ranges of map keys; a later range replaces what it covers. Pure. */
import { lowerBound } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { WireRange } from "../../key_mode.js";

/** `[start, end)` in map keys. */
export interface NamedRange {
  readonly start: string;
  readonly end: string;
}

interface Piece<V> extends NamedRange {
  readonly value: V;
}

/** Sorts after every map key, whose characters are bytes. */
const ABOVE_ALL = "\u0100";

export function namedRange({ end, start }: WireRange): NamedRange {
  return { start: mapKey(start), end: end.length === 0 ? ABOVE_ALL : mapKey(end) };
}

export class RangeMap<V> {
  /** Invariant: in key order; none is empty, and no two overlap. */
  #pieces: Piece<V>[] = [];

  /** Number of ranges. */
  get size(): number {
    return this.#pieces.length;
  }

  get(name: string): V | undefined {
    const piece = this.#pieces[lowerBound(this.#pieces, ({ end }) => end <= name)];
    return piece !== undefined && piece.start <= name ? piece.value : undefined;
  }

  /** Gives a range a value; returns the values that parts of it had. */
  set({ end, start }: NamedRange, value: V): V[] {
    if (start >= end) return [];
    const from = lowerBound(this.#pieces, (piece) => piece.end <= start);
    const to = lowerBound(this.#pieces, (piece) => piece.start < end);
    const covered = this.#pieces.slice(from, to);
    const [first, last] = [covered[0], covered.at(-1)];
    const pieces = [{ start, end, value }];
    if (first !== undefined && first.start < start) pieces.unshift({ ...first, end: start });
    if (last !== undefined && last.end > end) pieces.push({ ...last, start: end });
    this.#pieces.splice(from, to - from, ...pieces);
    return covered.map((piece) => piece.value);
  }

  /** Returns the ranges in key order. */
  ranges(): WireRange[] {
    const bytesOf = (name: string) => Buffer.from(name === ABOVE_ALL ? "" : name, "latin1");
    return this.#pieces.map(({ end, start }) => ({ start: bytesOf(start), end: bytesOf(end) }));
  }

  /** Removes the ranges whose value is not wanted. */
  keep(isWanted: (value: V) => boolean): void {
    this.#pieces = this.#pieces.filter(({ value }) => isWanted(value));
  }
}
