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

/**
 * Returns the fields, elements or entries of a value. The keys of a Map keep their identity. A schema reads an object's
 * own fields, but JSON stores those of its toJSON(), so both count.
 */
function childrenOf(value: unknown): Children {
  if (!isNested(value)) return new Map();
  if (isMap(value)) return new Map(value);
  const json: unknown = "toJSON" in value && typeof value.toJSON === "function" ? value.toJSON() : undefined;
  return new Map([isSet(value) ? [...value] : value, json].filter(isNested).flatMap(Object.entries));
}

/**
 * Returns the function that finds the path of a field or element of `input` which an output lacks. Call this first,
 * because a schema may change its input. Both may have cycles.
 */
export function missingFrom(input: unknown): (output: unknown) => string | undefined {
  const before = new Map([[input, childrenOf(input)]]);
  for (const children of before.values()) {
    for (const child of children.values()) if (isNested(child)) before.getOrInsertComputed(child, childrenOf);
  }
  const compared = new Map<unknown, Set<unknown>>();
  const missing = (given: unknown, output: unknown): string | undefined => {
    const outputs = compared.getOrInsertComputed(given, () => new Set());
    if (outputs.has(output)) return undefined;
    outputs.add(output);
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
