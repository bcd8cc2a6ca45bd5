/** The value of a counter: a whole number in decimal text. PERSISTED. Clients and stores both add to it. */
import { latin1, utf8 } from "../../base/index.js";

const DECIMAL = /^-?\d{1,16}$/;
/** A sign and 16 digits. */
export const COUNTER_BYTES_MAX = 17;

export function encodeCounter(value: number): Uint8Array {
  return utf8(String(value));
}

/** Returns undefined unless the bytes are a safe integer. */
export function decodeCounter(bytes: Uint8Array): number | undefined {
  if (bytes.length > COUNTER_BYTES_MAX) return undefined;
  const text = latin1(bytes);
  const value = Number(text);
  return DECIMAL.test(text) && Number.isSafeInteger(value) ? value : undefined;
}
