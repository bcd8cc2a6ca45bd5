/**
 * The form in which callers see keys and values: bytes, text, JSON or CBOR. Operations work on bytes. A coding is
 * applied where arguments come in and results go out, in the same way for raw pairs and transactions.
 */
import { isDeepStrictEqual } from "node:util";
import { EMPTY_BYTES, equalBytes, errorMessage, invalidValueText, rethrowAssertion } from "../base/index.js";
import { decodeArrayKey, isMarked, type KeyPart, quoteKey } from "../format/codec/index.js";
import { BYTES_EXPECTED, isBytes, type ScanCall, toBytes } from "./arguments.js";
import { ClientError, invalidArgument, type UserKey, userKeyOf } from "./errors.js";
import { parseJson } from "./json_integers.js";
import { jsonText } from "./json_text.js";
import type { KeyMode } from "./key_mode.js";
import {
  isLockKey,
  isSurelyOfQueue,
  mayBeRecord,
  parsed,
  readRecord,
  splitHeaded,
  writeRecord,
} from "./records/recognize.js";
import type { BytesLike, KvPair, OwnBytes } from "./types.js";
import { isUndefined } from "./values/layout.js";
import { readValue } from "./values/read.js";
import { valueText } from "./values/text.js";
import { writeValue } from "./values/write.js";

/** The types of the keys and values of a view. */
export interface Form {
  readonly key: unknown;
  readonly value: unknown;
  /** The type that writes accept as a value. */
  readonly given: unknown;
  /** The type that a scan with keyOnly returns in place of a value. */
  readonly noValue?: unknown;
}

/** The types that a call may specify for the values of a view. */
export type Named<F extends Form> = F["value"] | (F["value"] extends Uint8Array ? Uint8Array : never);

/** Keys and values are bytes; strings are also accepted. */
export interface BytesForm extends Form {
  readonly key: OwnBytes;
  readonly value: OwnBytes;
  readonly given: BytesLike;
  readonly noValue: OwnBytes & { readonly length: 0 };
}

/** Keys and values are strings. */
export interface TextForm extends Form {
  readonly key: string;
  readonly value: string;
  readonly given: BytesLike;
  readonly noValue: "";
}

/** Keys are strings, and values are anything that JSON can represent. */
export interface JsonForm extends Form {
  readonly key: string;
  readonly noValue: undefined;
}

/**
 * Keys are strings. Values are anything that JSON can represent, and also Date, bytes, bigint, Map, Set and undefined.
 */
export interface ValuesForm extends Form {
  readonly key: string;
  readonly noValue: undefined;
}

export interface Coding<F extends Form> {
  /** Returns a key for the caller. Throws Undecodable. */
  readonly key: (wireKey: Uint8Array, mode: KeyMode) => F["key"];
  /** Returns a value that the caller may keep and change. Throws Undecodable. */
  readonly value: (bytes: Uint8Array, wireKey: Uint8Array, mode: KeyMode) => F["value"];
  /** The value of a pair that was read without its value. */
  readonly noValue: F["value"];
  /** Returns a copy of a value as bytes; `what` names it in an error. Throws InvalidArgument. */
  readonly bytes: (what: string, given: F["given"]) => Uint8Array;
  /**
   * Like bytes(), for the value of a key. A queue or lock record that value() has decoded is restored to its stored
   * form.
   */
  readonly stored: (what: string, given: F["given"], wireKey: Uint8Array, mode: KeyMode) => Uint8Array;
  /** Returns whether `stored` decodes to the same value that bytes() has encoded as `given`. */
  readonly isSame: (stored: Uint8Array, given: Uint8Array) => boolean;
  /** Only in a view that can store undefined: returns whether `stored` decodes to undefined, like a missing key. */
  readonly isUndefined?: (stored: Uint8Array) => boolean;
  /** Whether the view stores every bigint so that it reads as one. */
  readonly hasBigints?: true;
}

/** A key or value is not in the format that the view expects. */
export class UndecodableError extends ClientError {
  override readonly name: string = "UndecodableError";
  readonly key: Uint8Array;
  /** The same key as an array or a string, if it represents one. */
  readonly userKey: UserKey;

