/** LIKE: % is any text, _ any character. Compared character by character, without padding. */
import { isUtf8 } from "node:buffer";
import { decodeAt } from "../../collation/collator.js";
import { collatorOf, likeReadsBytes } from "../../collation/index.js";
import { asU64, type Int } from "../../datum/integer.js";
import { define } from "../signature.js";
import { bytesOf, indexOf, split } from "./strings.js";

type Weight = string | number;
/** What a place of the text must be: any text, any character, or a character of this weight. */
type Token = "%" | "_" | [Weight];

const [PERCENT, UNDERSCORE] = [0x25, 0x5f];
const REPLACEMENT = 0xfffd;
const REPLACEMENT_BYTES = bytesOf("\ufffd");

/** Returns the code points of a text. As in TiDB, each byte that is no UTF-8 counts as U+FFFD. */
function pointsOf(text: Uint8Array): number[] {
  const points: number[] = [];
  for (let at = 0; at < text.length;) {
    const { point, size } = decodeAt(text, at);
    points.push(size === 0 ? REPLACEMENT : point);
    at += Math.max(1, size);
  }
  return points;
}

function tokensOf(pattern: ArrayLike<number>, escapeCode: number, weightOf: (char: number) => Weight): Token[] {
  const tokens: Token[] = [];
  for (let i = 0; i < pattern.length; i++) {
    const char = pattern[i] as number;
    // At the end of the pattern, the escape stands for itself.
    if (char === escapeCode) tokens.push([weightOf(pattern[++i] ?? char)]);
    else if (char === UNDERSCORE) tokens.push("_");
    else if (char !== PERCENT) tokens.push([weightOf(char)]);
    else if (tokens.at(-1) !== "%") tokens.push("%");
  }
  return tokens;
}

/** Matches greedily; on a mismatch the last % takes one character more. */
function matches(text: ArrayLike<Weight>, tokens: readonly Token[]): boolean {
  let [at, token] = [0, 0];
  let [retryAt, retryToken] = [0, -1];
  while (at < text.length) {
    const wanted = tokens[token];
    if (wanted === "%") {
      retryToken = ++token;
      retryAt = at;
    } else if (wanted === "_" || (wanted !== undefined && wanted[0] === text[at])) {
      at++;
      token++;
    } else if (retryToken >= 0) {
      at = ++retryAt;
      token = retryToken;
    } else return false;
  }
  while (tokens[token] === "%") token++;
  return token === tokens.length;
}

/** Texts that must follow one another, with anything between them. */
interface Parts {
  readonly texts: readonly Uint8Array[];
  readonly anyStart: boolean;
  readonly anyEnd: boolean;
}

/** Returns the parts of a pattern that has % and no _; undefined: it is another. It has no escapes. */
function partsOf(pattern: Uint8Array): Parts | undefined {
  if (pattern.includes(UNDERSCORE) || !pattern.includes(PERCENT)) return undefined;
  return {
    texts: split(pattern, Uint8Array.of(PERCENT)).filter(({ length }) => length > 0),
    anyStart: pattern[0] === PERCENT,
    anyEnd: pattern.at(-1) === PERCENT,
  };
}

/** Finds the parts bytewise: right where characters are compared as their bytes. */
function hasParts(text: Uint8Array, { texts, anyStart, anyEnd }: Parts): boolean {
  let at = 0;
  for (let i = 0; i < texts.length; i++) {
    const part = texts[i] as Uint8Array;
    if (i === texts.length - 1 && !anyEnd) {
      const last = text.length - part.length;
      return last >= at && (i > 0 || anyStart || last === 0) && indexOf(text, part, last) === last;
    }
    const found = indexOf(text, part, at);
    if (found < 0 || (i === 0 && !anyStart && found > 0)) return false;
    at = found + part.length;
  }
  return true;
}

/** The lowest 32 bits count, as in TiKV. */
const escapeOf = (value: Int): number => Number(BigInt(asU64(value)) & 0xffff_ffffn);

/** Whether the characters of a pattern match exactly where its bytes do. */
const isPlainUtf8 = (pattern: Uint8Array): boolean => isUtf8(pattern) && indexOf(pattern, REPLACEMENT_BYTES) < 0;

define("LikeSig", ["string", "string", "int"], "int", ({ type, constants }) => {
  const collator = collatorOf(type.collate);
  const readsBytes = likeReadsBytes(type.collate);
  const charsOf = readsBytes ? (text: Uint8Array) => text : pointsOf;
  const hasWeights = collator.weightOf !== undefined;
  const weightOf = (char: number): Weight => collator.weightOf?.(char) ?? char;
  const weights = hasWeights ? (text: Uint8Array) => pointsOf(text).map(weightOf) : charsOf;
  const [, pattern, escapeCode] = constants;
  if (!(pattern instanceof Uint8Array) || escapeCode === undefined || escapeCode === null) {
    return (text, given, code) => (matches(weights(text), tokensOf(charsOf(given), escapeOf(code), weightOf)) ? 1 : 0);
  }
  const [chars, code] = [charsOf(pattern), escapeOf(escapeCode as Int)];
  const isBytewise = !hasWeights && !chars.includes(code) && (readsBytes || isPlainUtf8(pattern));
  const parts = isBytewise ? partsOf(pattern) : undefined;
  if (parts !== undefined) return (text) => (hasParts(text, parts) ? 1 : 0);
  const tokens = tokensOf(chars, code, weightOf);
  return (text) => (matches(weights(text), tokens) ? 1 : 0);
});
