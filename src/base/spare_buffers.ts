/**
 * Large buffers for reuse. V8 counts the bytes of each new one towards its next collection, and the
 * system must map and clear its pages, which together cost several times as much as filling it.
 */
import { assert } from "./assert.js";

export class SpareBuffers {
  /** Buffers of 2^index bytes. */
  private bySize: Uint8Array[][] = [];
  private keptBytes = 0;

  /** Beyond `keptBytesMax` it starts anew, so that sizes which nobody takes any more do not stay. */
  constructor(private readonly keptBytesMax: number) {}

  /** Returns a buffer of at least `length` bytes, with zeros or with what its last user wrote. */
  take(length: number): Uint8Array {
    const index = sizeIndex(length);
    if (2 ** index > this.keptBytesMax) return new Uint8Array(length);
    const spare = this.bySize[index]?.pop();
    if (spare === undefined) return new Uint8Array(2 ** index);
    this.keptBytes -= spare.length;
    return spare;
  }

  /** Takes back a result of `take`, or a view of it. Nobody may use either afterwards. */
  giveBack(used: Uint8Array): void {
    const { buffer } = used;
    const index = sizeIndex(buffer.byteLength);
    if (2 ** index > this.keptBytesMax) return;
    assert(buffer.byteLength === 2 ** index, "a buffer that is given back was taken");
    if (this.keptBytes + buffer.byteLength > this.keptBytesMax) {
      this.bySize = [];
      this.keptBytes = 0;
    }
    this.keptBytes += buffer.byteLength;
    this.bySize[index] ??= [];
    this.bySize[index].push(used.length === buffer.byteLength ? used : new Uint8Array(buffer));
  }
}

function sizeIndex(length: number): number {
  return 32 - Math.clz32(Math.max(1, length) - 1);
}
