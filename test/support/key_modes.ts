/** The three key modes, for tests that run in each of them. */
import { concatBytes, utf8 } from "../../src/base/index.js";
import { keyFromRaw, keyspacePrefix } from "../../src/format/codec/index.js";

/** The configuration of each mode. */
export const KEY_MODES = {
  V1: {},
  V1TTL: { "storage.enable-ttl": true },
  V2: { "storage.api-version": 2, "storage.enable-ttl": true },
} as const;

export type KeyModeName = keyof typeof KEY_MODES;

export const KEY_MODE_NAMES = Object.keys(KEY_MODES) as KeyModeName[];

/**
 * Returns the region boundary at a client's key. In V1 it is encoded for raw keys too, so that
 * transactional clients of the same cluster can decode every boundary.
 */
export function boundaryAt(mode: KeyModeName, kind: "raw" | "txn", key: string): Uint8Array {
  return keyFromRaw(mode === "V2" ? concatBytes(keyspacePrefix(kind, 0), utf8(key)) : utf8(key));
}
