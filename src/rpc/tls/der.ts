/** Writes and reads ASN.1 values in DER: the few kinds that a certificate has. Source: ITU-T X.690. */

const BOOLEAN = 0x01;
const INTEGER = 0x02;
const BIT_STRING = 0x03;
const OCTET_STRING = 0x04;
const OBJECT_ID = 0x06;
const UTF8_STRING = 0x0c;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const SEQUENCE = 0x30;
const SET = 0x31;
const CONTEXT = 0x80;
const CONSTRUCTED = 0x20;

/** Returns a value with its tag and length. */
function value(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  if (length < 0x80) return Buffer.concat([Buffer.of(tag, length), body]);
  const digits = length < 0x100 ? [length] : [length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, 0x80 | digits.length, ...digits), body]);
}

export const sequence = (...parts: readonly Uint8Array[]): Buffer => value(SEQUENCE, ...parts);
export const set = (...parts: readonly Uint8Array[]): Buffer => value(SET, ...parts);
export const octets = (bytes: Uint8Array): Buffer => value(OCTET_STRING, bytes);
export const text = (given: string): Buffer => value(UTF8_STRING, Buffer.from(given));
export const yes = (): Buffer => value(BOOLEAN, Buffer.of(0xff));

/** Returns a whole number, given as its bytes without a sign. */
export function integer(bytes: Uint8Array): Buffer {
  const isNegative = ((bytes[0] ?? 0) & 0x80) !== 0;
  return value(INTEGER, isNegative ? Buffer.concat([Buffer.of(0), bytes]) : bytes);
}

/** Returns bits; the last `unused` of them do not count. */
export function bits(bytes: Uint8Array, unused = 0): Buffer {
  return value(BIT_STRING, Buffer.of(unused), bytes);
}

/** Returns a name such as "2.5.4.3". */
export function objectId(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split(".").map(Number);
  const bytes = [first * 40 + second];
  for (const part of rest) {
    const digits = [part & 0x7f];
    for (let left = part >>> 7; left > 0; left >>>= 7) digits.unshift(0x80 | (left & 0x7f));
    bytes.push(...digits);
  }
  return value(OBJECT_ID, Buffer.from(bytes));
}

/** Returns a time, to the second; certificates write years from 2050 on in another way. */
export function time(date: Date): Buffer {
  const digits = `${date.toISOString().replace(/\D/g, "").slice(0, 14)}Z`;
  return date.getUTCFullYear() < 2050
    ? value(UTC_TIME, Buffer.from(digits.slice(2)))
    : value(GENERALIZED_TIME, Buffer.from(digits));
}

/** Returns bytes under a tag that the surrounding structure defines. */
export const tagged = (tag: number, bytes: Uint8Array): Buffer => value(CONTEXT | tag, bytes);

/** Returns values under such a tag. */
export const wrapped = (tag: number, ...parts: readonly Uint8Array[]): Buffer =>
  value(CONTEXT | CONSTRUCTED | tag, ...parts);

/** A value that was read. */
export interface Part {
  readonly tag: number;
  /** With tag and length. */
  readonly whole: Buffer;
  readonly content: Buffer;
}

/** Returns the values that follow each other in `bytes`, which Node has checked before. */
export function parts(bytes: Buffer): Part[] {
  const found: Part[] = [];
  for (let at = 0; at < bytes.length;) {
    const short = bytes[at + 1] as number;
    const digits = short < 0x80 ? 0 : short & 0x7f;
    const start = at + 2 + digits;
    const end = start + (digits === 0 ? short : bytes.readUIntBE(at + 2, digits));
    const [whole, content] = [bytes.subarray(at, end), bytes.subarray(start, end)];
    found.push({ tag: bytes[at] as number, whole, content });
    at = end;
  }
  return found;
}
