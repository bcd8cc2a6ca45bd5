/** The keys of single calls in a drawn cluster. */
import { keyAt } from "../workload/kv.js";

/** Written once before the clients start, so calls on their range have one right answer. */
export const STILL_PREFIX = "m";
export const STILL = Array.from({ length: 8 }, (_, i) => `${STILL_PREFIX}${i}`);
export const COUNTER = "n0";
/** Always written together. They lie below and above all others, so in two regions after a split. */
export const TWINS = ["a-twin", "z-twin"];

/** The keys that clients overwrite, each with a history. */
export interface Registers {
  /** All of them, in order. */
  readonly all: readonly string[];
  /** The lower half, in which ranges are deleted. */
  readonly plain: readonly string[];
  /** The upper half, which is swapped too. */
  readonly swapped: readonly string[];
}

export function registersOf(count: number): Registers {
  const all = Array.from({ length: count }, (_, i) => keyAt(i));
  return { all, plain: all.slice(0, count >>> 1), swapped: all.slice(count >>> 1) };
}

/** Returns the keys at which regions may be split, in order: at and between the others. */
export function rawSplitKeys(count: number): string[] {
  const registers = registersOf(count).all.flatMap((key) => [key, `${key}5`]);
  return [...registers, ...STILL.filter((_, i) => i % 2 === 1), COUNTER];
}
