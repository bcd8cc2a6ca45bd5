/**
 * Rutile's column families: a one-byte key prefix inside one RocksDB column family.
 * PERSISTED: do not renumber.
 */
import { EMPTY_BYTES, type KeyRange } from "../base/index.js";

export const CF_NAMES = ["default", "lock", "write", "raft"] as const;
export type CfName = (typeof CF_NAMES)[number];

export const CF_PREFIX: Readonly<Record<CfName, number>> = {
  default: 0x64, // "d"
  lock: 0x6c, // "l"
  raft: 0x72, // "r"
  write: 0x77, // "w"
};

/** Returns the CF whose keys begin with the byte `prefix`; undefined if there is none. */
export function cfOfPrefix(prefix: number | undefined): CfName | undefined {
  return CF_NAMES.find((name) => CF_PREFIX[name] === prefix);
}

/** Returns the prefix byte of `cf` followed by `key`. */
export function cfKey(cf: CfName, key: Uint8Array): Uint8Array {
  const out = new Uint8Array(key.length + 1);
  out[0] = CF_PREFIX[cf];
  out.set(key, 1);
  return out;
}

/** Returns the exclusive upper bound of a CF for `end`, where an empty `end` means +inf. */
export function cfUpperBound(cf: CfName, end: Uint8Array): Uint8Array {
  return end.length === 0 ? Uint8Array.of(CF_PREFIX[cf] + 1) : cfKey(cf, end);
}

/** Returns the range of all keys of a CF, with their prefix byte. */
export function wholeCf(cf: CfName): KeyRange {
  return { start: cfKey(cf, EMPTY_BYTES), end: cfUpperBound(cf, EMPTY_BYTES) };
}
