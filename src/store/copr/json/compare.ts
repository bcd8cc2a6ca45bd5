/** The order of documents. Source: tikv tidb_query_datatype/src/codec/mysql/json/comparison.rs. */
import { compareBytes, utf8 } from "../../../base/index.js";
import { compareInts } from "../datum/integer.js";
import { compareTimes } from "../datum/time.js";
import { type Descent, descend } from "./descend.js";
import {
  isArray,
  isObject,
  JsonDuration,
  JsonInt,
  type JsonMember,
  type JsonNode,
  type JsonObject,
  JsonOpaque,
  JsonTime,
  membersOf,
  typeNameOf,
} from "./node.js";

/** Types from the lowest to the highest; those of one group compare by value. */
const PRECEDENCE: Readonly<Record<string, number>> = {
  NULL: 0,
  INTEGER: 1,
  "UNSIGNED INTEGER": 1,
  DOUBLE: 1,
  STRING: 2,
  OBJECT: 3,
  ARRAY: 4,
  BOOLEAN: 5,
  DATE: 6,
  TIME: 7,
  DATETIME: 8,
  OPAQUE: 9,
  BIT: 9,
  BLOB: 9,
};

/** Doubles that differ by less are equal. */
const EPSILON = 2.220446049250313e-16;

function compareNumbers(a: number | JsonInt, b: number | JsonInt): number {
  if (a instanceof JsonInt && b instanceof JsonInt) return compareInts(a.value, b.value);
  const left = a instanceof JsonInt ? Number(a.value) : a;
  const right = b instanceof JsonInt ? Number(b.value) : b;
  return Math.abs(left - right) < EPSILON ? 0 : left < right ? -1 : 1;
}

/** Returns a negative number, 0, or a positive one. */
export function compareJson(a: JsonNode, b: JsonNode): number {
  const [left, right] = [typeNameOf(a), typeNameOf(b)];
  const order = (PRECEDENCE[left] as number) - (PRECEDENCE[right] as number);
  if (order !== 0) return order;
  if (typeof a === "number" || a instanceof JsonInt) return compareNumbers(a, b as number | JsonInt);
  if (typeof a === "string") return compareBytes(utf8(a), utf8(b as string));
  if (typeof a === "boolean") return Number(a) - Number(b);
  if (a === null) return 0;
  if (a instanceof JsonTime) return compareTimes(a.time, (b as JsonTime).time);
  if (a instanceof JsonDuration) return a.nanos - (b as JsonDuration).nanos;
  if (a instanceof JsonOpaque) return compareBytes(a.bytes, (b as JsonOpaque).bytes);
  if (isArray(a)) return descend(compareArrays(a, b as readonly JsonNode[]));
  return descend(compareObjects(a, b as JsonObject));
}

function* compareArrays(a: readonly JsonNode[], b: readonly JsonNode[]): Descent<number> {
  for (let i = 0; i < Math.min(a.length, b.length); i++) {
    const [left, right] = [a[i] as JsonNode, b[i] as JsonNode];
    const inner = compareContainers(left, right);
    const order = inner === undefined ? compareJson(left, right) : yield inner;
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

/**
 * By size, then member by member, as TiDB does. TiKV compares the binary forms instead, with which
 * the answer to a query depends on whether it was pushed down.
 */
function* compareObjects(a: JsonObject, b: JsonObject): Descent<number> {
  if (a.size !== b.size) return a.size - b.size;
  const others = membersOf(b);
  for (const [i, left] of membersOf(a).entries()) {
    const right = others[i] as JsonMember;
    const byKey = compareBytes(left.bytes, right.bytes);
    if (byKey !== 0) return byKey;
    const inner = compareContainers(left.value, right.value);
    const order = inner === undefined ? compareJson(left.value, right.value) : yield inner;
    if (order !== 0) return order;
  }
  return 0;
}

/** The comparison of two arrays or two objects; no other pair has to be descended into. */
function compareContainers(a: JsonNode, b: JsonNode): Descent<number> | undefined {
  if (isArray(a) && isArray(b)) return compareArrays(a, b);
  return isObject(a) && isObject(b) ? compareObjects(a, b) : undefined;
}
