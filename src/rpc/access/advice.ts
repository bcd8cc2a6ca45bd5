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
  LOCK_PREFIX,
  parseArrayKey,
  quoteKey,
  textOrHex,
} from "../../format/codec/index.js";
import { holds, rangesOf } from "./ranges.js";

/** A refusal travels percent-encoded in a trailer of gRPC, of which many clients accept only 8 KiB. */
const [KEY_CHARACTERS_MAX, PREFIX_BYTES_MAX, RULES_MAX] = [80, 64, 4];

/** Where a level of a string key ends, as in `rutile ctl usage`. */
const SEPARATORS = utf8("/:!");
/** What all arrays that begin with a string have in common. */
const ARRAYS_OF_STRINGS = Uint8Array.of(0x02);
const LOCKS = arrayPrefixRange(LOCK_PREFIX).start;

/** A range as its user wrote it, without the prefix of its keyspace. */
interface UserRange extends KeyRange {
  readonly keyspaceId?: number;
}

const rangeOfPrefix = (prefix: Uint8Array): KeyRange => ({ start: prefix, end: prefixNext(prefix) });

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

/** Returns the longest prefix of bytes that covers a range, but no more than the first level of a string. */
function bytePrefixOf(range: KeyRange): Uint8Array {
  let prefix = range.start.subarray(0, PREFIX_BYTES_MAX);
  const level = prefix.findIndex((byte) => SEPARATORS.includes(byte));
  if (level > 0 && isPlainText(prefix.subarray(0, level))) prefix = prefix.subarray(0, level + 1);
  while (!holds(rangeOfPrefix(prefix), range)) prefix = prefix.subarray(0, -1);
  return prefix;
}

/**
 * Returns a rule that covers `wire`. It names the first part of an array, because the records and indexes of a
 * collection, and the jobs of a queue, have no more in common.
 */
function ruleFor(wire: KeyRange, allow: AccessRight, isV2: boolean): AccessRule {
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
  const name = isV2 && keyspaceId === undefined ? undefined : lockNameOf(keys);
  const range = name === undefined ? keys : { start: name, end: nextKey(name) };
  const array = arrayKeyText(firstPartOf(range.start.subarray(0, PREFIX_BYTES_MAX + 1)));
  const ofArray = array === undefined ? undefined : ruleWith(utf8(array), array);
  return ofArray !== undefined && covers(ofArray, wire, isV2) ? ofArray : ruleWith(bytePrefixOf(range));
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
  const where = keyspaceId === undefined ? "" : ` in keyspace ${keyspaceId}`;
  const name = lockNameOf(range);
  if (name !== undefined) return `the lock ${quote(name)}${where}`;
  if (equalBytes(end, nextKey(start))) return `the key ${quote(start)}${where}`;
  if (start.length === 0) return `${end.length === 0 ? "all keys" : `the keys before ${quote(end)}`}${where}`;
  const parts = decodeArrayKey(start);
  const isPrefix = equalBytes(end, (parts === undefined ? rangeOfPrefix(start) : arrayPrefixRange(parts)).end);
  if (isPrefix) return `the keys that begin with ${quote(start)}${where}`;
  return `the keys from ${quote(start)} ${end.length === 0 ? "on" : `to ${quote(end)}`}${where}`;
}

/** Returns the words before the rules. A range across prefixes needs a rule that few operators would want. */
export function purposeText(wire: KeyRange, isV2: boolean): string {
  const { end, start } = userRangeOf(wire, isV2);
  const { prefix } = ruleFor(wire, "read", isV2);
  const isWide = start.length + end.length > 0 && (prefix.length === 0 || equalBytes(prefix, ARRAYS_OF_STRINGS));
  return isWide ? "narrow the range to one prefix; or, to allow far more than the range" : "to allow the request";
}

/** Returns the first few rules that give `right` for `ranges`, as entries of `security.access-rules`. */
export function rulesText(subject: string, right: AccessRight, ranges: Iterable<KeyRange>, isV2: boolean): string {
  const [texts, covered]: [string[], KeyRange[]] = [[], []];
  for (const wire of ranges) {
    if (covered.some((range) => holds(range, wire))) continue;
    if (texts.length === RULES_MAX) return `${texts.join(", ")}, and rules for the other keys of the request`;
    const rule = ruleFor(wire, right, isV2);
    texts.push(ruleText(subject, rule));
    covered.push(...rangesOf(rule, isV2));
  }
  return texts.join(", ");
}
