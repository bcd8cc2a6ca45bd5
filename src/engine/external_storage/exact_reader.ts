/** Takes a stream of chunks apart into the pieces of a format. */
import { concatBytes } from "../../base/index.js";

/** Hands out exactly as many bytes as are asked for. */
export class ExactReader {
  private parts: Uint8Array[] = [];
  private length = 0;
  offset = 0;

  constructor(private readonly chunks: AsyncIterator<Uint8Array>) {}

  /** Returns `count` bytes, fewer only at the end of the file. */
  async take(count: number): Promise<Buffer> {
    while (this.length < count) {
      const next = await this.chunks.next();
      if (next.done === true) break;
      this.parts.push(next.value);
      this.length += next.value.length;
    }
    const all = this.parts.length === 1 ? (this.parts[0] as Uint8Array) : concatBytes(...this.parts);
    const taken = all.subarray(0, count);
    this.parts = [all.subarray(taken.length)];
    this.length -= taken.length;
    this.offset += taken.length;
    return Buffer.from(taken.buffer, taken.byteOffset, taken.length);
  }
}
