/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them. Pure.
 *
 * Invariant: a field never moves to another element of an array. A schema may sort, filter and rewrite elements, so an
 * element gets its fields back only if that makes it equal to the schema's input at the same position.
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
  /** The path and the name, without positions. */
  readonly place: string;
  /** The outermost element of an array that contains the field. */
  readonly element: { readonly path: Path; readonly value: unknown } | undefined;
}

const childOf = (parent: unknown, step: unknown): unknown =>
  isMap(parent) ? parent.get(step) : Object(parent)[step as string];

function fieldsOf(record: unknown): Field[] {
  const [found, ancestors]: [Field[], Set<object>] = [[], new Set()];
  const visit = (parent: unknown, path: Path, prefix: string, element: Field["element"]): void => {
    if (typeof parent !== "object" || parent === null || ancestors.has(parent)) return;
    ancestors.add(parent);
    if (Array.isArray(parent) || isMap(parent) || isSet(parent)) {
      for (const [step, value] of isSet(parent) ? [...parent].entries() : parent.entries()) {
        if (typeof value !== "object") continue;
        const at = [...path, step];
        if (typeof step === "string") visit(value, at, `${prefix}\0${step}`, element);
        else visit(value, at, `${prefix}\x01`, element ?? { path: at, value });
      }
    } else if (!(Symbol.iterator in parent)) {
      for (const [name, value] of Object.entries(parent)) {
        const place = `${prefix}\0${name}`;
        found.push({ path, name, value, place, element });
        if (typeof value === "object") visit(value, [...path, name], place, element);
      }
    }
    ancestors.delete(parent);
  };
  visit(record, [], "", undefined);
  return found;
}

/** Returns the fields of a schema's input, at any depth, that its output lacks. Without an output, that is all. */
export function strippedFields(input: unknown, output: unknown): Field[] {
  if (isDeepStrictEqual(input, output)) return [];
  const fields = fieldsOf(input);
  // A field that has only moved with its element is as frequent as before.
  const losses = new Map<string, number>();
  for (const { place } of fields) losses.set(place, (losses.get(place) ?? 0) + 1);
  for (const { place } of fieldsOf(output)) losses.set(place, (losses.get(place) ?? 0) - 1);
  return fields.filter(
    ({ name, path, place }) =>
      (losses.get(place) ?? 0) > 0 && !Object.hasOwn(Object(path.reduce(childOf, output)), name),
  );
}

/** The same for a field in two versions of a record. An update may move elements, so their fields count by value. */
function idOf({ element, place, value }: Field): string {
  if (element === undefined) return place;
  return inspect([place, value], { depth: null, maxArrayLength: null, maxStringLength: null, sorted: true });
}

/**
 * Puts each stripped field that is among the `stored` ones back into `record`. Returns the path of a field that cannot
 * be kept, if there is one. `asStored` returns a value as a read would.
 */
export function restoreFields(
  record: unknown,
  stripped: readonly Field[],
  stored: readonly Field[],
  asStored: (value: unknown) => unknown,
): string | undefined {
  const values = new Map(stored.map((field) => [idOf(field), field.value]));
  const elements = new Map<NonNullable<Field["element"]>, Field>();
  for (const field of stripped) {
    const id = idOf(field);
    if (!values.has(id)) continue;
    // An assignment would not create a field that is named __proto__.
    const property = { value: values.get(id), enumerable: true, writable: true, configurable: true };
    Reflect.defineProperty(Object(field.path.reduce(childOf, record)), field.name, property);
    if (field.element && !elements.has(field.element)) elements.set(field.element, field);
  }
  for (const [{ path, value }, field] of elements) {
    if (!isDeepStrictEqual(path.reduce(childOf, record), asStored(value))) return [...field.path, field.name].join(".");
  }
  return undefined;
}
