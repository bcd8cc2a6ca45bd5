/**
 * RocksDB's WriteBatch representation: builder and merge. Keys carry the CF prefix byte.
 * Not here: reading it (batch_index.ts), and the kernel that builds the same bytes (kernel/write_batch.ts).
 * Source: the format notes of RocksDB's db/write_batch.cc. Hot path: builder and merge.
 */
import { assert, compareBytes, putVarint, VARINT32_BYTES_MAX } from "../base/index.js";
import {
  WRITE_BATCH_COUNT_OFFSET,
  WRITE_BATCH_DELETE,
  WRITE_BATCH_DELETE_RANGE,
  WRITE_BATCH_HEADER,
  WRITE_BATCH_PUT,
} from "../base/kernel/index.js";
import { BatchIndex, representationCount } from "./batch_index.js";
import { CF_PREFIX, cfUpperBound } from "./cf.js";
import type { CfName, WriteBatch } from "./types.js";

const CAPACITY_INITIAL = 512;
/** `clear` frees larger buffers, bytes. A round of large values fits. */
const CAPACITY_KEPT = 8 << 20;
/**
 * RocksDB counts records and lengths in u32; even a batch far below that limit is a caller's bug.
 */
const WRITE_BATCH_BYTES_MAX = 1 << 30;

/** A growable batch; see engine/types.ts for the contract. */
export class WriteBatchBuilder implements WriteBatch {
  /** Invariant: #buffer[0 .. #end) is a complete representation except for the count field. */
  private buffer: Uint8Array;
  private end = WRITE_BATCH_HEADER;
  private _count = 0;
  /** The indexes of the first `indexedCount` records, which end at `indexedEnd`. */
  private parts: BatchIndex[] = [];
  private indexedEnd = WRITE_BATCH_HEADER;
  private indexedCount = 0;

  /** It grows only if its records need more than `expectedBytes`. */
  constructor(expectedBytes = CAPACITY_INITIAL) {
    this.buffer = new Uint8Array(WRITE_BATCH_HEADER + expectedBytes);
  }

  get count(): number {
    return this._count;
  }

  get sizeBytes(): number {
    return this.end;
  }

  put(cf: CfName, key: Uint8Array, value: Uint8Array): void {
    this.reserve(1 + 2 * VARINT32_BYTES_MAX + 1 + key.length + value.length);
    this.start(WRITE_BATCH_PUT, cf, key);
    this.end = putVarint(this.buffer, this.end, value.length);
    this.append(value);
  }

  delete(cf: CfName, key: Uint8Array): void {
    this.reserve(1 + VARINT32_BYTES_MAX + 1 + key.length);
    this.start(WRITE_BATCH_DELETE, cf, key);
  }

  deleteRange(cf: CfName, start: Uint8Array, end: Uint8Array): void {
    // A range that ends before it starts would make RocksDB fail this and all later writes.
    if (end.length > 0 && compareBytes(start, end) >= 0) return;
    const upper = cfUpperBound(cf, end);
    this.reserve(1 + 2 * VARINT32_BYTES_MAX + 1 + start.length + upper.length);
    this.start(WRITE_BATCH_DELETE_RANGE, cf, start);
    this.end = putVarint(this.buffer, this.end, upper.length);
    this.append(upper);
  }

  addAll(representation: Uint8Array, index?: BatchIndex): void {
    if (index !== undefined) this.indexRest();
    this._count += representationCount(representation);
    this.reserve(representation.length - WRITE_BATCH_HEADER);
    this.append(representation.subarray(WRITE_BATCH_HEADER));
    if (index !== undefined) this.addPart(index);
  }

  index(): BatchIndex {
    this.indexRest();
    return BatchIndex.join(this.parts.slice());
  }

  bytes(): Uint8Array {
    putCount(this.buffer, this._count);
    return this.buffer.subarray(0, this.end);
  }

