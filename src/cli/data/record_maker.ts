/** Makes a record of a row, with the names and types that its collection and the flags give the fields. Pure. */
import {
  DataError,
  looseName,
  type Notes,
  quoted,
  type TableShape,
  TYPE_FLAGS,
  type TypeFlag,
} from "../../tools/import_export/index.js";
import { isPlainObject, type KnownField } from "./known_fields.js";
import { parseRow, scalarOf, unwrapped, type ValueChoice } from "./record_values.js";

/** A name to which a flag gives a type. */
interface Typed {
  readonly flag: TypeFlag;
  readonly name: string;
  readonly loose: string;
}

/** A place within a record. The items of an array share the place of the array. */
interface Place {
  /** As the file spells it, such as "Address.City". */
  readonly path: string;
  readonly field: KnownField | undefined;
  readonly flag: TypeFlag | undefined;
  /** The names of the flags that lie within this place. */
  readonly typed: readonly Typed[];
}

interface Source {
  readonly table: TableShape | undefined;
  readonly notes: Notes;
}

const LIKE_NUMBER = /^-?(0|[1-9]\d*)([.,]\d+)?$/;

export class RecordMaker {
  private readonly root: Place;
  /** What no row has had so far. */
  private readonly unseenTyped: Set<Typed>;
  private readonly unseenIndexed: Set<KnownField>;
  private hasRows = false;
  private hasNewFields = false;

  /** `indexed`: the fields of the collection's indexes. */
  constructor(
    record: KnownField,
    private readonly indexed: ReadonlySet<KnownField>,
    private readonly choice: ValueChoice,
  ) {
    const typed = TYPE_FLAGS.flatMap(
      (flag) => choice[flag]?.map((name) => ({ flag, name, loose: looseName(name) })) ?? [],
    );
    this.root = { path: "", field: record, flag: undefined, typed };
    this.unseenTyped = new Set(typed);
    this.unseenIndexed = new Set(indexed);
  }

  /** Whether the rows so far have had every name that the flags give a type. */
  get hasSeenTyped(): boolean {
    return this.unseenTyped.size === 0;
  }

  /** Throws DataError. */
  recordOf(json: string, table: TableShape | undefined, notes: Notes): unknown {
    this.hasRows = true;
    // A table has been checked by its header.
    if (table !== undefined) this.unseenTyped.clear();
    return this.objectOf(parseRow(json, this.choice) as Record<string, unknown>, this.root, { table, notes });
  }

  /** Any object may lack a member, so a mistyped name shows only at the end. Throws DataError. */
  end(notes: Notes): void {
    if (!this.hasRows) return;
    const [typed] = this.unseenTyped;
    if (typed !== undefined)
      throw new DataError(`no object has the member ${quoted(typed.name)}, which --${typed.flag} names`);
    if (!this.hasNewFields) return;
    for (const { path } of this.unseenIndexed) {
      notes.say(`no row has the field ${quoted(path)}, so the indexes on it omit these records`);
    }
  }

  private objectOf(object: Record<string, unknown>, outer: Place, source: Source): Record<string, unknown> {
    const fields = new Map<string, unknown>();
    for (const [given, raw] of Object.entries(object)) {
      const place = this.placeOf(given, object, outer, source);
      const { field, flag, path } = place;
      const name = field?.name ?? given;
      if (fields.has(name)) throw new DataError(`the row has two spellings of the field ${quoted(name)}; keep one`);
      if (name !== given)
        source.notes.once(`field ${quoted(path)}`, `${quoted(path)} is imported as the field ${quoted(name)}`);
      const value = this.valueOf(raw, place, source);
      if (value === null && source.table !== undefined) continue;
      fields.set(name, value);
      if (field === undefined) this.hasNewFields = true;
      else this.check(field, value, flag, source);
    }
    return Object.fromEntries(fields);
  }

  private valueOf(raw: unknown, place: Place, source: Source): unknown {
    const { flag, path } = place;
    const value = unwrapped(raw, path, this.choice);
    if (Array.isArray(value)) return value.map((item) => this.valueOf(item, place, source));
    if (isPlainObject(value) && flag === undefined) return this.objectOf(value, place, source);
    const scalar = scalarOf(value, flag, path, this.choice, source.table?.separator);
    if (typeof scalar !== "bigint" || this.choice.view !== "json" || place.field?.isIndexed !== true) return scalar;
    throw new DataError(
      `${scalar} in ${quoted(path)} would be rounded in a key or an index of a json collection; name the field in ` +
        "--strings, once any stored numbers in it are strings, or import into a new collection with " +
        "--view values and --bigints",
    );
  }

  private placeOf(name: string, object: object, outer: Place, { table }: Source): Place {
    const isTop = outer === this.root;
    const path = isTop ? name : `${outer.path}.${name}`;
    // Whether the file itself has this spelling, beside `name`.
    const has = (other: string): boolean =>
      table?.names.includes(other) ?? Object.hasOwn(object, isTop ? other : other.slice(other.lastIndexOf(".") + 1));
    // The names in a nested object of JSON may be data, as in { "Apple": 3 }.
    const isFree = (field: KnownField): boolean =>
      (isTop || table !== undefined || field.isIndexed) && !has(field.path);
    const field = outer.field?.find(name, isFree);
    if (outer.typed.length === 0) return { path, field, flag: undefined, typed: outer.typed };
    const loose = looseName(path);
    const own =
      outer.typed.find((it) => it.name === path) ?? outer.typed.find((it) => it.loose === loose && !has(it.name));
    if (own !== undefined) this.unseenTyped.delete(own);
    return { path, field, flag: own?.flag, typed: outer.typed.filter((it) => it.loose.startsWith(`${loose}.`)) };
  }

  /** JSON has its own types, which matter only to the key and the indexes. A table has none. */
  private check(field: KnownField, value: unknown, flag: TypeFlag | undefined, { notes, table }: Source): void {
    this.unseenIndexed.delete(field);
    if (table !== undefined || field.isIndexed) field.check(value, flag);
    const isOpen = table !== undefined && flag === undefined && !field.hasType && this.indexed.has(field);
    if (!isOpen || typeof value !== "string" || !LIKE_NUMBER.test(value)) return;
    const name = quoted(field.path);
    notes.once(`type ${name}`, `the indexed field ${name} is imported as strings; see --numbers and --strings`);
  }
}
