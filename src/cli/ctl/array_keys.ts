/**
 * Arguments of `rutile ctl` that name array keys: `'["user",10]'`. That spelling means the array, whatever is stored.
 * A string key that is spelled like that is named in hex, or with --no-array.
 */
import { InvalidArgumentError, type Option } from "commander";
import { compareBytes, EMPTY_BYTES, keyInRange, prefixNext, utf8 } from "../../base/index.js";
import { encodeArrayKey, type KeyPart, parseArrayKey } from "../../format/codec/index.js";
import { RangeSet } from "../../tools/import_export/index.js";
import { listOption } from "../repeats.js";
import { bytesOf, rangeOfArray, spelledPrefixOf, wordOf } from "./arguments.js";
import { bytesText } from "./output.js";

export const ARRAY_HELP = `refuse keys that are not arrays such as '["user",10,7n,true,0x00ff]'`;
export const NO_ARRAY_HELP = "keys are strings, even if they are written as arrays";

export interface ArrayFlags {
  /** False with --no-array. */
  readonly array?: boolean;
}

/** The arguments that give a range; empty ones leave no key out. */
export type Bounds = Readonly<Record<"start" | "end" | "prefix", Uint8Array>>;

function isSpelledAsArray(given: Uint8Array): boolean {
  return parseArrayKey(wordOf(given)) !== undefined;
}

function partsOf(given: Uint8Array): KeyPart[] {
  const parts = given.length === 0 ? [] : parseArrayKey(wordOf(given));
  if (parts !== undefined) return parts;
  const expected = `expected strings, numbers, bigints, booleans or bytes, such as '["user",10]'`;
  throw new InvalidArgumentError(`--array: ${bytesText(given)} is not an array; ${expected}`);
}

/** Returns the key that an argument names: `given` itself, or the bytes of its array. */
export function keyNamed(given: Uint8Array, { array }: ArrayFlags = {}): Uint8Array {
  return (array ?? isSpelledAsArray(given)) ? encodeArrayKey(partsOf(given)) : given;
}

/** The arguments of a command that takes a range, and any number of prefixes within it. */
export interface RangeArguments extends ArrayFlags {
  readonly start?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
  readonly prefix?: readonly Uint8Array[] | undefined;
}

export const prefixOption = (): Option => listOption("--prefix <key>", "only keys with this prefix", bytesOf);

/**
 * Throws if a bound begins with no prefix: it would select all of their keys, or nothing. Only hex, and a text beside
 * a text, may lie outside.
 */
export function checkBounds(bounds: readonly string[], prefixes: readonly string[]): void {
  const hasText = prefixes.some((prefix) => parseArrayKey(prefix) === undefined);
  for (const bound of bounds) {
    const parts = parseArrayKey(bound);
    if (parts === undefined && (hasText || bound.startsWith("0x"))) continue;
    const key = parts === undefined ? utf8(bound) : encodeArrayKey(parts);
    if (key.length === 0 || prefixes.map(spelledPrefixOf).some(({ end, start }) => keyInRange(key, start, end)))
      continue;
    throw new InvalidArgumentError(
      `the bound ${bound} does not begin with ${prefixes.length > 1 ? "any --prefix" : `--prefix ${prefixes[0]}`}; ` +
        "a start or an end is a whole key, so repeat the parts of the prefix in it",
    );
  }
}

/** Returns the bounds of each prefix. Several prefixes select what each of them would select alone. */
export function boundsOf(given: RangeArguments): Bounds[] {
  const { array, end = EMPTY_BYTES, prefix = [EMPTY_BYTES], start = EMPTY_BYTES } = given;
  if (array !== false) checkBounds([start, end].map(wordOf), prefix.map(wordOf));
  return prefix.map((each) => ({ start, end, prefix: each }));
}

/** Joins the keys of each prefix, for a command that must not silently skip one of them. */
export function unionOfNonEmpty(selected: readonly RangeSet[]): RangeSet {
  if (!selected.some(({ isEmpty }) => isEmpty)) return new RangeSet(selected.flatMap(({ ranges }) => ranges));
  const several = "one --prefix lies outside the range of --start and --end; omit it, or widen the range";
  throw new InvalidArgumentError(selected.length > 1 ? several : "--prefix, --start and --end select an empty range");
}

/** Returns the keys that arguments name. */
export function keysNamed(given: RangeArguments, flags: ArrayFlags): RangeSet {
  return new RangeSet(boundsOf({ ...flags, ...given }).map((bounds) => rangeNamed(bounds, flags)));
}

/** Returns the range that arguments name: `given` itself if none of them is an array. */
export function rangeNamed(given: Bounds, flags: ArrayFlags): Bounds {
  const { array } = flags;
  if (!(array ?? Object.values(given).some(isSpelledAsArray))) return given;
  const { prefix } = given;
  let [start, end] = [keyNamed(given.start, flags), keyNamed(given.end, flags)];
  if (prefix.length > 0) {
    const isArray = array ?? isSpelledAsArray(prefix);
    const within = isArray ? rangeOfArray(partsOf(prefix)) : { start: prefix, end: prefixNext(prefix) };
    if (compareBytes(within.start, start) > 0) start = within.start;
    if (end.length === 0 || (within.end.length > 0 && compareBytes(within.end, end) < 0)) end = within.end;
  }
  return { start, end, prefix: EMPTY_BYTES };
}
