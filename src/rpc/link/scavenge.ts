/**
 * Makes V8 free dead buffers cheaply. A scavenge frees them, but only allocations on the JavaScript heap start one. A
 * thread that moves large values allocates little there, so V8 would instead run a full collection for every 64 MB of
 * buffers, which costs more than all other work on those values. Hot path.
 */
import { KIB } from "../../base/index.js";

/** An array of this size is still an ordinary young object. */
const BALLAST_BYTES = 64 * KIB;
const ELEMENT_BYTES = 8;
/** A store copies a value about six times, and its young generation must fill before those copies reach 64 MB. */
const BALLAST_PER_BYTE = 4;

/** It keeps the last array, so that the compiler cannot omit the allocation. */
const ballast: unknown[] = [];

/** Brings the next scavenge closer in proportion to the size of a large batch. */
export function hastenScavenge(batchBytes: number): void {
  for (let left = Math.floor(batchBytes / BALLAST_BYTES) * BALLAST_PER_BYTE; left > 0; left--)
    ballast[0] = new Array(BALLAST_BYTES / ELEMENT_BYTES);
}
