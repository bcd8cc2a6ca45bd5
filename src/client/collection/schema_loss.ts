/**
 * In an update or migration, the schema must not strip what it does not know, such as what a newer deploy has written.
 * So its output must have every field and element of the function's result. Pure.
 *
 * Records are compared as they would be stored and read back, so they are trees of plain values.
 */
import { isDate, isMap, isSet, isUint8Array } from "node:util/types";

const ABSENT = Symbol("absent");

const isNested = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !isUint8Array(value) && !isDate(value);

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

/** Returns the first field or element that `output` lacks, such as "items.2.tax". JSON may be too deep to recurse. */
export function lossOf(input: unknown, output: unknown): string | undefined {
  const levels = isNested(input) ? [levelOf(input, output)] : [];
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    const { done, value: name } = level.names.next();
    if (done) {
      levels.pop();
      continue;
    }
    level.name = name;
    const [child, kept] = [childOf(level.given, name), childOf(level.made, name)];
    if (child === ABSENT) continue;
    if (kept === ABSENT) return levels.map((it) => String(it.name)).join(".");
    if (isNested(child)) levels.push(levelOf(child, kept));
  }
  return undefined;
}
