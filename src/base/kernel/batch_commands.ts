/**
 * Façade of the batch_commands kernels: one turn of BatchCommands frames inside linear memory. The
 * host fills a params record (assembly/rpc/batch_commands_abi.ts has the layout and the picture) and
 * calls decode, plan, collect, encode, in this order. Hot path.
 */
import { assert } from "../index.js";
import { BATCH_PARAM_BYTES } from "./abi.js";
import type { Kernels } from "./kernels.js";

function checkParams({ arena }: Kernels, params: number): void {
  assert((params & 3) === 0, "the params are aligned");
  assert(params + BATCH_PARAM_BYTES <= arena.scratch.end, "the params are inside the arena");
}

/**
 * Decodes frames into tables. Returns the number of frames done, including refused ones. If a table
 * is full this is less than the number of frames: finish those, then call again with the rest. 0
 * means that a single frame exceeds the tables.
 */
export function batchCommandsDecode(kernels: Kernels, params: number): number {
  checkParams(kernels, params);
  kernels.calls.batchCommandsDecode++;
  return kernels.functions.batchCommandsDecode(params);
}

/**
 * Sorts decoded commands into raw reads, raw writes and the rest. The host must have checked their
 * contexts.
 */
export function batchCommandsPlan(kernels: Kernels, params: number): number {
  checkParams(kernels, params);
  kernels.calls.batchCommandsPlan++;
  return kernels.functions.batchCommandsPlan(params);
}

/** Appends response rows for gets that are done; returns the first get that was not used. */
export function batchCommandsCollect(kernels: Kernels, params: number): number {
  checkParams(kernels, params);
  kernels.calls.batchCommandsCollect++;
  return kernels.functions.batchCommandsCollect(params);
}

/**
 * Encodes response rows into messages and returns their number. If responses are left, send the
 * messages, then call again.
 */
export function batchCommandsEncode(kernels: Kernels, params: number): number {
  checkParams(kernels, params);
  kernels.calls.batchCommandsEncode++;
  return kernels.functions.batchCommandsEncode(params);
}
