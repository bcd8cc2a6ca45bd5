/** What an export writes at once: pairs, or a block that a kernel has made of a store's answer. */
import { assert, MIB, rethrowAssertion } from "../../base/index.js";
import {
  checksumWith,
  crc64,
  EXPORT_PAIR_HEAD_BYTES,
  type ExportBlock,
  exportBlock,
  type Kernels,
  loadKernels,
} from "../../base/kernel/index.js";
import { pairHash } from "../../base/os/index.js";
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

/** Returns the sum of `pairHash` modulo 2^64; undefined without WebAssembly. */
export function hashOf(batch: Batch): bigint | undefined {
  if (kernelsIfAny() === undefined) return undefined;
  let sum = 0n;
  for (const { key, value } of isBlock(batch) ? pairsOf(batch) : batch) sum += pairHash(key, value);
  return BigInt.asUintN(64, sum);
}

function* pairsOf({ content }: ExportBlock): Generator<Pick<DataPair, "key" | "value">> {
  const view = new DataView(content.buffer, content.byteOffset, content.length);
  for (let at = 0; at < content.length;) {
    const keyAt = at + EXPORT_PAIR_HEAD_BYTES;
    const valueAt = keyAt + view.getUint32(at, true);
    at = valueAt + view.getUint32(at + 4, true);
    yield { key: content.subarray(keyAt, valueAt), value: content.subarray(valueAt, at) };
  }
}

export function lastKeyOf(batch: Batch): Uint8Array {
  const key = isBlock(batch) ? batch.lastKey : batch.at(-1)?.key;
  assert(key !== undefined, "an empty batch is not written");
  return key;
}
