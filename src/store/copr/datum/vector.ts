/** Vectors of 4-byte floats: a count and the floats, little endian. */
import { corrupted } from "../errors.js";

/** Returns the floats of a vector. */
export function floatsOf(bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const count = bytes.length < 4 ? -1 : view.getUint32(0, true);
  if (bytes.length !== 4 + 4 * count) throw corrupted("a vector does not have its declared length");
  return Float32Array.from({ length: count }, (_, i) => view.getFloat32(4 + 4 * i, true));
}

/** Compares element by element, then by length. */
export function compareVectors(a: Uint8Array, b: Uint8Array): number {
  const [left, right] = [floatsOf(a), floatsOf(b)];
  for (let i = 0; i < Math.min(left.length, right.length); i++) {
    const [x, y] = [left[i] as number, right[i] as number];
    if (x !== y) return x < y ? -1 : 1;
  }
  return Math.sign(left.length - right.length);
}
