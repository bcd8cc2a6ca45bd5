/**
 * Copies the keys, values, lists and ranges that callers pass into the client's own bytes. An
 * argument that cannot be sent as it was meant throws InvalidArgument, which names it.
 */
import { types } from "node:util";
import {
  compareBytes,
  concatBytes,
  EMPTY_BYTES,
  invalidValueText,
  keyInRange,
  nextKey,
  prefixNext,
  rethrowAssertion,
  utf8,
} from "../base/index.js";
import {
  arrayPrefixRange,
  arrayStemRange,
  encodeArrayKey,
  isAmongArrays,
  isPlainText,
  KEY_BIGINT_BOUND,
  type KeyPart,
  omittedBy,
  omittedByText,
  quoteKey,
} from "../format/codec/index.js";
import { invalidArgument } from "./errors.js";
import type { KeyMode, WireRange } from "./key_mode.js";
import { KEY_SIZE_MAX_BYTES, SCAN_PAGE_DEFAULT } from "./options/client.js";
import type { CallOptions } from "./options/kinds.js";
import { checkOptions, isGiven, joinOptions, type OptionRule, takes } from "./options/rules.js";
import { TTL_SECONDS, toWireTtl } from "./options/ttl.js";
import { earlierEnd } from "./region/locator.js";
import type { ScanPlan } from "./region/scan.js";
import type { ArrayKey, BytesLike, KeyLike, KeyRange, OperationOptions, OrNull, ScanOptions } from "./types.js";

export const BYTES_EXPECTED = "a string or bytes (a Buffer, any view or an ArrayBuffer)";

/** Returns whether `given` is a string, a view or a buffer, from any realm. */
export function isBytes(given: unknown): given is BytesLike {
  return typeof given === "string" || ArrayBuffer.isView(given) || types.isAnyArrayBuffer(given);
}

/** V8 keeps typed arrays up to this size on its heap, where they are quick to create. */
const ON_HEAP_BYTES = 64;

/** Returns a copy. Larger copies use Buffer's pool: allocating their own memory takes 1 µs more. */
function copyOf(bytes: Uint8Array): Uint8Array {
  if (bytes.length <= ON_HEAP_BYTES) return new Uint8Array(bytes);
  return plainView(Buffer.from(bytes));
}

/** Returns the same bytes as a plain Uint8Array, whose slice() copies; Buffer's does not. */
function plainView({ buffer, byteOffset, length }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

/** Encodes a short ASCII string, as most keys are. For these, a loop is quicker than a call into Node. */
function shortAscii(text: string): Uint8Array | undefined {
  if (text.length > ON_HEAP_BYTES) return undefined;
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0x7f) return undefined;
    bytes[i] = code;
  }
  return bytes;
}

function wellFormed(what: string, text: string): string {
  if (text.isWellFormed()) return text;
  throw invalidArgument(`${what}: the string contains a lone surrogate, which cannot be encoded as UTF-8`);
}

/**
 * Returns a copy of the bytes of a key or value; text becomes UTF-8. `what` names it in an error.
 */
export function toBytes(what: string, given: BytesLike): Uint8Array {
  if (typeof given === "string") {
    return shortAscii(given) ?? plainView(Buffer.from(wellFormed(what, given)));
  }
  if (!isBytes(given)) throw invalidArgument(invalidValueText(what, given, BYTES_EXPECTED));
  if (given instanceof Uint8Array && given.length > 0) return copyOf(given);
  const [buffer, from] = ArrayBuffer.isView(given) ? [given.buffer, given.byteOffset] : [given, 0];
  try {
    return copyOf(new Uint8Array(buffer, from, given.byteLength));
  } catch (error) {
    rethrowAssertion(error);
    // A detached buffer has length 0 and would pass for an empty value.
    throw invalidArgument(`${what}: its buffer was transferred and is detached`);
  }
}

/**
 * Returns the results of `read` for each item. Throws InvalidArgument if `given` is not an array.
 */
export function readList<T, R>(what: string, given: readonly T[], read: (item: T, index: number) => R): R[] {
  if (!Array.isArray(given)) throw invalidArgument(invalidValueText(what, given, "an array"));
  // Not map(), which skips holes.
  const results: R[] = [];
  for (let i = 0; i < given.length; i++) results.push(read(given[i] as T, i));
  return results;
}

