/**
 * Encodes a value as CBOR, and refuses anything that would decode as something else. The library is given tokens,
 * because on its own it sorts keys, and writes 10n as 10, -0 as 0 and any instance as an object.
 */
import { types } from "node:util";
import { encode, Token, Type } from "cborg";
import { describeGiven, errorMessage, invalidValueText, MIB, rethrowAssertion } from "../../base/index.js";
import { CBOR_TAG, taggedBigint } from "../../format/codec/index.js";
import { ClientError, invalidArgument } from "../errors.js";
import { propertyText } from "../json_text.js";
import { BIGINT_BYTES_MAX, CONTENT_MAX, DEPTH_MAX, ITEMS_MAX } from "./layout.js";

const AS_TOKENS = { typeEncoders: { Array: (tokens: Token[]) => tokens } };
const KEPT = "a plain object, array, Map, Set, Date, Uint8Array or primitive other than a symbol";
/** How many steps of the path to an invalid item an error shows. */
const STEPS_SHOWN = 12;

/** The name of a property, the index in an array, or a position in a Map or Set. */
type Step = string | number | readonly ["keys" | "values", number];

/** Returns the stored form of `given`, which `what` names in an error. Throws InvalidArgument. */
export function writeValue(what: string, given: unknown): Uint8Array {
  const writer = new CborWriter(what);
  try {
    writer.add(given);
  } catch (cause) {
    rethrowAssertion(cause);
    if (cause instanceof ClientError) throw cause;
    throw invalidArgument(`${writer.place()} cannot be read: ${errorMessage(cause)}`);
  }
  return encode(writer.tokens, AS_TOKENS);
}

/** Tells a built-in class from its subclasses in any realm, as `instanceof` cannot under Jest. */
function prototypeCount(value: object): number {
  const prototype: object | null = Object.getPrototypeOf(value);
  return prototype === null ? 0 : 1 + prototypeCount(prototype);
}

function isPlain(value: object): boolean {
  return prototypeCount(value) <= 1 && Object.keys(Object.getPrototypeOf(value) ?? {}).length === 0;
}

function stepText(step: Step): string {
  if (typeof step === "string") return propertyText(step);
  return typeof step === "number" ? `[${step}]` : `.${step[0]}()[${step[1]}]`;
}

class CborWriter {
  readonly tokens = [new Token(Type.tag, CBOR_TAG.selfDescribed)];
  readonly #what: string;
  readonly #steps: Step[] = [];
  readonly #holders: object[] = [];
  #items = 0;
  #content = 0;

  constructor(what: string) {
    this.#what = what;
  }

  /** Returns the place that is being written, such as `the value.users[2].tags`. */
  place(): string {
    const steps = this.#steps.slice(0, STEPS_SHOWN).map(stepText).join("");
    return `${this.#what}${steps}${this.#steps.length > STEPS_SHOWN ? "…" : ""}`;
  }

  add(value: unknown): void {
    if (++this.#items > ITEMS_MAX) throw this.#tooLarge(`${ITEMS_MAX} items`);
    if (typeof value === "string") this.#text(value);
    else if (typeof value === "number") this.#number(value);
    else if (typeof value === "bigint") this.#bigint(value);
    else if (typeof value === "boolean") this.#push(value ? Type.true : Type.false, value);
    else if (value === undefined) this.#push(Type.undefined, value);
    else if (value === null) this.#push(Type.null, value);
    else if (typeof value === "object") this.#object(value);
    else throw this.#notKept(value);
  }

  #push(type: Type, value: unknown): void {
    this.tokens.push(new Token(type, value));
  }

  #pushContent(type: Type, content: string | Uint8Array): void {
    this.#content += content.length;
    if (this.#content > CONTENT_MAX) throw this.#tooLarge(`${CONTENT_MAX / MIB} MiB`);
    this.#push(type, content);
  }

