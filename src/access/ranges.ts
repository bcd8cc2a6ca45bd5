/** Which keys a rule covers, as requests carry them. PURE. */
import { type KeyRange, prefixNext } from "../base/index.js";
import {
  API_VERSION,
  arrayPrefixRange,
  DEFAULT_KEYSPACE_ID,
  keyModeOf,
  keyspacePrefix,
  parseArrayKey,
  prefixedRange,
} from "../codec/index.js";
import type { AccessRule } from "../config/index.js";

function within(keyspaceId: number, { end, start }: KeyRange): KeyRange[] {
  const kinds = ["raw", "txn"] as const;
  return kinds.map((kind) => prefixedRange(keyspacePrefix(kind, keyspaceId), start, end));
}

/** A prefix that spells an array covers the arrays that begin with its parts, beside the texts. */
export function rangesOf(
  { keyspaceId, prefix, spelling = "" }: AccessRule,
  isV2: boolean,
): KeyRange[] {
  const parts = parseArrayKey(spelling);
  const ranges = [{ start: prefix, end: prefixNext(prefix) }];
  if (parts !== undefined) ranges.push(arrayPrefixRange(parts));
  if (!isV2) return keyspaceId === undefined ? ranges : [];
  // Bytes can name their keyspace themselves; an array cannot.
  const id = keyspaceId ?? (parts && DEFAULT_KEYSPACE_ID);
  return id === undefined ? ranges : ranges.flatMap((range) => within(id, range));
}

/** Returns what to do about a rule that covers no key of a store; undefined if it covers some. */
export function remedyForIdle(rule: AccessRule, isV2: boolean): string | undefined {
  const canHaveKeys = ({ start }: KeyRange): boolean =>
    !isV2 || start.length === 0 || keyModeOf(API_VERSION.V2, start) !== "unknown";
  if (rangesOf(rule, isV2).some(canHaveKeys)) return undefined;
  return isV2
    ? `add keyspace-id, which is ${DEFAULT_KEYSPACE_ID} for the keyspace DEFAULT`
    : "leave keyspace-id out: only API V2 has keyspaces";
}
