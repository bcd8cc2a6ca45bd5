/**
 * Tells raw pairs from what transactions store. In API V1 both lie in the same column families, and
 * raw requests see both. The form of a key proves nothing, because a raw key may be any bytes: a
 * pair counts as a part of a transaction only if its value, or another record, says so too.
 */
import { equalBytes, rethrowAssertion } from "../../base/index.js";
import { memcomparableScan } from "../../base/kernel/index.js";
import { keyAppendTs, keyTruncateTs, keyTs, TS_SUFFIX_BYTES } from "./key.js";
import { encodeLock, LOCK_TYPE, parseLock } from "./lock.js";
import { isEncodingOf, parseWrite, WRITE_TYPE } from "./write.js";

/** Returns whether `key` is a memcomparable key followed by `suffixBytes` bytes. */
function isEncoded(key: Uint8Array, suffixBytes: number): boolean {
  const length = key.length - suffixBytes;
  // Groups of eight bytes, each with a marker after it.
  if (length <= 0 || length % 9 !== 0) return false;
  return memcomparableScan(key, 0, length, 0) === length;
}

/** Returns whether `key` has the form of a key with a timestamp. */
export function looksVersioned(key: Uint8Array): boolean {
  return isEncoded(key, TS_SUFFIX_BYTES);
}

/** A lock, or the record of a commit or rollback. */
export interface TxnRecord {
  /** The key of its value in the default column family; undefined if it has none there. */
  readonly valueKey: Uint8Array | undefined;
}

function lockOf(key: Uint8Array, value: Uint8Array): TxnRecord | undefined {
  if (!isEncoded(key, 0)) return undefined;
  const lock = parseLock(value);
  if (!equalBytes(encodeLock(lock), value)) return undefined;
  const isLong = lock.type === LOCK_TYPE.put && lock.shortValue === undefined;
  return { valueKey: isLong ? keyAppendTs(key, lock.startTs) : undefined };
}

function writeOf(key: Uint8Array, value: Uint8Array): TxnRecord | undefined {
  if (!looksVersioned(key)) return undefined;
  const write = parseWrite(value);
  if (write.startTs > keyTs(key) || !isEncodingOf(write, value)) return undefined;
  const isLong = write.type === WRITE_TYPE.put && write.shortValue === undefined;
  return { valueKey: isLong ? keyAppendTs(keyTruncateTs(key), write.startTs) : undefined };
}

/**
 * Returns the record that a pair of the lock or write column family is; undefined for a raw pair.
 * The parsers skip what they do not know, so a record must also encode to the same bytes again.
 */
export function txnRecordOf(cf: string, key: Uint8Array, value: Uint8Array): TxnRecord | undefined {
  try {
    return cf === "lock" ? lockOf(key, value) : writeOf(key, value);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}
