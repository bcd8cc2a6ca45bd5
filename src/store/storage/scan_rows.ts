/**
 * Takes the first rows of a KvScan where they lie in linear memory, a block at a time: as encoded pairs, or as their
 * checksum. The results are plain data, so a thread can compute them. Hot path.
 */
import {
  type Kernels,
  MVCC_ROW_BYTES,
  MVCC_ROW_KEY_LENGTH,
  MVCC_ROW_KEY_PTR,
  MVCC_ROW_VALUE_LENGTH,
  MVCC_ROW_VALUE_PTR,
  memcomparableDecodeInto,
  memcomparableScan,
  pairsEncode,
} from "../../base/kernel/index.js";
import { pairHash } from "../../base/os/index.js";
import { mayBeInternalKey } from "../../format/codec/index.js";
import type { RowsEncoder } from "../mvcc/index.js";

export type RowsForm = "encoded" | "summed";

export abstract class ScanRows<Part = unknown> implements RowsEncoder {
  abstract readonly form: RowsForm;
  readonly parts: Part[] = [];

  encode(kernels: Kernels, rows: number, count: number): boolean {
    const part = this.partOf(kernels, rows, count);
    if (part !== undefined) this.parts.push(part);
    return part !== undefined;
  }

  get length(): number {
    return this.parts.length;
  }

  clear(kept = 0): void {
    this.parts.length = kept;
  }

  /** Returns undefined if the scratch space is too small, or a key is damaged. */
  protected abstract partOf(kernels: Kernels, rows: number, count: number): Part | undefined;
}

/** Its parts are those of the field `pairs` of a ScanResponse. */
export class EncodedRows extends ScanRows<Uint8Array> {
  readonly form = "encoded";

  protected partOf(kernels: Kernels, rows: number, count: number): Uint8Array | undefined {
    const view = pairsEncode(kernels, rows, count);
    return view && Buffer.from(view);
  }
}

/** The sum of at least one pair, with user keys. */
export interface RowsSum {
  readonly count: number;
  readonly bytes: number;
  readonly checksum: bigint;
  readonly lastKey: Uint8Array;
  /** Whether a key may belong to a queue or a lock. */
  readonly hasInternalKey: boolean;
}

export class SummedRows extends ScanRows<RowsSum> {
  readonly form = "summed";

  protected partOf(kernels: Kernels, rows: number, count: number): RowsSum | undefined {
    const { scratch } = kernels.arena;
    const mark = scratch.next;
    const sum = sumRows(kernels, rows, count);
    scratch.trim(mark);
    return sum;
  }
}

function sumRows(kernels: Kernels, rows: number, count: number): RowsSum | undefined {
  const { scratch, u8, u32 } = kernels.arena;
  let [keyAt, keyEnd, bytes, checksum, hasInternalKey] = [0, 0, 0, 0n, false];
  for (let i = 0; i < count; i++) {
    const row = rows + i * MVCC_ROW_BYTES;
    const encodedAt = u32[(row + MVCC_ROW_KEY_PTR) >>> 2] as number;
    const length = u32[(row + MVCC_ROW_KEY_LENGTH) >>> 2] as number;
    keyAt = scratch.reserve(length, 1);
    if (keyAt === 0 || memcomparableScan(u8, encodedAt, encodedAt + length, 0) !== length) return undefined;
    keyEnd = memcomparableDecodeInto(u8, keyAt, u8, encodedAt, length, 0);
    hasInternalKey ||= mayBeInternalKey(u8, keyAt, keyEnd);
    const valueAt = u32[(row + MVCC_ROW_VALUE_PTR) >>> 2] as number;
    const valueEnd = valueAt + (u32[(row + MVCC_ROW_VALUE_LENGTH) >>> 2] as number);
    bytes += keyEnd - keyAt + valueEnd - valueAt;
    checksum ^= pairHash(u8.subarray(keyAt, keyEnd), u8.subarray(valueAt, valueEnd));
  }
  // A sum cannot name the empty key as its last.
  if (keyEnd === keyAt) return undefined;
  return { count, bytes, checksum, hasInternalKey, lastKey: u8.slice(keyAt, keyEnd) };
}

export function newScanRows(form: RowsForm): ScanRows {
  return form === "encoded" ? new EncodedRows() : new SummedRows();
}
