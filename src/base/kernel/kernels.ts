/**
 * The kernels of one thread. A façade (one file for each kernel in this folder) checks the
 * arguments, counts the call and makes it; no other code of the product calls `functions`.
 */
import { assert } from "../index.js";
import type { Arena } from "./arena.js";
import type { KernelCalls, KernelFunctions } from "./functions.js";

/** The label `impl` of kernel_calls_total. It is "js" only where a test or bench runs the twins. */
export type KernelImpl = "wasm" | "js";

export interface Kernels {
  readonly impl: KernelImpl;
  readonly arena: Arena;
  readonly functions: KernelFunctions;
  readonly calls: KernelCalls;
}

/** Asserts what kernels trust: aligned tables, and an output area inside the arena. */
export function checkPlaces(kernels: Kernels, tables: number, out: number, outEnd: number): void {
  assert((tables & 3) === 0, "tables are aligned");
  assert(out <= outEnd && outEnd <= kernels.arena.scratch.end, "the output is inside the arena");
}
