/** Stored values as lines of JSON, for tools such as jq. */
import { isUtf8 } from "node:buffer";
import { escapeControls, utf8Decode } from "../../base/index.js";
import { markedValue, parsed } from "../../client/internal.js";
import { decodeArrayKey } from "../../format/codec/index.js";
import { jsonNumber, shownKey, wholeText } from "../ctl/output.js";

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");

/** Gives the types of the view `values` a form in JSON. A Date has its own. */
function inJson(_: string, value: unknown): unknown {
  if (typeof value === "bigint") return jsonNumber(value);
  if (value instanceof Uint8Array) return base64(value);
  if (value instanceof Set) return [...value];
  if (!(value instanceof Map)) return value;
  return [...value.keys()].every((key) => typeof key === "string") ? Object.fromEntries(value) : [...value];
}

/** Returns a value as JSON on one line. It is safe for a terminal, which JSON.stringify does not ensure. */
export function jsonLine(value: unknown): string {
  return escapeControls(JSON.stringify(value, inJson) ?? "null");
}

/** Like jsonLine(), for what the json view has read. Its bigints were JSON's numbers, and stay so. */
export function storedJsonLine(value: unknown): string {
  return escapeControls(
    JSON.stringify(value, (_, it: unknown) => (typeof it === "bigint" ? JSON.rawJSON(`${it}`) : it)),
  );
}

/** Returns the members for a stored value: its data if a view has written it, or else its text, or else its bytes. */
function valueMember(bytes: Uint8Array): string {
  const marked = markedValue(bytes);
  if (marked !== undefined) return `"value":${jsonLine(marked.value)}`;
  if (!isUtf8(bytes)) return `"value64":"${base64(bytes)}"`;
  const text = utf8Decode(bytes);
  // JSON stays as it is, so that numbers keep their digits. Its strings cannot contain these characters.
  return `"value":${parsed(bytes) === undefined ? jsonLine(text) : escapeControls(text.replace(/[\t\n\r]/g, " "))}`;
}

/** Returns a pair as a JSON object on one line. An array key is an array. */
export function pairLine(key: Uint8Array, value: Uint8Array | undefined): string {
  const shown = jsonLine(decodeArrayKey(key) ?? shownKey(key, false, wholeText));
  return value === undefined ? `{"key":${shown}}` : `{"key":${shown},${valueMember(value)}}`;
}
