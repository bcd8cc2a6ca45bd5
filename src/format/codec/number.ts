/**
 * Numbers in keys and values, of a fixed length. Their bytes sort as the numbers do.
 * 64-bit integers are BigInt. Source: tikv codec/src/number.rs.
 */
import { assert, U64_BYTES, U64_MAX } from "../../base/index.js";
import { codecError } from "./error.js";

/** Returns the big-endian bytes, which sort as the numbers do. */
export function encodeU64(value: bigint): Uint8Array {
  assert(value >= 0n && value <= U64_MAX, "an unsigned number has 64 bits");
  const out = new Uint8Array(U64_BYTES);
  new DataView(out.buffer).setBigUint64(0, value);
  return out;
}

/** Reads what `encodeU64` wrote. Throws KV:Codec:Io when the bytes are cut. */
export function decodeU64(bytes: Uint8Array, offset = 0): bigint {
  if (bytes.length - offset < U64_BYTES) {
    throw codecError("KV:Codec:Io", `${U64_BYTES} bytes wanted at offset ${offset}`);
  }
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getBigUint64(offset);
}