  constructor(message: string, key: Uint8Array, cause: unknown, remedy?: string) {
    super("RUTILE:Client:Undecodable", message, { cause, ...(remedy && { remedy }) });
    this.key = key;
    this.userKey = userKeyOf(key);
  }
}

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Throws if the bytes are not valid UTF-8. Buffer's decoder is quicker, but replaces invalid bytes with U+FFFD. */
function decodeText(bytes: Uint8Array): string {
  const text = (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)).toString();
  return text.includes("\ufffd") ? UTF8.decode(bytes) : text;
}

/** Returns the user's part of a key, which may share its memory. */
export function userPart(wireKey: Uint8Array, mode: KeyMode): Uint8Array {
  return mode.isPlain ? wireKey : mode.fromWire(wireKey);
}

function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decodeText(bytes);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

function textKey(wireKey: Uint8Array, mode: KeyMode): string {
  const text = textOf(userPart(wireKey, mode));
  if (text !== undefined) return text;
  const key = mode.fromWire(wireKey);
  throw new UndecodableError(`the key ${quoteKey(key)} is not valid UTF-8`, key, undefined);
}

/** Throws Undecodable, which names the key. */
function textValue(bytes: Uint8Array, wireKey: Uint8Array, mode: KeyMode): string {
  const text = textOf(bytes);
  if (text !== undefined) return text;
  throw undecodable("UTF-8 text", mode.fromWire(wireKey), bytes, undefined);
}

/** Returns the view that reads these bytes best; undefined if none does. */
function viewOf(bytes: Uint8Array): string | undefined {
  if (isMarked(bytes)) return valueText(bytes) === undefined ? undefined : "values";
  if (textOf(bytes) === undefined) return undefined;
  return parsed(bytes) === undefined ? "text" : "json";
}

function undecodable(what: string, key: Uint8Array, bytes: Uint8Array, cause: unknown): UndecodableError {
  const view = viewOf(bytes);
  const remedy = view && `Read it with the ${view} view, as in db.${view}.get(key).`;
  return new UndecodableError(`the value of ${quoteKey(key)} is not valid ${what}`, key, cause, remedy);
}

function ofQueue(key: Uint8Array): UndecodableError {
  const remedy = "Use the queue's methods, such as queue.get(id), or open the client with internalKeys: true.";
  return new UndecodableError(`the value of ${quoteKey(key)} belongs to a queue`, key, undefined, remedy);
}

/** Like toBytes(), for a value. If the value is data that a view could store, the error suggests that view. */
function valueBytes(what: string, given: BytesLike): Uint8Array {
  const value: unknown = given;
  const isData = typeof value !== "function" && typeof value !== "symbol" && value !== undefined;
  if (isBytes(value) || !isData || value instanceof Promise) return toBytes(what, given);
  const views = "db.json stores objects and numbers, and db.values also stores Date, bigint, Map and Set";
  throw invalidArgument(`${invalidValueText(what, value, BYTES_EXPECTED)}; ${views}`);
}

/**
 * Returns a key for the caller. An array key is returned as an array, or without `givesArrays` as bytes. It is never
 * returned as a string. A stored string among the arrays stays a string, which is a valid cursor. Throws Undecodable.
 */
export function keyFor<F extends Form>(
  coding: Coding<F>,
  wireKey: Uint8Array,
  mode: KeyMode,
  givesArrays: boolean,
): F["key"] | KeyPart[] {
  const parts = givesArrays || coding.key === textKey ? decodeArrayKey(userPart(wireKey, mode)) : undefined;
  return parts ?? coding.key(wireKey, mode);
}

/** Returns the function that gives the pairs of a scan the form of a view. It throws Undecodable. */
export function pairReader<F extends Form>(
  coding: Coding<F>,
  mode: KeyMode,
  { givesArrays, plan }: ScanCall,
): (wireKey: Uint8Array, value: Uint8Array) => KvPair<unknown, F["value"]> {
  return (wireKey, value) => ({
    key: keyFor(coding, wireKey, mode, givesArrays),
    value: plan.keyOnly ? coding.noValue : coding.value(value, wireKey, mode),
  });
}

export const BYTES: Coding<BytesForm> = {
  key: (wireKey, mode) => mode.fromWire(wireKey) as OwnBytes,
  value: (bytes) => new Uint8Array(bytes),
  noValue: EMPTY_BYTES as OwnBytes,
  bytes: valueBytes,
  stored: valueBytes,
  isSame: equalBytes,
};

