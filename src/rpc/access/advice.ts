/**
 * What a refusal says about the keys that the rules do not cover, and the rules that would cover them. PURE.
 * Everything here is derived from the request, so the sender learns nothing about data or about the rules of others.
 * The text holds users' keys: it goes to the sender, and never to a log.
 */
import type { AccessRight, AccessRule } from "../../base/config/index.js";
import {
  EMPTY_BYTES,
  equalBytes,
  type KeyRange,
  nextKey,
  prefixNext,
  startsWith,
  toHex,
  utf8,
} from "../../base/index.js";
import {
  API_VERSION,
  arrayKeyText,
  arrayPrefixRange,
  decodeArrayKey,
  isPlainText,
  KEYSPACE_PREFIX_BYTES,
  keyModeOf,
  keysOfLock,
  keysOfLocks,
  LOCK_PREFIX,
  parseArrayKey,
  quoteKey,
  textOrHex,
} from "../../format/codec/index.js";
import { EVERYTHING, holds, rangesOf } from "./ranges.js";

/** A refusal travels percent-encoded in a trailer of gRPC, of which many clients accept only 8 KiB. */
const [KEY_CHARACTERS_MAX, PREFIX_BYTES_MAX, RULES_MAX] = [80, 64, 4];

/** Where a level of a string key ends, as in `rutile ctl usage`. */
const SEPARATORS = utf8("/:!");
const LOCKS = arrayPrefixRange(LOCK_PREFIX).start;

/** A range as its user wrote it, without the prefix of its keyspace. */
interface UserRange extends KeyRange {
  readonly keyspaceId?: number;
}

/** A rule that allows a request for a range. */
interface Suggestion {
  readonly rule: AccessRule;
  /** Whether the range lies across prefixes, so that the rule allows more than the range. */
  readonly isWide: boolean;
  /** Set if the rule covers all keys or all locks, unless the request is for all keys. */
  readonly coversAll: "keys" | "locks" | undefined;
}

const rangeOfPrefix = (prefix: Uint8Array): KeyRange => ({ start: prefix, end: prefixNext(prefix) });
const isSingle = ({ end, start }: KeyRange): boolean => equalBytes(end, nextKey(start));
const whereText = (keyspaceId?: number): string => (keyspaceId === undefined ? "" : ` in keyspace ${keyspaceId}`);

/** Returns whether a range is exactly the keys that begin with its start. */
function isPrefix({ end, start }: KeyRange): boolean {
  const parts = start.length === 0 ? undefined : decodeArrayKey(start);
  return equalBytes(end, (parts === undefined ? rangeOfPrefix(start) : arrayPrefixRange(parts)).end);
}

function userRangeOf(range: KeyRange, isV2: boolean): UserRange {
  const { end, start } = range;
  if (!isV2 || start.length < KEYSPACE_PREFIX_BYTES) return range;
  const [prefix, mode] = [start.subarray(0, KEYSPACE_PREFIX_BYTES), keyModeOf(API_VERSION.V2, start)];
  if ((mode !== "raw" && mode !== "txn") || !holds(rangeOfPrefix(prefix), range)) return range;
  return {
    start: start.subarray(prefix.length),
    end: startsWith(end, prefix) ? end.subarray(prefix.length) : EMPTY_BYTES,
    keyspaceId: Buffer.from(prefix).readUIntBE(1, 3),
  };
}

/** Returns the bytes of the first part of a key that begins like an array. The key may be cut off after that part. */
function firstPartOf(key: Uint8Array): Uint8Array {
  const [code = 0] = key;
  // The tuple encoding's codes: a double; integers, by their length; bytes and strings, which a single zero ends.
  if (code === 0x21) return key.subarray(0, 9);
  if (code > 0x02) return key.subarray(0, 1 + Math.abs(code - 0x14));
  return key.subarray(0, 1 + key.findIndex((byte, at) => byte === 0 && key[at + 1] !== 0xff));
}

/** Returns the name of the lock to which all keys of `range` belong, if there is one. */
function lockNameOf(range: KeyRange): Uint8Array | undefined {
  if (!startsWith(range.start, LOCKS)) return undefined;
  const [name] = decodeArrayKey(firstPartOf(range.start.subarray(LOCKS.length))) ?? [];
  return name instanceof Uint8Array && holds(keysOfLock(name), range) ? name : undefined;
}

/** Returns the first level of a string key, with its separator; undefined if the key has no levels. */
function firstLevelOf(key: Uint8Array): Uint8Array | undefined {
  const level = key.findIndex((byte) => SEPARATORS.includes(byte));
  return level > 0 && isPlainText(key.subarray(0, level)) ? key.subarray(0, level + 1) : undefined;
}

/** Returns the longest prefix of bytes that covers a range, but no more than the first level of a string. */
function bytePrefixOf(range: KeyRange): Uint8Array {
  const start = range.start.subarray(0, PREFIX_BYTES_MAX);
  let prefix = firstLevelOf(start) ?? start;
  while (!holds(rangeOfPrefix(prefix), range)) prefix = prefix.subarray(0, -1);
  return prefix;
}

