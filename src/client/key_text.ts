/** How an error names a key. */
import { isUtf8 } from "node:buffer";
import { toHex } from "../base/index.js";
import { arrayKeyText } from "../codec/index.js";

/** Most characters of a key that a message shows; the error's field `key` has all of it. */
const SHOWN_MAX = 200;
/** What a terminal would obey and not show. JSON escapes tabs and line ends readably. */
const CONTROL = /(?![\t\n\r])[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u;

/** Returns a key in quotes if it is text, in brackets if it is an array, and else in hex after 0x. */
export function keyText(key: Uint8Array): string {
  const text = isUtf8(key) ? Buffer.from(key).toString() : undefined;
  const isText = text !== undefined && !CONTROL.test(text);
  const array = isText ? undefined : arrayKeyText(key);
  const characters = [...(isText ? text : (array ?? toHex(key)))];
  const start = characters.slice(0, SHOWN_MAX).join("");
  const shown = isText ? JSON.stringify(start) : `${array === undefined ? "0x" : ""}${start}`;
  return characters.length > SHOWN_MAX ? `${shown}… (${key.length} bytes)` : shown;
}
