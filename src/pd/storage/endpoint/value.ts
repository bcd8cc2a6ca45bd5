/** Reads stored values, with a typed error for damaged ones; u64 numbers as PD stores them. */
import { errorMessage, getU64Be, putU64Be, TikvError, U64_BYTES } from "../../../base/index.js";
import type { Kv } from "../kv.js";

/** Returns what `decode` makes of the value at `key`. Err KV:Engine:Codec thrown when it throws. */
export function decodeValue<T>(key: string, bytes: Uint8Array, decode: (bytes: Uint8Array) => T): T {
  try {
    return decode(bytes);
  } catch (cause) {
    const text = `PD's data is damaged: ${key}: ${errorMessage(cause)}`;
    throw new TikvError("KV:Engine:Codec", text, { cause });
  }
}

export function u64Bytes(value: bigint): Uint8Array {
  const bytes = new Uint8Array(U64_BYTES);
  putU64Be(bytes, 0, value);
  return bytes;
}

/** Returns the number at `key`, undefined if absent. Err KV:Engine:Codec thrown for another length. */
export function loadU64(kv: Kv, key: string): bigint | undefined {
  const bytes = kv.load(key);
  if (bytes === undefined) return undefined;
  if (bytes.length !== U64_BYTES) {
    const text = `PD's data is damaged: ${key} has ${bytes.length} bytes, expected ${U64_BYTES}`;
    throw new TikvError("KV:Engine:Codec", text);
  }
  return getU64Be(bytes, 0);
}
