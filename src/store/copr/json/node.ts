/**
 * JSON documents as TiDB has them: integers and doubles are different, and values of SQL without a
 * JSON type (dates, blobs) are kept as they are. Functions work on these trees; columns, rows and
 * chunks hold the binary form (binary.ts).
 */
import { compareBytes, utf8 } from "../../../base/index.js";
import { type Int, isI64 } from "../datum/integer.js";
import type { Time } from "../datum/time.js";

export class JsonInt {
  constructor(
    readonly value: Int,
    readonly unsigned: boolean,
  ) {}
}

/** Returns the document of an integer: unsigned only when it has to be. */
export function jsonInt(value: Int): JsonInt {
  return new JsonInt(value, !isI64(value));
}

/** Binary text and other values of SQL, with their MySQL type. */
export class JsonOpaque {
  constructor(
    readonly type: number,
    readonly bytes: Uint8Array,
  ) {}
}

export class JsonDuration {
  constructor(
    readonly nanos: number,
    readonly fsp: number,
  ) {}
}

/** A JavaScript number is a double, whatever its value. */
export type JsonNode =
  null | boolean | number | string | JsonInt | JsonOpaque | JsonDuration | JsonTime | readonly JsonNode[] | JsonObject;

export class JsonTime {
  constructor(readonly time: Time) {}
}

export type JsonObject = ReadonlyMap<string, JsonNode>;

export interface JsonMember {
  readonly key: string;
  /** The key in UTF-8. */
  readonly bytes: Uint8Array;
  readonly value: JsonNode;
}

export type JsonContainer = readonly JsonNode[] | JsonObject;

export function isContainer(node: JsonNode): node is JsonContainer {
  return isArray(node) || isObject(node);
}

export function isObject(node: JsonNode): node is JsonObject {
  return node instanceof Map;
}

export function isArray(node: JsonNode): node is readonly JsonNode[] {
  return Array.isArray(node);
}

/** MySQL's type of a bit string, and those of text and blobs. */
const TYPE_BIT = 16;
const BLOB_TYPES = new Set([15, 249, 250, 251, 252, 253, 254]);

/** Returns what JSON_TYPE answers. */
export function typeNameOf(node: JsonNode): string {
  if (node === null) return "NULL";
  if (typeof node === "boolean") return "BOOLEAN";
  if (typeof node === "number") return "DOUBLE";
  if (typeof node === "string") return "STRING";
  if (node instanceof JsonInt) return node.unsigned ? "UNSIGNED INTEGER" : "INTEGER";
  if (node instanceof JsonDuration) return "TIME";
  if (node instanceof JsonTime) return node.time.kind === "date" ? "DATE" : "DATETIME";
  if (node instanceof JsonOpaque) {
    if (node.type === TYPE_BIT) return "BIT";
    return BLOB_TYPES.has(node.type) ? "BLOB" : "OPAQUE";
  }
  return isArray(node) ? "ARRAY" : "OBJECT";
}

/** Returns the members of an object in the order of the binary form: by the bytes of their keys. */
export function membersOf(node: JsonObject): JsonMember[] {
  const members = Array.from(node, ([key, value]) => ({ key, bytes: utf8(key), value }));
  return members.sort((a, b) => compareBytes(a.bytes, b.bytes));
}
