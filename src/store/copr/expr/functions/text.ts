/** Functions on text: length, case, parts, padding, search for a fixed text. */
import { EMPTY_BYTES } from "../../../../base/index.js";
import { lowerCase, upperCase } from "../../collation/case.js";
import { decodeAt } from "../../collation/collator.js";
import { collatorOf, isCaseInsensitive, isSingleByte } from "../../collation/index.js";
import type { Int } from "../../datum/integer.js";
import type { Value } from "../../datum/value.js";
import { type Call, define, defineMany, defineNullable } from "../signature.js";
import {
  BYTES,
  bytesOf,
  bytewise,
  CHARS,
  charsOf,
  concat,
  indexOf,
  lengthOf,
  repeat,
  split,
  TEXT_MAX_BYTES,
  type Units,
  VALID_CHARS,
  validText,
} from "./strings.js";

const SPACE = 0x20;
const SPACES_MAX = 16_777_216;

define("Length", ["string"], "int", () => (text) => text.length);
define("BitLength", ["string"], "int", () => (text) => text.length * 8);
define("CharLengthUTF8", ["string"], "int", () => VALID_CHARS.count);
define("CharLength", ["string"], "int", () => BYTES.count);

defineMany("Concat", { args: ["string"] }, "string", () => (parts) => concat(parts as Uint8Array[]));
defineMany("ConcatWS", { args: ["string", "string"], optional: 1, takesNull: true }, "string", () => (values) => {
  const [separator, ...parts] = values as (Uint8Array | null)[];
  if (separator === null || separator === undefined) return null;
  const joined = parts.filter((part) => part !== null).flatMap((part, i) => (i === 0 ? [part] : [separator, part]));
  return joined.length === 0 ? EMPTY_BYTES : concat(joined);
});

for (const [name, toCase] of [
  ["UpperUTF8", upperCase],
  ["LowerUTF8", lowerCase],
] as const) {
  define(name, ["string"], "string", ({ types }) => {
    const charset = types[0]?.charset ?? "";
    return (text) => bytesOf(toCase(charsOf(text), charset));
  });
}
define(["Upper", "Lower"], ["string"], "string", () => (text) => text);

/** Returns `length` units from the place `from`, which counts from 1, or from the end if negative. */
function substring(units: Units, text: Uint8Array, from: Int, length?: Int): Uint8Array {
  const size = units.count(text);
  const place = lengthOf(from);
  const start = place > 0 ? place - 1 : size + place;
  if (place === 0 || start < 0 || start >= size) return EMPTY_BYTES;
  const begin = units.skip(text, 0, start);
  if (length === undefined) return text.subarray(begin);
  const count = lengthOf(length);
  return count <= 0 ? EMPTY_BYTES : text.subarray(begin, units.skip(text, begin, count));
}

function left(units: Units, text: Uint8Array, count: Int): Uint8Array {
  return text.subarray(0, units.skip(text, 0, Math.max(0, Math.min(units.count(text), lengthOf(count)))));
}

function right(units: Units, text: Uint8Array, count: Int): Uint8Array {
  const kept = Math.max(0, lengthOf(count));
  return text.subarray(units.skip(text, 0, Math.max(0, units.count(text) - kept)));
}

/** Returns the place of `part` in `text`, counted from 1; 0 = absent. */
function locate(units: Units, text: Uint8Array, part: Uint8Array, from: Int = 1): Int {
  const place = lengthOf(from);
  if (place < 1 || place - 1 > units.count(text)) return 0;
  const at = indexOf(text, part, units.skip(text, 0, place - 1));
  return at < 0 ? 0 : units.count(text.subarray(0, at)) + 1;
}

/** Returns LOCATE for a call: characters ignore their case if its collation does. */
function locator(units: Units, { type }: Call): (text: Uint8Array, part: Uint8Array, from?: Int) => Int {
  if (units === BYTES) return (text, part, from) => locate(units, text, part, from);
  const folded = isCaseInsensitive(type.collate)
    ? (text: Uint8Array) => bytesOf(lowerCase(charsOf(text), ""))
    : validText;
  return (text, part, from) => locate(CHARS, folded(text), folded(part), from);
}

