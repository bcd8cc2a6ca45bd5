/** Where a key that a test names lies among the regions. */
import { concatBytes } from "../base/index.js";
import type { ApiVersionName, KeyLike } from "../client/index.js";
import {
  boundaryFor,
  DEFAULT_KEYSPACE_ID,
  isEncodedKey,
  type KeyKind,
  keyFromRaw,
  keyspacePrefix,
  keyToRaw,
  kindInDoubt,
} from "../format/codec/index.js";
import { keyBytes } from "./arguments.js";
import { ClusterError } from "./options.js";
import type { KeyOptions } from "./types.js";

export interface SplitKey {
  /** The key as PD shows it, in the bounds of regions. */
  readonly boundary: Uint8Array;
  /** The key as a raw SplitRegion request carries it. */
  readonly sent: Uint8Array;
}

/**
 * Without `kind`, a key that is encoded is a boundary already. Any other is in API V1 of the kind that
 * `usualKind` finds. In V2 it is a transactional key of the default keyspace.
 */
export async function splitKeyOf(
  given: KeyLike,
  { kind }: KeyOptions,
  version: ApiVersionName,
  usualKind: () => Promise<KeyKind | undefined>,
): Promise<SplitKey> {
  const key = keyBytes(given);
  const isArray = Array.isArray(given);
  const isBoundary = !kind && !isArray && isEncodedKey(key);
  if (version === "V2") {
    if (isBoundary) return { boundary: key, sent: keyToRaw(key) };
    const prefix = keyspacePrefix(kind ?? "txn", DEFAULT_KEYSPACE_ID);
    const sent = concatBytes(prefix, key);
    return { boundary: keyFromRaw(sent), sent };
  }
  if (version === "V1TTL" && kind === "txn") {
    throw new ClusterError("stores of API V1 with TTLs have no transactional keys; omit kind");
  }
  const stays =
    isBoundary ||
    key.length === 0 ||
    version === "V1TTL" ||
    (kind ?? (await usualKind()) ?? kindInDoubt([key])) === "raw";
  const boundary = stays ? boundaryFor(key) : keyFromRaw(key);
  return { boundary, sent: boundary };
}
