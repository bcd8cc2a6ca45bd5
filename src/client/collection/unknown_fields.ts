/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. So in an update
 * or a migration, it may change values and add fields, but its output must have a value at each path at which the
 * function's result has one. Nothing is put back, and there is no exception: from the outside, a field that a transform
 * has consumed looks like one that was stripped, and an element that it has moved like one that it has changed. Pure.
 *
 * Both are compared as they would be stored and read back, so they are trees of plain values.
 */
import { isMap, isSet } from "node:util/types";

const isNested = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !ArrayBuffer.isView(value);

/** The members of a Set have only their positions. So do the entries of a Map whose keys lose their identity. */
function byPosition(value: unknown): unknown {
  return isSet(value) || (isMap(value) && value.keys().some((key) => typeof key === "object")) ? [...value] : value;
}

function childOf(parent: unknown, name: unknown): unknown {
  if (isMap(parent)) return parent.get(name);
  return isNested(parent) && Object.hasOwn(parent, name as string) ? Reflect.get(parent, name as string) : undefined;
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

/** Returns a path that is undefined in `output`, but not in `input`. JSON may be too deep to recurse. */
export function missingPath(input: unknown, output: unknown): string | undefined {
  const levels = isNested(input) ? [levelOf(input, output)] : [];
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    const { done, value: name } = level.names.next();
    if (done) {
      levels.pop();
      continue;
    }
    level.name = name;
    const [child, kept] = [childOf(level.given, name), childOf(level.made, name)];
    if (child !== undefined && kept === undefined) return levels.map((it) => String(it.name)).join(".");
    if (isNested(child)) levels.push(levelOf(child, kept));
  }
  return undefined;
}
