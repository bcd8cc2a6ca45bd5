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

/**
 * Returns the elements of an array under their positions in the schema's output, because a transform may sort or filter
 * them. They are recognized by the primitive fields that all have, or else by their position.
 */
function placed(input: readonly unknown[], output: readonly unknown[]): [number, unknown][] {
  const all = [...input, ...output].filter((it) => kindOf(it) === "object") as Record<string, unknown>[];
  const isPrimitive = (value: unknown): boolean => value !== undefined && typeof value !== "object";
  const names = Object.keys(all[0] ?? {}).filter((name) => all.every((it) => isPrimitive(it[name])));
  const markOf = (element: unknown): string => names.map((name) => String(childOf(element, name))).join("\0");
  const free = new Map<string, number[]>();
  for (let at = output.length - 1; at >= 0; at--) {
    const mark = markOf(output[at]);
    if (free.get(mark)?.push(at) === undefined) free.set(mark, [at]);
  }
  const places = input.map((element) => free.get(markOf(element))?.pop());
  const taken = new Set(places);
  return input.flatMap((element, i): [number, unknown][] => {
    const at = places[i] ?? (input.length === output.length && !taken.has(i) ? i : undefined);
    return at === undefined ? [] : [[at, element]];
  });
}

function entriesOf(input: object, output: unknown): Iterable<[Step, unknown]> {
  if (!Array.isArray(input)) return Object.entries(input);
  if (!input.some((element) => kindOf(element) !== undefined)) return [];
  return Array.isArray(output) ? placed(input, output) : input.entries();
}

/** Returns the fields of a schema's input, at any depth, that its output lacks. Without an output, that is all. */
export function strippedFields(record: unknown, validated: unknown): StrippedField[] {
  const found: StrippedField[] = [];
  const visit = (input: unknown, output: unknown, path: readonly Step[], isInArray: boolean): void => {
    const kind = kindOf(input);
    if (kind === undefined || input === output) return;
    if (validated !== undefined && kind !== kindOf(output)) return;
    const entries = isMap(input) ? input : entriesOf(input as object, output);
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
