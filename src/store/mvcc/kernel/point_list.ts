/**
 * Keys to read, each at its own timestamp, packed: the seek keys of the write CF lie one after the
 * other, in the form that the engine takes. A batch of reads copies them at once, and no key needs
 * an object. Hot path.
 */
import { assert, U32_MAX } from "../../../base/index.js";
import { type LinearMemory, MVCC_PREFIX_BYTES } from "../../../base/kernel/index.js";
import { DATA, TS_BYTES, WRITE_CF } from "./point_keys.js";

/** u32 words of a row: where its seek key ends, high and low word of its timestamp. */
const ROW_WORDS = 3;

/** Points to read. Each seek key is CF, data prefix, encoded key, inverted timestamp. */
export class PointList implements Iterable<Uint8Array> {
  /** What each seek key starts with. */
  static readonly PREFIX = Uint8Array.of(WRITE_CF, DATA);

  bytes: Uint8Array;
  private rows: Uint32Array;
  private count = 0;
  private end = 0;
  /** Items with the smallest and the greatest key. */
  private lowest = 0;
  private highest = 0;
  /** What was added last, and its words: most lists have one timestamp. */
  private lastTs = 0n;
  private lastHigh = 0;
  private lastLow = 0;
  private newestHigh = 0;
  private newestLow = 0;
  private oldestHigh = U32_MAX;
  private oldestLow = U32_MAX;

  /** It grows beyond `capacity` points and `keysBytes` when it must. */
  constructor(capacity = 64, keysBytes = 30 * capacity) {
    this.rows = new Uint32Array(ROW_WORDS * capacity);
    this.bytes = new Uint8Array((MVCC_PREFIX_BYTES + TS_BYTES) * capacity + keysBytes);
  }

  get length(): number {
    return this.count;
  }

  /** Adds the seek key in `[from, from + length)` of linear memory, which keyAppendTs has built. */
  addSeekKey({ u8, view }: LinearMemory, from: number, length: number): void {
    const ts = from + length - TS_BYTES;
    let to = this.open(length - MVCC_PREFIX_BYTES - TS_BYTES);
    const { bytes } = this;
    for (let at = from + MVCC_PREFIX_BYTES; at < ts; at++) bytes[to++] = u8[at] as number;
    this.close(~view.getUint32(ts) >>> 0, ~view.getUint32(ts + 4) >>> 0);
  }

  /** Adds an encoded key. */
  add(key: Uint8Array, ts: bigint): void {
    const at = this.open(key.length);
    this.bytes.set(key, at);
    if (ts !== this.lastTs) {
      this.lastTs = ts;
      this.lastHigh = Number(ts >> 32n);
      this.lastLow = Number(ts & 0xffff_ffffn);
    }
    this.close(this.lastHigh, this.lastLow);
  }

  /**
   * Where the seek key of an item starts in `bytes`; for item `length`, where the last one ends.
   */
  startOf(item: number): number {
    return item === 0 ? 0 : (this.rows[ROW_WORDS * (item - 1)] as number);
  }

  /** Length of an encoded key. */
  keyLength(item: number): number {
    return this.startOf(item + 1) - this.startOf(item) - MVCC_PREFIX_BYTES - TS_BYTES;
  }

  tsHigh(item: number): number {
    return this.rows[ROW_WORDS * item + 1] as number;
  }

  tsLow(item: number): number {
    return this.rows[ROW_WORDS * item + 2] as number;
  }

  ts(item: number): bigint {
    return (BigInt(this.tsHigh(item)) << 32n) | BigInt(this.tsLow(item));
  }

  /** Returns a copy of an encoded key. */
  key(item: number): Uint8Array {
    const at = this.startOf(item) + MVCC_PREFIX_BYTES;
    return this.bytes.slice(at, at + this.keyLength(item));
  }

  /** Copies of all encoded keys. */
  *[Symbol.iterator](): Iterator<Uint8Array> {
    for (let item = 0; item < this.count; item++) yield this.key(item);
  }

  /** The smallest encoded key; the list is not empty. */
  get smallestKey(): Uint8Array {
    return this.key(this.lowest);
  }

  /** The greatest encoded key; the list is not empty. */
  get greatestKey(): Uint8Array {
    return this.key(this.highest);
  }

  /** The newest timestamp; u64's greatest, which stands for "the newest data", does not count. */
  get newestTs(): bigint {
    return (BigInt(this.newestHigh) << 32n) | BigInt(this.newestLow);
  }

  /** The oldest timestamp; u64's greatest for an empty list. */
  get oldestTs(): bigint {
    return (BigInt(this.oldestHigh) << 32n) | BigInt(this.oldestLow);
  }

  /** Makes room for an encoded key; returns where it goes. */
  private open(keyLength: number): number {
    const start = this.end;
    this.end = start + MVCC_PREFIX_BYTES + keyLength + TS_BYTES;
    if (this.end > this.bytes.length) this.bytes = grown(this.bytes, this.end);
    if (ROW_WORDS * (this.count + 1) > this.rows.length) {
      const rows = new Uint32Array(2 * this.rows.length + ROW_WORDS);
      rows.set(this.rows);
      this.rows = rows;
    }
    this.bytes[start] = WRITE_CF;
    this.bytes[start + 1] = DATA;
    return start + MVCC_PREFIX_BYTES;
  }

  /** Ends the item that `open` began. */
  private close(tsHigh: number, tsLow: number): void {
    const { bytes, rows, end, count } = this;
    assert(end < U32_MAX, "the keys of a list are below 4 GiB");
    storeInverted(bytes, end - TS_BYTES, tsHigh);
    storeInverted(bytes, end - 4, tsLow);
    const row = ROW_WORDS * count;
    rows[row] = end;
    rows[row + 1] = tsHigh;
    rows[row + 2] = tsLow;
    this.count++;
    if (this.order(count, this.lowest) < 0) this.lowest = count;
    if (this.order(count, this.highest) > 0) this.highest = count;
    if (tsHigh < this.oldestHigh || (tsHigh === this.oldestHigh && tsLow < this.oldestLow)) {
      this.oldestHigh = tsHigh;
      this.oldestLow = tsLow;
    }
    if (tsHigh === U32_MAX && tsLow === U32_MAX) return;
    if (tsHigh < this.newestHigh) return;
    if (tsHigh === this.newestHigh && tsLow < this.newestLow) return;
    this.newestHigh = tsHigh;
    this.newestLow = tsLow;
  }

  /** Order of the keys of two items. No encoded key is the start of another one. */
  private order(left: number, right: number): number {
    const { bytes } = this;
    const a = this.startOf(left);
    const b = this.startOf(right);
    const length = Math.min(this.keyLength(left), this.keyLength(right));
    for (let i = MVCC_PREFIX_BYTES; i < MVCC_PREFIX_BYTES + length; i++) {
      const difference = (bytes[a + i] as number) - (bytes[b + i] as number);
      if (difference !== 0) return difference;
    }
    return 0;
  }
}

/** Returns a copy with room for `bytes` bytes at least. */
function grown(from: Uint8Array, bytes: number): Uint8Array {
  const to = new Uint8Array(Math.max(2 * from.length, bytes));
  to.set(from);
  return to;
}

/** Stores a word big-endian, its bits inverted. */
function storeInverted(bytes: Uint8Array, at: number, word: number): void {
  const inverted = ~word;
  bytes[at] = inverted >>> 24;
  bytes[at + 1] = inverted >>> 16;
  bytes[at + 2] = inverted >>> 8;
  bytes[at + 3] = inverted;
}
