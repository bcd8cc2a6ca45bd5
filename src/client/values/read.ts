/**
 * Decodes stored values, which anybody may have written. The library parses the tokens, and this file assembles them,
 * because the library's own decoder limits neither depth nor count.
 */
import { type Token, Tokenizer } from "cborg";
import { rethrowAssertion } from "../../base/index.js";
import { bigintOf, CBOR_TAG, decodeCounter, isMarked, isSafe } from "../../format/codec/index.js";
import { BIGINT_BYTES_MAX, DEPTH_MAX, ITEMS_MAX } from "./layout.js";

const PARSING = { allowBigInt: true, rejectInvalidUtf8: true };
const INDEX = /^\d+$/;
const LAST_INDEX = "4294967294";
const DATE_TIME = /^(\d{4}-\d\d-(\d\d))T\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/** Returns a value that shares no memory with `bytes`. Throws an Error that says what is wrong. */
export function readValue(bytes: Uint8Array, itemsMax = ITEMS_MAX): unknown {
  // Arrays and maps need no mark: in UTF-8, their first byte can only continue a character.
  const isHolder = (bytes[0] ?? 0) >> 6 === 0b10;
  if (isHolder || isMarked(bytes)) return new CborReader(bytes, itemsMax).whole();
  const counter = decodeCounter(bytes);
  if (counter === undefined) throw new Error("it does not begin with the tag 55799");
  return isSafe(counter) ? Number(counter) : counter;
}

/** As readValue, for bytes of any view: returns undefined unless they are marked and readable. */
export function markedValue(bytes: Uint8Array, itemsMax?: number): { value: unknown } | undefined {
  try {
    return isMarked(bytes) ? { value: readValue(bytes, itemsMax) } : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

function msOfText(text: string): number {
  const [, date = "", day] = DATE_TIME.exec(text) ?? [];
  // Date.parse takes February 30 for a day in March.
  return new Date(date).getUTCDate() === Number(day) ? Date.parse(text) : Number.NaN;
}

/** Multiplying the whole number would round twice, and miss distant dates by a millisecond. */
function msOfSeconds(seconds: number): number {
  const whole = Math.floor(seconds);
  return whole * 1000 + Math.round((seconds - whole) * 1000);
}

function dateOf(ms: number): Date {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime())) throw new Error("it has an invalid date");
  return date;
}

/** Returns an object if all keys are text, and otherwise the Map itself. */
function recordOf(map: Map<unknown, unknown>): object {
  const names = [...map.keys()];
  if (!names.every((name) => typeof name === "string")) return map;
  if (!names.some((name) => INDEX.test(name))) return Object.fromEntries(map);
  // V8 spends 12 KB on { 1000: 0 }, unless the object has had an index too large for an array.
  const record: Record<string, unknown> = Object.fromEntries([[LAST_INDEX, 0], ...map]);
  if (!map.has(LAST_INDEX)) delete record[LAST_INDEX];
  return record;
}

class CborReader {
  readonly #tokens: Tokenizer;
  readonly #itemsMax: number;
  #items = 0;
  #depth = 0;

  constructor(bytes: Uint8Array, itemsMax: number) {
    // The library copies with slice(), which shares the memory of a Buffer.
    const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#tokens = new Tokenizer(plain, PARSING);
    this.#itemsMax = itemsMax;
    if (isMarked(bytes)) this.#tokens.next();
  }

  whole(): unknown {
    const value = this.#item(this.#tokens.next());
    if (!this.#tokens.done()) throw new Error("it has trailing bytes");
    return value;
  }

  #item({ type, value }: Token): unknown {
    if (++this.#items > this.#itemsMax) throw new Error(`it has more than ${this.#itemsMax} items`);
    switch (type.name) {
      case "array":
        return this.#list(value);
      case "map":
        return recordOf(this.#map(value));
      case "bytes":
        // The library returns one and the same array for all empty ones.
        return value.length === 0 ? new Uint8Array(0) : value;
      case "tag":
        return this.#tagged(value);
      case "break":
        throw new Error("it has a break code in place of an item");
      default:
        return value;
    }
  }

  #tagged(tag: number | bigint): unknown {
    const { type, value } = this.#tokens.next();
    const kind = ["uint", "negint", "float"].includes(type.name) ? "number" : type.name;
    if (tag === CBOR_TAG.dateText && kind === "string") return dateOf(msOfText(value));
    if (tag === CBOR_TAG.dateSeconds && kind === "number") return dateOf(msOfSeconds(Number(value)));
    if ((tag === CBOR_TAG.bigint || tag === CBOR_TAG.negativeBigint) && kind === "bytes") {
      if (value.length <= BIGINT_BYTES_MAX) return bigintOf(tag, value);
      throw new Error(`it has a bigint of more than ${BIGINT_BYTES_MAX} bytes`);
    }
    if (tag === CBOR_TAG.set && kind === "array") return this.#set(value);
    if (tag === CBOR_TAG.map && kind === "map") return this.#map(value);
    throw new Error(`the tag ${tag} is not supported on the type ${kind}`);
  }

  /** The length is untrusted, so nothing is allocated for it in advance. Infinity reads up to a break code. */
  #list(length: number): unknown[] {
    if (++this.#depth > DEPTH_MAX) throw new Error(`it is nested more than ${DEPTH_MAX} levels deep`);
    const items: unknown[] = [];
    while (items.length < length) {
      const token = this.#tokens.next();
      if (token.type.name === "break" && length === Number.POSITIVE_INFINITY) break;
      items.push(this.#item(token));
    }
    this.#depth--;
    return items;
  }

  #set(size: number): Set<unknown> {
    const members = this.#list(size);
    const set = new Set(members);
    if (set.size < members.length) throw new Error("a set has a duplicate member");
    return set;
  }

  #map(size: number): Map<unknown, unknown> {
    const items = this.#list(2 * size);
    if (items.length % 2 !== 0) throw new Error("the last key of a map has no value");
    const map = new Map<unknown, unknown>();
    for (let i = 0; i < items.length; i += 2) map.set(items[i], items[i + 1]);
    if (2 * map.size < items.length) throw new Error("a map has a duplicate key");
    return map;
  }
}