/** Returns whether a key is given as an array. */
export function isArrayKey(key: unknown): key is ArrayKey {
  return Array.isArray(key);
}

function toPart(what: string, given: unknown): KeyPart {
  if (typeof given === "string") return wellFormed(what, given);
  if (isBytes(given)) return toBytes(what, given);
  if (typeof given === "boolean") return given;
  if (typeof given === "number" && !Number.isNaN(given)) return given;
  if (typeof given !== "bigint") {
    const expected = "a string, a number, a bigint, a boolean or bytes";
    throw invalidArgument(invalidValueText(what, given, expected));
  }
  if (-KEY_BIGINT_BOUND < given && given < KEY_BIGINT_BOUND) return given;
  throw invalidArgument(`${what}: a bigint in a key is limited to 255 bytes`);
}

function toParts(what: string, key: ArrayKey): KeyPart[] {
  return Array.from(key, (part, i) => toPart(`${what}[${i}]`, part));
}

/** Returns a copy of the bytes of a key or of an end of a range, which may be empty. */
export function toKeyBytes(what: string, key: KeyLike): Uint8Array {
  return isArrayKey(key) ? encodeArrayKey(toParts(what, key)) : toBytes(what, key);
}

/**
 * Like toKeyBytes(), for what names one key. A string among the arrays is refused, or a stranger's string could read,
 * overwrite or pose as any array key. A bound or a cursor is only a position, and may be such a string.
 */
export function toNamedKey(what: string, key: KeyLike): Uint8Array {
  const bytes = toKeyBytes(what, key);
  if (typeof key !== "string" || !isAmongArrays(bytes)) return bytes;
  throw invalidArgument(
    `${what} is a string that has control characters and begins like an array key: ${quoteKey(bytes)}; ` +
      "to reach a stored key, pass its array or its bytes, and to use any string as a key, put it into an array",
  );
}

function toPrefixRange(prefix: KeyLike, startsWith?: BytesLike): WireRange {
  const stem = toBytes("startsWith", startsWith ?? "");
  if (isArrayKey(prefix) && isGiven(startsWith)) {
    return arrayStemRange(toParts("prefix", prefix), typeof startsWith === "string" ? startsWith : stem);
  }
  if (isArrayKey(prefix) && prefix.length > 0) {
    return arrayPrefixRange(toParts("prefix", prefix));
  }
  const start = concatBytes(toNamedKey("prefix", prefix), stem);
  return { start, end: prefixNext(start) };
}

/**
 * Returns whether a scan of this range returns array keys as arrays rather than bytes. `after` is ignored, so that all
 * pages behave alike.
 */
export function givesArrays(mode: KeyMode, { end, prefix, start, startsWith }: KeyRange<KeyLike>): boolean {
  const bounds = [prefix, startsWith, start, end].filter(isGiven);
  if (bounds.some(isArrayKey)) return true;
  return mode.findsArrays === true && !bounds.some((bound) => typeof bound === "object");
}

/** Returns the argument of expire() in seconds; 0: never. */
export function toExpirySeconds(seconds: number | null): number {
  if (seconds === null || TTL_SECONDS.accepts(seconds)) return toWireTtl(seconds);
  const expected = `${TTL_SECONDS.expected}; to remove the key now, use delete()`;
  throw invalidArgument(invalidValueText("seconds", seconds, expected));
}

/**
 * Returns a key in *request form*, that is, with the prefix that its key mode needs. Throws InvalidArgument if it is
 * empty or far too long, and as toNamedKey() does.
 */
export function toWireKey(mode: KeyMode, key: KeyLike, what = "the key"): Uint8Array {
  const bytes = toNamedKey(what, key);
  if (bytes.length === 0) throw invalidArgument(`${what} is empty`);
  if (bytes.length > KEY_SIZE_MAX_BYTES) {
    throw invalidArgument(`${what} has ${bytes.length} bytes, more than ${KEY_SIZE_MAX_BYTES}: ${quoteKey(bytes)}`);
  }
  return mode.toWire(bytes);
}

