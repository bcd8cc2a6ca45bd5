/**
 * Where the records of a write batch lie. `BatchIndex.of` is the only code that parses a representation.
 * The index then travels beside the bytes, from the request to the binding. It refers to no memory, so it
 * also fits a copy, and the index of joined batches only lists those of its parts. Hot path.
 */
import { assert, TikvError, VARINT32_BYTES_MAX, varintEnd, varintNumber } from "../base/index.js";
import {
  WRITE_BATCH_COUNT_OFFSET,
  WRITE_BATCH_DELETE,
  WRITE_BATCH_DELETE_RANGE,
  WRITE_BATCH_HEADER,
  WRITE_BATCH_PUT,
} from "../base/kernel/index.js";
import { CF_PREFIX } from "./cf.js";

/** Receives records as offsets into their representation; keys carry the CF prefix byte. */
export interface RecordVisitor {
  put(keyAt: number, keyEnd: number, valueAt: number, valueEnd: number): void;
  delete(keyAt: number, keyEnd: number): void;
  deleteRange(startAt: number, startEnd: number, endAt: number, endEnd: number): void;
}

/** A record has four numbers: where its key begins and ends, then the same of its value or its end. */
const PLACES = 4;
/** In place of where the value begins. A range has the complement of where its end begins. */
const DELETE = 0;
const HAS_LOCKS = 1;
const HAS_RANGES = 2;
/** The words of an index begin with the size of its batch and its flags. */
const HEAD_WORDS = 2;
const NONE: readonly never[] = [];

export class BatchIndex {
  /** An index has either places or parts. */
  private constructor(
    /** The length of the representation. */
    readonly sizeBytes: number,
    readonly count: number,
    private readonly flags: number,
    private readonly places: ArrayLike<number>,
    private readonly parts: readonly BatchIndex[],
  ) {}

  /** Walks a representation. Throws KV:Engine:Codec unless it has exactly `count` whole records. */
  static of(bytes: Uint8Array, count = representationCount(bytes)): BatchIndex {
    const places: number[] = [];
    let flags = 0;
    let at = WRITE_BATCH_HEADER;
    while (at < bytes.length) {
      const tag = bytes[at];
      const first = places.length;
      if (tag !== WRITE_BATCH_PUT && tag !== WRITE_BATCH_DELETE && tag !== WRITE_BATCH_DELETE_RANGE) {
        throw damaged(`unknown tag ${tag}`, at);
      }
      at = addString(places, bytes, at + 1);
      if (tag === WRITE_BATCH_DELETE) places.push(DELETE, DELETE);
      else at = addString(places, bytes, at);
      if (bytes[places[first] as number] === CF_PREFIX.lock) flags |= HAS_LOCKS;
      if (tag === WRITE_BATCH_DELETE_RANGE) {
        flags |= HAS_RANGES;
        places[first + 2] = ~(places[first + 2] as number);
      }
    }
    if (places.length !== count * PLACES) {
      throw damaged(`${places.length / PLACES} records, the header says ${count}`, at);
    }
    return new BatchIndex(bytes.length, count, flags, places, NONE);
  }

  /** Returns the index of the batch that has the records of `parts` in order. It keeps the array. */
  static join(parts: readonly BatchIndex[]): BatchIndex {
    if (parts.length === 1) return parts[0] as BatchIndex;
    let sizeBytes = WRITE_BATCH_HEADER;
    let count = 0;
    let flags = 0;
    for (const part of parts) {
      sizeBytes += part.sizeBytes - WRITE_BATCH_HEADER;
      count += part.count;
      flags |= part.flags;
    }
    return new BatchIndex(sizeBytes, count, flags, NONE, parts);
  }

  /** Returns the index that `toWords` has written, as a view. */
  static fromWords(words: Int32Array): BatchIndex {
    const places = words.subarray(HEAD_WORDS);
    return new BatchIndex(words[0] as number, places.length / PLACES, words[1] as number, places, NONE);
  }

  get hasLocks(): boolean {
    return (this.flags & HAS_LOCKS) !== 0;
  }

  /** Whether the batch deletes a range. */
  get hasRanges(): boolean {
    return (this.flags & HAS_RANGES) !== 0;
  }

  get wordCount(): number {
    return HEAD_WORDS + this.count * PLACES;
  }

  /** Writes the index for another thread, at the start of `words`. */
  toWords(words: Int32Array = new Int32Array(this.wordCount)): Int32Array {
    assert(words.length >= this.wordCount, "there is room for the index");
    words[0] = this.sizeBytes;
    words[1] = this.flags;
    let next = HEAD_WORDS;
    this.forPlaces(0, 0, (places, shift) => {
      for (let at = 0; at < places.length; at++) {
        const place = places[at] as number;
        words[next++] = place + Math.sign(place) * shift;
      }
    });
    return words;
  }

  visit(visitor: RecordVisitor): void {
    this.forPlaces(0, 0, (places, shift) => {
      for (let at = 0; at < places.length; at += PLACES) visitAt(places, at, shift, visitor);
    });
  }

  /** Visits only the records of the lock CF. */
  visitLocks(bytes: Uint8Array, visitor: RecordVisitor): void {
    this.forPlaces(0, HAS_LOCKS, (places, shift) => {
      for (let at = 0; at < places.length; at += PLACES) {
        if (bytes[(places[at] as number) + shift] === CF_PREFIX.lock) visitAt(places, at, shift, visitor);
      }
    });
  }

  /** Calls `use` for each part that has `flags`, with the distance by which joins have moved its records. */
  private forPlaces(shift: number, flags: number, use: (places: ArrayLike<number>, shift: number) => void): void {
    if ((this.flags & flags) !== flags) return;
    if (this.places.length > 0) {
      use(this.places, shift);
      return;
    }
    let next = shift;
    for (const part of this.parts) {
      part.forPlaces(next, flags, use);
      next += part.sizeBytes - WRITE_BATCH_HEADER;
    }
  }
}

function visitAt(places: ArrayLike<number>, at: number, shift: number, visitor: RecordVisitor): void {
  const keyAt = (places[at] as number) + shift;
  const keyEnd = (places[at + 1] as number) + shift;
  const valueAt = places[at + 2] as number;
  const valueEnd = (places[at + 3] as number) + shift;
  if (valueAt > DELETE) visitor.put(keyAt, keyEnd, valueAt + shift, valueEnd);
  else if (valueAt === DELETE) visitor.delete(keyAt, keyEnd);
  else visitor.deleteRange(keyAt, keyEnd, ~valueAt + shift, valueEnd);
}

/** Adds where the byte string whose length is at `start` begins and ends. Returns its end. */
function addString(places: number[], bytes: Uint8Array, start: number): number {
  const at = varintEnd(bytes, start, VARINT32_BYTES_MAX);
  if (at === 0) throw damaged("a length is truncated, or has more than five bytes", start);
  const end = at + varintNumber(bytes, start, at);
  if (end > bytes.length) throw damaged("a length extends past the end of the batch", at);
  places.push(at, end);
  return end;
}

/** Returns the count field; throws TikvError KV:Engine:Codec when the header is cut off. */
export function representationCount(bytes: Uint8Array): number {
  if (bytes.length < WRITE_BATCH_HEADER) throw damaged("the header is truncated", 0);
  const at = WRITE_BATCH_COUNT_OFFSET;
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  const high = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
  return (low | (high << 16)) >>> 0;
}

function damaged(what: string, offset: number): TikvError {
  return new TikvError("KV:Engine:Codec", `write batch: ${what} at offset ${offset}`);
}
