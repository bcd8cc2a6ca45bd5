/**
 * Array keys as people read and write them: `["user",10,7n,true,0x00ff]`. It is JSON as long as the
 * array has no bigints, bytes or infinite numbers.
 */
import { fromHex, rethrowAssertion, toHex } from "../../../base/index.js";
import { decodeArrayKey, KEY_BIGINT_BOUND, type KeyPart } from "./array_key.js";

/** What JSON leaves as it is, but a terminal would obey or hide. */
const UNSEEN = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

function partText(part: KeyPart): string {
  if (typeof part === "object") return `0x${toHex(part)}`;
  if (typeof part === "bigint") return `${part}n`;
  if (typeof part !== "string") return String(part);
  const escaped = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(part).replace(UNSEEN, escaped);
}

/** Returns the text of a key that is an array; undefined for any other key. */
export function arrayKeyText(key: Uint8Array): string | undefined {
  const parts = decodeArrayKey(key);
  return parts && `[${parts.map(partText).join(",")}]`;
}

/** One part with the comma or bracket after it. */
const PART = /\s*("(?:[^"\\]|\\.)*"|[^\s",\]]+)\s*(,|\]\s*$)/y;

/** Longer than the text of any key that stores take. PART would overflow the stack on megabytes. */
const TEXT_LENGTH_MAX = 1 << 20;

/** Whether a whole number has more digits than a double keeps: two such ids would become one key. */
function isRounded(text: string): boolean {
  if (!/^-?\d{16,}$/.test(text)) return false;
  const number = Number(text);
  return !Number.isFinite(number) || (String(number) !== text && BigInt(number) !== BigInt(text));
}

function parsePart(text: string): KeyPart | undefined {
  if (/^0x([0-9a-f]{2})*$/i.test(text)) return fromHex(text.slice(2));
  if (/^-?Infinity$/.test(text)) return Number(text);
  if (/^-?\d+n$/.test(text)) {
    const integer = BigInt(text.slice(0, -1));
    return -KEY_BIGINT_BOUND < integer && integer < KEY_BIGINT_BOUND ? integer : undefined;
  }
  if (isRounded(text)) return undefined;
  try {
    const part: unknown = JSON.parse(text);
    if (typeof part === "string") return part.isWellFormed() ? part : undefined;
    return typeof part === "number" || typeof part === "boolean" ? part : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/** Returns the parts that a text names, at least one; undefined if it is no such array. */
export function parseArrayKey(text: string): KeyPart[] | undefined {
  if (!text.startsWith("[") || text.length > TEXT_LENGTH_MAX) return undefined;
  const parts: KeyPart[] = [];
  PART.lastIndex = 1;
  for (let match = PART.exec(text); match !== null; match = PART.exec(text)) {
    const part = parsePart(match[1] as string);
    if (part === undefined) return undefined;
    parts.push(part);
    if (match[2] !== ",") return parts;
  }
  return undefined;
}
