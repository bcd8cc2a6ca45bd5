/** Keys as people write and read them, in every tool: text, hex after 0x, or an array in brackets. */
import { concatBytes, escapeControls, parseBytes, toHex, utf8Decode } from "../../base/index.js";
import { encodeArrayKey, isPlainText } from "./array_keys/array_key.js";
import { arrayKeyText, parseArrayKey } from "./array_keys/array_key_text.js";
import { inKeyspace } from "./boundary.js";

/** Returns the key that a text spells. Throws RangeError if no hex follows 0x. */
export function parseKey(text: string): Uint8Array {
  const parts = parseArrayKey(text);
  return parts === undefined ? parseBytes(text) : encodeArrayKey(parts);
}

/** Characters that are not assigned, and what stands for bytes that are no UTF-8. */
const NO_TEXT = /[\p{Cn}\uFFFD]/u;

/** Returns bytes as text if `clean` leaves that as it is, and else as hex after 0x. */
export function textOrHex(bytes: Uint8Array, clean: (text: string) => string = escapeControls): string {
  const text = utf8Decode(bytes);
  const isText = !NO_TEXT.test(text) && clean(text) === text && !text.startsWith("0x");
  return isText ? text : `0x${toHex(bytes)}`;
}

/** Returns a key as the tools take it. `show` prints one that is no array. */
export function printKey(key: Uint8Array, show: (key: Uint8Array) => string = textOrHex): string {
  const array = arrayKeyText(key);
  if (array !== undefined) return array;
  const shown = show(key);
  // That spelling would name the array.
  return parseArrayKey(shown) === undefined ? shown : `0x${toHex(key)}`;
}

/** As printKey, for a key as requests carry it. One of a keyspace reads `txn/0 ["user",10]`. */
export function printWireKey(wireKey: Uint8Array, show: (key: Uint8Array) => string = textOrHex): string {
  const found = inKeyspace(wireKey);
  if (found === undefined) return printKey(wireKey, show);
  const { key, keyspaceId, kind } = found;
  return `${kind}/${keyspaceId}${key.length === 0 ? "" : ` ${printKey(key, show)}`}`;
}

/** The end of a part is looked for in so many of the last bytes; each byte costs an attempt. */
const DROPPED_BYTES_MAX = 64;

/**
 * Returns a text for the first bytes of an array: its whole parts, the beginning of a string, and "…". It never
 * reads as a whole key. Returns undefined for bytes with which no array begins, and for plain text.
 */
export function cutArrayText(start: Uint8Array): string | undefined {
  if (isPlainText(start)) return undefined;
  for (let length = start.length; length > Math.max(0, start.length - DROPPED_BYTES_MAX); length--) {
    const begun = start.subarray(0, length);
    const whole = arrayKeyText(begun);
    if (whole !== undefined) return `${whole.slice(0, -1)},…]`;
    // A zero ends a string.
    const closed = arrayKeyText(concatBytes(begun, new Uint8Array(1)));
    if (closed?.endsWith('"]')) return `${closed.slice(0, -2)}…`;
  }
  return undefined;
}

/** Most characters of a key that a message shows. */
const QUOTED_MAX = 200;
/** What a terminal would obey and not show. JSON escapes tabs and line ends readably. */
const CONTROL = /(?![\t\n\r])[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u;

/** Returns a key for a message: text is in quotes, and a long key is cut. */
export function quoteKey(key: Uint8Array, most = QUOTED_MAX): string {
  const text = isPlainText(key) ? utf8Decode(key) : undefined;
  const isText = text !== undefined && !CONTROL.test(text);
  const array = isText ? undefined : arrayKeyText(key);
  const whole = isText ? text : (array ?? toHex(key.subarray(0, most)));
  // A character has at most two code units.
  const start = [...whole.slice(0, 2 * most)].slice(0, most).join("");
  const shown = isText ? JSON.stringify(start) : `${array === undefined ? "0x" : ""}${start}`;
  return start.length < whole.length ? `${shown}… (${key.length} bytes)` : shown;
}
