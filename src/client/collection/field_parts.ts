/**
 * How the options of a field turn its values into parts of keys, and ranges of values into ranges of keys. Each value
 * becomes one part, so an entry is an array key whatever the options are. Keys are in the user's form. Pure.
 */
import { concatBytes, type KeyRange } from "../../base/index.js";
import {
  arrayPrefixRange,
  arrayStemRange,
  decodeArrayKey,
  encodeArrayKey,
  type KeyPart,
  TUPLE_CODE,
} from "../../format/codec/index.js";
import type { FieldShape } from "./definition.js";
import { foldCase } from "./fold.js";

const ZERO = Uint8Array.of(0);
/**
 * PERSISTED: null in a field with `nulls`. It is the least of all parts, and that field's bytes get a zero in front.
 */
const NULL_PART = new Uint8Array(0);

/** The first bytes that the encoding of array keys gives to the parts of each type, as a range. */
const TYPE_CODES = {
  bytes: [TUPLE_CODE.bytes, TUPLE_CODE.bytes + 1],
  string: [TUPLE_CODE.text, TUPLE_CODE.text + 1],
  bigint: [TUPLE_CODE.longNegative, TUPLE_CODE.longPositive + 1],
  number: [TUPLE_CODE.number, TUPLE_CODE.number + 1],
  boolean: [TUPLE_CODE.false, TUPLE_CODE.true + 1],
} as const;

export type PartType = keyof typeof TYPE_CODES;

export function typeOfPart(part: KeyPart): PartType {
  return typeof part === "object" ? "bytes" : (typeof part as PartType);
}

const inverted = (bytes: Uint8Array): Uint8Array => bytes.map((byte) => ~byte);

function ascendingPart({ fold, nulls }: FieldShape, value: KeyPart | null): KeyPart {
  if (value === null) return NULL_PART;
  if (fold && typeof value === "string") return foldCase(value);
  return nulls && typeof value === "object" ? concatBytes(ZERO, value) : value;
}

/** PERSISTED. Returns the part that stands for a value in an entry. */
export function storedPart(field: FieldShape, value: KeyPart | null): KeyPart {
  const part = ascendingPart(field, value);
  // Inverting reverses the order only if no encoding begins with another, as that of "a\0" does with that of "a".
  return field.desc ? inverted(concatBytes(encodeArrayKey([part]), ZERO)) : part;
}

/** The inverse of storedPart(), except that strings stay folded. Returns undefined for a part that it cannot give. */
export function valueOfPart({ desc, nulls }: FieldShape, stored: KeyPart): KeyPart | null | undefined {
  const part = desc ? typeof stored === "object" && decodeArrayKey(inverted(stored).subarray(0, -1)) : [stored];
  const [value] = part || [];
  if (!nulls || typeof value !== "object") return value;
  return value.length === 0 ? null : value.subarray(1);
}

/** Returns the keys that continue `parts` with a value of one type, from `least` up to but not including `above`. */
export function valueRange(
  parts: readonly KeyPart[],
  field: FieldShape,
  type: PartType,
  least: KeyPart | undefined = type === "bytes" ? new Uint8Array(0) : undefined,
  above?: KeyPart,
): KeyRange {
  const [from, to] = [least, above].map((value) =>
    value === undefined ? undefined : arrayPrefixRange([...parts, storedPart(field, value)]),
  );
  const [firstCode, endCode] = TYPE_CODES[type];
  const edge = (...codes: number[]): Uint8Array => concatBytes(encodeArrayKey(parts), Uint8Array.from(codes));
  if (!field.desc) return { start: from?.start ?? edge(firstCode), end: to?.start ?? edge(endCode) };
  const [bytesCode] = TYPE_CODES.bytes;
  return { start: to?.end ?? edge(bytesCode, 0x100 - endCode), end: from?.end ?? edge(bytesCode, 0x100 - firstCode) };
}

/** Returns the keys that continue `parts` with a string or bytes that begin with `stem`. */
export function stemRange(parts: readonly KeyPart[], field: FieldShape, stem: string | Uint8Array): KeyRange {
  const part = ascendingPart(field, stem) as typeof stem;
  return arrayStemRange(parts, field.desc ? inverted(arrayStemRange([], part).start) : part);
}

/** Returns the keys that continue `parts` with any value but null. */
export function presentRange(parts: readonly KeyPart[], field: FieldShape): KeyRange {
  const [bytes, booleans] = [valueRange(parts, field, "bytes"), valueRange(parts, field, "boolean")];
  return field.desc ? { start: booleans.start, end: bytes.end } : { start: bytes.start, end: booleans.end };
}