/** Pads `text` to `length` units, or cuts it. */
function pad(
  units: Units,
  text: Uint8Array,
  length: Int,
  filler: Uint8Array,
  side: "left" | "right",
): Uint8Array | null {
  const wanted = lengthOf(length);
  const size = units.count(text);
  if (wanted < 0 || wanted > TEXT_MAX_BYTES) return null;
  if (size >= wanted) return text.subarray(0, units.skip(text, 0, wanted));
  const unit = units.count(filler);
  if (unit === 0 || (wanted - size) * filler.length > TEXT_MAX_BYTES) return null;
  const many = repeat(filler, Math.ceil((wanted - size) / unit));
  const padding = many.subarray(0, units.skip(many, 0, wanted - size));
  return concat(side === "left" ? [padding, text] : [text, padding]);
}

/** Replaces `length` units from `from` on. */
function insert(units: Units, text: Uint8Array, from: Int, length: Int, part: Uint8Array): Uint8Array {
  const [place, count] = [lengthOf(from), lengthOf(length)];
  const size = units.count(text);
  if (place < 1 || place > size) return text;
  const begin = units.skip(text, 0, place - 1);
  const end = count < 0 ? text.length : units.skip(text, begin, count);
  return concat([text.subarray(0, begin), part, text.subarray(end)]);
}

for (const [ending, units] of [
  ["UTF8", VALID_CHARS],
  ["", BYTES],
] as const) {
  define(`Substring2Args${ending}`, ["string", "int"], "string", () => (text, from) => substring(units, text, from));
  define(
    `Substring3Args${ending}`,
    ["string", "int", "int"],
    "string",
    () => (text, from, length) => substring(units, text, from, length),
  );
  define(`Left${ending}`, ["string", "int"], "string", () => (text, n) => left(units, text, n));
  define(`Right${ending}`, ["string", "int"], "string", () => (text, n) => right(units, text, n));
  define(
    `Lpad${ending}`,
    ["string", "int", "string"],
    "string",
    () => (text, length, filler) => pad(units, text, length, filler, "left"),
  );
  define(
    `Rpad${ending}`,
    ["string", "int", "string"],
    "string",
    () => (text, length, filler) => pad(units, text, length, filler, "right"),
  );
  define(
    `Insert${ending}`,
    ["string", "int", "int", "string"],
    "string",
    () => (text, from, n, part) => insert(units, text, from, n, part),
  );
  define(`Locate2Args${ending}`, ["string", "string"], "int", (call) => {
    const find = locator(units, call);
    return (part, text) => find(text, part);
  });
  define(`Locate3Args${ending}`, ["string", "string", "int"], "int", (call) => {
    const find = locator(units, call);
    return (part, text, from) => find(text, part, from);
  });
  define(`Instr${ending}`, ["string", "string"], "int", (call) => locator(units, call));
}

define("ReverseUTF8", ["string"], "string", () => (text) => bytesOf([...charsOf(text)].reverse().join("")));
define("Reverse", ["string"], "string", () => (text) => new Uint8Array(text).reverse());

define("Replace", ["string", "string", "string"], "string", () => (text, from, to) => {
  const pieces = split(text, from);
  return concat(pieces.flatMap((piece, i) => (i === 0 ? [piece] : [to, piece])));
});

function trimmed(text: Uint8Array, part: Uint8Array, leading: boolean, trailing: boolean): Uint8Array {
  let [from, to] = [0, text.length];
  if (part.length === 0) return text;
  const isAt = (at: number): boolean => part.every((byte, i) => text[at + i] === byte);
  while (leading && from + part.length <= to && isAt(from)) from += part.length;
  while (trailing && to - part.length >= from && isAt(to - part.length)) to -= part.length;
  return text.subarray(from, to);
}

