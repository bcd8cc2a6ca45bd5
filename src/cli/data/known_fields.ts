/**
 * The names and types of a collection's fields. Its schema is not stored, so its key, its indexes and some of its
 * records stand in for it. Otherwise a forgotten flag would write the record "7" beside the record 7. Pure.
 */
import { isJsonObject } from "../../base/index.js";
import { DataError, looseName, quoted, type TypeFlag } from "../../tools/import_export/index.js";

/** "others": objects, arrays and bytes, which no cell of a table holds. */
type FieldType = TypeFlag | "others";

const TYPE_NAMES: Readonly<Record<FieldType, string>> = {
  ...{ strings: "a string", numbers: "a number", bigints: "a bigint", booleans: "a boolean", dates: "a Date" },
  others: "an object, an array or bytes",
};

/** Deeper fields of a stored record are not learned. */
const DEPTH_MAX = 8;

export const isPlainObject = (value: unknown): value is Record<string, unknown> =>
  isJsonObject(value) && Object.getPrototypeOf(value) === Object.prototype;

/** In the json view, a bigint is only a number with more digits. */
function typeOf(value: unknown, hasBigints: boolean): FieldType {
  if (value instanceof Date) return "dates";
  if (typeof value === "bigint") return hasBigints ? "bigints" : "numbers";
  return (["strings", "numbers", "booleans"] as const).find((type) => type === `${typeof value}s`) ?? "others";
}

/** A field, or the record itself. */
export class KnownField {
  /** Whether the key or an index has this field, or one within it. */
  isIndexed = false;
  private readonly types = new Set<FieldType>();
  /** The types within its arrays. */
  private readonly itemTypes = new Set<FieldType>();
  /** By loose name. */
  private readonly inner = new Map<string, KnownField[]>();

  /** `hasBigints`: whether bigints are a type of their own in the collection's view. */
  constructor(
    private readonly hasBigints: boolean,
    readonly name = "",
    readonly path = "",
  ) {}

  get hasType(): boolean {
    return this.types.size > 0;
  }

  /** Returns the field at a path such as "address.city", which is now known to be indexed. */
  addIndexed(path: string): KnownField {
    return path
      .split(".")
      .reduce<KnownField>((outer, name) => Object.assign(outer.add(name), { isIndexed: true }), this);
  }

  /** Learns from a stored value of this field. */
  learn(value: unknown, depth = 0, types = this.types): void {
    if (value === undefined || value === null || depth > DEPTH_MAX) return;
    types.add(typeOf(value, this.hasBigints));
    if (Array.isArray(value)) for (const item of value) this.learn(item, depth + 1, this.itemTypes);
    if (!isPlainObject(value)) return;
    for (const [name, inner] of Object.entries(value)) this.add(name).learn(inner, depth + 1);
  }

  /**
   * Returns the inner field that a name in a file stands for. Another spelling counts only if `isFree` allows it. An
   * indexed field comes first, because records may have got a stray "Email" beside the indexed "email".
   */
  find(name: string, isFree: (field: KnownField) => boolean): KnownField | undefined {
    const fields = this.inner.get(looseName(name)) ?? [];
    const exact = fields.find((field) => field.name === name);
    if (exact?.isIndexed === true) return exact;
    return fields.find((field) => field.isIndexed && isFree(field)) ?? exact ?? fields.find(isFree);
  }

  /** Throws DataError if no stored value of this field has the type of `value`. `flag` gave the value its type. */
  check(value: unknown, flag: TypeFlag | undefined, types = this.types): void {
    if (Array.isArray(value)) for (const item of value) this.check(item, flag, this.itemTypes);
    const [stored] = types;
    if (stored === undefined || value === undefined || value === null) return;
    const given = typeOf(value, this.hasBigints);
    if (types.has(given)) return;
    const named = stored === "others" ? "correct the file, or import JSON with that type" : `add it to --${stored}`;
    const fix = flag === undefined ? named : `omit it from --${flag}${stored === "strings" ? "" : `, and ${named}`}`;
    const problem = `is ${TYPE_NAMES[stored]} in the collection, but would be ${TYPE_NAMES[given]} here`;
    throw new DataError(`the field ${quoted(this.path)} ${problem}; ${fix}`);
  }

  private add(name: string): KnownField {
    const fields = this.inner.getOrInsertComputed(looseName(name), () => []);
    const known = fields.find((field) => field.name === name);
    if (known !== undefined) return known;
    const field = new KnownField(this.hasBigints, name, this.path === "" ? name : `${this.path}.${name}`);
    fields.push(field);
    return field;
  }
}
