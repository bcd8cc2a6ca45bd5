/**
 * In an update or a migration, the schema must not lose what it does not know, such as what a newer deploy has written.
 * So its output must have something at each path at which the function's result has, and may replace only values that
 * occur nowhere in the stored record. There is no exception: from the outside, a field that a transform has consumed
 * looks like one that was stripped, and a value that it has computed again like one that a fallback has replaced. Pure.
 *
 * Records are compared as they would be stored and read back, so they are trees of plain values.
 */
import { isDate, isMap, isSet, isUint8Array } from "node:util/types";
import { latin1 } from "../../base/index.js";

export interface Loss {
  /** Such as "items.2.tax". */
  readonly field: string;
  /** Otherwise the output has another value there. */
  readonly isRemoved: boolean;
}

const ABSENT = Symbol("absent");

const isNested = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !isUint8Array(value) && !isDate(value);

/** Equal values have the same text. That of a nested value is only its kind. */
function textOf(value: unknown): string {
  const kind = Object.prototype.toString.call(value);
  if (isNested(value)) return kind;
  return kind + (isUint8Array(value) ? latin1(value) : String(isDate(value) ? value.getTime() : value));
}

function textsIn(record: unknown): Set<string> {
  const values = new Set([record]);
  for (const value of values) {
    if (isNested(value))
      for (const child of isMap(value) || isSet(value) ? value : Object.values(value)) values.add(child);
  }
  return new Set(values.values().map(textOf));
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

/** Returns the first removal, or else the first replacement of a stored value. JSON may be too deep to recurse. */
export function lossOf(input: unknown, output: unknown, stored: () => unknown): Loss | undefined {
  const levels = isNested(input) ? [levelOf(input, output)] : [];
  const here = (isRemoved: boolean): Loss => ({ field: levels.map((it) => String(it.name)).join("."), isRemoved });
  let storedTexts: Set<string> | undefined;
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
    if (child !== kept && textOf(child) !== textOf(kept)) {
      storedTexts ??= textsIn(stored());
      if (storedTexts.has(textOf(child))) replaced ??= here(false);
    }
    if (isNested(child)) levels.push(levelOf(child, kept));
  }
  return replaced;
}
