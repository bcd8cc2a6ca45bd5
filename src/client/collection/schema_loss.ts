/**
 * In an update or a migration, the schema must not lose what it does not know, such as what a newer deploy has written,
 * or what the function has computed from that. So it may only add to the function's result, and normalize its text.
 * From the outside, a field that a transform has consumed looks like one that was stripped, and a value that it has
 * converted like one that a fallback has replaced. Pure.
 *
 * Records are compared as they would be stored and read back, so they are trees of plain values.
 */
import { isDeepStrictEqual } from "node:util";
import { isDate, isMap, isSet, isUint8Array } from "node:util/types";

export interface Loss {
  /** Such as "items.2.tax"; undefined for the record as a whole. */
  readonly field: string | undefined;
  /** Otherwise the output has another value there. */
  readonly isRemoved: boolean;
}

const ABSENT = Symbol("absent");

const isNested = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !isUint8Array(value) && !isDate(value);

const kindOf = (value: unknown): string => Object.prototype.toString.call(value);

function isNormalized(given: string, made: string): boolean {
  return [given, given.trim()].some((it) => [it, it.toLowerCase(), it.toUpperCase()].includes(made));
}

/** Of nested values it compares only the kinds. */
function isSame(given: unknown, made: unknown): boolean {
  if (Object.is(given, made)) return true;
  if (typeof given === "string" && typeof made === "string") return isNormalized(given, made);
  return isNested(given) ? kindOf(given) === kindOf(made) : isDeepStrictEqual(given, made);
}

/** The members of a Set have only their positions. So do the entries of a Map whose keys lose their identity. */
function byPosition(value: unknown): unknown {
  return isSet(value) || (isMap(value) && value.keys().some((key) => typeof key === "object")) ? [...value] : value;
}

/** A field that is undefined counts as absent. An element or an entry does not, because it has a position or a key. */
function childOf(parent: unknown, name: unknown): unknown {
  if (isMap(parent)) return parent.has(name) ? parent.get(name) : ABSENT;
  if (!isNested(parent) || !Object.hasOwn(parent, name as string)) return ABSENT;
  const child: unknown = Reflect.get(parent, name as string);
  return child === undefined && !Array.isArray(parent) ? ABSENT : child;
}

/** One pair of objects on the path that is being compared. */
interface Level {
  readonly given: unknown;
  readonly made: unknown;
  readonly names: Iterator<unknown>;
  name?: unknown;
}

function levelOf(input: object, output: unknown): Level {
  const [given, made] = [byPosition(input), byPosition(output)];
  const names = isMap(given) || Array.isArray(given) ? given.keys() : Object.keys(given as object).values();
  return { given, made, names };
}

/** Returns the first removal, or else the first replacement. JSON may be too deep to recurse. */
export function lossOf(input: unknown, output: unknown): Loss | undefined {
  if (!isNested(input) || !isSame(input, output)) return { field: undefined, isRemoved: false };
  const levels = [levelOf(input, output)];
  const here = (isRemoved: boolean): Loss => ({ field: levels.map((it) => String(it.name)).join("."), isRemoved });
  let replaced: Loss | undefined;
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    const { done, value: name } = level.names.next();
    if (done) {
      levels.pop();
      continue;
    }
    level.name = name;
    const [child, kept] = [childOf(level.given, name), childOf(level.made, name)];
    if (child === ABSENT) continue;
    if (kept === ABSENT) return here(true);
    if (!isSame(child, kept)) replaced ??= here(false);
    if (isNested(child)) levels.push(levelOf(child, kept));
  }
  return replaced;
}
