/** Keys that JSON gives as an array or an object. */
import { isJsonObject } from "../../../base/index.js";
import { decodeArrayKey, type KeyPart } from "../../../format/codec/index.js";
import type { Fields } from "./fields.js";
import { DataError, quoted } from "./pair.js";

const fitsJson = (part: KeyPart): boolean =>
  typeof part === "string" || typeof part === "boolean" || Number.isFinite(part);

/** Returns the parts of a key that is an array, if JSON has a form for each. */
export function jsonArrayOf(key: Uint8Array): readonly KeyPart[] | undefined {
  const parts = decodeArrayKey(key);
  return parts?.every(fitsJson) ? parts : undefined;
}

/** The types of MongoDB's Extended JSON that wrap one text. */
const WRAPPER = /^\$(oid|uuid|date|number(Int|Long|Double|Decimal))$/;
/** No wrapped key is longer, and a large object is not worth parsing. */
const WRAPPED_LENGTH_MAX = 1 << 20;

function unwrapped(value: unknown): Fields | undefined {
  if (typeof value === "string") return { key: value };
  const [member, another] = isJsonObject(value) ? Object.entries(value) : [];
  if (member === undefined || another !== undefined) return undefined;
  const [name, inner] = member;
  if (WRAPPER.test(name)) return unwrapped(inner);
  const key64 = name === "$binary" && isJsonObject(inner) ? inner.base64 : undefined;
  return typeof key64 === "string" ? { key64 } : undefined;
}

function parsed(json: string): unknown {
  try {
    return json.length > WRAPPED_LENGTH_MAX ? undefined : JSON.parse(json);
  } catch {
    return undefined;
  }
}

/** Returns the fields of a key that is an array, or an id as mongoexport writes it. Throws DataError. */
export function nestedKeyFields(json: string): Fields {
  const fields = json.startsWith("[") ? { key: json, isArray: true } : unwrapped(parsed(json));
  if (fields !== undefined) return fields;
  const expected = `a string, a number, an array, or an id such as {"$oid":"…"}`;
  throw new DataError(`key is an object, ${quoted(json)}; expected ${expected}`);
}
