/**
 * Byte strings as Uint8Array: order, equality, concatenation, hex.
 * Order is unsigned lexicographic, the order of RocksDB's default comparator.
 */

const encoder = new TextEncoder();
/** A byte order mark is a character of the user's text like any other. */
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * The keys `[start, end)`. An empty start means -inf and an empty end means +inf, unless the function
 * that takes or returns the range says otherwise.
 */
export interface KeyRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** Returns a negative, zero or positive number as a sorts before, with or after b. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const common = a.length < b.length ? a.length : b.length;
  for (let i = 0; i < common; i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/**
 * Compares `a[aAt, aEnd)` with `b[bAt, bEnd)`, whose first `same` bytes are known to be equal.
 * Returns 0 if they are equal. Otherwise the sign is their order, and the magnitude is one more than
 * the length of their common prefix.
 */
export function compareParts(
  a: Uint8Array,
  aAt: number,
  aEnd: number,
  b: Uint8Array,
  bAt: number,
  bEnd: number,
  same: number,
): number {
  const common = Math.min(aEnd - aAt, bEnd - bAt);
  for (let i = same; i < common; i++) {
    const difference = (a[aAt + i] as number) - (b[bAt + i] as number);
    if (difference !== 0) return difference < 0 ? -i - 1 : i + 1;
  }
  const longer = aEnd - aAt - (bEnd - bAt);
  return longer === 0 ? 0 : longer < 0 ? -common - 1 : common + 1;
}

/** A loop copies so many bytes in less time than a call takes. */
const LOOP_BYTES_MAX = 32;
/** V8 keeps an array of up to this length in its heap, and would have to move it for a call. */
const HEAP_ARRAY_BYTES_MAX = 64;

/** Copies `length` bytes from `source` at `from` to another array. */
export function copyPart(source: Uint8Array, from: number, length: number, target: Uint8Array, to: number): void {
  if (length > LOOP_BYTES_MAX && source.length > HEAP_ARRAY_BYTES_MAX && target.length > HEAP_ARRAY_BYTES_MAX) {
    Buffer.prototype.copy.call(source, target, to, from, from + length);
  } else for (let i = 0; i < length; i++) target[to + i] = source[from + i] as number;
}

/** Returns what two ranges share; its start is not below its end if that is nothing. Both ends must be keys. */
export function overlap(a: KeyRange, b: KeyRange): KeyRange {
  const start = compareBytes(a.start, b.start) > 0 ? a.start : b.start;
  return { start, end: compareBytes(a.end, b.end) < 0 ? a.end : b.end };
}

/** Returns whether a and b hold the same bytes. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0;
}

/** Returns a new array holding `parts` one after the other. */
export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const out = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    out.set(part, offset);
    offset += part.length;
  }
  return out;
}

/** Returns whether `bytes` starts with `prefix`. */
export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return bytes.length >= prefix.length && equalBytes(bytes.subarray(0, prefix.length), prefix);
}

/**
 * Returns the smallest key greater than every key that starts with `prefix`,
 * or the empty key (meaning +inf) when there is none.
 */
export function prefixNext(prefix: Uint8Array): Uint8Array {
  let end = prefix.length;
  while (end > 0 && prefix[end - 1] === 0xff) end--;
  if (end === 0) return EMPTY_BYTES;
  // A copy also of a Buffer, whose own slice would share its memory.
  const next = new Uint8Array(prefix.subarray(0, end));
  next[end - 1] = (next[end - 1] as number) + 1;
  return next;
}

/** Returns the immediate successor of `key` in byte order: key followed by a zero byte. */
export function nextKey(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/**
 * Returns whether `key` lies in `[start, end)`; an empty `end` means +inf.
 */
export function keyInRange(key: Uint8Array, start: Uint8Array, end: Uint8Array): boolean {
  return compareBytes(key, start) >= 0 && (end.length === 0 || compareBytes(key, end) < 0);
}

/** Returns the UTF-8 bytes of `text`. */
export function utf8(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Returns `bytes` decoded as UTF-8; malformed sequences become U+FFFD. */
export function utf8Decode(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Returns lower-case hex. */
export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

/** Returns the bytes of an even-length hex string; throws RangeError on anything else. */
export function fromHex(text: string): Uint8Array {
  if (text.length % 2 !== 0 || /[^0-9a-fA-F]/.test(text)) {
    throw new RangeError(`not a hex string: ${text}`);
  }
  // A short Buffer is a view of a shared pool.
  return new Uint8Array(Buffer.from(text, "hex"));
}

/** Returns the bytes that somebody typed: UTF-8, or what follows 0x as hex. Throws RangeError. */
export function parseBytes(text: string): Uint8Array {
  return text.startsWith("0x") ? fromHex(text.slice(2)) : utf8(text);
}

/** Returns a character for each byte, so that bytes can be the key of a Map. The texts sort like the bytes. */
export function latin1(bytes: Uint8Array): string {
  // For a short key this costs less than the view of a Buffer, which would also move it off the heap.
  if (bytes.length <= 64) return Reflect.apply(String.fromCharCode, undefined, bytes);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** Returns the FNV-1a hash of `bytes[at, end)`, for tables that only need an even spread. */
export function hashBytes(bytes: Uint8Array, at = 0, end = bytes.length): number {
  let hash = 0x811c9dc5;
  for (let i = at; i < end; i++) hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  // Thirty bits are a small integer, which a Map holds without an object.
  return hash >>> 2;
}

/** Returns the least range that covers two. */
export function hullOf(a: KeyRange, b: KeyRange): KeyRange {
  const endsLater = a.end.length === 0 || (b.end.length > 0 && compareBytes(a.end, b.end) > 0);
  return {
    start: compareBytes(a.start, b.start) < 0 ? a.start : b.start,
    end: endsLater ? a.end : b.end,
  };
}
