/** Frames of numbers and byte strings, in which reads cross between threads. Hot path. */

/**
 * Writes u32s and byte strings into a growable buffer; a frame is a view, valid until the next use.
 */
export class FrameWriter {
  private buffer = new Uint8Array(64 * 1024);
  private view = new DataView(this.buffer.buffer);
  private asBuffer = Buffer.from(this.buffer.buffer);
  private end = 0;

  get length(): number {
    return this.end;
  }

  /** The whole buffer, of whole words. Each write may replace it. */
  get memory(): Uint8Array {
    return this.buffer;
  }

  start(): this {
    this.end = 0;
    return this;
  }

  u32(value: number): this {
    this.reserve(4);
    this.view.setUint32(this.end, value, true);
    this.end += 4;
    return this;
  }

  u64(value: bigint): this {
    this.reserve(8);
    this.view.setBigUint64(this.end, value, true);
    this.end += 8;
    return this;
  }

  /** Appends u32 length and the bytes. */
  sized(bytes: Uint8Array | string): this {
    return this.u32(bytes.length).raw(bytes);
  }

  /** As `raw`, for bytes that the caller writes into `memory`. Returns their offset. */
  room(length: number): number {
    this.reserve(length);
    this.end += length;
    return this.end - length;
  }

  /** Appends u32 length + 1, the byte `prefix` and the bytes. */
  prefixed(prefix: number, bytes: Uint8Array): this {
    this.reserve(5 + bytes.length);
    this.view.setUint32(this.end, bytes.length + 1, true);
    this.buffer[this.end + 4] = prefix;
    this.buffer.set(bytes, this.end + 5);
    this.end += 5 + bytes.length;
    return this;
  }

  /** A string has one character for each byte. */
  raw(bytes: Uint8Array | string): this {
    if (typeof bytes === "string") return this.text(bytes);
    this.reserve(bytes.length);
    this.buffer.set(bytes, this.end);
    this.end += bytes.length;
    return this;
  }

  /** Overwrites a u32 written before. */
  patch(offset: number, value: number): this {
    this.view.setUint32(offset, value, true);
    return this;
  }

  frame(): Uint8Array {
    return this.buffer.subarray(0, this.end);
  }

  /** Frees a very large buffer. Call it when the frame is no longer needed. */
  trim(): void {
    if (this.buffer.length > FRAME_KEPT_BYTES) this.start().resize(64 * 1024);
  }

  private text(text: string): this {
    const { length } = text;
    this.reserve(length);
    const { buffer, end } = this;
    if (length > LOOP_BYTES_MAX) this.asBuffer.write(text, end, length, "latin1");
    else for (let i = 0; i < length; i++) buffer[end + i] = text.charCodeAt(i);
    this.end += length;
    return this;
  }

  private reserve(bytes: number): void {
    const needed = this.end + bytes;
    if (needed > this.buffer.length) this.resize(Math.max(needed, this.buffer.length * 2));
  }

  private resize(bytes: number): void {
    const buffer = new Uint8Array(4 * Math.ceil(bytes / 4));
    buffer.set(this.frame());
    this.buffer = buffer;
    this.view = new DataView(buffer.buffer);
    this.asBuffer = Buffer.from(buffer.buffer);
  }
}

/** A loop copies so many characters in less time than a native call takes. */
const LOOP_BYTES_MAX = 48;
/** Larger frame buffers are not kept. A guess: a few times a usual batch. */
const FRAME_KEPT_BYTES = 8 * 1024 * 1024;

/** Reads u32s and byte strings in the order in which they were written. */
export class FrameReader {
  private readonly bytes: Uint8Array;
  private readonly view: DataView;
  private at = 0;

  /** `bytes` still belongs to the caller; `slice` copies from it, `viewOf` does not. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  u32(): number {
    const value = this.view.getUint32(this.at, true);
    this.at += 4;
    return value;
  }

  u64(): bigint {
    return this.view.getBigUint64(this.skip(8), true);
  }

  /** Returns a copy of the next `length` bytes; a copy of shared memory is not shared. */
  slice(length: number): Uint8Array {
    const start = this.at;
    this.at += length;
    return this.bytes.slice(start, this.at);
  }

  /** Returns a view of the next `length` bytes. */
  viewOf(length: number): Uint8Array {
    const start = this.at;
    this.at += length;
    return this.bytes.subarray(start, this.at);
  }

  /** Skips `length` bytes and returns their offset. */
  skip(length: number): number {
    this.at += length;
    return this.at - length;
  }
}
