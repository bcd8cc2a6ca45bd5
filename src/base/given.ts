/**
 * Arguments that a caller got wrong: what was given, what is accepted, and which option was meant.
 * For APIs that programs without types call; each throws its own error.
 */

import { nearestName } from "./nearest.js";
import { withoutSecrets } from "./secrets.js";

/** Letters of a text that an error quotes. */
const QUOTED_MAX = 40;
const SEARCHED_MAX = 1024;

/** Returns in a few words what `given` is; the content of objects is left out. */
export function describeGiven(given: unknown): string {
  switch (typeof given) {
    case "string": {
      // Secrets go first: a URL that is cut no longer shows where its password ends.
      const text = withoutSecrets(given.slice(0, SEARCHED_MAX));
      const shown = text.length > QUOTED_MAX ? `${text.slice(0, QUOTED_MAX)}…` : text;
      return `the string ${JSON.stringify(shown)}`;
    }
    case "number":
      return `the number ${given}`;
    case "bigint":
      return `the bigint ${given}n`;
    case "symbol":
    case "function":
      return `a ${typeof given}`;
    case "object":
      return given === null ? "null" : describeObject(given);
    default:
      return String(given);
  }
}

function describeObject(given: object): string {
  if (Array.isArray(given)) return "an array";
  if ("then" in given && typeof given.then === "function") return "a promise (await it first)";
  const name: unknown = given.constructor?.name;
  if (typeof name !== "string" || name === "Object" || name === "") return "an object";
  return `${/^[AEIOU]/.test(name) ? "an" : "a"} ${name}`;
}

/** What an option accepts. */
export interface OptionKind {
  /** Completes "expected …". */
  readonly expected: string;
  readonly accepts: (given: unknown) => boolean;
}

export type OptionKinds = Readonly<Record<string, OptionKind>>;

export const BOOLEAN: OptionKind = {
  expected: "true or false",
  accepts: (given) => typeof given === "boolean",
};
export const TEXT: OptionKind = {
  expected: "a string",
  accepts: (given) => typeof given === "string",
};
export const FUNCTION: OptionKind = {
  expected: "a function",
  accepts: (given) => typeof given === "function",
};

export const NUMBER: OptionKind = {
  expected: "a number",
  accepts: (given) => typeof given === "number" && !Number.isNaN(given),
};

/** Returns the kind of numbers from `min` to `max`; without `max`, infinity is allowed. */
export function numberFrom(min: number, max = Number.POSITIVE_INFINITY): OptionKind {
  const bounds = Number.isFinite(max) ? `from ${min} to ${max}` : `of at least ${min}`;
  return {
    expected: `a number ${bounds}`,
    accepts: (given) => typeof given === "number" && given >= min && given <= max,
  };
}

/** Returns the kind of whole numbers from `min` to `max`. */
export function integerFrom(min: number, max = Number.POSITIVE_INFINITY): OptionKind {
  const { accepts, expected } = numberFrom(min, max);
  return {
    expected: expected.replace("a number", "a whole number"),
    accepts: (given) => accepts(given) && Number.isSafeInteger(given),
  };
}

/** Returns the kind of the texts `names`. */
export function oneOf(...names: readonly string[]): OptionKind {
  return {
    expected: names.map((name) => JSON.stringify(name)).join(" or "),
    accepts: (given) => names.includes(given as string),
  };
}

/** Returns `what: given …, expected …`. */
export function invalidValueText(what: string, given: unknown, expected: string): string {
  return `${what}: given ${describeGiven(given)}, expected ${expected}`;
}

/** Returns what is wrong with one argument; undefined if nothing is. */
export function problemOf(what: string, given: unknown, kind: OptionKind): string | undefined {
  return kind.accepts(given) ? undefined : invalidValueText(what, given, kind.expected);
}

/**
 * Returns what is wrong with an object of options, undefined if nothing is: it is not an object, it
 * has an unknown name, or a value of the wrong kind. Options that are undefined or null count as
 * not given. `what` names the object in a message, which suggests only names that `own` returns.
 */
export function optionsProblem(
  what: string,
  given: unknown,
  kinds: OptionKinds,
  own = (): readonly string[] => Object.keys(kinds),
): string | undefined {
  if (typeof given !== "object" || given === null || Array.isArray(given)) {
    return invalidValueText(what, given, `an object such as { ${own()[0]}: … }`);
  }
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
    if (kind === undefined) return unknownOption(what, name, own());
    const problem = value === null ? undefined : problemOf(name, value, kind);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function unknownOption(what: string, name: string, known: readonly string[]): string {
  const near = nearestName(name, known);
  const hint = near === undefined ? `there are ${known.join(", ")}` : `did you mean ${near}?`;
  return `${what}: there is no option ${JSON.stringify(name)}; ${hint}`;
}

/** As Required, which leaves an explicit `undefined` in the types of the members. */
export type Defined<T> = { [Name in keyof T]-?: Exclude<T[Name], undefined> };

/** `T` without the explicit `undefined` of its optional members. */
export type Exact<T> = { [Name in keyof T]: Exclude<T[Name], undefined> };

/** Returns `defaults` with the options of `given` that are neither undefined nor null on top. */
export function withDefaults<D extends object, G extends object>(defaults: D, given: G): D & Exact<G> {
  const set = Object.entries(given).filter(([, value]) => value !== undefined && value !== null);
  return { ...defaults, ...(Object.fromEntries(set) as Exact<G>) };
}
