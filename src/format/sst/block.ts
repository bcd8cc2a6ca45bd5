/**
 * The contents of a block: entries, then the offsets of the restart points, then their number. An entry
 * has three varints (key bytes shared with the previous key, other key bytes, value bytes), the rest of
 * the key, and the value. An entry at a restart point shares nothing. Hot path of backup and restore.
 */

import { putVarint } from "../../base/index.js";
import { ByteEnd, ByteReader } from "./byte_reader.js";

const U32_BYTES = 4;
/** Set in the number of restart points if a hash table of one byte a bucket follows their offsets. */
const HAS_HASH_TABLE = 0x8000_0000;
const ENTRY_HEAD_BYTES_MAX = 15;

/** Returns `bytes`, or a larger array that begins with them. */
function withRoom(bytes: Uint8Array, length: number): Uint8Array {
  if (length <= bytes.length) return bytes;
  const larger = new Uint8Array(Math.max(length, 2 * bytes.length));
  larger.set(bytes);
  return larger;
}

function entriesEnd(block: Uint8Array): number {
  let end = block.length - U32_BYTES;
  if (end < 0) throw new ByteEnd("a block has no restart array");
  const restarts = new ByteReader(block, end).u32();
  if (restarts >= HAS_HASH_TABLE) end -= 2 + (block[end - 2] ?? 0) + 256 * (block[end - 1] ?? 0);
  end -= U32_BYTES * (restarts % HAS_HASH_TABLE);
  if (end < 0) throw new ByteEnd("a restart array leaves its block");
  return end;
}

/** Walks the entries of a block. It throws ByteEnd where the block is malformed. */
export class BlockCursor {
  /** It stands after the current entry, or at its value if the block has no value lengths. */
  readonly reader: ByteReader;
  /** The bytes that the current key shares with the previous one. */
  shared = 0;
  private keyBytes: Uint8Array = new Uint8Array(128);
  private keyLength = 0;
  private valueAt = 0;

  /** An index with delta-encoded handles has no value lengths: its caller reads each value. */
  constructor(
    block: Uint8Array,
    private readonly hasValueLengths = true,
  ) {
    this.reader = new ByteReader(block, 0, entriesEnd(block));
  }

  /** Moves to the next entry, and returns whether there is one. */
  next(): boolean {
    const { reader } = this;
    if (!reader.more) return false;
    const shared = reader.varint();
    const unshared = reader.varint();
    const valueLength = this.hasValueLengths ? reader.varint() : 0;
    if (shared > this.keyLength) throw new ByteEnd("a key shares more bytes than there are");
    if (unshared + valueLength > reader.end - reader.at) {
      throw new ByteEnd("a length leaves its block");
    }
    const { at, bytes } = reader;
    const key = withRoom(this.keyBytes, shared + unshared);
    for (let i = 0; i < unshared; i++) key[shared + i] = bytes[at + i] as number;
    this.keyBytes = key;
    this.keyLength = shared + unshared;
    this.shared = shared;
    this.valueAt = at + unshared;
    reader.at = this.valueAt + valueLength;
    return true;
  }

  /** A view that the next move overwrites. */
  get key(): Uint8Array {
    return this.keyBytes.subarray(0, this.keyLength);
  }

  /** A view into the block. */
  get value(): Uint8Array {
    return this.reader.bytes.subarray(this.valueAt, this.reader.at);
  }
}

/** Builds blocks, one after the other, from entries in the order of their keys. */
export class BlockBuilder {
  private bytes: Uint8Array = new Uint8Array(1024);
  private end = 0;
  private restarts = [0];
  private sinceRestart = 0;
  private keyBytes: Uint8Array = new Uint8Array(128);
  private keyLength = 0;

  constructor(private readonly restartInterval: number) {}

  /** Bytes of the entries since the last block. */
  get size(): number {
    return this.end;
  }

  /** The key that was added last, as a view that the next entry overwrites. */
  get lastKey(): Uint8Array {
    return this.keyBytes.subarray(0, this.keyLength);
  }

  add(key: Uint8Array, value: Uint8Array): void {
    if (this.sinceRestart === this.restartInterval) {
      this.restarts.push(this.end);
      this.sinceRestart = 0;
    }
    const last = withRoom(this.keyBytes, key.length);
    const sharedMax = this.sinceRestart === 0 ? 0 : Math.min(key.length, this.keyLength);
    let shared = 0;
    while (shared < sharedMax && key[shared] === last[shared]) shared++;
    const bytes = withRoom(this.bytes, this.end + ENTRY_HEAD_BYTES_MAX + key.length + value.length);
    let at = putVarint(bytes, this.end, shared);
    at = putVarint(bytes, at, key.length - shared);
    at = putVarint(bytes, at, value.length);
    for (let i = shared; i < key.length; i++) bytes[at++] = last[i] = key[i] as number;
    bytes.set(value, at);
    this.bytes = bytes;
    this.end = at + value.length;
    this.keyBytes = last;
    this.keyLength = key.length;
    this.sinceRestart++;
  }

  /** Returns the block, as a view that the next entry overwrites, and begins a new one. */
  finish(): Uint8Array {
    const { end, restarts } = this;
    const numbers = [...restarts, restarts.length];
    const length = end + U32_BYTES * numbers.length;
    this.bytes = withRoom(this.bytes, length);
    const view = new DataView(this.bytes.buffer);
    for (const [i, number] of numbers.entries()) view.setUint32(end + U32_BYTES * i, number, true);
    this.end = 0;
    this.restarts = [0];
    this.sinceRestart = 0;
    return this.bytes.subarray(0, length);
  }
}
