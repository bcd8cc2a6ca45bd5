/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them, so it is refused. They are not put back, because nothing tells them from the fields
 * that a transform has consumed. A schema may also sort and filter arrays, so elements are not matched: fields are
 * counted by their path, in which `*` stands for any element. Pure.
 */
import { isMap, isSet } from "node:util/types";

export type FieldCounts = ReadonlyMap<string, number>;

/** Bounds the length of a path. The record has not been validated yet. */
const DEPTH_MAX = 100;

function childrenOf(value: object): Iterable<readonly [name: string, child: unknown]> {
  if (ArrayBuffer.isView(value)) return [];
  if (isMap(value)) return [...value].flat().map((child) => ["*", child]);
  if (Array.isArray(value) || isSet(value)) return Array.from(value, (child) => ["*", child]);
  return Object.entries("toJSON" in value && typeof value.toJSON === "function" ? Object(value.toJSON()) : value);
}

export function countFields(record: unknown): FieldCounts {
  const counts = new Map<string, number>();
  const ancestors = new Set<object>();
  /** Returns false at a cycle, which ends the walk: such a record cannot be stored. */
  const visit = (value: unknown, prefix: string): boolean => {
    if (typeof value !== "object" || value === null || value instanceof Date || ancestors.size > DEPTH_MAX) return true;
    if (ancestors.has(value)) return false;
    ancestors.add(value);
    for (const [name, child] of childrenOf(value)) {
      if (child === undefined) continue;
      const path = prefix + name;
      counts.set(path, (counts.get(path) ?? 0) + 1);
      if (!visit(child, `${path}.`)) return false;
    }
    ancestors.delete(value);
    return true;
  };
  visit(record, "");
  return counts;
}

/** Returns the paths that `after` has less often than `before`. */
export function fewerFields(before: FieldCounts, after: FieldCounts): string[] {
  return [...before.keys().filter((path) => (before.get(path) ?? 0) > (after.get(path) ?? 0))];
}