  clear(): void {
    if (this.buffer.length > CAPACITY_KEPT) this.buffer = new Uint8Array(CAPACITY_INITIAL);
    this.end = WRITE_BATCH_HEADER;
    this._count = 0;
    this.parts = [];
    this.indexedEnd = WRITE_BATCH_HEADER;
    this.indexedCount = 0;
  }

  /** Walks the records that came without an index. The bytes before them stand in for a header. */
  private indexRest(): void {
    if (this.indexedEnd === this.end) return;
    const rest = this.buffer.subarray(this.indexedEnd - WRITE_BATCH_HEADER, this.end);
    this.addPart(BatchIndex.of(rest, this._count - this.indexedCount));
  }

  private addPart(index: BatchIndex): void {
    this.parts.push(index);
    this.indexedEnd += index.sizeBytes - WRITE_BATCH_HEADER;
    this.indexedCount += index.count;
    assert(this.indexedEnd === this.end && this.indexedCount === this._count, "an index belongs to its batch");
  }

  private start(tag: number, cf: CfName, key: Uint8Array): void {
    this._count++;
    this.buffer[this.end++] = tag;
    this.end = putVarint(this.buffer, this.end, key.length + 1);
    this.buffer[this.end++] = CF_PREFIX[cf];
    this.append(key);
  }

  private append(bytes: Uint8Array): void {
    this.buffer.set(bytes, this.end);
    this.end += bytes.length;
  }

  private reserve(extra: number): void {
    const needed = this.end + extra;
    if (needed <= this.buffer.length) return;
    assert(needed <= WRITE_BATCH_BYTES_MAX, "a write batch stays below WRITE_BATCH_BYTES_MAX");
    const grown = new Uint8Array(Math.max(needed, this.buffer.length * 2));
    grown.set(this.buffer.subarray(0, this.end));
    this.buffer = grown;
  }
}

/** Returns the size of the representation with the records of all `parts`. */
export function mergedBytes(parts: readonly Uint8Array[]): number {
  let length = WRITE_BATCH_HEADER;
  for (const part of parts) length += part.length - WRITE_BATCH_HEADER;
  assert(length <= WRITE_BATCH_BYTES_MAX, "a merged batch stays below WRITE_BATCH_BYTES_MAX");
  return length;
}

/** Fills `merged` with the records of all `parts` in order, and returns it. Checks only the headers. */
export function mergeRepresentations(
  parts: readonly Uint8Array[],
  merged: Uint8Array = new Uint8Array(mergedBytes(parts)),
): Uint8Array {
  let count = 0;
  let end = WRITE_BATCH_HEADER;
  for (const part of parts) count += representationCount(part);
  assert(count <= 0xffff_ffff, "the record count fits into u32");
  putCount(merged, count);
  for (const part of parts) {
    merged.set(part.subarray(WRITE_BATCH_HEADER), end);
    end += part.length - WRITE_BATCH_HEADER;
  }
  return merged;
}

/** Returns a representation with some records of another. `places` has where each begins and ends, in turn. */
export function pickRecords(source: Uint8Array, places: readonly number[]): Uint8Array {
  let size = WRITE_BATCH_HEADER;
  for (let i = 0; i < places.length; i += 2) size += (places[i + 1] as number) - (places[i] as number);
  // From Node's pool: most are small.
  const { buffer, byteOffset } = Buffer.allocUnsafe(size);
  const picked = new Uint8Array(buffer, byteOffset, size).fill(0, 0, WRITE_BATCH_HEADER);
  putCount(picked, places.length / 2);
  for (let i = 0, end = WRITE_BATCH_HEADER; i < places.length; i += 2) {
    const from = places[i];
    while (places[i + 2] === places[i + 1]) i += 2;
    const run = source.subarray(from, places[i + 1]);
    picked.set(run, end);
    end += run.length;
  }
  return picked;
}

function putCount(bytes: Uint8Array, count: number): void {
  for (let i = 0; i < 4; i++) bytes[WRITE_BATCH_COUNT_OFFSET + i] = count >>> (8 * i);
}
