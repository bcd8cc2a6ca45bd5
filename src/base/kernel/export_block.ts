/** Façade of the exportBlock kernel: the encoded pairs of a scan become blocks of a binary export. */
import { EXPORT_PAIR_HEAD_BYTES, EXPORT_RESULT_BYTES, EXPORT_RESULT_LAST_PAIR, EXPORT_RESULT_NEXT } from "./abi.js";
import { checkPlaces, type Kernels } from "./kernels.js";

/** At least one pair. None of its bytes lie in linear memory. */
export interface ExportBlock {
  /** The pairs in the layout of a binary export. */
  readonly content: Uint8Array;
  readonly pairs: number;
  /** Of keys and values. */
  readonly bytes: number;
  /** XOR of crc64(key · value) over the pairs. */
  readonly checksum: bigint;
  readonly firstKey: Uint8Array;
  readonly lastKey: Uint8Array;
}

/**
 * Returns the blocks for the field `pairs` of a ScanResponse, whose keys lose `prefixLength` bytes. undefined: the
 * pairs do not fit into linear memory, or one has an empty key or anything but a key, a value and an expiry.
 * It enters the arena.
 */
export function exportBlock(kernels: Kernels, encoded: Uint8Array, prefixLength: number): ExportBlock[] | undefined {
  const { arena } = kernels;
  arena.enter();
  try {
    const start = arena.input.reserve(encoded.length, 1);
    if (start === 0) return undefined;
    arena.u8.set(encoded, start);
    return blocksOf(kernels, start, start + encoded.length, prefixLength);
  } finally {
    arena.leave();
  }
}

function blocksOf(kernels: Kernels, start: number, end: number, prefixLength: number): ExportBlock[] | undefined {
  const { arena } = kernels;
  const { output, u8, view } = arena;
  const result = arena.scratch.reserve(EXPORT_RESULT_BYTES);
  checkPlaces(kernels, result, output.start, output.end);
  const word = (at: number): number => view.getUint32(at, true);
  const keyOf = (pair: number): Uint8Array =>
    u8.slice(pair + EXPORT_PAIR_HEAD_BYTES, pair + EXPORT_PAIR_HEAD_BYTES + word(pair));
  const blocks: ExportBlock[] = [];
  for (let from = start; from < end; from = word(result + EXPORT_RESULT_NEXT)) {
    kernels.calls.exportBlock++;
    const pairs = kernels.functions.exportBlock(from, end, prefixLength, output.start, output.end, result);
    if (pairs < 0) return undefined;
    const content = u8.slice(output.start, arena.outEnd);
    blocks.push({
      content,
      pairs,
      bytes: content.length - pairs * EXPORT_PAIR_HEAD_BYTES,
      checksum: view.getBigUint64(result, true),
      firstKey: keyOf(output.start),
      lastKey: keyOf(word(result + EXPORT_RESULT_LAST_PAIR)),
    });
  }
  return blocks;
}
