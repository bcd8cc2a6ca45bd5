/**
 * Refuses a value in a range whose type is not that of its field, which would silently select nothing, or the wrong
 * hour. No definition stores types, so this looks at the stored keys. It remembers nothing, because a migration in
 * any process may change them. A call that has found a key of the right types reads nothing more.
 */
import { isDate } from "node:util/types";
import { describeGiven, type KeyRange } from "../../../base/index.js";
import type { KeyPart } from "../../../format/codec/index.js";
import { type ClientError, invalidArgument } from "../../errors.js";
import type { KeyMode, WireRange } from "../../key_mode.js";
import type { FieldShape } from "../definition.js";
import { type PartType, presentRange, typeOfPart, valueRange } from "../field_parts.js";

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

/** As dateText() in layout.ts writes it. */
const STORED_DATE = /^(?:(?:\d{4}|~\+\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z|-\d{16})$/;
/** As a bound, a year, month or day sorts right before its first instant in UTC. The empty string precedes all. */
const PERIOD = /^(?:\d{4}(?:-\d\d){0,2})?$/;
/** A bound in any other form than the stored one that begins so would select the wrong hour among Dates. */
const TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/i;
/** Its end completes the beginning of a Date. */
const SOME_DATE = new Date(0).toISOString();
/** The least string after those that begin with a digit. */
const AFTER_DIGITS = ":";

const PLURALS: Record<Kind, string> = {
  bytes: "bytes",
  string: "strings",
  date: "Dates",
  bigint: "bigints",
  number: "numbers",
  boolean: "booleans",
};

const isStoredDate = (text: string, { fold }: FieldShape): boolean =>
  STORED_DATE.test(fold ? text.toUpperCase() : text);

/** Returns the keys whose value begins with a digit, as a Date of the years 0 to 9999 does. */
const digitsRange = (holder: readonly KeyPart[], field: FieldShape): KeyRange =>
  valueRange(holder, field, "string", "0", AFTER_DIGITS);

const kindOf = (part: KeyPart, field: FieldShape): Kind =>
  typeof part === "string" && isStoredDate(part, field) ? "date" : typeOfPart(part);

/** Returns the kinds of stored values with which a given one compares as it is meant. */
function kindsFor({ given, part, use }: TypeTest, field: FieldShape): Kind[] {
  if (isDate(given)) return ["date"];
  if (typeof part !== "string") return use === "numeric" ? ["number", "bigint"] : [typeOfPart(part)];
  const text = use === "stem" ? part + SOME_DATE.slice(part.length) : part;
  return isStoredDate(text, field) || (use === "bound" && PERIOD.test(part)) ? ["string", "date"] : ["string"];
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

type ValuesIn = (key: Uint8Array) => (KeyPart | null | undefined)[];

export class FieldTypes {
  readonly #mode: KeyMode;
  readonly #fields: readonly FieldShape[];
  readonly #whole: WireRange;
  readonly #valuesIn: ValuesIn;

  /** `valuesIn` returns the values of `fields` in a key of `whole`. */
  constructor(mode: KeyMode, fields: readonly FieldShape[], whole: WireRange, valuesIn: ValuesIn) {
    this.#mode = mode;
    this.#fields = fields;
    this.#whole = whole;
    this.#valuesIn = valuesIn;
  }

  /**
   * Throws InvalidArgument if a field has values after the fixed ones, but none that compares with the given value.
   * `found` is a key that the call has read anyway.
   */
  async check(tests: readonly TypeTest[], peek: PeekKey, found?: Uint8Array): Promise<void> {
    // Other strings beside the Dates, such as an empty one, would settle this test wrongly.
    const timed = tests.find((test) => this.#isOtherTime(test));
    if (timed !== undefined) await this.#checkNoDates(timed, peek);
    let open = tests;
    // One key usually settles all tests. The first may have nulls, which tell nothing.
    for (const reverse of [false, true]) {
      if (open.length === 0) return;
      const key = (!reverse && found) || (await peek(this.#whole, reverse));
      if (key === undefined) return;
      const stored = this.#kindsIn(key);
      open = open.filter((test) => !this.#kindsFor(test).some((kind) => kind === stored[test.at]));
    }
    // All values of a long anyOf usually ask the same question.
    const questions = Map.groupBy(open, (test) => `${test.at} ${this.#kindsFor(test)}`);
    for (const [test] of questions.values()) await this.#search(test as TypeTest, peek);
  }

  async #search(test: TypeTest, peek: PeekKey): Promise<void> {
    const { at, holders } = test;
    const [field, kinds] = [this.#fields[at] as FieldShape, this.#kindsFor(test)];
    let other: Kind | undefined;
    for (const holder of holders) {
      const first = await this.#kindIn(presentRange(holder, field), at, peek);
      if (first === undefined) continue;
      if (kinds.includes(first)) return;
      other = first;
      const types = new Set(kinds.map((kind) => (kind === "date" ? "string" : kind)));
      const ranges = [...types].map((type) => valueRange(holder, field, type));
      // Users' texts that look like Dates may stand at both ends, and must not make the search for words fail.
      if (types.has("string")) ranges.push(valueRange(holder, field, "string", AFTER_DIGITS));
      if (kinds.includes("date")) ranges.push(digitsRange(holder, field));
      for (const range of ranges) {
        for (const reverse of [false, true]) {
          const kind = await this.#kindIn(range, at, peek, reverse);
          if (kind !== undefined && kinds.includes(kind)) return;
        }
      }
    }
    if (other !== undefined) throw refusal(test, field, other);
  }

  #isOtherTime({ at, part, use }: TypeTest): boolean {
    const isTime = typeof part === "string" && use === "bound" && TIME.test(part);
    return isTime && !isStoredDate(part, this.#fields[at] as FieldShape);
  }

  async #checkNoDates(test: TypeTest, peek: PeekKey): Promise<void> {
    const field = this.#fields[test.at] as FieldShape;
    for (const holder of test.holders) {
      for (const reverse of [false, true]) {
        const kind = await this.#kindIn(digitsRange(holder, field), test.at, peek, reverse);
        if (kind === "date") throw refusal(test, field, kind);
      }
    }
  }

  async #kindIn({ end, start }: KeyRange, at: number, peek: PeekKey, reverse = false): Promise<Kind | undefined> {
    const key = await peek(this.#mode.range(start, end), reverse);
    return key && this.#kindsIn(key)[at];
  }

  #kindsFor(test: TypeTest): Kind[] {
    return kindsFor(test, this.#fields[test.at] as FieldShape);
  }

  #kindsIn(key: Uint8Array): (Kind | undefined)[] {
    return this.#valuesIn(key).map((value, at) =>
      value === undefined || value === null ? undefined : kindOf(value, this.#fields[at] as FieldShape),
    );
  }
}
