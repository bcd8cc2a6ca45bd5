/**
 * Numbers in keys and values, of a fixed length. Their bytes sort as the numbers do.
 * 64-bit integers are BigInt. Source: tikv codec/src/number.rs.
 */
import { assert, U64_BYTES, U64_MAX } from "../base/index.js";
import { codecError } from "./error.js";

const SIGN_BIT = 1n << 63n;

function fixed(write: (view: DataView) => void): Uint8Array {
  const out = new Uint8Array(U64_BYTES);
  write(new DataView(out.buffer));
  return out;
}

function fixedU64(bytes: Uint8Array, offset: number): bigint {
  if (bytes.length - offset < U64_BYTES) {
    throw codecError("KV:Codec:Io", `${U64_BYTES} bytes wanted at offset ${offset}`);
  }
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getBigUint64(offset);
}

function checkU64(value: bigint): void {
  assert(value >= 0n && value <= U64_MAX, "an unsigned number has 64 bits");
}

/** Returns the big-endian bytes, which sort as the numbers do. */
export function encodeU64(value: bigint): Uint8Array {
  checkU64(value);
  return fixed((view) => view.setBigUint64(0, value));
}

/** Reads what `encodeU64` wrote. Throws KV:Codec:Io when the bytes are cut, as all below. */
export function decodeU64(bytes: Uint8Array, offset = 0): bigint {
  return fixedU64(bytes, offset);
}

/** Returns the comparable bytes of a signed number: the sign bit flipped. */
export function encodeI64(value: bigint): Uint8Array {
  assert(value >= -SIGN_BIT && value < SIGN_BIT, "a signed number has 64 bits");
  return fixed((view) => view.setBigUint64(0, BigInt.asUintN(64, value) ^ SIGN_BIT));
}

/** Reads what `encodeI64` wrote. */
export function decodeI64(bytes: Uint8Array, offset = 0): bigint {
  return BigInt.asIntN(64, fixedU64(bytes, offset) ^ SIGN_BIT);
}
