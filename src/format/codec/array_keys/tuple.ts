/**
 * PERSISTED. The parts of an array key, in FoundationDB's tuple encoding. array_key.ts says which tuples are keys.
 * Source: FoundationDB's design document on tuple type codes. Hot path: each key of a collection passes.
 */
import { assert, copyPart, EMPTY_BYTES, fromHex, KIB, toHex } from "../../../base/index.js";

/** Parts of different types sort in this order: bytes, texts, bigints, numbers, booleans. */
export type KeyPart = Uint8Array | string | bigint | number | boolean;

export const TUPLE_CODE = {
  bytes: 0x01,
  text: 0x02,
  longNegative: 0x0b,
  zero: 0x14,
  longPositive: 0x1d,
  number: 0x21,
  false: 0x26,
  true: 0x27,
} as const;

/** It follows a zero within a text or bytes, which otherwise ends them. */
const ESCAPE = 0xff;
const NUMBER_BYTES = 8;
/** The code of an integer has its length up to here. A longer one has a byte for that. */
const SHORT_INTEGER_BYTES_MAX = 8;
const INTEGER_BYTES_MAX = 255;
const ASCII_MAX = 0x7f;
/** A UTF-16 unit takes at most three bytes, and a zero two. */
const UNIT_BYTES_MAX = 3;

/** Only longer keys allocate anything but their result. */
const SCRATCH = new Uint8Array(16 * KIB);
const TEXT = Buffer.from(SCRATCH.buffer);
const DOUBLE = new DataView(new ArrayBuffer(NUMBER_BYTES));

function bytesMaxOf(part: KeyPart): number {
  if (typeof part === "string" || typeof part === "object") return 2 + UNIT_BYTES_MAX * part.length;
  return typeof part === "bigint" ? 2 + INTEGER_BYTES_MAX : 1 + NUMBER_BYTES;
}

/** This and the next functions return where their part ends. */
function putEscaped(out: Uint8Array, start: number, bytes: Uint8Array): number {
  let at = start;
  for (const byte of bytes) {
    out[at++] = byte;
    if (byte === 0) out[at++] = ESCAPE;
  }
  out[at] = 0;
  return at + 1;
}

function putText(out: Uint8Array, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit === 0 || unit > ASCII_MAX) return putEscaped(out, at + i, Buffer.from(text.slice(i)));
    out[at + i] = unit;
  }
  out[at + text.length] = 0;
  return at + text.length + 1;
}

function putNumber(out: Uint8Array, at: number, number: number): number {
  // Adding 0 makes one key of -0 and 0.
  DOUBLE.setFloat64(0, number + 0);
  const flip = number < 0 ? 0xff : 0;
  for (let i = 0; i < NUMBER_BYTES; i++) out[at + i] = DOUBLE.getUint8(i) ^ (i === 0 ? flip | 0x80 : flip);
  return at + NUMBER_BYTES;
}

/** It writes the code too. */
function putInteger(out: Uint8Array, start: number, integer: bigint): number {
  const flip = integer < 0n ? 0xff : 0;
  const hex = integer === 0n ? "" : (flip ? -integer : integer).toString(16);
  const bytes = fromHex(hex.length % 2 === 0 ? hex : `0${hex}`);
  assert(bytes.length <= INTEGER_BYTES_MAX, "a bigint in a key is within KEY_BIGINT_BOUND");
  let at = start;
  if (bytes.length <= SHORT_INTEGER_BYTES_MAX) out[at++] = TUPLE_CODE.zero + (flip ? -bytes.length : bytes.length);
  else {
    out[at++] = flip ? TUPLE_CODE.longNegative : TUPLE_CODE.longPositive;
    out[at++] = bytes.length ^ flip;
  }
  for (const byte of bytes) out[at++] = byte ^ flip;
  return at;
}

