/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them, so it is refused. They are not put back, because nothing tells them from the fields
 * that a transform has consumed, and a schema may sort and rewrite the elements to which they belong. Pure.
 */
import { isMap, isSet } from "node:util/types";

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;

function elementsOf(value: unknown): unknown[] | undefined {
  if (Array.isArray(value)) return value;
  return isMap(value) || isSet(value) ? [...value.values()] : undefined;
}

/** Bytes have no fields. */
const fieldsOf = (value: object): [string, unknown][] => (ArrayBuffer.isView(value) ? [] : Object.entries(value));

/** Returns the names of all fields of a decoded record, at any depth. */
export function namesIn(value: unknown, names = new Set<string>()): Set<string> {
  if (!isObject(value)) return names;
  const elements = elementsOf(value);
  for (const element of elements ?? []) namesIn(element, names);
  if (elements === undefined) for (const [name, field] of fieldsOf(value)) namesIn(field, names.add(name));
  return names;
}

/** Returns the path of a field of a schema's `input` that has one of `names`, and that its `output` lacks. */
export function strippedField(input: unknown, output: unknown, names: ReadonlySet<string>): string | undefined {
  return strippedFrom(input, [output], names)?.join(".");
}

/** `candidates` are the values of the output that `input` may have become. It ends where they end. */
function strippedFrom(input: unknown, candidates: unknown[], names: ReadonlySet<string>): unknown[] | undefined {
  const outputs = candidates.filter(isObject);
  if (!isObject(input) || outputs.length === 0 || outputs.includes(input)) return undefined;
  const elements = elementsOf(input);
  if (elements !== undefined) {
    const kept = outputs.flatMap((output) => elementsOf(output) ?? []);
    // If the schema has removed or added elements, positions mean nothing. One element of each shape stands for all.
    const shapes = kept.length === elements.length ? undefined : oneOfEachShape(kept);
    for (const [i, element] of elements.entries()) {
      const path = strippedFrom(element, shapes ?? [kept[i]], names);
      if (path !== undefined) return [i, ...path];
    }
    return undefined;
  }
  for (const [name, value] of fieldsOf(input)) {
    const kept = outputs.filter((output) => Object.hasOwn(output, name)).map((output) => Reflect.get(output, name));
    if (kept.length === 0 && value !== undefined && names.has(name)) return [name];
    const path = strippedFrom(value, kept, names);
    if (path !== undefined) return [name, ...path];
  }
  return undefined;
}

function oneOfEachShape(elements: readonly unknown[]): unknown[] {
  return [...new Map(elements.map((element) => [JSON.stringify([...namesIn(element)]), element])).values()];
}
