/** The fields of text formats: text as it is, any other bytes as base64 in a field of their own. */
import { isUtf8 } from "node:buffer";
import { equalBytes, MIB } from "../../../base/index.js";
import {
  arrayKeyText,
  decodeArrayKey,
  encodeArrayKey,
  isAmongArrays,
  type KeyKind,
  parseArrayKey,
} from "../../../format/codec/index.js";
import type { Notes } from "./notes.js";
import { DataError, type DataPair, EXPIRES_MAX, type Place, placeText, quoted, RECORD_BYTES_MAX } from "./pair.js";

/** Columns of CSV and members of JSON Lines. `ttl` is only read: seconds from now on. */
export const FIELDS = ["key", "value", "key64", "value64", "expires", "ttl", "key_kind"] as const;
export type Field = (typeof FIELDS)[number];
export type Fields = { [F in Field]?: string | undefined } & {
  /** Whether `key` is the text of an array. */
  isArray?: boolean | undefined;
  /** Whether the file is known as an export, although it has no `key_kind`. */
  isOldExport?: boolean | undefined;
  /** The bytes of a collection's record, in place of the key and the value. */
  stored?: Pick<DataPair, "key" | "value">;
};

/** PERSISTED: returns what `key_kind` says of a pair. */
export const kindName = (isTxn: boolean): KeyKind => (isTxn ? "txn" : "raw");

/** Longer text is written as base64: escapes can make it six times as long, too long for a record. */
const TEXT_BYTES_MAX = 10 * MIB;
/** The largest pair whose base64 fits into a record, with room for the other fields. */
const PAIR_BYTES_MAX = (RECORD_BYTES_MAX / 4) * 3 - MIB;

/** Throws DataError for a pair that an import could not read from a text file. */
export function checkFitsText({ key, value }: DataPair): void {
  if (key.length + value.length <= PAIR_BYTES_MAX) return;
  const limit = `a text file supports pairs of at most ${PAIR_BYTES_MAX / MIB} MiB`;
  throw new DataError(`${quoted(key)} has ${value.length} bytes; ${limit}: use --format binary`);
}

/** Returns bytes as text if they are that and `isPlain` accepts it, else as base64. */
export function textOrBase64(
  bytes: Uint8Array,
  isPlain: (text: string) => boolean,
): readonly [text: string | undefined, base64: string | undefined] {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (buffer.length <= TEXT_BYTES_MAX && isUtf8(buffer)) {
    const text = buffer.toString();
    if (isPlain(text)) return [text, undefined];
  }
  return [undefined, buffer.toString("base64")];
}

/**
 * As textOrBase64, for a key. PERSISTED: an array has both fields. Its text is for the reader, and its
 * base64 tells it from a text key of that spelling.
 */
export function keyFields(key: Uint8Array, isPlain: (text: string) => boolean): ReturnType<typeof textOrBase64> {
  const array = arrayKeyText(key);
  if (array === undefined) return textOrBase64(key, isPlain);
  return [isPlain(array) ? array : undefined, Buffer.from(key).toString("base64")];
}

/** A pattern with a repeated group would overflow the stack on some megabytes. */
function isBase64(text: string): boolean {
  const padding = text.endsWith("==") ? 2 : Number(text.endsWith("="));
  return text.length % 4 === 0 && !/[^A-Za-z0-9+/]/.test(text.slice(0, text.length - padding));
}

function bytesOf(fields: Fields, name: "key" | "value"): Uint8Array | undefined {
  const [text, base64] = [fields[name], fields[`${name}64`]];
  if (text !== undefined && base64 !== undefined) {
    throw new DataError(`both ${name} and ${name}64 are given; keep one`);
  }
  if (text !== undefined) {
    if (text.isWellFormed()) return Buffer.from(text);
    throw new DataError(`${name} contains a lone surrogate, which cannot be encoded as UTF-8`);
  }
  if (base64 === undefined) return undefined;
  if (isBase64(base64)) return Buffer.from(base64, "base64");
  throw new DataError(`${name}64 is not valid base64; put unencoded text in ${name}`);
}

/** A string may not pose as an array. An export has whatever strings were stored, but never an array as a string. */
function textKeyOf(fields: Fields): Uint8Array | undefined {
  const key = bytesOf(fields, "key");
  if (key === undefined || !isAmongArrays(key)) return key;
  if ((fields.key_kind !== undefined || fields.isOldExport) && decodeArrayKey(key) === undefined) return key;
  const problem = `the key ${quoted(`${fields.key}`)} has control characters and begins like an array key`;
  throw new DataError(`${problem}; give its bytes in key64, or pass --no-txn for an export of raw keys by 0.7.0`);
}

