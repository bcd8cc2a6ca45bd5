/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them. Pure.
 *
 * Invariant: a field never moves to another object. A schema may sort, filter and rewrite the elements of an array, so
 * an element gets its fields back only if that makes it equal to the schema's input at the same position, and if no
 * other element has gained them.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import { isMap, isSet } from "node:util/types";

/** Each step is a property name, a position in an array or Set, or a key of a Map. */
type Path = readonly unknown[];

export interface Field {
  /** Leads from the record to the object that has the field. */
  readonly path: Path;
  readonly name: string;
  readonly value: unknown;
  /** The outermost element of an array that contains the field. */
  readonly element: { readonly path: Path; readonly value: unknown } | undefined;
}

const childOf = (parent: unknown, step: unknown): unknown =>
  isMap(parent) ? parent.get(step) : Object(parent)[step as string];

const textOf = (value: unknown): string =>
  inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, sorted: true });

const elementsOf = (value: unknown): unknown[] => (Array.isArray(value) || isSet(value) ? [...value] : []);

/** Returns the outermost fields of a schema's input that its output lacks. Without an output, all at any depth. */
export function strippedFields(record: unknown, validated: unknown): Field[] {
  const [found, ancestors]: [Field[], Set<object>] = [[], new Set()];
  const visit = (input: unknown, output: unknown, path: Path, element: Field["element"]): void => {
    if (typeof input !== "object" || input === null || ancestors.has(input) || isDeepStrictEqual(input, output)) return;
    ancestors.add(input);
    if (Array.isArray(input) || isSet(input) || isMap(input)) {
      const others = elementsOf(output);
      let texts: Set<string> | undefined;
      for (const [step, value] of isMap(input) ? input : elementsOf(input).entries()) {
        const other = isMap(input) ? childOf(output, step) : others[step as number];
        if (typeof value !== "object" || isDeepStrictEqual(value, other)) continue;
        texts ??= new Set(others.map(textOf));
        // An element that has only moved has lost nothing.
        if (texts.size > 0 && texts.has(textOf(value))) continue;
        const at = [...path, step];
        visit(value, other, at, typeof step === "string" ? element : (element ?? { path: at, value }));
      }
    } else if (!(Symbol.iterator in input)) {
      for (const [name, value] of Object.entries(input)) {
        const isStripped = !Object.hasOwn(Object(output), name);
        if (isStripped) found.push({ path, name, value, element });
        if (!isStripped || validated === undefined) visit(value, childOf(output, name), [...path, name], element);
      }
    }
    ancestors.delete(input);
  };
  visit(record, validated, [], undefined);
  return found;
}

/** The path and the name, without positions. */
const placeOf = ({ name, path }: Field): string => [...path.filter((it) => typeof it === "string"), name].join("\0");

/** Identifies a field in two versions of a record: by value if an update can move its object, or else by place. */
const idsOf = (field: Field): string[] => [
  ...(field.path.length > 0 ? [textOf([field.name, field.value])] : []),
  ...(field.element ? [] : [textOf(placeOf(field))]),
];

function countsByPlace(record: unknown): Map<string, number> {
  const counts = new Map<string, number>();
  for (const place of strippedFields(record, undefined).map(placeOf)) counts.set(place, (counts.get(place) ?? 0) + 1);
  return counts;
}

/**
 * Puts each field that was stripped from `given` and is among the `stored` ones back into `record`. Returns the path of
 * a field that cannot be kept, if there is one. `asStored` returns a value as a read would.
 */
export function restoreFields(
  record: unknown,
  given: unknown,
  stripped: readonly Field[],
  stored: readonly Field[],
  asStored: (value: unknown) => unknown,
): string | undefined {
  const values = new Map(stored.flatMap((field) => idsOf(field).map((id) => [id, field.value])));
  const elements = new Map<NonNullable<Field["element"]>, Field[]>();
  for (const field of stripped) {
    const id = idsOf(field).find((it) => values.has(it));
    if (id === undefined) continue;
    // An assignment would not create a field that is named __proto__.
    const property = { value: values.get(id), enumerable: true, writable: true, configurable: true };
    Reflect.defineProperty(Object(field.path.reduce(childOf, record)), field.name, property);
    if (field.element && !elements.get(field.element)?.push(field)) elements.set(field.element, [field]);
  }
  if (elements.size === 0) return undefined;
  const [before, after] = [countsByPlace(given), countsByPlace(record)];
  const isGained = (place: string): boolean => (after.get(place) ?? 0) > (before.get(place) ?? 0);
  for (const [{ path, value }, fields] of elements) {
    const isWhole = isDeepStrictEqual(path.reduce(childOf, record), asStored(value));
    const field = fields.find((it) => !isWhole || isGained(placeOf(it)));
    if (field !== undefined) return [...field.path, field.name].join(".");
  }
  return undefined;
}
