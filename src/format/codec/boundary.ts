/**
 * Where the keys of users lie among the boundaries of Regions. Raw keys of API V1 are boundaries as they
 * are. All others are encoded, and a client of such keys refuses a Region with any other boundary. Ours
 * takes all that a store makes (boundaryFor, txnKeyFrom).
 */
import { compareBytes } from "../../base/index.js";
import { memcomparableScan } from "../../base/kernel/index.js";
import { API_VERSION, keyModeOf } from "./api_version.js";
import { keyToRaw, userKeyFrom } from "./key.js";

export type KeyKind = "raw" | "txn";

export const DEFAULT_KEYSPACE_ID = 0;

export function isEncodedKey(bytes: Uint8Array): boolean {
  return memcomparableScan(bytes, 0, bytes.length, 0) === bytes.length;
}

/**
 * Returns the boundary that a split at `key` makes. Whatever follows an encoded key is dropped, also from a raw key:
 * it could divide the versions of a transactional key, which may be written at any later time.
 * Source: tikv raftstore/coprocessor/split_observer.rs.
 */
export function boundaryFor(key: Uint8Array): Uint8Array {
  const end = memcomparableScan(key, 0, key.length, 0);
  return end < 0 ? key : key.subarray(0, end);
}

/** Returns the new boundaries, ascending, for keys inside a Region. Several keys can give the same one, or none. */
export function boundariesIn(region: { readonly startKey: Uint8Array }, keys: readonly Uint8Array[]): Uint8Array[] {
  const above = keys.map(boundaryFor).filter((key) => compareBytes(key, region.startKey) > 0);
  return above.sort(compareBytes).filter((key, i) => compareBytes(above[i - 1] ?? region.startKey, key) < 0);
}

/** The encoding leaves so many bytes of a key as they are, and fills a shorter one with zeros. */
const PLAIN_BYTES = 8;

/** Returns whether a boundary that is not encoded divides raw and encoded keys alike, both at that key. */
function suitsBothKinds(boundary: Uint8Array): boolean {
  return boundary.length <= PLAIN_BYTES && boundary.at(-1) !== 0;
}

/**
 * Returns the first transactional key of API V1 at or above a boundary, which may be a raw key. Undefined if the
 * boundary may lie among the versions of a key, as one of version 0.7.0 or earlier can.
 */
export function txnKeyFrom(boundary: Uint8Array): Uint8Array | undefined {
  if (boundary.length === 0) return boundary;
  const isEncoded = isEncodedKey(boundary);
  if (!isEncoded && memcomparableScan(boundary, 0, boundary.length, 0) >= 0) return undefined;
  const key = isEncoded ? keyToRaw(boundary) : userKeyFrom(boundary);
  // No key is empty, and an empty end would mean that the Region has none.
  return key.length > 0 ? key : Uint8Array.of(0);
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
