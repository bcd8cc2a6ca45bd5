/**
 * Refuses a value in a range whose type is not that of its field, which would silently select nothing, or the wrong
 * hour. No definition stores types, so this looks at the stored keys. It remembers what it has seen, so that a call
 * with the right types reads nothing more.
 */
import { isDate } from "node:util/types";
import { describeGiven, type KeyRange } from "../../../base/index.js";
import { decodeArrayKey, type KeyPart } from "../../../format/codec/index.js";
import { type ClientError, invalidArgument } from "../../errors.js";
import type { WireRange } from "../../key_mode.js";
import type { FieldShape } from "../definition.js";
import { type PartType, presentRange, typeOfPart, valueOfPart, valueRange } from "../field_parts.js";
import type { CollectionLayout } from "../layout.js";

/** A value that a call has given for a field. */
export interface TypeTest {
  /** Names it in an error. */
  readonly what: string;
  readonly given: unknown;
  readonly part: KeyPart;
  /** "numeric": a value that compares with both numbers and bigints. */
  readonly use: "equal" | "bound" | "numeric" | "stem";
  /** The position of the field. */
  readonly at: number;
  /** The parts that precede the field in the selected keys. */
  readonly holders: readonly (readonly KeyPart[])[];
}

/** Returns the first or last key of a range, in the state that the call reads. */
export type PeekKey = (range: WireRange, reverse: boolean) => Promise<Uint8Array | undefined>;

/** In a key, and in JSON, a Date is a string of one exact form. */
type Kind = PartType | "date";

/** As dateText() in layout.ts writes it, and perhaps folded. */
const STORED_DATE = /^(?:(?:\d{4}|~\+\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z|-\d{16})$/i;
/** As a bound, a year, month or day sorts right before its first instant in UTC. The empty string precedes all. */
const PERIOD = /^(?:\d{4}(?:-\d\d){0,2})?$/;
const LIKE_A_DATE = /^\d{4}-\d/;

const PLURALS: Record<Kind, string> = {
  bytes: "bytes",
  string: "strings",
  date: "Dates",
  bigint: "bigints",
  number: "numbers",
  boolean: "booleans",
};

const kindOf = (part: KeyPart): Kind =>
  typeof part === "string" && STORED_DATE.test(part) ? "date" : typeOfPart(part);

/** Returns the kinds of stored values with which a given one compares as it is meant. */
function kindsFor({ given, part, use }: TypeTest): Kind[] {
  const type = typeOfPart(part);
  if (isDate(given)) return ["date"];
  if (typeof part !== "string") return use === "numeric" ? ["number", "bigint"] : [type];
  // A user's text may look like a Date, and must not make the search for other texts fail.
  const fitsDates =
    use === "stem" || STORED_DATE.test(part) || (use === "bound" ? PERIOD.test(part) : !LIKE_A_DATE.test(part));
  return fitsDates ? ["string", "date"] : ["string"];
}

function refusal({ given, what }: TypeTest, { field }: FieldShape, kind: Kind): ClientError {
  const remedy =
    kind === "date"
      ? "pass a Date"
      : kind === "string" && isDate(given)
        ? "pass a string of the form that they have"
        : "pass a value of that type";
  return invalidArgument(
    `${what} is ${describeGiven(given)}, but the field ${JSON.stringify(field)} holds ${PLURALS[kind]}; ${remedy}`,
  );
}

export class FieldTypes {
  readonly #layout: CollectionLayout;
  readonly #fields: readonly FieldShape[];
  readonly #whole: WireRange;
  readonly #firstPart: number;
  /** For each field, the kind of the value that was seen last. */
  readonly #seen: (Kind | undefined)[] = [];

  /** The keys in `whole` have the values of `fields` from their part `firstPart` on. */
  constructor(layout: CollectionLayout, fields: readonly FieldShape[], whole: WireRange, firstPart: number) {
    this.#layout = layout;
    this.#fields = fields;
    this.#whole = whole;
    this.#firstPart = firstPart;
  }

  /**
   * Throws InvalidArgument if a field has values after the fixed ones, but none that compares with the given value.
   * `found` is a key that the call has read anyway.
   */
  async check(tests: readonly TypeTest[], peek: PeekKey, found?: Uint8Array): Promise<void> {
    const fits = (test: TypeTest): boolean => kindsFor(test).some((kind) => kind === this.#seen[test.at]);
    // A migration may have turned strings into Dates, which lie in the same ranges.
    if (tests.some((test) => test.use === "bound" || !fits(test))) this.#learn(found);
    if (tests.every(fits)) return;
    if (found === undefined && !this.#learn(await peek(this.#whole, false))) return;
    const confirmed = new Set<string>();
    for (const test of tests) {
      // All values of a long anyOf usually ask the same question.
      const question = `${test.at} ${kindsFor(test)}`;
      if (!fits(test) && !confirmed.has(question)) await this.#search(test, peek);
      confirmed.add(question);
    }
  }

  async #search(test: TypeTest, peek: PeekKey): Promise<void> {
    const { at, holders } = test;
    const [field, kinds] = [this.#fields[at] as FieldShape, kindsFor(test)];
    const kindIn = async ({ end, start }: KeyRange, reverse: boolean): Promise<Kind | undefined> =>
      this.#learn(await peek(this.#layout.mode.range(start, end), reverse))?.[at];
    let other: Kind | undefined;
    for (const holder of holders) {
      const first = await kindIn(presentRange(holder, field), false);
      if (first === undefined) continue;
      if (kinds.includes(first)) return;
      other = first;
      for (const type of new Set(kinds.map((kind) => (kind === "date" ? "string" : kind)))) {
        for (const reverse of [false, true]) {
          const kind = await kindIn(valueRange(holder, field, type), reverse);
          if (kind !== undefined && kinds.includes(kind)) return;
        }
      }
    }
    if (other !== undefined) throw refusal(test, field, other);
  }

  /** Returns the kinds of the values in a key. */
  #learn(key: Uint8Array | undefined): (Kind | undefined)[] | undefined {
    if (key === undefined) return undefined;
    const parts = decodeArrayKey(this.#layout.mode.fromWire(key))?.slice(this.#firstPart) ?? [];
    return this.#fields.map((field, at) => {
      const value = parts[at] === undefined ? undefined : valueOfPart(field, parts[at]);
      if (value === undefined || value === null) return undefined;
      this.#seen[at] = kindOf(value);
      return this.#seen[at];
    });
  }
}
