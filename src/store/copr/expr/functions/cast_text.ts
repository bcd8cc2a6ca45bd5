/** Casts to text, and between character sets. */
import { isAscii, isUtf8 } from "node:buffer";
import { type Charset, decodeText, encodeText } from "../../collation/charset.js";
import { bitBytes } from "../../datum/chunk.js";
import { durationText } from "../../datum/duration.js";
import { ERROR, EvaluationError } from "../../errors.js";
import { type FieldType, isBinaryText, TYPE } from "../../field_type.js";
import { decodeJson } from "../../json/binary.js";
import { jsonText } from "../../json/text.js";
import { type Call, define } from "../signature.js";
import { durationFsp } from "./cast_number.js";
import { BYTES, bytesOf, CHARS, realText, TEXT_MAX_BYTES, tooLong } from "./strings.js";
import { floatText } from "./vector.js";

/** Charsets whose texts have lengths in characters; that of other texts is in bytes. */
const CHARACTER_SETS = /^(utf8|utf8mb4|gbk|gb18030|)$/;
const hasCharacters = ({ charset }: FieldType): boolean => CHARACTER_SETS.test(charset);

/** Cuts text to the length of the type; binary text of a fixed length is filled with zeros. */
function fitted({ ctx, type }: Call, text: Uint8Array): Uint8Array {
  if (type.flen < 0) return text;
  // TiDB may send the collation of the argument for CAST AS BINARY; the charset stays right.
  const isBinary = isBinaryText(type) || type.charset === "binary";
  const units = isBinary || !hasCharacters(type) ? BYTES : CHARS;
  const length = units.count(text);
  if (length > type.flen) {
    const message = `Data Too Long, field len ${type.flen}, data len ${length}`;
    ctx.truncated(ERROR.dataTooLong, message);
    return text.subarray(0, units.skip(text, 0, type.flen));
  }
  if (!isBinary || type.tp !== TYPE.string || length === type.flen) return text;
  if (type.flen > TEXT_MAX_BYTES) throw tooLong(type.flen);
  const padded = new Uint8Array(type.flen);
  padded.set(text);
  return padded;
}

define("CastIntAsString", ["int"], "string", (call) => {
  const given = call.types[0] as FieldType;
  if (given.tp === TYPE.bit) {
    // Where the argument does not say how many bits it has, the result says how many bytes.
    const flen = given.flen > 0 ? given.flen : 8 * call.type.flen;
    const bits = { ...given, flen };
    return (value) => fitted(call, bitBytes(value, bits));
  }
  const isYear = given.tp === TYPE.year;
  return (value) => fitted(call, bytesOf(isYear && value === 0 ? "0000" : value.toString()));
});
define("CastRealAsString", ["real"], "string", (call) => {
  const print = call.types[0]?.tp === TYPE.float ? floatText : realText;
  return (value) => fitted(call, bytesOf(print(value)));
});
define("CastDecimalAsString", ["decimal"], "string", (call) => (value) => fitted(call, bytesOf(value.toString())));
define("CastStringAsString", ["string"], "string", (call) => (text) => fitted(call, text));
define("CastTimeAsString", ["time"], "string", (call) => (time) => fitted(call, bytesOf(time.toString())));
define(
  "CastDurationAsString",
  ["duration"],
  "string",
  (call) => (nanos) => fitted(call, bytesOf(durationText(nanos, durationFsp(call)))),
);
define(
  "CastJsonAsString",
  ["json"],
  "string",
  // A document is never cut.
  () => (document) => bytesOf(jsonText(decodeJson(document))),
);

/** Returns the charset of a type that is not stored as it is written; other text is UTF-8 already. */
const charsetOf = (name: string | undefined): Charset | undefined =>
  name === "gbk" || name === "gb18030" ? name : undefined;

/** As many as TiKV shows. */
const SHOWN_BYTES_MAX = 6;

function impossible(source: string, target: string, text: Uint8Array): EvaluationError {
  const start = Array.from(text.subarray(0, SHOWN_BYTES_MAX), (byte) =>
    byte < 0x80 ? String.fromCharCode(byte) : `\\x${byte.toString(16).toUpperCase()}`,
  );
  const shown = start.join("") + (text.length > SHOWN_BYTES_MAX ? "..." : "");
  return new EvaluationError(ERROR.cannotConvertString, `Cannot convert string '${shown}' from ${source} to ${target}`);
}

define("ToBinary", ["string"], "string", ({ types }) => {
  const charset = charsetOf(types[0]?.charset);
  if (charset === undefined) return (text) => text;
  return (text) => {
    const encoded = encodeText(charset, text);
    if (encoded === undefined) throw impossible("utf8mb4", charset, text);
    return encoded;
  };
});
define("FromBinary", ["string"], "string", ({ type }) => {
  const charset = charsetOf(type.charset);
  return (bytes) => {
    const text = charset === undefined ? asItIs(type.charset, bytes) : decodeText(bytes);
    if (text === undefined) throw impossible("binary", type.charset, bytes);
    return text;
  };
});

/** Returns bytes that are a text of a charset without any change; undefined: they are none. */
function asItIs(charset: string, bytes: Uint8Array): Uint8Array | undefined {
  const isValid = charset === "ascii" ? isAscii(bytes) : charset === "binary" || isUtf8(bytes);
  return isValid ? bytes : undefined;
}
