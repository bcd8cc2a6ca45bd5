/** Random ranges for model_test.ts, and the records that they must select, computed from plain objects. */
import type { Prng } from "../../../src/base/index.js";
import type { FieldOptions } from "../../../src/open/index.js";

export type Item = { id: number; name: string | null; group?: number; rank: number; tags: string[]; codes: string[] };
type Value = string | number | null;
type Field = FieldOptions<keyof Item>;

/** The key, or an index. */
export interface Order {
  readonly on: readonly (keyof Item | Field)[];
  readonly unique?: boolean;
}

export const IDS = 12;

/** Returns a value that a field, or an element of it, can have. */
export function valueFor(prng: Prng, field: keyof Item): string | number {
  if (field === "tags") return prng.pick(["a", "A", "ab", "aß", "ASS", "b"]);
  if (field === "codes") return `${prng.pick(["c", "C"])}${prng.below(3 * IDS)}`;
  if (field === "name") return `n${prng.below(IDS)}`;
  return prng.below({ id: IDS, group: 3, rank: 4 }[field]);
}

const folded = ({ fold }: Field, value: Value): Value => (fold && value !== null ? `${value}`.toUpperCase() : value);

/** Returns the distinct values under which a field lists an item. */
export function valuesOf(item: Item, field: Field): Value[] {
  const values = [item[field.field] ?? []].flat().map((value) => folded(field, value));
  return values.length === 0 && field.nulls ? [null] : [...new Set(values)];
}

function compare(a: Value = null, b: Value = null): number {
  if (a === b) return 0;
  return a === null || (b !== null && a < b) ? -1 : 1;
}

/** Returns the options of a range, and its records in the order of a scan. */
export function randomRange(prng: Prng, order: Order, items: readonly Item[]): { range: object; wanted: Item[] } {
  const fields = order.on.map((field) => (typeof field === "string" ? { field } : field));
  const pick = ({ field, nulls }: Field): Value => (nulls && prng.ratio(1, 4) ? null : valueFor(prng, field));
  const choices = fields.slice(0, prng.below(fields.length + 1)).map((field) => {
    // Among equal places, the nulls of a unique index do not go by key.
    const some = { ...field, nulls: field.nulls && !order.unique };
    return prng.ratio(1, 2) ? [pick(field)] : Array.from({ length: prng.pick([0, 2, 3, 5]) }, () => pick(some));
  });
  const next = fields[choices.length];
  const [start, end, stem] = [0, 1, 2].map(() => (next && prng.ratio(1, 3) ? valueFor(prng, next.field) : undefined));
  const startsWith = typeof stem === "string" ? stem.slice(0, prng.below(3)) : undefined;
  const skipped = prng.pick([undefined, undefined, 0, 1]);
  const filter = skipped === undefined ? undefined : ({ id }: Item) => id % 3 !== skipped;
  const reverse = prng.ratio(1, 2);
  const isWithin = (value: Value = null): boolean => {
    if (next === undefined || (start ?? end ?? startsWith) === undefined) return true;
    if (value === null || (start !== undefined && compare(value, folded(next, start)) < 0)) return false;
    if (end !== undefined && compare(value, folded(next, end)) >= 0) return false;
    return `${value}`.startsWith(`${folded(next, startsWith ?? "")}`);
  };
  const places = items.filter(filter ?? (() => true)).flatMap((item) => {
    const columns = fields.map((field) => valuesOf(item, field));
    if (!choices.every((values, at) => values.some((it) => columns[at]?.includes(folded(fields[at] as Field, it)))))
      return [];
    let rows: Value[][] = [[]];
    for (const column of columns.slice(choices.length)) rows = rows.flatMap((row) => column.map((it) => [...row, it]));
    return rows.filter(([first]) => isWithin(first)).map((row) => ({ item, row }));
  });
  places.sort((a, b) => {
    const signs = fields.slice(choices.length).map(({ desc }, at) => (desc ? -1 : 1) * compare(a.row[at], b.row[at]));
    return signs.find((sign) => sign !== 0) ?? a.item.id - b.item.id;
  });
  const equal = choices.map((anyOf) => (anyOf.length === 1 ? anyOf[0] : { anyOf }));
  const given = Object.entries({ equal, start, end, startsWith, filter, reverse }).filter(([, it]) => it !== undefined);
  return { range: Object.fromEntries(given), wanted: (reverse ? places.reverse() : places).map(({ item }) => item) };
}