export const TEXT: Coding<TextForm> = {
  key: textKey,
  value: textValue,
  noValue: "",
  bytes: valueBytes,
  stored: valueBytes,
  isSame: equalBytes,
};

/** Other programs write the same JSON with spaces, with other escapes, or 1 as 1.0. */
function isSameJson(stored: Uint8Array, given: Uint8Array): boolean {
  if (equalBytes(stored, given)) return true;
  try {
    return jsonText("the value", parseJson(UTF8.decode(stored), stored)) === UTF8.decode(given);
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

/** The job values that a view could not decode, and has returned as bytes. */
const UNREAD = new WeakSet<object>();
/**
 * For each record that a view has returned: the original bytes of its value, which the view might encode differently.
 */
const READ_FROM = new WeakMap<object, Uint8Array>();

/**
 * Returns a view's decoder, based on `parse`. Queues and locks are stored among a program's keys, so every view decodes
 * their records too. A job that was written by another view has its bytes as its value. A client that hides internal
 * keys cannot read a queue's records: it would store a changed copy as an ordinary record, and so lose the job.
 */
function readerOf(parse: (bytes: Uint8Array) => unknown, expected: (cause: unknown) => string): Coding<Form>["value"] {
  const inRecord = (bytes: Uint8Array): unknown => {
    try {
      return parse(bytes);
    } catch (error) {
      rethrowAssertion(error);
      const copy = new Uint8Array(bytes);
      UNREAD.add(copy);
      return copy;
    }
  };
  return (bytes, wireKey, mode) => {
    if (mode.hidesInternalKeys === true && isSurelyOfQueue(wireKey, bytes)) throw ofQueue(mode.fromWire(wireKey));
    try {
      return parse(bytes);
    } catch (cause) {
      rethrowAssertion(cause);
      const key = mode.fromWire(wireKey);
      const record = readRecord(key, bytes, inRecord);
      if (record === undefined) throw undecodable(expected(cause), key, bytes, cause);
      if (mayBeRecord(record)) READ_FROM.set(record, new Uint8Array(splitHeaded(bytes).bytes));
      return record;
    }
  };
}

/**
 * The inverse of readerOf(), for queue records. A client that hides internal keys writes the queue format only for
 * records that it has read in that format, because an ordinary record that resembles a job would vanish from its
 * ranges.
 */
function writerOf(write: Coding<Form>["bytes"], isSame: Coding<Form>["isSame"]): Coding<Form>["stored"] {
  return (what, given, wireKey, mode) => {
    if (!mayBeRecord(given) || (mode.hidesInternalKeys === true && !READ_FROM.has(given))) return write(what, given);
    const inRecord = (value: unknown): Uint8Array => {
      if (UNREAD.has(value as object)) return value as Uint8Array;
      const [bytes, earlier] = [write(what, value), READ_FROM.get(given)];
      return earlier !== undefined && isSame(earlier, bytes) ? earlier : bytes;
    };
    return writeRecord(userPart(wireKey, mode), given, inRecord) ?? write(what, given);
  };
}

const writeJson: Coding<Form>["bytes"] = (what, given) => toBytes(what, jsonText(what, given));

export const JSON_TEXT: Coding<JsonForm> = {
  key: textKey,
  value: readerOf(
    (bytes) => parseJson(decodeText(bytes), bytes),
    () => "JSON",
  ),
  noValue: undefined,
  bytes: writeJson,
  stored: writerOf(writeJson, isSameJson),
  isSame: isSameJson,
};

/** Equal values can have different bytes, because of the order of keys or the choices of other encoders. */
function isSameValue(stored: Uint8Array, given: Uint8Array): boolean {
  if (equalBytes(stored, given)) return true;
  try {
    return isDeepStrictEqual(readValue(stored), readValue(given));
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

const storeValue = writerOf(writeValue, isSameValue);

export const VALUES: Coding<ValuesForm> = {
  key: textKey,
  value: readerOf(readValue, (cause) => `CBOR for the values view (${errorMessage(cause)})`),
  noValue: undefined,
  bytes: writeValue,
  stored: (what, given, wireKey, mode) =>
    isLockKey(userPart(wireKey, mode)) ? writeJson(what, given) : storeValue(what, given, wireKey, mode),
  isSame: isSameValue,
  isUndefined,
  hasBigints: true,
};
