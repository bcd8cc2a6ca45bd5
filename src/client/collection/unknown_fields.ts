/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them, so it is refused. They are not put back, because nothing tells them from the fields
 * that a transform has consumed. A schema may also sort and filter arrays, so fields are counted by their path, in
 * which `*` stands for any element. Pure.
 */
import { isMap, isSet } from "node:util/types";

type FieldCounts = ReadonlyMap<string, number>;
type Child = readonly [name: string, child: unknown];

const isNested = (value: unknown): value is object => typeof value === "object" && value !== null;

function childrenOf(given: unknown): Child[] {
  if (!isNested(given) || given instanceof Date || ArrayBuffer.isView(given)) return [];
  const value: object = "toJSON" in given && typeof given.toJSON === "function" ? Object(given.toJSON()) : given;
  if (isMap(value)) return [...value].flat().map((child) => ["*", child]);
  if (Array.isArray(value) || isSet(value)) return Array.from(value, (child) => ["*", child]);
  return Object.entries(value);
}

const fieldOf = (path: string): string => path.split(".").findLast((name) => name !== "*") ?? path;

/** With `within`, it enters only those paths. A function's result needs that, as it may be a graph with cycles. */
function countFields(record: unknown, within?: FieldCounts): FieldCounts {
  const counts = new Map<string, number>();
  const visit = (value: unknown, prefix: string): void => {
    for (const [name, child] of childrenOf(value)) {
      const path = prefix + name;
      if (child !== undefined) counts.set(path, (counts.get(path) ?? 0) + 1);
      if (isNested(child) && within?.has(path) !== false) visit(child, `${path}.`);
    }
  };
  visit(record, "");
  return counts;
}

function fewerFields(before: FieldCounts, after: FieldCounts): string[] {
  return [...before.keys().filter((path) => (before.get(path) ?? 0) > (after.get(path) ?? 0))];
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

/**
 * Returns the function that lists the paths of `input` which an output without cycles lacks. Call this first, because a
 * schema may change its input. Until the output is known, only the paths of the `stored` record can bound the count.
 */
export function strippedFrom(input: unknown, stored: unknown): (output: unknown) => string[] {
  const early = countFields(input, countFields(stored));
  return (output) => {
    const after = countFields(output);
    const fewer = [early, countFields(input, after)].flatMap((before) => fewerFields(before, after));
    return [...fewer, ...strippedInPlace(input, output)];
  };
}

/** Returns the first of `paths` whose field is among `others` too. The function may have moved it to another place. */
export function commonField(paths: readonly string[], others: readonly string[]): string | undefined {
  const names = new Set(others.map(fieldOf));
  return paths.find((path) => names.has(fieldOf(path)));
}
