/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. So an update or a
 * migration is refused if the schema removes a field or an element from the function's result, unless the removal
 * takes nothing from the stored record. Fields are not put back, because nothing tells them from the fields that a
 * transform has consumed. In a path, `*` stands for any element. Pure.
 *
 * The function's result may be a graph with cycles, and the schema's output has none. So each walk of the result either
 * remembers the objects that it has visited, or follows the output.
 */
import { isMap, isSet } from "node:util/types";

type Nested = Readonly<Record<string, unknown>>;

/** A field and its value, or some elements of a list. */
type Removal = { readonly path: string; readonly value: unknown } | { readonly path: string };

/** An element of a list, with the values outside its own lists, by path. */
interface Element {
  readonly value: unknown;
  readonly scalars: ReadonlyMap<string, string>;
}

const isNested = (value: unknown): value is Nested =>
  typeof value === "object" && value !== null && !ArrayBuffer.isView(value);

const pathTo = (parent: string, name: string): string => (parent === "" ? name : `${parent}.${name}`);

/** Returns a value as an array, an object with fields, or a scalar. A Date becomes a string. */
function plain(value: unknown): unknown {
  if (!isNested(value) || Array.isArray(value)) return value;
  if (typeof value.toJSON === "function") return value.toJSON();
  if (isMap(value)) return Array.from(value, ([key, child]) => ({ key, value: child }));
  return isSet(value) ? [...value] : value;
}

/** Copies the function's result, because a schema may change its input in place. */
export function snapshot(given: unknown, copies = new Map<unknown, unknown>()): unknown {
  if (!isNested(given)) return given;
  if (copies.has(given)) return copies.get(given);
  const value = plain(given);
  if (!isNested(value)) return value;
  const copy = Array.isArray(value) ? [] : Object.create(null);
  copies.set(given, copy);
  if (Array.isArray(value)) for (const child of value) copy.push(snapshot(child, copies));
  else for (const name of Object.keys(value)) copy[name] = snapshot(value[name], copies);
  return copy;
}

/** Calls `visit` for each value below `parent`, and enters the value if `visit` returns true. */
function walk(parent: unknown, visit: (path: string, value: unknown) => boolean, prefix = ""): void {
  if (!isNested(parent)) return;
  for (const [name, child] of Object.entries(parent)) {
    const [path, value] = [pathTo(prefix, Array.isArray(parent) ? "*" : name), plain(child)];
    if (value !== undefined && visit(path, value)) walk(value, visit, path);
  }
}

function elementsOf(list: readonly unknown[], enters: (path: string) => unknown): Element[] {
  return list.map((value) => {
    const scalars = new Map<string, string>();
    walk({ "*": value }, (path, child) => {
      if (!isNested(child)) scalars.set(path, String(child));
      return isNested(child) && !Array.isArray(child) && !!enters(path);
    });
    return { value, scalars };
  });
}

/**
 * Pairs the elements of a list with what the schema has made of them, though it may have sorted and filtered the list.
 * Elements are recognized by the fields in which the schema has made no new value, then by those of these fields that
 * all elements have, and then by their order. An element that may have been dropped or stripped counts as stripped.
 */
function* pairsOf(input: readonly unknown[], output: readonly unknown[]): Generator<[unknown, unknown]> {
  const entered = new Set<string>();
  let after = elementsOf(output, (path) => entered.add(path));
  let before = elementsOf(input, (path) => entered.has(path));
  const given = new Set(before.flatMap(({ scalars }) => Array.from(scalars, String)));
  const isKept = new Map<string, boolean>();
  for (const field of after.flatMap(({ scalars }) => [...scalars])) {
    isKept.set(field[0], isKept.get(field[0]) !== false && given.has(String(field)));
  }
  const holders = Map.groupBy(
    [...before, ...after].flatMap(({ scalars }) => [...scalars.keys()]),
    String,
  );
  for (const holdersMin of [1, input.length + output.length, Infinity]) {
    const identifies = (path: string) => isKept.get(path) && (holders.get(path)?.length ?? 0) >= holdersMin;
    const identityOf = ({ scalars }: Element): string =>
      String([...scalars].filter(([path]) => identifies(path)).sort());
    const [sources, strangers] = [Map.groupBy(before, identityOf), [] as Element[][]];
    for (const [identity, results] of Map.groupBy(after, identityOf)) {
      const alike = sources.get(identity) ?? [];
      for (const [i, { value }] of alike.entries()) yield [value, (results[i] ?? results.at(-1))?.value];
      sources.delete(identity);
      strangers.push(results.slice(alike.length));
    }
    [before, after] = [[...sources.values()].flat(), strangers.flat()];
    if (after.length === 0) return;
  }
}

function addRemovals(removals: Removal[], input: unknown, given: unknown, path: string): void {
  if (!isNested(input)) return;
  const output = plain(given);
  if (Array.isArray(input)) {
    const [list, elements] = [Array.isArray(output) ? output : [], pathTo(path, "*")];
    if (list.length < input.length) removals.push({ path: elements });
    if (input.some(isNested)) for (const [from, to] of pairsOf(input, list)) addRemovals(removals, from, to, elements);
    return;
  }
  for (const name of Object.keys(input)) {
    const value = input[name];
    const kept = isNested(output) && Object.hasOwn(output, name) ? output[name] : undefined;
    if (kept === undefined && value !== undefined) removals.push({ path: pathTo(path, name), value });
    else if (isNested(value)) addRemovals(removals, value, kept, pathTo(path, name));
  }
}

/** Returns the values of a record without cycles, by path. */
function valuesOf(record: unknown): Map<string, unknown[]> {
  const values = new Map<string, unknown[]>();
  walk(plain(record), (path, value) => values.getOrInsert(path, []).push(value) > 0);
  return values;
}

/**
 * Returns the path of a field or element that the schema has removed from `input`, a snapshot, if stored data may be
 * lost with it. A field is harmless if it is new, holds no value that has left the stored record, and cannot be the
 * replacement of a field that has. Elements are harmless if their list remains as long as the stored list.
 */
export function lostField(input: unknown, output: unknown, readStored: () => unknown): string | undefined {
  const removals: Removal[] = [];
  addRemovals(removals, input, output, "");
  if (removals.length === 0) return undefined;
  const [before, after] = [valuesOf(readStored()), valuesOf(output)];
  const [shrunk, gone, visited] = [new Set<string>(), new Set<string>(), new Set<unknown>()];
  for (const [path, values] of before) {
    const kept = after.get(path) ?? [];
    if (kept.length < values.length) shrunk.add(path);
    const textsOf = (all: unknown[]) =>
      Map.groupBy(
        all.filter((it) => !isNested(it)),
        String,
      );
    const left = textsOf(kept);
    for (const [text, { length }] of textsOf(values)) if (length > (left.get(text)?.length ?? 0)) gone.add(text);
  }
  const holdsGone = (value: unknown): boolean => {
    if (!isNested(value)) return gone.has(String(value));
    return !visited.has(value) && visited.add(value) && Object.values(value).some(holdsGone);
  };
  const lost = removals.find((it) =>
    "value" in it ? before.has(it.path) || holdsGone(it.value) : shrunk.has(it.path),
  );
  return (lost ?? (shrunk.size > 0 ? removals.find((it) => "value" in it) : undefined))?.path;
}
