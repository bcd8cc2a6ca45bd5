/**
 * Turns time into an amount of work. The rules that a job runs have no clock, so each step is told how much
 * to do, by what the job's last steps have taken.
 */
import { KIB } from "../../base/index.js";

/** A step ends after so many entries, or with the one that brings it to so many bytes. */
export interface Portion {
  readonly items: number;
  readonly bytes: number;
}

/** Below these, the fixed cost of a step would outweigh its work. */
const ITEMS_MIN = 32;
const BYTES_MIN = 64 * KIB;
/** Copying so many bytes takes about as long as handling one entry. */
const BYTES_PER_ITEM = 2 * KIB;
const BYTES_MAX = 512 * KIB;
/** This is below the bundled engine's limit for one atomic batch. */
export const ITEMS_MAX = 2048;
/** Steps that find little to do look fast. This bounds the first one that finds much. */
const ITEMS_PER_MS_MAX = 1024;
const ITEMS_PER_MS_FIRST = 128;
const GROWTH = 1.125;

export class JobSpeed {
  private itemsPerMs = ITEMS_PER_MS_FIRST;

  constructor(private readonly itemsMax: number) {}

  portionFor(ms: number): Portion {
    const items = Math.min(this.itemsMax, Math.max(ITEMS_MIN, Math.floor(this.itemsPerMs * ms)));
    return { items, bytes: Math.min(BYTES_MAX, Math.max(BYTES_MIN, items * BYTES_PER_ITEM)) };
  }

  /** The estimate rises slowly. It falls by half at most, because a step may have met a pause. */
  onStep({ items }: Portion, spentMs: number): void {
    const measured = Math.max(items / spentMs, this.itemsPerMs / 2);
    this.itemsPerMs = Math.min(measured, this.itemsPerMs * GROWTH, ITEMS_PER_MS_MAX);
  }
}
