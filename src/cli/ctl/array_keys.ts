/**
 * Arguments of `rutile ctl` that name array keys: `'["user",10]'`. A text key can be spelled like that
 * too. With --array the argument is the array. Without it, it is the text, unless only the array exists.
 */
import { InvalidArgumentError, type Option } from "commander";
import { compareBytes, EMPTY_BYTES, keyInRange, prefixNext, startsWith, utf8, utf8Decode } from "../../base/index.js";
import { encodeArrayKey, type KeyPart, parseArrayKey, textOrHex } from "../../format/codec/index.js";
import { RangeSet } from "../../tools/import_export/index.js";
import { listOption } from "../repeats.js";
import { bytesOf, rangeOfArray, spelledPrefixOf } from "./arguments.js";
import { bytesText } from "./output.js";

export const ARRAY_HELP = `keys are arrays such as '["user",10,7n,true,0x00ff]' (default: if only array keys exist)`;

const BRACKET = utf8("[");

export interface ArrayFlags {
  /** False with --no-array. */
  readonly array?: boolean;
}

/** The arguments that give a range; empty ones leave no key out. */
export type Bounds = Readonly<Record<"start" | "end" | "prefix", Uint8Array>>;

export function isSpelledAsArray(given: Uint8Array): boolean {
  return parseArrayKey(utf8Decode(given)) !== undefined;
}

function partsOf(given: Uint8Array): KeyPart[] {
  const parts = given.length === 0 ? [] : parseArrayKey(utf8Decode(given));
  if (parts !== undefined) return parts;
  const expected = `expected strings, numbers, bigints, booleans or bytes, such as '["user",10]'`;
  throw new InvalidArgumentError(`--array: ${bytesText(given)} is not an array; ${expected}`);
}

/** Returns the key that an argument names: `given` itself, or the bytes of its array. */
export async function keyNamed(
  given: Uint8Array,
  { array = false }: ArrayFlags,
  exists: (key: Uint8Array) => Promise<boolean>,
): Promise<Uint8Array> {
  if (!array && !isSpelledAsArray(given)) return given;
  const key = encodeArrayKey(partsOf(given));
  return array || (!(await exists(given)) && (await exists(key))) ? key : given;
}

/** The arguments of a command that takes a range, and any number of prefixes within it. */
export interface RangeArguments {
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
export function boundsOf({ end = EMPTY_BYTES, prefix = [EMPTY_BYTES], start = EMPTY_BYTES }: RangeArguments): Bounds[] {
  const texts = (given: readonly Uint8Array[]): string[] => given.map((it) => textOrHex(it));
  // Here a bound and its prefix may be texts, even if they are spelled as arrays.
  const others = [start, end].filter((bound) => !prefix.some((each) => startsWith(bound, each)));
  checkBounds(texts(others), texts(prefix));
  return prefix.map((each) => ({ start, end, prefix: each }));
}

/** Joins the keys of each prefix, for a command that must not silently skip one of them. */
export function unionOfNonEmpty(selected: readonly RangeSet[]): RangeSet {
  if (!selected.some(({ isEmpty }) => isEmpty)) return new RangeSet(selected.flatMap(({ ranges }) => ranges));
  const several = "one --prefix lies outside the range of --start and --end; omit it, or widen the range";
  throw new InvalidArgumentError(selected.length > 1 ? several : "--prefix, --start and --end select an empty range");
}

/** Returns the keys that arguments name. */
export async function keysNamed(
  given: RangeArguments,
  flags: ArrayFlags,
  hasKeys: (range: Bounds) => Promise<boolean>,
): Promise<RangeSet> {
  const named: Bounds[] = [];
  for (const bounds of boundsOf(given)) named.push(await rangeNamed(bounds, flags, hasKeys));
  return new RangeSet(named);
}

/** Returns the range that arguments name. Those that are spelled as arrays are all arrays, or all texts. */
export async function rangeNamed(
  given: Bounds,
  { array }: ArrayFlags,
  hasKeys: (range: Bounds) => Promise<boolean>,
): Promise<Bounds> {
  if (array === undefined ? await meansTexts(given, hasKeys) : !array) return given;
  const isArray = (argument: Uint8Array): boolean => array ?? isSpelledAsArray(argument);
  const keyOf = (argument: Uint8Array) => (isArray(argument) ? encodeArrayKey(partsOf(argument)) : argument);
  const { prefix } = given;
  let [start, end] = [keyOf(given.start), keyOf(given.end)];
  if (prefix.length > 0) {
    const within = isArray(prefix) ? rangeOfArray(partsOf(prefix)) : { start: prefix, end: prefixNext(prefix) };
    if (compareBytes(within.start, start) > 0) start = within.start;
    if (end.length === 0 || (within.end.length > 0 && compareBytes(within.end, end) < 0)) end = within.end;
  }
  return { start, end, prefix: EMPTY_BYTES };
}

/** Only texts that begin like arrays speak for the texts, as arguments or as keys: a range holds all kinds of keys. */
async function meansTexts(given: Bounds, hasKeys: (range: Bounds) => Promise<boolean>): Promise<boolean> {
  const beginsLikeArray = (argument: Uint8Array): boolean => argument[0] === BRACKET[0];
  const named = [given.start, given.end, given.prefix];
  if (!named.some(isSpelledAsArray) || named.some((it) => beginsLikeArray(it) && !isSpelledAsArray(it))) return true;
  const prefix = given.prefix.length > 0 ? given.prefix : BRACKET;
  return beginsLikeArray(prefix) && hasKeys({ ...given, prefix });
}