function putPart(out: Uint8Array, at: number, part: KeyPart): number {
  switch (typeof part) {
    case "string":
      out[at] = TUPLE_CODE.text;
      return putText(out, at + 1, part);
    case "number":
      out[at] = TUPLE_CODE.number;
      return putNumber(out, at + 1, part);
    case "bigint":
      return putInteger(out, at, part);
    case "boolean":
      out[at] = part ? TUPLE_CODE.true : TUPLE_CODE.false;
      return at + 1;
    default:
      out[at] = TUPLE_CODE.bytes;
      return putEscaped(out, at + 1, part);
  }
}

/** Returns `prefix`, followed by the encoding of `parts`. */
export function packTuple(parts: readonly KeyPart[], prefix = EMPTY_BYTES): Uint8Array {
  let bytesMax = prefix.length;
  for (const part of parts) bytesMax += bytesMaxOf(part);
  const out = bytesMax <= SCRATCH.length ? SCRATCH : new Uint8Array(bytesMax);
  out.set(prefix);
  let at = prefix.length;
  for (const part of parts) at = putPart(out, at, part);
  return out.slice(0, at);
}

/** Returns where the part at `at` ends; undefined if no whole part begins there. Takes any bytes. */
export function endOfPart(tuple: Uint8Array, at: number): number | undefined {
  const code = tuple[at] ?? 0;
  let end = at + 1;
  if (code === TUPLE_CODE.bytes || code === TUPLE_CODE.text) {
    while (end < tuple.length && (tuple[end] !== 0 || tuple[end + 1] === ESCAPE)) end++;
    end++;
  } else if (code === TUPLE_CODE.number) end += NUMBER_BYTES;
  else if (code === TUPLE_CODE.longPositive) end += 1 + (tuple[end] ?? 0);
  else if (code === TUPLE_CODE.longNegative) end += 1 + ((tuple[end] ?? 0) ^ 0xff);
  else if (Math.abs(code - TUPLE_CODE.zero) <= SHORT_INTEGER_BYTES_MAX) end += Math.abs(code - TUPLE_CODE.zero);
  else if (code !== TUPLE_CODE.false && code !== TUPLE_CODE.true) return undefined;
  return end <= tuple.length ? end : undefined;
}

function escapedIn(tuple: Uint8Array, start: number, end: number, isText: boolean): Uint8Array | string {
  const out = end - start <= TEXT.length ? TEXT : Buffer.alloc(end - start);
  let length = 0;
  for (let at = start; at < end; at += tuple[at] === 0 ? 2 : 1) out[length++] = tuple[at] as number;
  if (isText) return out.toString("utf8", 0, length);
  const bytes = new Uint8Array(length);
  copyPart(out, 0, length, bytes, 0);
  return bytes;
}

/** Returns the part in `[at, end)`, which endOfPart() has found. Other bytes than its encoding may give it too. */
export function partIn(tuple: Uint8Array, at: number, end: number): KeyPart {
  const code = tuple[at] as number;
  if (code <= TUPLE_CODE.text) return escapedIn(tuple, at + 1, end - 1, code === TUPLE_CODE.text);
  if (code >= TUPLE_CODE.false) return code === TUPLE_CODE.true;
  if (code === TUPLE_CODE.number) {
    const flip = (tuple[at + 1] as number) < 0x80 ? 0xff : 0;
    for (let i = 0; i < NUMBER_BYTES; i++)
      DOUBLE.setUint8(i, (tuple[at + 1 + i] as number) ^ (i === 0 ? flip | 0x80 : flip));
    return DOUBLE.getFloat64(0);
  }
  const isLong = code === TUPLE_CODE.longNegative || code === TUPLE_CODE.longPositive;
  const flip = code < TUPLE_CODE.zero ? 0xff : 0;
  const magnitude = BigInt(
    `0x0${toHex(Uint8Array.from(tuple.subarray(at + (isLong ? 2 : 1), end), (it) => it ^ flip))}`,
  );
  return flip ? -magnitude : magnitude;
}
