/** Turns the options of a read into ranges of keys. Pure. */
import { isDate } from "node:util/types";
import { compareBytes, invalidValueText, isJsonObject, type KeyRange, optionsProblem } from "../../../base/index.js";
import { arrayPrefixRange, decodeArrayKey, type EntryShape, type KeyPart } from "../../../format/codec/index.js";
import { mapKey, readList } from "../../arguments.js";
import { invalidArgument } from "../../errors.js";
import type { WireRange } from "../../key_mode.js";
import { CALL_KINDS } from "../../options/kinds.js";
import { isGiven } from "../../options/rules.js";
import { toPart } from "../arguments.js";
import type { FieldShape, IndexShape } from "../definition.js";
import { stemRange, storedPart, typeOfPart, valueOfPart, valueRange } from "../field_parts.js";
import { type CollectionLayout, SECTION } from "../layout.js";
import { FieldTypes, type TypeTest } from "./field_types.js";

/** The options of a range, as a program without types may give them. */
export interface GivenRange {
  readonly equal?: readonly unknown[] | undefined;
  readonly start?: unknown;
  readonly end?: unknown;
  readonly startsWith?: unknown;
}

/** One range of a selection. Its keys begin with `prefix`, and the rest of a key gives its place among all ranges. */
export interface Branch {
  readonly range: WireRange;
  readonly prefix: Uint8Array;
  /** Whether `equal` has given it a null. In a unique index, all its keys then end with the key of their record. */
  readonly hasNull: boolean;
}

/** The keys that a call selects. */
export interface KeySelection {
  /** Their ranges do not overlap. */
  readonly branches: readonly Branch[];
  /** With anyOf, the number of fields that `equal` fixes, which have no say in the order. Otherwise 0. */
  readonly mergedFields: number;
  /** Whether several branches may have a record at the same place. */
  readonly mayRepeat: boolean;
  /** What the stored values must confirm; see FieldTypes. */
  readonly tests: readonly TypeTest[];
}

/** Each is a scan of its own, with a page in memory. */
const COMBINATIONS_MAX = 1000;

const isAnyOf = (given: unknown): given is { readonly anyOf: readonly unknown[] } =>
  isJsonObject(given) && "anyOf" in given;

type Numeric = number | bigint;

const isNumeric = (part: KeyPart | undefined): part is Numeric | undefined =>
  part === undefined || typeof part === "number" || typeof part === "bigint";

/** Returns the least number that is not below a bound. */
function numberFrom(bound: Numeric): number {
  const nearest = Number(bound);
  if (nearest >= bound) return nearest;
  const bits = BigInt64Array.from(
    new BigInt64Array(Float64Array.of(nearest).buffer),
    (it) => it + (nearest > 0 ? 1n : -1n),
  );
  return new Float64Array(bits.buffer)[0] as number;
}

/** Returns the least bigint that is not below a bound; undefined for an infinite one. */
function bigintFrom(bound: Numeric): bigint | undefined {
  if (typeof bound === "bigint") return bound;
  return Number.isFinite(bound) ? BigInt(Math.ceil(bound)) : undefined;
}

const overlapOf = (a: KeyRange, b: KeyRange): KeyRange => ({
  start: compareBytes(a.start, b.start) > 0 ? a.start : b.start,
  end: compareBytes(a.end, b.end) < 0 ? a.end : b.end,
});

/** The bounds of one field. All have one type, except that numbers and bigints mix. */
type Bounds = Partial<Record<"start" | "end" | "startsWith", KeyPart>>;

function boundsIn(layout: CollectionLayout, given: GivenRange, mayMix: boolean): Bounds {
  const bounds: Bounds = {};
  for (const name of ["start", "end", "startsWith"] as const)
    if (isGiven(given[name])) bounds[name] = toPart(name, given[name]);
  for (const [name, part] of Object.entries(bounds)) layout.checkSought(name, part);
  const { startsWith } = bounds;
  if (isDate(given.startsWith) || (startsWith !== undefined && !["string", "object"].includes(typeof startsWith)))
    throw invalidArgument(invalidValueText("startsWith", given.startsWith, "a string or bytes"));
  const parts = Object.values(bounds);
  if ((mayMix && parts.every(isNumeric)) || new Set(parts.map(typeOfPart)).size <= 1) return bounds;
  throw invalidArgument(`${Object.keys(bounds).join(" and ")} bound one field, so they must have the same type`);
}

/** An order of the records: that of their keys, or that of an index. */
export class RecordOrder {
  readonly fields: readonly FieldShape[];
  /** The bytes with which all keys of the order begin. */
  readonly prefix: Uint8Array;
  readonly types: FieldTypes;
  /** How a store gets from an entry to its record; undefined if it cannot, or need not. */
  readonly entries: EntryShape | undefined;
  readonly #section: readonly KeyPart[];
  readonly #whole: WireRange;

