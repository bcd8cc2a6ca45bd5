/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. So in an update
 * or a migration, it may change values and add fields, but its output must have a value at each path at which the
 * function's result has one. Nothing is put back, and there is no exception: from the outside, a field that a transform
 * has consumed, or an element that it has moved, looks like one that was stripped. Pure.
 *
 * Both are compared as they would be stored and read back, so they are trees of plain values.
 */
import { inspect } from "node:util";
import { isMap, isSet } from "node:util/types";

const WHOLE = { breakLength: Infinity, depth: null, maxArrayLength: null, maxStringLength: null };

const isNested = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !ArrayBuffer.isView(value);

/** Returns the fields, elements or entries of a value. A Date has none. */
function childrenOf(value: unknown): [name: string, child: unknown][] {
  if (!isNested(value)) return [];
  if (isMap(value)) return Array.from(value, ([key, child]) => [inspect(key, WHOLE), child]);
  return Object.entries(isSet(value) ? [...value] : value);
}

/** Returns the path of a field or element of `input` that `output` lacks. */
export function missingPath(input: unknown, output: unknown): string | undefined {
  const places = [{ prefix: "", given: input, made: output }];
  for (const { given, made, prefix } of places) {
    const after = new Map(childrenOf(made));
    for (const [name, child] of childrenOf(given)) {
      const kept = after.get(name);
      if (child !== undefined && kept === undefined) return prefix + name;
      if (isNested(child)) places.push({ prefix: `${prefix}${name}.`, given: child, made: kept });
    }
  }
  return undefined;
}
