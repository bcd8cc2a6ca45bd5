/**
 * RocksDB's WriteBatch representation: builder, reader, merge. Keys carry the CF prefix byte.
 * Not here: the kernel that builds the same bytes in linear memory (kernel/write_batch.ts).
 * Source: the format notes of RocksDB's db/write_batch.cc. Hot path: builder and merge.
 */
import { assert, compareBytes, TikvError } from "../base/index.js";
import {
  WRITE_BATCH_COUNT_OFFSET,
  WRITE_BATCH_DELETE,
  WRITE_BATCH_DELETE_RANGE,
  WRITE_BATCH_HEADER,
  WRITE_BATCH_PUT,
} from "../kernel/index.js";
import type { RecordVisitor } from "./batch_records.js";
import { CF_PREFIX, cfUpperBound } from "./cf.js";
import type { CfName, WriteBatch } from "./types.js";

const CAPACITY_INITIAL = 512;
/** `clear` frees larger buffers, bytes. A round of large values fits. */
const CAPACITY_KEPT = 8 << 20;
/**
 * RocksDB counts records and lengths in u32; even a batch far below that limit is a caller's bug.
 */
const WRITE_BATCH_BYTES_MAX = 1 << 30;
const VARINT32_MAX_BYTES = 5;

/** A growable batch; see engine/types.ts for the contract. */
export class WriteBatchBuilder implements WriteBatch {
  /** Invariant: #buffer[0 .. #end) is a complete representation except for the count field. */
  private buffer = new Uint8Array(CAPACITY_INITIAL);
  private end = WRITE_BATCH_HEADER;
  private _count = 0;

  get count(): number {
    return this._count;
  }

  get sizeBytes(): number {
    return this.end;
  }

  put(cf: CfName, key: Uint8Array, value: Uint8Array): void {
    this.reserve(1 + 2 * VARINT32_MAX_BYTES + 1 + key.length + value.length);
    this.start(WRITE_BATCH_PUT, cf, key);
    this.varint(value.length);
    this.append(value);
  }

  delete(cf: CfName, key: Uint8Array): void {
    this.reserve(1 + VARINT32_MAX_BYTES + 1 + key.length);
    this.start(WRITE_BATCH_DELETE, cf, key);
  }

  deleteRange(cf: CfName, start: Uint8Array, end: Uint8Array): void {
    // A range that ends before it starts would make RocksDB fail this and all later writes.
    if (end.length > 0 && compareBytes(start, end) >= 0) return;
    const upper = cfUpperBound(cf, end);
    this.reserve(1 + 2 * VARINT32_MAX_BYTES + 1 + start.length + upper.length);
    this.start(WRITE_BATCH_DELETE_RANGE, cf, start);
    this.varint(upper.length);
    this.append(upper);
  }

  addAll(representation: Uint8Array): void {
    this._count += representationCount(representation);
    this.reserve(representation.length - WRITE_BATCH_HEADER);
    this.append(representation.subarray(WRITE_BATCH_HEADER));
  }

  bytes(): Uint8Array {
    putCount(this.buffer, this._count);
    return this.buffer.subarray(0, this.end);
  }

  clear(): void {
    if (this.buffer.length > CAPACITY_KEPT) this.buffer = new Uint8Array(CAPACITY_INITIAL);
    this.end = WRITE_BATCH_HEADER;
    this._count = 0;
  }

  private start(tag: number, cf: CfName, key: Uint8Array): void {
    this._count++;
    this.buffer[this.end++] = tag;
    this.varint(key.length + 1);
    this.buffer[this.end++] = CF_PREFIX[cf];
    this.append(key);
  }