function keyOf(fields: Fields): Uint8Array | undefined {
  const { isArray = false, key: text, key64 } = fields;
  if (text === undefined) return bytesOf(fields, "key");
  if (!isArray && key64 === undefined) return textKeyOf(fields);
  const parts = parseArrayKey(text);
  if (parts === undefined) {
    if (!isArray) return bytesOf(fields, "key");
    const expected = 'strings, booleans and numbers that fit in a double, such as ["user",10]';
    throw new DataError(`the key ${quoted(text)} is not an array of ${expected}`);
  }
  const key = encodeArrayKey(parts);
  if (equalBytes(key, bytesOf({ key64 }, "key") ?? key)) return key;
  throw new DataError("key and key64 name different keys; keep key64, or keep key and pass --array");
}

/** A whole number, also as spreadsheets and pandas write it: 3600.0 or 3600,00. */
const WHOLE = /^(-1|\+?\d{1,20})(?:[.,]0{1,20})?$/;
/** 3.000 is three in one country and three thousand in another. */
const AMBIGUOUS = /^\+?[1-9]\d{0,2}[.,]000$/;

/** How many of each unit make a second. */
export const EPOCH_UNITS = { s: 1, ms: 1e3, us: 1e6, ns: 1e9 } as const;
export const EPOCH_FIX = `pass --epoch with its unit: ${Object.keys(EPOCH_UNITS).join(", ")}`;

/** What the flags of an import say about expiry times. */
export interface ExpiryChoice {
  /** The unit of times that count from 1970. */
  readonly epoch?: keyof typeof EPOCH_UNITS | undefined;
  /** What 0 means: Redis gives it to a key in its last second, and memcached to a key that never expires. */
  readonly zeroTtl?: "never" | "expired" | undefined;
}

/** Returns undefined for no time, and for -1, which Redis gives to a key that never expires. */
function countOf(given: string | undefined, name: "ttl" | "expires", { zeroTtl }: ExpiryChoice): number | undefined {
  const text = given?.trim() ?? "";
  if (text === "") return undefined;
  const count = Number(AMBIGUOUS.test(text) ? undefined : WHOLE.exec(text)?.[1]);
  if (count > 0 || (count === 0 && zeroTtl === "expired")) return count;
  if (count < 0 || (count === 0 && zeroTtl === "never")) return undefined;
  if (count === 0) throw new DataError(`${name} is 0, which is ambiguous; pass --zero-ttl never or --zero-ttl expired`);
  const unit = name === "expires" ? "seconds since 1970" : "seconds from now";
  const expected = `whole ${unit} in plain digits, or -1 or nothing for never`;
  throw new DataError(`${name} is ${quoted(text)}; expected ${expected}`);
}

function isTxnKind(kind: string): boolean {
  const name = kind.trim().toLowerCase();
  if (name === "raw" || name === "txn") return name === "txn";
  throw new DataError(`key_kind is ${quoted(name)}; expected "raw" or "txn"`);
}

/** As milliseconds, this time is in 2001. */
const LIKE_MILLISECONDS_MIN = 1e12;

/** Returns Unix seconds, or 0 for never. */
function expiryOf(fields: Fields, place: Place, nowSeconds: number, notes: Notes, choice: ExpiryChoice): number {
  const [ttl, time] = [countOf(fields.ttl, "ttl", choice), countOf(fields.expires, "expires", choice)];
  if (ttl !== undefined && time !== undefined) throw new DataError("both expires and ttl are given; keep one");
  if (time === undefined) return ttl === undefined ? 0 : nowSeconds + ttl;
  if (time >= LIKE_MILLISECONDS_MIN && choice.epoch === undefined) {
    const problem = `expires counts seconds, so ${time} is after the year 30000`;
    // An export names the kind of each pair, and must be read whatever times the store held.
    if (fields.key_kind === undefined) throw new DataError(`${problem}; ${EPOCH_FIX}`);
    if (time < 10 * LIKE_MILLISECONDS_MIN) notes.once("milliseconds", `${placeText(place)}: ${problem}; see --epoch`);
  }
  return Math.max(1, Math.ceil(time / EPOCH_UNITS[choice.epoch ?? "s"]));
}

/**
 * Returns the pair that fields describe; `ttl` counts from `nowSeconds`. Throws DataError without a
 * place.
 */
export function pairOf(fields: Fields, place: Place, nowSeconds: number, notes: Notes, choice: ExpiryChoice): DataPair {
  const key = fields.stored?.key ?? keyOf(fields);
  if (key === undefined || key.length === 0) throw new DataError("there is no key");
  const value = fields.stored?.value ?? bytesOf(fields, "value");
  if (value === undefined) throw new DataError("there is no value; write an empty value as an empty string");
  const expires = Math.min(expiryOf(fields, place, nowSeconds, notes, choice), EXPIRES_MAX);
  const pair = { key, value, expires, line: place.line, item: place.item };
  return fields.key_kind === undefined ? pair : { isTxn: isTxnKind(fields.key_kind), ...pair };
}
