/** A buffer that grows. Numbers are little endian if their method does not say otherwise. */
import { type Int, quotient, remainder, writeI64Le, writeIntBe } from "./integer.js";

const FIRST_BYTES = 256;
const SHORT_BYTES = 48;

export class ByteWriter {
  private bytes: Uint8Array;
  private view: DataView;
  private _length = 0;

  constructor(firstBytes = FIRST_BYTES) {
    this.bytes = new Uint8Array(firstBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  get length(): number {
    return this._length;
  }

  /** Reserves `size` bytes, which are 0, and returns where they begin. */
  skip(size: number): number {
    const at = this._length;
    const needed = at + size;
    if (needed > this.bytes.length) {
      const grown = new Uint8Array(Math.max(needed, 2 * this.bytes.length));
      grown.set(this.bytes);
      this.bytes = grown;
      this.view = new DataView(grown.buffer);
    }
    this._length = needed;
    return at;
  }

  u8(value: number): void {
    // Reserving may replace the buffer, so it comes first.
    const at = this.skip(1);
    this.bytes[at] = value;
  }

  u32(value: number): void {
    const at = this.skip(4);
    this.view.setUint32(at, value, true);
  }

  u32Be(value: number): void {
    const at = this.skip(4);
    this.view.setUint32(at, value);
  }

  f32(value: number): void {
    const at = this.skip(4);
    this.view.setFloat32(at, value, true);
  }

  f64(value: number): void {
    const at = this.skip(8);
    this.view.setFloat64(at, value, true);
  }

  i64(value: Int): void {
    const at = this.skip(8);
    writeI64Le(this.view, at, value);
  }

  /** Seven bits a byte, the lowest first. */
  varuint(value: Int): void {
    let rest = value;
    for (; rest >= 0x80; rest = quotient(rest, 0x80)) this.u8(Number(remainder(rest, 0x80)) | 0x80);
    this.u8(Number(rest));
  }

  /** Big endian; `flip` inverts the sign bit, so that signed numbers sort. */
  i64Be(value: Int, flip: boolean): void {
    const at = this.skip(8);
    writeIntBe(this.bytes, at, value, flip);
  }

  put(bytes: Uint8Array): void {
    const at = this.skip(bytes.length);
    this.bytes.set(bytes, at);
  }

  /** Appends `[start, end)` of bytes. A few are copied sooner than a view of them is made. */
  putRange(bytes: Uint8Array, start: number, end: number): void {
    if (end - start > SHORT_BYTES) {
      this.put(bytes.subarray(start, end));
      return;
    }
    const shift = this.skip(end - start) - start;
    for (let at = start; at < end; at++) this.bytes[at + shift] = bytes[at] as number;
  }

  /** Overwrites bytes that were written or reserved before. */
  patch(at: number, bytes: Uint8Array): void {
    this.bytes.set(bytes, at);
  }

  /** As `patch`, with a number of `size` bytes, 4 at most. */
  patchUint(at: number, size: number, value: number): void {
    for (let i = 0; i < size; i++) this.bytes[at + i] = value >>> (8 * i);
  }

  /** Runs `write` on a view of `size` new bytes at the offset that it gets. */
  with(size: number, write: (view: DataView, at: number) => void): void {
    const at = this.skip(size);
    write(this.view, at);
  }

  /** Returns what was written; the writer must not be used afterwards. */
  finish(): Uint8Array {
    return this.bytes.subarray(0, this._length);
  }
}
