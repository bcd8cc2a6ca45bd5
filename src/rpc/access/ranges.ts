/** Which keys a rule covers, as requests carry them. PURE. */

import type { AccessRule } from "../../base/config/index.js";
import { compareBytes, EMPTY_BYTES, type KeyRange, prefixNext } from "../../base/index.js";
import {
  API_VERSION,
  arrayPrefixRange,
  DEFAULT_KEYSPACE_ID,
  inKeyspace,
  isAmongTexts,
  keyModeOf,
  keysOfLocks,
  keyspacePrefix,
  parseArrayKey,
  prefixedRange,
} from "../../format/codec/index.js";

export const EVERYTHING: KeyRange = { start: EMPTY_BYTES, end: EMPTY_BYTES };

/** Returns whether the first range contains the second. */
export function holds({ start, end }: KeyRange, { start: from, end: to }: KeyRange): boolean {
  if (compareBytes(from, start) < 0) return false;
  return end.length === 0 || (to.length > 0 && compareBytes(to, end) <= 0);
}

function within(keyspaceId: number, { end, start }: KeyRange): KeyRange[] {
  const kinds = ["raw", "txn"] as const;
  return kinds.map((kind) => prefixedRange(keyspacePrefix(kind, keyspaceId), start, end));
}

/**
 * A prefix that spells an array covers the arrays that begin with its parts, beside the texts.
 * A rule also covers the locks whose names it covers.
 */
export function rangesOf({ keyspaceId, prefix, spelling = "" }: AccessRule, isV2: boolean): KeyRange[] {
  const parts = parseArrayKey(spelling);
  // Its range would grant strings that the rule does not name.
  if (parts !== undefined && isAmongTexts(parts)) return [];
  const ranges = [{ start: prefix, end: prefixNext(prefix) }];
  if (parts !== undefined) ranges.push(arrayPrefixRange(parts));
  const withLocks = [...ranges, ...ranges.map(keysOfLocks)];
  if (!isV2) return keyspaceId === undefined ? withLocks : [];
  // Bytes can name their keyspace themselves; an array cannot.
  const id = keyspaceId ?? (parts && DEFAULT_KEYSPACE_ID);
  if (id !== undefined) return withLocks.flatMap((range) => within(id, range));
  const own = inKeyspace(prefix)?.key;
  if (own === undefined) return ranges;
  const { end, start } = keysOfLocks({ start: own, end: prefixNext(own) });
  return [...ranges, prefixedRange(prefix.subarray(0, prefix.length - own.length), start, end)];
}

/** Returns what to do about a rule that covers no key of a store; undefined if it covers some. */
export function remedyForIdle(rule: AccessRule, isV2: boolean): string | undefined {
  const canHaveKeys = ({ start }: KeyRange): boolean =>
    !isV2 || start.length === 0 || keyModeOf(API_VERSION.V2, start) !== "unknown";
  if (rangesOf(rule, isV2).some(canHaveKeys)) return undefined;
  if (isAmongTexts(parseArrayKey(rule.spelling ?? "") ?? []))
    return "string keys lie among the arrays with this prefix; to cover both, write the prefix in hex";
  return isV2
    ? `add keyspace-id, which is ${DEFAULT_KEYSPACE_ID} for the keyspace DEFAULT`
    : "omit keyspace-id: only API V2 has keyspaces";
}
