/** Doubles whose bytes sort as the numbers do. Hot path. */
import { corrupted } from "../errors.js";

const scratch = new DataView(new ArrayBuffer(8));

export function readReal(bytes: Uint8Array, at: number): number {
  if (at + 8 > bytes.length) throw corrupted("a double is cut");
  const flip = (bytes[at] as number) & 0x80 ? 0 : 0xff;
  scratch.setUint8(0, (bytes[at] as number) ^ (flip === 0 ? 0x80 : 0xff));
  for (let i = 1; i < 8; i++) scratch.setUint8(i, (bytes[at + i] as number) ^ flip);
  return scratch.getFloat64(0);
}

export function encodeReal(value: number): Uint8Array {
  // -0 and 0 are one value, and so one key.
  scratch.setFloat64(0, value + 0);
  const flip = scratch.getUint8(0) & 0x80 ? 0xff : 0;
  const out = new Uint8Array(8);
  for (let i = 0; i < 8; i++) out[i] = scratch.getUint8(i) ^ flip;
  out[0] = (out[0] as number) ^ (flip === 0 ? 0x80 : 0);
  return out;
}
