export {
  API_VERSION,
  type ApiVersion,
  checkRawKeys,
  checkRawRanges,
  decodeRawKey,
  encodeRawKey,
  KEYSPACE_ID_MAX,
  KEYSPACE_ID_NULL,
  KEYSPACE_PREFIX_BYTES,
  type KeyMode,
  keyModeOf,
  keyspaceBytesOf,
  keyspacePrefix,
  prefixedRange,
  type RawCheck,
  rangeModeOf,
  ttlEnabled,
} from "./api_version.js";
export * from "./array_keys/array_key.js";
export * from "./array_keys/array_key_text.js";
export * from "./array_keys/index_entry.js";
export { TUPLE_CODE } from "./array_keys/tuple.js";
export * from "./boundary.js";
export * from "./cbor.js";
export * from "./counter.js";
export { EXPIRING_PUT, expiresTsAfter, hasExpired } from "./expiry.js";
export * from "./internal_keys.js";
export * from "./key.js";
export * from "./key_text.js";
export * from "./keys.js";
export {
  encodeLock,
  LAST_CHANGE_UNKNOWN,
  type LastChange,
  LOCK_TYPE,
  type Lock,
  type LockType,
  newLock,
  newSharedLock,
  parseLock,
  SHORT_VALUE_MAX_BYTES,
} from "./lock.js";
export * from "./lock_keys.js";
export * from "./memcomparable.js";
export * from "./number.js";
export {
  decodeRawValue,
  encodeRawValue,
  expireTsOf,
  isExpired,
  rawValueSuffix,
} from "./raw_value.js";
export * from "./tidb_key.js";
export * from "./timestamp.js";
export { looksVersioned, txnRecordOf } from "./txn_record.js";
export {
  encodeWrite,
  isProtectedRollback,
  newRollback,
  newWrite,
  parseWrite,
  WRITE_TYPE,
  type Write,
  type WriteType,
} from "./write.js";