  private varint(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.buffer[this.end++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.buffer[this.end++] = rest;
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

/** One change of a batch: views into the representation; keys carry the CF prefix byte. */
export type WriteRecord =
  | { readonly kind: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: "delete"; readonly key: Uint8Array }
  | { readonly kind: "deleteRange"; readonly start: Uint8Array; readonly end: Uint8Array };

/**
 * Yields the records of a representation in order, as views into it. Throws TikvError
 * KV:Engine:Codec when a length exceeds the bytes, a tag is unknown or the count is wrong. The
 * records before the damage have been yielded by then, so a caller that must apply all or nothing
 * calls `checkRepresentation` first.
 */
export function* writeRecords(representation: Uint8Array): Generator<WriteRecord, void> {
  const reader = new WriteBatchReader(representation);
  while (reader.more()) yield reader.next();
  reader.finish();
}

/** Returns the records of one CF, like `writeRecords`; skipping those of other CFs is cheap. */
export function recordsOf(representation: Uint8Array, cf: CfName): WriteRecord[] {
  const reader = new WriteBatchReader(representation);
  const prefix = CF_PREFIX[cf];
  const found: WriteRecord[] = [];
  while (reader.more()) {
    if (!reader.skipOther(prefix)) found.push(reader.next());
  }
  reader.finish();
  return found;
}

const ignore = (): void => {};
const IGNORE_RECORDS: RecordVisitor = { put: ignore, delete: ignore, deleteRange: ignore };

/** Passes the records to `visitor` in order, without an object for each. Throws as `writeRecords`. */
export function visitRecords(representation: Uint8Array, visitor: RecordVisitor): void {
  const reader = new WriteBatchReader(representation);
  while (reader.more()) reader.visit(visitor);
  reader.finish();
}

/** Returns whether a representation deletes a range, in any CF. */
export function hasRangeDelete(representation: Uint8Array): boolean {
  let isFound = false;
  const deleteRange = (): void => {
    isFound = true;
  };
  visitRecords(representation, { put: ignore, delete: ignore, deleteRange });
  return isFound;
}

/** What batches do to the size of a region. */
export interface DataChanges {
  /** Keys that they add or overwrite: versions in CF write, or raw entries. */
  putKeys: number;
  /** Bytes of the keys and values that they put into CFs default and write. */
  putBytes: number;
  /** Their deletes in these CFs, of single entries and of ranges. */
  deletedKeys: number;
  deletedRanges: number;
}

/** Returns a sum to which nothing has been added. */
export function noDataChanges(): DataChanges {
  return { putKeys: 0, putBytes: 0, deletedKeys: 0, deletedRanges: 0 };
}

/** Adds the records of a representation to `sum`, without a copy or a view of any. */
export function addDataChanges(sum: DataChanges, representation: Uint8Array): void {
  new WriteBatchReader(representation).addTo(sum);
}

/** Returns the record count; throws TikvError KV:Engine:Codec unless every record is whole. */
export function checkRepresentation(representation: Uint8Array): number {
  const reader = new WriteBatchReader(representation);
  while (reader.more()) reader.visit(IGNORE_RECORDS);
  reader.finish();
  return reader.count;
}

/** Returns the count field; throws TikvError KV:Engine:Codec when the header is cut off. */
export function representationCount(representation: Uint8Array): number {
  if (representation.length < WRITE_BATCH_HEADER) throw damaged("the header is cut", 0);
  return getCount(representation);
}

/**
 * Returns a new representation with the records of all `parts` in order. Checks only the headers. A
 * single part is copied too, so the result always belongs to the caller.
 */
export function mergeRepresentations(parts: readonly Uint8Array[]): Uint8Array {
  let length = WRITE_BATCH_HEADER;
  let count = 0;
  for (const part of parts) {
    count += representationCount(part);
    length += part.length - WRITE_BATCH_HEADER;
  }
  assert(length <= WRITE_BATCH_BYTES_MAX, "a merged batch stays below WRITE_BATCH_BYTES_MAX");
  assert(count <= 0xffff_ffff, "the record count fits into u32");
  const merged = new Uint8Array(length);
  putCount(merged, count);
  let end = WRITE_BATCH_HEADER;
  for (const part of parts) {
    merged.set(part.subarray(WRITE_BATCH_HEADER), end);
    end += part.length - WRITE_BATCH_HEADER;
  }
  return merged;
}

class WriteBatchReader {
  private readonly bytes: Uint8Array;
  private at = WRITE_BATCH_HEADER;
  private seen = 0;
  readonly count: number;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.count = representationCount(bytes);
  }

  more(): boolean {
    return this.at < this.bytes.length;
  }

  next(): WriteRecord {
    const start = this.at;
    const tag = this.bytes[this.at++];
    this.seen++;
    switch (tag) {
      case WRITE_BATCH_PUT:
        return { kind: "put", key: this.slice(), value: this.slice() };
      case WRITE_BATCH_DELETE:
        return { kind: "delete", key: this.slice() };
      case WRITE_BATCH_DELETE_RANGE:
        return { kind: "deleteRange", start: this.slice(), end: this.slice() };
      default:
        throw damaged(`unknown tag ${tag}`, start);
    }
  }

  visit(visitor: RecordVisitor): void {
    const start = this.at;
    const tag = this.bytes[this.at++];
    this.seen++;
    const keyAt = this.skip();
    const keyEnd = this.at;
    if (tag === WRITE_BATCH_PUT) visitor.put(keyAt, keyEnd, this.skip(), this.at);
    else if (tag === WRITE_BATCH_DELETE) visitor.delete(keyAt, keyEnd);
    else if (tag !== WRITE_BATCH_DELETE_RANGE) throw damaged(`unknown tag ${tag}`, start);
    else visitor.deleteRange(keyAt, keyEnd, this.skip(), this.at);
  }

  /** Skips a record whose key or start does not begin with `prefix`; returns whether it did. */
  skipOther(prefix: number): boolean {
    const start = this.at;
    const tag = this.bytes[this.at++];
    const isKnown =
      tag === WRITE_BATCH_PUT || tag === WRITE_BATCH_DELETE || tag === WRITE_BATCH_DELETE_RANGE;
    if (!isKnown || this.bytes[this.skip()] === prefix) {
      this.at = start;
      return false;
    }
    if (tag !== WRITE_BATCH_DELETE) this.skip();
    this.seen++;
    return true;
  }

  addTo(sum: DataChanges): void {
    let values = 0;
    let versions = 0;
    let isTransactional = false;
    while (this.more()) {
      const tag = this.bytes[this.at++];
      const keyAt = this.skip();
      const prefix = this.bytes[keyAt];
      const keyBytes = this.at - keyAt - 1;
      const valueAt = tag === WRITE_BATCH_DELETE ? this.at : this.skip();
      // The marks of a bulk load are no data.
      if (prefix === CF_PREFIX.raft) continue;
      if (prefix !== CF_PREFIX.default) isTransactional = true;
      if (prefix === CF_PREFIX.lock) continue;
      if (tag === WRITE_BATCH_DELETE) sum.deletedKeys++;
      else if (tag === WRITE_BATCH_DELETE_RANGE) sum.deletedRanges++;
      else {
        sum.putBytes += keyBytes + this.at - valueAt;
        if (prefix === CF_PREFIX.write) versions++;
        else values++;
      }
    }
    // A transaction's long value lies in CF default, but its key counts once, when it is committed.
    sum.putKeys += isTransactional ? versions : values;
  }

  finish(): void {
    if (this.seen !== this.count) {
      throw damaged(`${this.seen} records, the header says ${this.count}`, this.at);
    }
  }

  private slice(): Uint8Array {
    const start = this.skip();
    return this.bytes.subarray(start, this.at);
  }

  /** Skips a byte string and returns its offset. */
  private skip(): number {
    const length = this.varint();
    const start = this.at;
    if (length > this.bytes.length - start) throw damaged("a length leaves the batch", start);
    this.at = start + length;
    return start;
  }

  private varint(): number {
    const start = this.at;
    let value = 0;
    for (let weight = 1; this.at < start + VARINT32_MAX_BYTES; weight *= 0x80) {
      const byte = this.bytes[this.at++];
      if (byte === undefined) throw damaged("a length is cut", start);
      value += (byte & 0x7f) * weight;
      if (byte < 0x80) return value;
    }
    throw damaged("a length has more than five bytes", start);
  }
}

function damaged(what: string, offset: number): TikvError {
  return new TikvError("KV:Engine:Codec", `write batch: ${what} at offset ${offset}`);
}

function getCount(bytes: Uint8Array): number {
  const at = WRITE_BATCH_COUNT_OFFSET;
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  const high = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
  return (low | (high << 16)) >>> 0;
}

function putCount(bytes: Uint8Array, count: number): void {
  for (let i = 0; i < 4; i++) bytes[WRITE_BATCH_COUNT_OFFSET + i] = count >>> (8 * i);
}