/**
 * Throws InvalidArgument for a bound that omits the parts of its prefix: it would select all of them, or nothing.
 * If either is an array, only a bound in bytes may lie outside the prefix.
 */
function checkBound(what: "start" | "end", range: KeyRange<KeyLike>): void {
  const { [what]: bound, prefix = "", startsWith } = range;
  if (!isSpelled(bound) || !(isArrayKey(bound) || isArrayKey(prefix))) return;
  // Among arrays, startsWith is about the next part, and the bound may differ there.
  const { end, start } = toPrefixRange(prefix, isArrayKey(bound) && isArrayKey(prefix) ? undefined : startsWith);
  const key = toKeyBytes(what, bound);
  if (keyInRange(key, start, end)) return;
  const shown =
    isArrayKey(prefix) && prefix.length === 0
      ? "[]"
      : quoteKey(isArrayKey(prefix) ? toKeyBytes("prefix", prefix) : start);
  const fix = isArrayKey(bound) ? "repeat the parts of the prefix in it" : "pass an array with the parts of the prefix";
  throw invalidArgument(
    `${what}: ${quoteKey(key)} does not begin with the prefix ${shown}; a bound is a whole key, so ${fix}`,
  );
}

function isSpelled(key: KeyLike | undefined): key is string | ArrayKey {
  return (typeof key === "string" || isArrayKey(key)) && key.length > 0;
}

/** Some arrays and strings begin with the same bytes. A prefix of one kind matches no key of the other. */
function omittedFrom(mode: KeyMode, { prefix = "", startsWith }: KeyRange<KeyLike>): WireRange["omits"] {
  if (isArrayKey(prefix)) return isGiven(startsWith) ? undefined : omittedBy(toParts("prefix", prefix));
  const stem = startsWith ?? "";
  if (typeof prefix !== "string" || typeof stem !== "string") return undefined;
  const text = utf8(prefix + stem);
  // Where strings find no arrays, a plain text and some bytes may be a key that the program has put together itself.
  return mode.findsArrays === true || !isPlainText(text) ? omittedByText(text) : undefined;
}

/** Returns a range in request form: the keys of `[start, end)` that begin with `prefix`. */
export function toWireRange(mode: KeyMode, range: KeyRange<KeyLike>): WireRange {
  const { end, prefix, start, startsWith } = range;
  checkBound("start", range);
  checkBound("end", range);
  let from = start === undefined ? EMPTY_BYTES : toKeyBytes("start", start);
  let to = end === undefined ? EMPTY_BYTES : toKeyBytes("end", end);
  if (prefix !== undefined || isGiven(startsWith)) {
    const { end: next, start: first } = toPrefixRange(prefix === undefined ? "" : prefix, startsWith);
    if (compareBytes(first, from) > 0) from = first;
    if (to.length === 0 || (next.length > 0 && compareBytes(next, to) < 0)) to = next;
  }
  const wire = mode.range(from, to);
  const omits = omittedFrom(mode, range);
  return omits === undefined ? wire : { ...wire, omits: (key) => omits(mode.fromWire(key)) };
}

/**
 * As toWireRange() for a read, where null is no bound and `after` narrows the range. A deletion refuses null: a
 * bound that is missing by mistake must not make it delete more.
 */
export function toReadRange(mode: KeyMode, options: ScanOptions<KeyLike>, reverse = false): WireRange {
  const { after, end, prefix = "", start, startsWith } = options;
  const range = toWireRange(mode, { prefix, startsWith, start: start ?? "", end: end ?? "" });
  const last = toKeyBytes("after", after ?? "");
  if (last.length === 0) return range;
  const wire = mode.toWire(last);
  if (reverse) return { ...range, end: earlierEnd(range.end, wire) };
  return compareBytes(wire, range.start) < 0 ? range : { ...range, start: nextKey(wire) };
}

/**
 * Throws InvalidArgument if the range or the limit in `options` excludes one of the keys that a call names, because it
 * would be ambiguous whether the caller wants that key to be used.
 */
