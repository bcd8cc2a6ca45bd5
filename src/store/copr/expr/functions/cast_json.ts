/** Casts to JSON documents. */
import { EvaluationError } from "../../errors.js";
import { FLAG, isBinaryText, isUnsigned, TYPE } from "../../field_type.js";
import { encodeJson } from "../../json/binary.js";
import { JsonDuration, JsonInt, type JsonNode, JsonOpaque, JsonTime } from "../../json/node.js";
import { parseJson } from "../../json/text.js";
import { define } from "../signature.js";
import { charsOf, textOf } from "./strings.js";

const INVALID_JSON_TEXT = 3140;
const BINARY_MAX_BYTES = 255;

/** Reads a document. Throws when the text is none. */
export function parsedDocument(text: Uint8Array): JsonNode {
  const node = parseJson(charsOf(text));
  if (node !== undefined) return node;
  throw new EvaluationError(INVALID_JSON_TEXT, `Invalid JSON text: '${textOf(text.subarray(0, 64))}'`);
}

define("CastIntAsJson", ["int"], "json", ({ types }) => {
  const [type] = types;
  const isBoolean = ((type?.flag ?? 0) & FLAG.isBoolean) !== 0;
  const unsigned = type !== undefined && isUnsigned(type);
  return (value) => encodeJson(isBoolean ? value !== 0 : new JsonInt(value, unsigned));
});
define("CastRealAsJson", ["real"], "json", () => encodeJson);
define("CastDecimalAsJson", ["decimal"], "json", () => (value) => encodeJson(value.toNumber()));
define("CastStringAsJson", ["string"], "json", ({ type, types }) => {
  const [given] = types;
  if (given !== undefined && isBinaryText(given) && given.tp !== TYPE.enum) {
    // BINARY(n) has n bytes, whatever was stored.
    const size = given.tp === TYPE.string ? Math.min(given.flen, BINARY_MAX_BYTES) : 0;
    return (bytes) => {
      const padded = new Uint8Array(Math.max(size, bytes.length));
      padded.set(bytes);
      return encodeJson(new JsonOpaque(given.tp, padded));
    };
  }
  const nodeOf = (type.flag & FLAG.parseToJson) !== 0 ? parsedDocument : charsOf;
  return (text) => encodeJson(nodeOf(text));
});
define(
  "CastTimeAsJson",
  ["time"],
  "json",
  () => (time) => encodeJson(new JsonTime(time.kind === "date" ? time : time.as(time.kind, 6))),
);
define("CastDurationAsJson", ["duration"], "json", () => (nanos) => encodeJson(new JsonDuration(nanos, 6)));
define("CastJsonAsJson", ["json"], "json", () => (document) => document);
