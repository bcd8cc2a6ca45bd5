/** Recognizes the record of a value that expires among pairs that may be anything. */
import { TikvError } from "../../base/index.js";
import { EXPIRING_PUT } from "./expiry.js";
import { keyToRaw, keyToRawVersioned } from "./key.js";
import { parseLock } from "./lock.js";
import { parseWrite } from "./write.js";

/** Whether a transaction would take this pair of a column family for the lock or write of such a value. */
export function isExpiringRecord(cf: string, key: Uint8Array, value: Uint8Array): boolean {
  if (value[0] !== EXPIRING_PUT || (cf !== "lock" && cf !== "write")) return false;
  const [decodeKey, parse] = cf === "lock" ? [keyToRaw, parseLock] : [keyToRawVersioned, parseWrite];
  try {
    decodeKey(key);
    parse(value);
    return true;
  } catch (error) {
    if (error instanceof TikvError) return false;
    throw error;
  }
}
