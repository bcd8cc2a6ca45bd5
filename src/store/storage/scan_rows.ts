/**
 * Takes the first rows of a KvScan where they lie in linear memory, a block at a time: as encoded pairs, or as their
 * count or checksum. The results are plain data, so a thread can compute them. Hot path.
 */
import {
  type Kernels,
  MVCC_ROW_BYTES,
  MVCC_ROW_KEY_LENGTH,
  MVCC_ROW_KEY_PTR,
  PAIR_TAG_KEY,
  pairsEncode,
} from "../../base/kernel/index.js";
import { pairHash } from "../../base/os/index.js";
import { areOfOneSection, keyToRaw, mayBeInternalKey } from "../../format/codec/index.js";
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
    if (pairs === undefined || count === 0) return undefined;
    const [firstKey, lastKey] = [keyOfRow(kernels, rows), keyOfRow(kernels, rows + (count - 1) * MVCC_ROW_BYTES)];
    const sum = sumOfEncoded(pairs, this.form === "hashed", !areOfOneSection(firstKey, lastKey));
    return sum && { count, firstKey, lastKey, ...sum };
  }
}

function keyOfRow({ arena: { u8, view } }: Kernels, row: number): Uint8Array {
  const at = view.getUint32(row + MVCC_ROW_KEY_PTR, true);
  return keyToRaw(u8.subarray(at, at + view.getUint32(row + MVCC_ROW_KEY_LENGTH, true)));
}

/** `pairs` is the field of a ScanResponse, in which the kernel has decoded the keys. */
function sumOfEncoded(
  pairs: Uint8Array,
  isHashed: boolean,
  mayBeInternal: boolean,
): Pick<RowsSum, "bytes" | "checksum"> | undefined {
  const reader = new WireReader(pairs);
  let bytes = 0;
  let checksum = 0n;
  while (reader.more) {
    reader.at++;
    const end = reader.inner();
    // A sum cannot name the empty key as its last.
    if (reader.at === end || pairs[reader.at++] !== PAIR_TAG_KEY) return undefined;
    const keyEnd = reader.inner();
    const keyAt = reader.at;
    if (mayBeInternal && mayBeInternalKey(pairs, keyAt, keyEnd)) return undefined;
    reader.at = Math.min(end, keyEnd + 1);
    if (reader.at < end) reader.inner();
    bytes += keyEnd - keyAt + end - reader.at;
    if (isHashed) checksum ^= pairHash(pairs.subarray(keyAt, keyEnd), pairs.subarray(reader.at, end));
    reader.at = end;
  }
  return { bytes, checksum };
}

export function newScanRows(form: RowsForm): ScanRows {
  return form === "encoded" ? new EncodedRows() : new SummedRows(form);
}
