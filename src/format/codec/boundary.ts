/**
 * Where the keys of users lie among the boundaries of Regions. Raw keys of API V1 are boundaries as they
 * are. All others are encoded, and a client of such keys refuses a Region with any other boundary. Ours also
 * takes one that suits both kinds.
 */
import { memcomparableScan } from "../../base/kernel/index.js";
import { API_VERSION, keyModeOf } from "./api_version.js";
import { keyToRaw } from "./key.js";

export type KeyKind = "raw" | "txn";

export const DEFAULT_KEYSPACE_ID = 0;

export function isEncodedKey(bytes: Uint8Array): boolean {
  return memcomparableScan(bytes, 0, bytes.length, 0) === bytes.length;
}

/** The encoding leaves so many bytes of a key as they are, and fills a shorter one with zeros. */
const PLAIN_BYTES = 8;

/** Returns whether a boundary that is not encoded divides raw and encoded keys alike, both at that key. */
export function suitsBothKinds(boundary: Uint8Array): boolean {
  return boundary.length <= PLAIN_BYTES && boundary.at(-1) !== 0;
}

/** Returns a boundary as requests carry keys: without its encoding, if it has one. */
export function wireKeyOf(boundary: Uint8Array): Uint8Array {
  return isEncodedKey(boundary) ? keyToRaw(boundary) : boundary;
}

/** Returns the kind of keys for which the Regions of API V1 were split; undefined if nothing tells. */
export function kindOfBoundaries(regions: readonly { readonly startKey: Uint8Array }[]): KeyKind | undefined {
  const boundaries = regions.map(({ startKey }) => startKey).filter((key) => !suitsBothKinds(key));
  if (boundaries.length === 0) return undefined;
  return boundaries.every(isEncodedKey) ? "txn" : "raw";
}

/** Returns as which kind to split a cluster of API V1 that holds nothing. Raw clients work with any boundary. */
export function kindInDoubt(keys: readonly Uint8Array[]): KeyKind {
  return keys.every(suitsBothKinds) ? "raw" : "txn";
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