export function checkCovered(mode: KeyMode, keys: readonly Uint8Array[], options: CallOptions): void {
  const { after, end, limit, prefix, reverse, start, startsWith } = options;
  if (isGiven(limit) && keys.length > limit) {
    throw invalidArgument(`limit is ${limit}, but the call names ${keys.length} keys`);
  }
  if (!isGiven(prefix ?? startsWith ?? start ?? end ?? after)) return;
  const range = toReadRange(mode, { ...options, prefix: prefix ?? "" }, reverse);
  if (keys.every((key) => keyInRange(key, range.start, range.end) && !range.omits?.(key))) return;
  throw invalidArgument(
    "the call names a key outside the range set by its prefix, startsWith, start, end or after option",
  );
}

/** Returns the key of a call in request form; see checkCovered(). */
export function toCoveredKey(mode: KeyMode, key: KeyLike, options: CallOptions): Uint8Array {
  const wire = toWireKey(mode, key);
  checkCovered(mode, [wire], options);
  return wire;
}

/** Returns the keys of a call in request form; see checkCovered(). */
export function toCoveredKeys(mode: KeyMode, keys: readonly KeyLike[], options: CallOptions): Uint8Array[] {
  const wires = readList("keys", keys, (key, i) => toWireKey(mode, key, `keys[${i}]`));
  checkCovered(mode, wires, options);
  return wires;
}

/** Returns the most keys that a call on a range may use. */
export function limitOf({ limit }: CallOptions): number {
  return Math.floor(limit ?? Number.POSITIVE_INFINITY);
}

/** What a scan must read, and the options of each of its pages. */
export interface ScanCall {
  readonly plan: ScanPlan;
  readonly options: OperationOptions;
  readonly reverse: boolean;
  /** See givesArrays(). */
  readonly givesArrays: boolean;
}

/** The arguments of a scan: one object with both the range and the options, or a separate object for each. */
export type ScanArguments<B extends KeyLike = KeyLike> = [
  range?: OrNull<ScanOptions<B>>,
  options?: OrNull<ScanOptions<B>>,
];

/** The arguments of a scan that omits the values. */
export type KeyScanArguments<B extends KeyLike = KeyLike> =
  | [range: OrNull<ScanOptions<B>> & { readonly keyOnly: true }, options?: OrNull<ScanOptions<B>>]
  | [range: OrNull<ScanOptions<B>>, options: OrNull<ScanOptions<B>> & { readonly keyOnly: true }];

const SCAN_NAMES = takes("prefix", "startsWith", "start", "end", "after", "limit", "reverse", "keyOnly", "pageSize");

/** Throws InvalidArgument for a key in place of a range: it could mean a prefix, a start, or itself. */
export function checkNoKey(range: unknown): void {
  if (!isBytes(range) && !isArrayKey(range)) return;
  const expected = "an object such as { prefix } or { start, end }";
  throw invalidArgument(invalidValueText("the range", range, expected));
}

function toScanCall(
  mode: KeyMode,
  [range = {}, more]: ScanArguments,
  rule: OptionRule,
  isReverseScan: boolean,
): ScanCall {
  checkNoKey(range);
  const options = joinOptions(range as ScanOptions<KeyLike>, more, SCAN_NAMES);
  checkOptions(options, SCAN_NAMES, rule);
  if (isReverseScan && options.reverse === false) {
    throw invalidArgument("reverse: reverseScan always goes backward; this option is for scan");
  }
  const reverse = isReverseScan || options.reverse === true;
  const plan = {
    range: toReadRange(mode, options, reverse),
    limit: limitOf(options),
    pageSize: options.pageSize ?? SCAN_PAGE_DEFAULT,
    keyOnly: options.keyOnly ?? false,
  };
  return { plan, options, reverse, givesArrays: givesArrays(mode, options) };
}

/**
 * Reads the arguments of a scan now, because the caller may change them. The function that is
 * returned throws if they are invalid, so that the error reaches the code that reads the first
 * pair.
 */
export function scanCaller(
  mode: KeyMode,
  given: ScanArguments,
  rule: OptionRule,
  isReverseScan = false,
): () => ScanCall {
  try {
    const call = toScanCall(mode, given, rule, isReverseScan);
    return () => call;
  } catch (error) {
    return () => {
      throw error;
    };
  }
}

export { latin1 as mapKey } from "../base/index.js";
