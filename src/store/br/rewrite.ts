/**
 * Turns the keys of a backup into those of this cluster: a restored table has a new id, and an incremental
 * restore a new timestamp. Source: tikv components/sst_importer/src/sst_importer.rs, keys/src/rewrite.rs.
 */
import {
  concatBytes,
  equalBytes,
  type KeyRange,
  nextKey,
  prefixNext,
  startsWith,
  TikvError,
  toHex,
} from "../../base/index.js";
import { keyAppendTs, keyFromRaw, keySplitTs, keyToRaw, keyTruncateTs, keyTs } from "../../format/codec/index.js";
import type { Download, RewriteRule } from "./types.js";

const SHOWN_KEY_BYTES = 64;

/** Returns a key for a message. */
export function shownKey(key: Uint8Array): string {
  return toHex(key.subarray(0, SHOWN_KEY_BYTES)).toUpperCase();
}

function withPrefix(what: string, key: Uint8Array, from: Uint8Array, to: Uint8Array): Uint8Array {
  if (startsWith(key, from)) return concatBytes(to, key.subarray(from.length));
  const text = `${what} has wrong prefix: key ${shownKey(key)} does not start with key ${shownKey(from)}`;
  throw new TikvError("KV:SstImporter:WrongKeyPrefix", text);
}

/** Returns the keys of the file that become those of the download's range, as `[start, end)`. */
export function rangeInFile({ isEndExclusive, range, rule }: Download): KeyRange {
  const { isOnUserKeys, newPrefix, oldPrefix } = rule;
  const old = (what: string, bound: Uint8Array): Uint8Array =>
    bound.length === 0 ? bound : withPrefix(what, bound, newPrefix, oldPrefix);
  const stored = (bound: Uint8Array): Uint8Array => (isOnUserKeys && bound.length > 0 ? keyFromRaw(bound) : bound);
  const start = stored(old("SST start range", range.start));
  if (range.end.length === 0) return { start, end: range.end };
  if (equalBytes(range.end, prefixNext(newPrefix))) return { start, end: stored(prefixNext(oldPrefix)) };
  const end = stored(old("SST end range", range.end));
  // An empty end would be open, but this one lies below all keys.
  return { start, end: isEndExclusive && end.length > 0 ? end : nextKey(end) };
}

/** Returns the new key, or undefined if the rule drops it. Throws for a key that the rule does not fit. */
export function rewriteKey(key: Uint8Array, rule: RewriteRule): Uint8Array | undefined {
  const { ignoreAfterTs, ignoreBeforeTs, newTs } = rule;
  const moved = movedKey(key, rule);
  if (ignoreAfterTs !== 0n && keyTs(key) > ignoreAfterTs) return undefined;
  if (ignoreBeforeTs !== 0n && keyTs(key) < ignoreBeforeTs) return undefined;
  return newTs === 0n ? moved : keyAppendTs(keyTruncateTs(moved), newTs);
}

/** Returns a new array. */
function movedKey(key: Uint8Array, { isOnUserKeys, newPrefix, oldPrefix }: RewriteRule): Uint8Array {
  const what = "Key in SST";
  const hasPrefix = oldPrefix.length + newPrefix.length > 0;
  if (!isOnUserKeys || !hasPrefix) return withPrefix(what, key, oldPrefix, newPrefix);
  const { key: encoded, ts } = keySplitTs(key);
  return keyAppendTs(keyFromRaw(withPrefix(what, keyToRaw(encoded), oldPrefix, newPrefix)), ts);
}