  #text(text: string): void {
    if (!text.isWellFormed()) throw this.#refusal("has a lone surrogate; use toWellFormed()");
    this.#pushContent(Type.string, text);
  }

  #number(number: number): void {
    if (!Number.isSafeInteger(number) || Object.is(number, -0)) this.#push(Type.float, number);
    else this.#push(number < 0 ? Type.negint : Type.uint, number);
  }

  #bigint(number: bigint): void {
    const { bytes, tag } = taggedBigint(number);
    if (bytes.length > BIGINT_BYTES_MAX) {
      throw this.#refusal(`is a bigint of more than ${BIGINT_BYTES_MAX} bytes; store it as bytes`);
    }
    this.#push(Type.tag, tag);
    this.#pushContent(Type.bytes, bytes);
  }

  #object(value: object): void {
    const prototypes = prototypeCount(value);
    if (types.isUint8Array(value) && (prototypes === 3 || Buffer.isBuffer(value))) {
      // A new view throws if the buffer is detached, which would otherwise pass for empty.
      this.#pushContent(Type.bytes, new Uint8Array(value.buffer, value.byteOffset, value.length));
      return;
    }
    // Fake timers put a subclass in the place of Date, whose instances name Date as their constructor.
    const isDate = types.isDate(value) && value.constructor?.name === "Date";
    if (prototypes > 2 && !isDate) throw this.#notKept(value);
    for (const symbol of Object.getOwnPropertySymbols(value)) {
      if (Object.prototype.propertyIsEnumerable.call(value, symbol) && !types.isPromise(value)) {
        throw this.#refusal(`has the property ${String(symbol)}; use a string as its name`);
      }
    }
    if (types.isDate(value)) this.#date(value);
    else this.#holder(value);
  }

  /** A date string is exact in every language, unlike fractional seconds, but it only has room for four-digit years. */
  #date(date: Date): void {
    if (Number.isNaN(date.getTime())) throw this.#refusal("is an invalid Date; use null");
    this.#checkNoProperty(date, 0);
    const text = date.toISOString();
    const fits = /^\d/.test(text);
    this.#push(Type.tag, fits ? CBOR_TAG.dateText : CBOR_TAG.dateSeconds);
    if (fits) this.#text(text);
    else this.#number(date.getTime() / 1000);
  }

  #holder(value: object): void {
    if (this.#holders.includes(value)) throw this.#refusal("contains itself; store an id there");
    if (this.#holders.push(value) > DEPTH_MAX) {
      throw this.#refusal(`is nested more than ${DEPTH_MAX} levels deep; flatten it`);
    }
    if (Array.isArray(value)) this.#array(value);
    else if (types.isMap(value)) this.#map(value);
    else if (types.isSet(value)) this.#set(value);
    else if (isPlain(value)) this.#record(value);
    else throw this.#notKept(value);
    this.#holders.pop();
  }

  #array(array: readonly unknown[]): void {
    const { length } = array;
    this.#push(Type.array, length);
    for (let i = 0; i < length; i++) {
      if (!(i in array)) throw this.#refusal(`has a hole at index ${i}; use Array.from()`);
      this.#addAt(i, array[i]);
    }
    this.#checkNoProperty(array, length);
  }

  #map(map: ReadonlyMap<unknown, unknown>): void {
    this.#checkNoProperty(map, 0);
    this.#push(Type.tag, CBOR_TAG.map);
    this.#push(Type.map, map.size);
    for (const [i, [key, value]] of [...map].entries()) {
      this.#addAt(["keys", i], key);
      this.#addAt(["values", i], value);
    }
  }

  #set(set: ReadonlySet<unknown>): void {
    this.#checkNoProperty(set, 0);
    this.#push(Type.tag, CBOR_TAG.set);
    this.#push(Type.array, set.size);
    for (const [i, member] of [...set].entries()) this.#addAt(["values", i], member);
  }

  #record(record: object): void {
    const entries = Object.entries(record);
    this.#push(Type.map, entries.length);
    for (const [name, value] of entries) {
      this.#addAt(name, name);
      this.#addAt(name, value);
    }
  }

  #addAt(step: Step, value: unknown): void {
    this.#steps.push(step);
    this.add(value);
    this.#steps.pop();
  }

  #checkNoProperty(value: object, indexes: number): void {
    const name = Object.keys(value)[indexes];
    if (name === undefined) return;
    const lost = `is ${describeGiven(value)} whose property ${JSON.stringify(name)} would be lost`;
    throw this.#refusal(`${lost}; put both into a plain object`);
  }

  #notKept(value: unknown): ClientError {
    return invalidArgument(invalidValueText(this.place(), value, KEPT));
  }

  #refusal(problem: string): ClientError {
    return invalidArgument(`${this.place()} ${problem}`);
  }

  #tooLarge(bound: string): ClientError {
    return invalidArgument(`${this.#what} has more than ${bound}; divide it among several keys`);
  }
}
