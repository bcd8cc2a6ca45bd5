/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. An update or a
 * migration must not lose them. Pure.
 */
import { inspect } from "node:util";
import { isMap } from "node:util/types";

/** A property name, a position in an array, or a key of a Map. */
type Step = unknown;

export interface StrippedField {
  /** Leads from the record to the object that has the field. */
  readonly path: readonly Step[];
  readonly name: string;
  readonly value: unknown;
  /** The same for a field in two versions of a record. Elements of an array move, so their values identify them. */
  readonly id: string;
}

const textOf = (value: unknown): string =>
  inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null, sorted: true });

const childOf = (parent: unknown, step: Step): unknown =>
  isMap(parent) ? parent.get(step) : Object(parent)[step as string];

function kindOf(value: unknown): "array" | "map" | "object" | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  if (Array.isArray(value)) return "array";
  if (isMap(value)) return "map";
  return Symbol.iterator in value ? undefined : "object";
}

/** Returns the fields of a schema's input, at any depth, that its output lacks. Without an output, that is all. */
export function strippedFields(record: unknown, validated: unknown): StrippedField[] {
  const found: StrippedField[] = [];
  const visit = (input: unknown, output: unknown, path: readonly Step[], isInArray: boolean): void => {
    const kind = kindOf(input);
    if (kind === undefined || input === output) return;
    const isReplaced = kind !== kindOf(output) || (kind === "array" && Object(input).length !== Object(output).length);
    if (isReplaced && validated !== undefined) return;
    const entries = isMap(input) || Array.isArray(input) ? input.entries() : Object.entries(input as object);
    for (const [step, value] of entries) {
      if (kind === "object" && !Object.hasOwn(Object(output), step as string)) {
        const place = [...path.map((it) => (isInArray && typeof it === "number" ? 0 : it)), step];
        found.push({ path, name: step as string, value, id: textOf(isInArray ? [place, value] : place) });
      }
      if (typeof value === "object")
        visit(value, childOf(output, step), [...path, step], isInArray || kind === "array");
    }
  };
  visit(record, validated, [], false);
  return found;
}

/** Puts each stripped field that is among the `stored` ones back into `record`. Returns whether there was any. */
export function restoreFields(
  record: unknown,
  stripped: readonly StrippedField[],
  stored: readonly StrippedField[],
): boolean {
  const values = new Map(stored.map(({ id, value }) => [id, value]));
  const kept = stripped.filter(({ id }) => values.has(id));
  for (const { id, name, path } of kept) {
    // An assignment would not create a field that is named __proto__.
    const field = { value: values.get(id), enumerable: true, writable: true, configurable: true };
    Reflect.defineProperty(Object(path.reduce(childOf, record)), name, field);
  }
  return kept.length > 0;
}
