/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them. Such a field is known by its name and value, wherever the function has moved it. Pure.
 *
 * Invariant: each one in the function's result is stored as it is, or the write is refused. A schema may sort, filter
 * and rewrite elements, so a list that has one must come out exactly as it went in.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { isMap, isSet } from "node:util/types";

/** By name: the texts of the values that fields have, at any depth of a record. */
export type Fields = Map<unknown, Set<string>>;

const isList = (value: unknown): boolean => Array.isArray(value) || isMap(value) || isSet(value);

function childrenOf(parent: unknown): Iterable<[unknown, unknown]> {
  if (Array.isArray(parent) || isMap(parent)) return parent.entries();
  if (isSet(parent)) return [...parent].entries();
  return typeof parent === "object" && parent !== null && !(Symbol.iterator in parent) ? Object.entries(parent) : [];
}

function childOf(parent: unknown, step: unknown): unknown {
  if (isMap(parent)) return parent.get(step);
  return Object.hasOwn(Object(parent), step as string) ? Object(parent)[step as string] : undefined;
}

/** Yields the name and value of each field of `input` that `output` lacks at the same position. */
function* lacking(input: unknown, output: unknown, ancestors = new Set<unknown>()): Generator<[unknown, unknown]> {
  if (ancestors.has(input)) return;
  ancestors.add(input);
  for (const [step, value] of childrenOf(input)) {
    const kept = childOf(output, step);
    if (kept === undefined && value !== undefined && !isList(input)) yield [step, value];
    // The fields within a stripped object say nothing about their names elsewhere.
    if (typeof value === "object" && (kept !== undefined || output === undefined || isList(input)))
      yield* lacking(value, kept, ancestors);
  }
  ancestors.delete(input);
}

const textOf = (value: unknown): string =>
  inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, sorted: true });

const has = (fields: Fields, name: unknown, value: unknown): boolean => fields.get(name)?.has(textOf(value)) === true;

/** Returns the fields of a schema's input that its output lacks, if they are `among` some. No output lacks all. */
export function strippedFields(input: unknown, output?: unknown, among?: Fields): Fields {
  const found: Fields = new Map();
  for (const [name, value] of lacking(input, output)) {
    if (among === undefined || has(among, name, value))
      found.set(name, (found.get(name) ?? new Set<string>()).add(textOf(value)));
  }
  return found;
}

/**
 * Puts the `unknown` fields of a schema's `input` back into its `output`. Returns the path of a field that cannot be
 * kept, if there is one. `asStored` returns a value as a read would.
 */
export function restoreFields(
  input: unknown,
  output: unknown,
  unknown: Fields,
  asStored: (value: unknown) => unknown,
): unknown[] | undefined {
  for (const [step, value] of childrenOf(input)) {
    const kept = childOf(output, step);
    if (kept === undefined && value !== undefined && !isList(input)) {
      if (!unknown.has(step)) continue;
      // An assignment would not create a field that is named __proto__.
      const property = { value, enumerable: true, writable: true, configurable: true };
      const isObject = typeof output === "object" && output !== null && !isList(output);
      if (!(isObject && has(unknown, step, value))) return [step];
      Object.defineProperty(output, step as string, property);
    } else if ([...lacking(value, undefined)].some(([name]) => unknown.has(name))) {
      const below = restoreFields(value, kept, unknown, asStored);
      if (below !== undefined) return [step, ...below];
      if (isList(value) && !isDeepStrictEqual(kept, asStored(value))) return [step];
    }
  }
  return undefined;
}
