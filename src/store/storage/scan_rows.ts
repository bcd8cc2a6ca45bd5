/**
 * Takes the first rows of a KvScan where they lie in linear memory, a block at a time: as encoded pairs, or as their
 * count or checksum. The results are plain data, so a thread can compute them. Hot path.
 */
import { type Kernels, PAIR_TAG_KEY, pairsEncode } from "../../base/kernel/index.js";
import { pairHash } from "../../base/os/index.js";
import { mayBeInternalKey } from "../../format/codec/index.js";
import { WireReader } from "../../format/pb/index.js";
import type { RowsEncoder } from "../mvcc/index.js";

export type RowsForm = "encoded" | "counted" | "hashed";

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
  /** 0n for a count. */
  readonly checksum: bigint;
  readonly firstKey: Uint8Array;
  readonly lastKey: Uint8Array;
}

/** It takes no block with a key that may belong to a queue or a lock: the client decides whether that counts. */
export class SummedRows extends ScanRows<RowsSum> {
  constructor(readonly form: "counted" | "hashed") {
    super();
  }

  protected partOf(kernels: Kernels, rows: number, count: number): RowsSum | undefined {
    const pairs = pairsEncode(kernels, rows, count);
    return pairs && sumOfEncoded(pairs, count, this.form === "hashed");
  }
}

/** `pairs` is the field of a ScanResponse, in which the kernel has decoded the keys. */
function sumOfEncoded(pairs: Uint8Array, count: number, isHashed: boolean): RowsSum | undefined {
  const reader = new WireReader(pairs);
  let firstKey: Uint8Array | undefined;
  let [keyAt, keyEnd, bytes, checksum] = [0, 0, 0, 0n];
  while (reader.more) {
    reader.at++;
    const end = reader.inner();
    // A sum cannot name the empty key as its last.
    if (reader.at === end || pairs[reader.at++] !== PAIR_TAG_KEY) return undefined;
    keyEnd = reader.inner();
    keyAt = reader.at;
    if (mayBeInternalKey(pairs, keyAt, keyEnd)) return undefined;
    firstKey ??= pairs.slice(keyAt, keyEnd);
    reader.at = Math.min(end, keyEnd + 1);
    if (reader.at < end) reader.inner();
    bytes += keyEnd - keyAt + end - reader.at;
    if (isHashed) checksum ^= pairHash(pairs.subarray(keyAt, keyEnd), pairs.subarray(reader.at, end));
    reader.at = end;
  }
  return firstKey && { count, bytes, checksum, firstKey, lastKey: pairs.slice(keyAt, keyEnd) };
}

export function newScanRows(form: RowsForm): ScanRows {
  return form === "encoded" ? new EncodedRows() : new SummedRows(form);
}
