/**
 * Where the keys of users lie among the boundaries of Regions. Raw keys of API V1 are boundaries as they
 * are. All others are encoded, and a client of such keys refuses a Region with any other boundary.
 */
import { memcomparableScan } from "../kernel/index.js";
import { API_VERSION, keyModeOf } from "./api_version.js";
import { keyToRaw } from "./key.js";

export type KeyKind = "raw" | "txn";

export const DEFAULT_KEYSPACE_ID = 0;

export function isEncodedKey(bytes: Uint8Array): boolean {
  return memcomparableScan(bytes, 0, bytes.length, 0) === bytes.length;
}

/** Returns a boundary as requests carry keys: without its encoding, if it has one. */
export function wireKeyOf(boundary: Uint8Array): Uint8Array {
  return isEncodedKey(boundary) ? keyToRaw(boundary) : boundary;
}

/** Returns the kind of keys for which the Regions of API V1 were split; undefined if they were not. */
export function kindOfBoundaries(
  regions: readonly { readonly startKey: Uint8Array }[],
): KeyKind | undefined {
  const boundaries = regions.map(({ startKey }) => startKey).filter(({ length }) => length > 0);
  if (boundaries.length === 0) return undefined;
  return boundaries.every(isEncodedKey) ? "txn" : "raw";
}

export interface KeyspaceKey {
  readonly kind: KeyKind;
  readonly keyspaceId: number;
  readonly key: Uint8Array;
}

/**
 * Takes apart a key that looks like one of a keyspace, for tools that do not know the key mode. Only ids
 * below 65,536 count: their zero byte tells the prefix from a text that begins with "r" or "x".
 */
export function inKeyspace(wireKey: Uint8Array): KeyspaceKey | undefined {
  const kind = keyModeOf(API_VERSION.V2, wireKey);
  const [, high, middle = 0, low] = wireKey;
  if ((kind !== "raw" && kind !== "txn") || high !== 0 || low === undefined) return undefined;
  return { kind, keyspaceId: (middle << 8) | low, key: wireKey.subarray(4) };
}