  constructor(
    readonly layout: CollectionLayout,
    readonly index?: IndexShape,
  ) {
    const section = index ? [SECTION.index, index.name] : [SECTION.record];
    this.#section = [layout.name, ...section];
    this.#whole = index ? layout.entriesOf(index.name) : layout.records;
    this.fields = index?.on ?? layout.shape.key.map((field) => ({ field }));
    this.prefix = layout.keyOf(section);
    const after = index?.unique ? undefined : { bytes: this.prefix.length, parts: this.fields.length };
    const leadsOn = !this.holdsRecords && (after !== undefined || layout.shape.view === "json");
    this.entries = leadsOn ? { recordPrefix: layout.records.start, after } : undefined;
    this.types = new FieldTypes(layout.mode, this.fields, this.#whole, (key) => this.valuesIn(key));
  }

  /** Whether the value of each key is the record. */
  get holdsRecords(): boolean {
    return this.index === undefined || this.index.covering === true;
  }

  /**
   * In the values view, a numeric bound selects numbers and bigints, which takes two ranges, unless `only` forbids it.
   * Throws InvalidArgument.
   */
  select(given: GivenRange, only?: "one range"): KeySelection {
    const { fields, layout } = this;
    const mayMix = !only && layout.shape.view !== "json";
    const [equal, bounds] = [readList("equal", given.equal ?? [], (it) => it), boundsIn(layout, given, mayMix)];
    const boundNames = Object.keys(bounds) as (keyof Bounds)[];
    if (equal.length + Math.min(1, boundNames.length) > fields.length) {
      const problem =
        equal.length > fields.length ? "has too many values" : `leaves no field for ${boundNames.join(" and ")}`;
      throw invalidArgument(`equal ${problem}: the fields are ${JSON.stringify(fields.map(({ field }) => field))}`);
    }
    const tests: TypeTest[] = [];
    let holders: (readonly KeyPart[])[] = [this.#section];
    for (const [at, choice] of equal.entries()) {
      const field = fields[at] as FieldShape;
      const partFor = (what: string, value: unknown): KeyPart => {
        if (value === null && field.nulls) return storedPart(field, null);
        const part = toPart(what, value);
        layout.checkSought(what, part);
        tests.push({ what, given: value, part, use: "equal", at, holders });
        return storedPart(field, part);
      };
      const parts = choicesIn(`equal[${at}]`, choice, partFor);
      if (holders.length * parts.length > COMBINATIONS_MAX)
        throw invalidArgument(
          `equal: anyOf gives more than ${COMBINATIONS_MAX} combinations of values; make several calls`,
        );
      holders = holders.flatMap((holder) => parts.map((part) => [...holder, part]));
    }
    for (const what of boundNames) {
      const use = what === "startsWith" ? "stem" : mayMix && isNumeric(bounds[what]) ? "numeric" : "bound";
      tests.push({ what, given: given[what], part: bounds[what] as KeyPart, use, at: equal.length, holders });
    }
    const isMerged = equal.some(isAnyOf);
    const branches = new Map<string, Branch[]>();
    for (const holder of holders) {
      const { mode } = layout;
      const all = arrayPrefixRange(holder);
      const spans =
        boundNames.length > 0 ? this.#within(holder, fields[equal.length] as FieldShape, bounds, mayMix) : undefined;
      const ranges = spans?.map(({ end, start }) => mode.range(start, end)) ?? [
        equal.length > 0 ? mode.range(all.start, all.end) : this.#whole,
      ];
      const prefix = isMerged ? mode.toWire(all.start) : this.prefix;
      const values = holder.slice(this.#section.length);
      const hasNull = values.some((part, at) => valueOfPart(fields[at] as FieldShape, part) === null);
      branches.set(
        mapKey(prefix),
        ranges.map((range) => ({ range, prefix, hasNull })),
      );
    }
    const mayRepeat = equal.some((choice, at) => isAnyOf(choice) && fields[at]?.each);
    return { branches: [...branches.values()].flat(), mergedFields: isMerged ? equal.length : 0, mayRepeat, tests };
  }

  /** Returns the values of the fields in one of the order's keys. Strings stay folded. */
  valuesIn(key: Uint8Array): (KeyPart | null | undefined)[] {
    const parts = decodeArrayKey(this.layout.mode.fromWire(key))?.slice(this.#section.length) ?? [];
    return this.fields.map((field, at) => (parts[at] === undefined ? undefined : valueOfPart(field, parts[at])));
  }

  /** Values sort by type first, so a bound that reached into other types would select all of their values. */
  #within(
    parts: readonly KeyPart[],
    field: FieldShape,
    { end, start, startsWith }: Bounds,
    mayMix: boolean,
  ): KeyRange[] {
    if (!mayMix || startsWith !== undefined || !isNumeric(start) || !isNumeric(end)) {
      const range = valueRange(parts, field, typeOfPart((start ?? end ?? startsWith) as KeyPart), start, end);
      return [
        startsWith === undefined ? range : overlapOf(range, stemRange(parts, field, startsWith as string | Uint8Array)),
      ];
    }
    const rangeFor = (type: "number" | "bigint", convert: (bound: Numeric) => Numeric | undefined): KeyRange =>
      valueRange(parts, field, type, ...[start, end].map((bound) => (bound === undefined ? bound : convert(bound))));
    const [least, above] = [start ?? -Infinity, end ?? Infinity];
    const numbers = rangeFor("number", numberFrom);
    return least >= above ? [numbers] : [rangeFor("bigint", bigintFrom), numbers];
  }
}

/** Returns the parts for one element of `equal`. */
function choicesIn(what: string, given: unknown, partFor: (what: string, value: unknown) => KeyPart): KeyPart[] {
  if (!isAnyOf(given)) return [partFor(what, given)];
  const problem = optionsProblem(what, given, { anyOf: CALL_KINDS.prefix });
  if (problem !== undefined) throw invalidArgument(problem);
  return readList(`${what}.anyOf`, given.anyOf, (value, i) => partFor(`${what}.anyOf[${i}]`, value));
}
