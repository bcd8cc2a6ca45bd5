/**
 * A schema may strip the fields that it does not know, such as those that a newer deploy has written. So in an update
 * or a migration, it may change values and add fields, but its output must have a value at each path at which the
 * function's result has one. Nothing is put back, and there is no exception: from the outside, a field that
 * a transform has consumed, or an element that it has moved, looks like one that was stripped. Pure.
 */
import { inspect } from "node:util";
import { isMap, isSet } from "node:util/types";

type Children = ReadonlyMap<unknown, unknown>;
/** Returns the path of a field or element of the input that an output lacks. */
type Finder = (output: unknown) => string | undefined;

const isNested = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !ArrayBuffer.isView(value);

const textOf = (name: unknown): string => (typeof name === "string" ? name : inspect(name));

const asJson = (value: unknown): unknown =>
  isNested(value) && "toJSON" in value && typeof value.toJSON === "function" ? value.toJSON() : value;

/** Returns the fields, elements or entries of a value. The keys of a Map keep their identity. */
function childrenOf(value: unknown): Children {
  if (!isNested(value)) return new Map();
  return new Map(isMap(value) ? value : Object.entries(isSet(value) ? [...value] : value));
}

function finderOf(input: unknown, look: (value: unknown) => Children): Finder {
  const before = new Map([[input, look(input)]]);
  for (const children of before.values()) {
    for (const child of children.values()) if (isNested(child)) before.getOrInsertComputed(child, look);
  }
  return (output) => {
    const compared = new Map<object, Set<unknown>>();
    const places = [{ prefix: "", given: input, made: output }];
    for (const { given, made, prefix } of places) {
      const after = look(made);
      for (const [name, child] of before.get(given) ?? []) {
        const kept = after.get(name);
        if (child !== undefined && kept === undefined) return prefix + textOf(name);
        if (!isNested(child) || compared.get(child)?.has(kept)) continue;
        compared.getOrInsertComputed(child, () => new Set()).add(kept);
        places.push({ prefix: `${prefix}${textOf(name)}.`, given: child, made: kept });
      }
    }
    return undefined;
  };
}

/**
 * Call this before the schema, which may change its input. Input and output may have cycles. A schema reads an object's
 * own fields, but JSON stores those of its toJSON(), so each of the two forms is compared.
 */
export function missingFrom(input: unknown): Finder {
  const [own, json] = [finderOf(input, childrenOf), finderOf(input, (value) => childrenOf(asJson(value)))];
  return (output) => own(output) ?? json(output);
}
