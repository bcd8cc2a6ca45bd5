/**
 * Turns a value into JSON, and refuses what JSON.stringify would silently turn into something else:
 * a Map or a promise into {}, NaN into null, bytes into an object of numbers.
 */
import { types } from "node:util";
import { describeGiven, errorMessage, invalidValueText, rethrowAssertion } from "../base/index.js";
import { ClientError, invalidArgument } from "./errors.js";
import { jsonInteger } from "./json_integers.js";

const CARRIED = "a value that JSON can represent";
const IDENTIFIER = /^[A-Za-z_$][\w$]*$/;

/** It also ends the walk of a cycle. */
const PLAIN_DEPTH_MAX = 16;

type Holder = Readonly<Record<string, unknown>>;

/** An object that is being written, and its name in the object around it. */
interface Step {
  readonly value: object;
  readonly name: string;
}

/**
 * Returns the JSON of `given`; `what` names it in an error. An object with toJSON, such as a Date,
 * is written as that method says, and a property that is undefined is left out. A bigint is written
 * with its digits if it is read back as a bigint. Throws InvalidArgument, which names the place within `given`.
 */
export function jsonText(what: string, given: unknown): string {
  try {
    return isPlain(given, PLAIN_DEPTH_MAX) ? JSON.stringify(given) : checkedText(what, given);
  } catch (cause) {
    rethrowAssertion(cause);
    if (cause instanceof ClientError) throw cause;
    throw invalidArgument(`${what} cannot be represented in JSON: ${errorMessage(cause)}`);
  }
}

/** Returns whether a value surely needs no check. The replacer that checks slows JSON.stringify down. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== "object")
    return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  if (value === null) return true;
  if (depth === 0 || "toJSON" in value) return false;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) if (!isPlain(value[i], depth - 1)) return false;
    return true;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype || Symbol.iterator in value) return false;
  for (const name in value) {
    const field = (value as Holder)[name];
    if (field !== undefined && !isPlain(field, depth - 1)) return false;
  }
  return true;
}

function checkedText(what: string, given: unknown): string {
  const path: Step[] = [];
  function check(this: Holder, name: string, value: unknown): unknown {
    while (path.length > 0 && path.at(-1)?.value !== this) path.pop();
    const isProperty = path.length > 0 && !Array.isArray(this);
    const problem = value === undefined && isProperty ? undefined : problemWith(value, this, name);
    if (problem !== undefined) throw invalidArgument(problem(placeOf(what, path, name)));
    if (typeof value === "object" && value !== null) path.push({ value, name });
    return typeof value === "bigint" ? JSON.rawJSON(`${value}`) : value;
  }
  return JSON.stringify(given, check);
}

type Problem = (place: string) => string;

function refused(given: unknown, remedy?: string): Problem {
  const expected = remedy === undefined ? CARRIED : `${CARRIED}; ${remedy}`;
  return (place) => invalidValueText(place, given, expected);
}

/** `value` is what toJSON made of `holder[name]`, or else that property itself. */
function problemWith(value: unknown, holder: Holder, name: string): Problem | undefined {
  switch (typeof value) {
    case "string":
    case "boolean":
      return undefined;
    case "number":
      return Number.isFinite(value) ? undefined : refused(value);
    case "bigint":
      if (typeof jsonInteger(`${value}`) === "bigint") return undefined;
      return (place) =>
        `${place} cannot be represented in JSON: it is ${describeGiven(value)}, which would be read back as a ` +
        "number; use Number(), String() or the values view";
    case "object": {
      const original = holder[name];
      if (ArrayBuffer.isView(original) || types.isAnyArrayBuffer(original)) {
        return refused(original, "write bytes as a base64 string, or without the json view");
      }
      if (value !== null) return problemWithObject(value);
      return types.isDate(original) ? (place) => `${place} is an invalid Date` : undefined;
    }
    default:
      return refused(value);
  }
}

function problemWithObject(value: object): Problem | undefined {
  if (Array.isArray(value)) return undefined;
  if (typeof (value as Holder).then === "function") return refused(value);
  if (types.isBoxedPrimitive(value)) return problemWith(value.valueOf(), {}, "");
  if (types.isMap(value)) return refused(value, "use Object.fromEntries()");
  if (Symbol.iterator in value) return refused(value, "use Array.from()");
  const prototype: unknown = Object.getPrototypeOf(value);
  // Plain objects of another realm, as in Jest, have another Object.prototype.
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return undefined;
  const isHidden = types.isNativeError(value) || Object.keys(value).length === 0;
  return isHidden ? refused(value, "copy its fields into a plain object") : undefined;
}

/** Returns the access to a property as a program spells it: `.name` or `["first name"]`. */
export function propertyText(name: string): string {
  return IDENTIFIER.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}

/** Returns a place such as `the value.users[2].tags`. */
function placeOf(what: string, path: readonly Step[], last: string): string {
  const steps = path.map(({ value }, i) => {
    const name = path[i + 1]?.name ?? last;
    return Array.isArray(value) ? `[${name}]` : propertyText(name);
  });
  return `${what}${steps.join("")}`;
}
