/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them, so it is refused. They are not put back, because nothing tells them from the fields
 * that a transform has consumed. A schema may also sort and filter arrays, so fields are counted by their path, in
 * which `*` stands for any element. Pure.
 */
import { isMap, isSet } from "node:util/types";

export type FieldCounts = ReadonlyMap<string, number>;

type Child = readonly [name: string, child: unknown];

const isNested = (value: unknown): value is object => typeof value === "object" && value !== null;

function childrenOf(value: unknown): Child[] {
  if (!isNested(value) || value instanceof Date || ArrayBuffer.isView(value)) return [];
  if (isMap(value)) return [...value].flat().map((child) => ["*", child]);
  if (Array.isArray(value) || isSet(value)) return Array.from(value, (child) => ["*", child]);
  return Object.entries("toJSON" in value && typeof value.toJSON === "function" ? Object(value.toJSON()) : value);
}

/** Counts only the paths of `known`, if given. A record that has not been stored needs that, as it may have cycles. */
export function countFields(record: unknown, known?: FieldCounts): FieldCounts {
  const counts = new Map<string, number>();
  const visit = (value: unknown, prefix: string): void => {
    for (const [name, child] of childrenOf(value)) {
      const path = prefix + name;
      if (child === undefined || known?.has(path) === false) continue;
      counts.set(path, (counts.get(path) ?? 0) + 1);
      if (isNested(child)) visit(child, `${path}.`);
    }
  };
  visit(record, "");
  return counts;
}

/** Returns the paths that `after` has less often than `before`. */
export function fewerFields(before: FieldCounts, after: FieldCounts): string[] {
  return [...before.keys().filter((path) => (before.get(path) ?? 0) > (after.get(path) ?? 0))];
}

/**
 * Returns a path of `known` that an element of a list has lost, though all its other values are the same. Counts miss
 * that if another element has gained the field as a default. An element with other values may have been moved there.
 */
export function strippedInPlace(given: unknown, output: unknown, known: FieldCounts, prefix = ""): string | undefined {
  if (given === output || !isNested(given)) return undefined;
  const [before, after] = [childrenOf(given), childrenOf(output)];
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
    const path = prefix + name;
    if (child === undefined || !known.has(path)) continue;
    if (kept === undefined && isInList && values.length > 0) return path;
    const below = strippedInPlace(child, kept, known, `${path}.`);
    if (below !== undefined) return below;
  }
  return undefined;
}
