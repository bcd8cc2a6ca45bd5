/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them, so it is refused. They are not put back, because nothing tells them from the fields
 * that a transform has consumed. A schema may also sort and filter arrays, so fields are counted by their path, in
 * which `*` stands for any element. Pure.
 */
import { isMap, isSet } from "node:util/types";

type Child = readonly [name: string, child: unknown];

const isNested = (value: unknown): value is object => typeof value === "object" && value !== null;

function childrenOf(value: unknown): Child[] {
  if (!isNested(value) || value instanceof Date || ArrayBuffer.isView(value)) return [];
  if (isMap(value)) return [...value].flat().map((child) => ["*", child]);
  if (Array.isArray(value) || isSet(value)) return Array.from(value, (child) => ["*", child]);
  return Object.entries("toJSON" in value && typeof value.toJSON === "function" ? Object(value.toJSON()) : value);
}

const fieldOf = (path: string): string => path.split(".").findLast((name) => name !== "*") ?? path;

/** A function's result may be a graph with cycles, so an object is entered only once under each name. */
function countFields(record: unknown): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const entered = new Map<string, Set<object>>();
  const found = [{ value: record, prefix: "", field: "" }];
  for (const { field: above, prefix, value } of found) {
    for (const [name, child] of childrenOf(value)) {
      const [path, field] = [prefix + name, name === "*" ? above : name];
      if (child !== undefined) counts.set(path, (counts.get(path) ?? 0) + 1);
      if (!isNested(child)) continue;
      const objects = entered.getOrInsertComputed(field, () => new Set());
      if (!objects.has(child)) found.push({ value: child, prefix: `${path}.`, field });
      objects.add(child);
    }
  }
  return counts;
}

/**
 * Yields the paths that an element of a list has lost, though its other values are the same. Counts miss those if
 * another element has gained the field as a default.
 */
function* strippedInPlace(input: unknown, output: unknown, prefix = ""): Generator<string> {
  if (input === output || !isNested(output)) return;
  const [before, after] = [childrenOf(input), childrenOf(output)];
  const fields = new Map(after);
  const pairs = before.map(([name, child], i) => ({
    name,
    child,
    kept: name === "*" ? after[i]?.[1] : fields.get(name),
  }));
  const values = pairs.filter(({ kept }) => kept !== undefined && !isNested(kept));
  const isInList = prefix.includes("*");
  if (fields.has("*") ? before.length !== after.length : isInList && values.some((it) => it.child !== it.kept)) return;
  for (const { child, kept, name } of pairs) {
    if (kept !== undefined) yield* strippedInPlace(child, kept, `${prefix}${name}.`);
    else if (child !== undefined && isInList && values.length > 0) yield prefix + name;
  }
}

/** Returns the function that lists the paths which an output lacks. Call this first: a schema may change its input. */
export function strippedFrom(input: unknown): (output: unknown) => string[] {
  const before = countFields(input);
  return (output) => {
    const after = countFields(output);
    const fewer = before.keys().filter((path) => (before.get(path) ?? 0) > (after.get(path) ?? 0));
    return [...fewer, ...strippedInPlace(input, output)];
  };
}

/** Returns the first of `paths` whose field is among `others` too. The function may have moved it to another place. */
export function commonField(paths: readonly string[], others: readonly string[]): string | undefined {
  const names = new Set(others.map(fieldOf));
  return paths.find((path) => names.has(fieldOf(path)));
}
