/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. So in an update
 * or a migration, it may change values and add fields, but its output must have a value at each path at which the
 * function's result has one. Nothing is put back, and there is no exception: from the outside, a field that
 * a transform has consumed, or an element that it has moved, looks like one that was stripped. Pure.
 */
import { inspect } from "node:util";
import { isMap, isSet } from "node:util/types";

type Children = ReadonlyMap<unknown, unknown>;

const isNested = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !ArrayBuffer.isView(value);

const textOf = (name: unknown): string => (typeof name === "string" ? name : inspect(name));

/** Returns the fields, elements or entries of a value. A Date has none. The keys of a Map keep their identity. */
function childrenOf(given: unknown): Children {
  const value = isNested(given) && "toJSON" in given && typeof given.toJSON === "function" ? given.toJSON() : given;
  if (!isNested(value)) return new Map();
  return new Map(isMap(value) ? value : Object.entries(isSet(value) ? [...value] : value));
}

/**
 * Returns the function that finds the path of a field or element of `input` which an output lacks. Call this first,
 * because a schema may change its input. `input` may have cycles, but the output must not.
 */
export function missingFrom(input: unknown): (output: unknown) => string | undefined {
  const before = new Map([[input, childrenOf(input)]]);
  for (const children of before.values()) {
    for (const child of children.values()) if (isNested(child)) before.getOrInsertComputed(child, childrenOf);
  }
  const missing = (given: unknown, output: unknown): string | undefined => {
    const kept = childrenOf(output);
    for (const [name, child] of before.get(given) ?? []) {
      if (child !== undefined && kept.get(name) === undefined) return textOf(name);
      const below = isNested(child) ? missing(child, kept.get(name)) : undefined;
      if (below !== undefined) return `${textOf(name)}.${below}`;
    }
    return undefined;
  };
  return (output) => missing(input, output);
}
