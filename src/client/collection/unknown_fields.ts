/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them, so it is refused. They are not put back, because nothing tells them from the fields
 * that a transform has consumed. A schema may also sort and filter arrays, so elements are not matched: fields are
 * counted by their path, in which `*` stands for any element. Pure.
 */
import { isMap, isSet } from "node:util/types";

export type FieldCounts = ReadonlyMap<string, number>;

function childrenOf(value: object): Iterable<readonly [name: string, child: unknown]> {
  if (ArrayBuffer.isView(value)) return [];
  if (isMap(value)) return [...value].flat().map((child) => ["*", child]);
  if (Array.isArray(value) || isSet(value)) return Array.from(value, (child) => ["*", child]);
  return Object.entries("toJSON" in value && typeof value.toJSON === "function" ? Object(value.toJSON()) : value);
}

/** Counts only the paths of `known`, if given. A record that has not been stored needs that, as it may have cycles. */
export function countFields(record: unknown, known?: FieldCounts): FieldCounts {
  const counts = new Map<string, number>();
  const visit = (value: unknown, prefix: string): void => {
    if (typeof value !== "object" || value === null || value instanceof Date) return;
    for (const [name, child] of childrenOf(value)) {
      const path = prefix + name;
      if (child === undefined || known?.has(path) === false) continue;
      counts.set(path, (counts.get(path) ?? 0) + 1);
      visit(child, `${path}.`);
    }
  };
  visit(record, "");
  return counts;
}

/** Returns the paths that `after` has less often than `before`. */
export function fewerFields(before: FieldCounts, after: FieldCounts): string[] {
  return [...before.keys().filter((path) => (before.get(path) ?? 0) > (after.get(path) ?? 0))];
}
