/** What an export writes at once: pairs, or a block that a kernel has made of a store's answer. */
import { assert, MIB, rethrowAssertion } from "../../base/index.js";
import {
  checksumWith,
  crc64,
  type ExportBlock,
  exportBlock,
  type Kernels,
  loadKernels,
} from "../../base/kernel/index.js";
import type { DataPair } from "./format/index.js";

export type Batch = readonly DataPair[] | ExportBlock;

export const isBlock = (batch: Batch): batch is ExportBlock => "content" in batch;

/** The input holds a page, which a store ends soon after 4 MiB; the output holds a block, and the rest is for sums. */
const MEMORY = { memoryBytes: 24 * MIB, inputShare: 0.5, outputShare: 0.3 };

let loaded: { readonly kernels: Kernels | undefined } | undefined;

/** Returns undefined without WebAssembly, which only stores need. */
function kernelsIfAny(): Kernels | undefined {
  try {
    loaded ??= { kernels: loadKernels(MEMORY) };
  } catch (error) {
    rethrowAssertion(error);
    loaded = { kernels: undefined };
  }
  return loaded.kernels;
}

/** As `exportBlock`; also undefined without WebAssembly. */
export function blocksOf(encoded: Uint8Array, prefixLength: number): readonly ExportBlock[] | undefined {
  const kernels = kernelsIfAny();
  return kernels && exportBlock(kernels, encoded, prefixLength);
}

/** Returns undefined for an empty batch. */
export function firstKeyOf(batch: Batch): Uint8Array | undefined {
  return isBlock(batch) ? batch.firstKey : batch[0]?.key;
}

/** Returns the bytes of keys and values. */
export function bytesOf(batch: Batch): number {
  return isBlock(batch) ? batch.bytes : batch.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}

export function checksumOf(pairs: readonly DataPair[]): bigint {
  const kernels = kernelsIfAny();
  if (kernels !== undefined) return checksumWith(kernels)(pairs);
  return pairs.reduce((sum, { key, value }) => sum ^ crc64(key, value), 0n);
}

export function lastKeyOf(batch: Batch): Uint8Array {
  const key = isBlock(batch) ? batch.lastKey : batch.at(-1)?.key;
  assert(key !== undefined, "an empty batch is not written");
  return key;
}