/**
 * Returns a rule that covers `wire`. It names the first part of an array, because the records and indexes of a
 * collection, and the jobs of a queue, have no more in common.
 */
function suggestionFor(wire: KeyRange, allow: AccessRight, isV2: boolean): Suggestion {
  const { keyspaceId, ...keys } = userRangeOf(wire, isV2);
  const ruleWith = (prefix: Uint8Array, spelling?: string): AccessRule => ({
    name: "",
    tokenHash: "",
    prefix,
    ...(spelling !== undefined && { spelling }),
    ...(keyspaceId !== undefined && { keyspaceId }),
    allow,
  });
  // In API V2, a rule without a keyspace covers neither arrays nor locks as they are here.
  const hasLocks = !isV2 || keyspaceId !== undefined;
  const name = hasLocks ? lockNameOf(keys) : undefined;
  const range = name === undefined ? keys : { start: name, end: nextKey(name) };
  const array = arrayKeyText(firstPartOf(range.start.subarray(0, PREFIX_BYTES_MAX + 1)));
  const ofArray = array === undefined ? undefined : ruleWith(utf8(array), array);
  const rule = ofArray !== undefined && covers(ofArray, wire, isV2) ? ofArray : ruleWith(bytePrefixOf(range));
  // The range lies within one first part or one first level, is one key, or is all that a prefix has.
  const isNarrow =
    rule === ofArray ||
    firstLevelOf(rule.prefix) !== undefined ||
    isSingle(range) ||
    isPrefix(range) ||
    holds(range, rangeOfPrefix(rule.prefix));
  const { keyspaceId: _, ...withinKeyspace } = rule;
  const adds = (all: KeyRange): boolean => covers(withinKeyspace, all, false) && !holds(keys, EVERYTHING);
  const coversAll = adds(EVERYTHING) ? "keys" : hasLocks && adds(keysOfLocks(EVERYTHING)) ? "locks" : undefined;
  return { rule, isWide: !isNarrow, coversAll };
}

function covers(rule: AccessRule, wire: KeyRange, isV2: boolean): boolean {
  return rangesOf(rule, isV2).some((range) => holds(range, wire));
}

/** Returns a rule as TOML. `subject` is its first key with the value. */
function ruleText(subject: string, { allow, keyspaceId, prefix, spelling }: AccessRule): string {
  const bytes = textOrHex(prefix);
  const text = spelling ?? (parseArrayKey(bytes) === undefined ? bytes : `0x${toHex(prefix)}`);
  const quoted = text.includes('"') && !text.includes("'") ? `'${text}'` : JSON.stringify(text);
  const keyspace = keyspaceId === undefined ? "" : `, keyspace-id = ${keyspaceId}`;
  return `{ ${subject}, prefix = ${quoted}${keyspace}, allow = "${allow}" }`;
}

/** Returns the words for a key or a range as a request carries it. */
export function keysText(wire: KeyRange, isV2: boolean): string {
  const { keyspaceId, ...range } = userRangeOf(wire, isV2);
  const { end, start } = range;
  const quote = (key: Uint8Array): string => quoteKey(key, KEY_CHARACTERS_MAX);
  const where = whereText(keyspaceId);
  const name = lockNameOf(range);
  if (name !== undefined) return `the lock ${quote(name)}${where}`;
  if (isSingle(range)) return `the key ${quote(start)}${where}`;
  if (start.length === 0) return `${end.length === 0 ? "all keys" : `the keys before ${quote(end)}`}${where}`;
  if (isPrefix(range)) return `the keys that begin with ${quote(start)}${where}`;
  return `the keys from ${quote(start)} ${end.length === 0 ? "on" : `to ${quote(end)}`}${where}`;
}

/** Returns the words before the rules. They warn of rules that few operators would want. */
function purposeText(suggestions: readonly Suggestion[]): string {
  const purpose = suggestions.some(({ isWide }) => isWide)
    ? "narrow the range; or, to allow more than the range"
    : "to allow the request";
  const widest =
    suggestions.find(({ coversAll }) => coversAll === "keys") ??
    suggestions.find(({ coversAll }) => coversAll === "locks");
  if (widest === undefined) return purpose;
  return `${purpose} with a rule that covers all ${widest.coversAll}${whereText(widest.rule.keyspaceId)}`;
}

/** Returns the advice to add the first few rules that give `right` for `ranges`. */
export function adviceText(subject: string, right: AccessRight, ranges: readonly KeyRange[], isV2: boolean): string {
  const [suggestions, covered]: [Suggestion[], KeyRange[]] = [[], []];
  const isLacking = (wire: KeyRange): boolean => !covered.some((range) => holds(range, wire));
  for (const wire of ranges) {
    if (suggestions.length === RULES_MAX) break;
    if (!isLacking(wire)) continue;
    const suggestion = suggestionFor(wire, right, isV2);
    suggestions.push(suggestion);
    covered.push(...rangesOf(suggestion.rule, isV2));
  }
  const rules = suggestions.map(({ rule }) => ruleText(subject, rule)).join(", ");
  const rest = ranges.some(isLacking) ? ", and rules for the other keys of the request" : "";
  return `${purposeText(suggestions)}, add to security.access-rules: ${rules}${rest}`;
}