const SPACES = Uint8Array.of(SPACE);
define("LTrim", ["string"], "string", () => (text) => trimmed(text, SPACES, true, false));
define("RTrim", ["string"], "string", () => (text) => trimmed(text, SPACES, false, true));
define("Trim1Arg", ["string"], "string", () => (text) => trimmed(text, SPACES, true, true));
define("Trim2Args", ["string", "string"], "string", () => (text, part) => trimmed(text, part, true, true));
const TRIM = { both: 1, leading: 2, trailing: 3 } as const;
define(
  "Trim3Args",
  ["string", "string", "int"],
  "string",
  () => (text, part, side) => trimmed(text, part, side !== TRIM.trailing, side !== TRIM.leading),
);

define("Strcmp", ["string", "string"], "int", ({ type }) => {
  const collator = collatorOf(type.collate);
  return (a, b) => Math.sign(collator.compare(a, b));
});
define("ASCII", ["string"], "int", () => (text) => text[0] ?? 0);
define("Ord", ["string"], "int", ({ types: [given] }) => (text) => {
  const size = isSingleByte(given?.collate ?? 0) ? 1 : Math.max(1, decodeAt(text, 0).size);
  return text.subarray(0, size).reduce((value, byte) => value * 256 + byte, 0);
});
define("Space", ["int"], "string", () => (count) => {
  const size = lengthOf(count);
  return size > SPACES_MAX ? null : new Uint8Array(Math.max(0, size)).fill(SPACE);
});
define("Repeat", ["string", "int"], "string", () => (text, count) => {
  const times = Math.max(0, lengthOf(count));
  return text.length * times > TEXT_MAX_BYTES ? null : repeat(text, times);
});

defineMany("Elt", { args: ["int", "string"], takesNull: true }, "string", () => (values) => {
  const place = Number(values[0]);
  return place < 1 ? null : ((values[place] ?? null) as Uint8Array | null);
});

/** FIELD: the place of the first value among the others, from 1 on. */
function fieldOf(isEqual: (a: Value, b: Value) => boolean): (values: readonly Value[]) => Int {
  return (values) => {
    const value = values[0] as Value;
    if (value === null) return 0;
    return Math.max(
      0,
      values.findIndex((item, place) => place > 0 && item !== null && isEqual(value, item)),
    );
  };
}

defineMany("FieldInt", { args: ["int", "int"], takesNull: true }, "int", () => fieldOf((a, b) => a === b));
defineMany("FieldReal", { args: ["real", "real"], takesNull: true }, "int", () => fieldOf((a, b) => a === b));
defineMany("FieldString", { args: ["string", "string"], takesNull: true }, "int", ({ type }) => {
  const collator = collatorOf(type.collate);
  return fieldOf((a, b) => collator.compare(a as Uint8Array, b as Uint8Array) === 0);
});

define("SubstringIndex", ["string", "string", "int"], "string", () => (text, part, count) => {
  const wanted = lengthOf(count);
  if (wanted === 0 || part.length === 0) return EMPTY_BYTES;
  const pieces = split(text, part);
  const kept = wanted > 0 ? pieces.slice(0, wanted) : pieces.slice(wanted);
  return concat(kept.flatMap((piece, i) => (i === 0 ? [piece] : [part, piece])));
});
define("FindInSet", ["string", "string"], "int", ({ type }) => {
  const collator = collatorOf(type.collate);
  return (text, list) =>
    list.length === 0 ? 0 : split(list, bytesOf(",")).findIndex((item) => collator.compare(text, item) === 0) + 1;
});
defineMany("MakeSet", { args: ["int", "string"], takesNull: true }, "string", () => ([mask, ...texts]) => {
  if (mask === null) return null;
  const bits = BigInt.asUintN(64, BigInt(mask as Int));
  const chosen = texts.filter((text, i) => text !== null && (bits >> BigInt(i)) & 1n) as Uint8Array[];
  return concat([EMPTY_BYTES, ...chosen.flatMap((text, i) => (i === 0 ? [text] : [bytesOf(","), text]))]);
});
defineNullable("Quote", ["string"], "string", () => (text) => {
  if (text === null) return bytesOf("NULL");
  return bytewise(text, (bytes) => {
    const escaped = bytes.replace(/['\\]/g, "\\$&").replaceAll("\0", "\\0").replaceAll("\u001a", "\\Z");
    return `'${escaped}'`;
  });
});
