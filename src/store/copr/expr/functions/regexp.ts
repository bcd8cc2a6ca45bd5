/**
 * Regular expressions. The library runs in time linear in the text, whatever the pattern: a pattern that
 * a user types cannot stop the store. Its syntax is that of Go and of Rust's regex.
 */
import { RE2JS, RE2JSException } from "re2js";
import { isCaseInsensitive } from "../../collation/index.js";
import type { Int } from "../../datum/integer.js";
import type { Value } from "../../datum/value.js";
import { ERROR, EvaluationError } from "../../errors.js";
import type { FieldType } from "../../field_type.js";
import { type Call, define, defineMany } from "../signature.js";
import { bytesOf, charsOf, skipChars, VALID_CHARS } from "./strings.js";

/** Characters of a message of the library that are shown. */
const SHOWN_CHARS = 64;
/** Patterns that differ by row are remembered up to this number. */
const REMEMBERED_MAX = 100;

function refused(message: string): EvaluationError {
  return new EvaluationError(ERROR.regexp, `Got error '${message.slice(0, SHOWN_CHARS)}' from regexp`);
}

/** Returns the flags of a match type such as "ic"; the last of i and c counts. */
function flagsOf(matchType: string, type: FieldType): number {
  let flags = isCaseInsensitive(type.collate) ? RE2JS.CASE_INSENSITIVE : 0;
  for (const letter of matchType) {
    if (letter === "i") flags |= RE2JS.CASE_INSENSITIVE;
    else if (letter === "c") flags &= ~RE2JS.CASE_INSENSITIVE;
    else if (letter === "m") flags |= RE2JS.MULTILINE;
    else if (letter === "s" || letter === "n") flags |= RE2JS.DOTALL;
    else throw new EvaluationError(ERROR.unknown, `Invalid match type: ${letter}`);
  }
  return flags;
}

/** Returns the compiler of one call: constant patterns are compiled once. */
function compiler({ type }: Call): (pattern: Uint8Array, matchType?: Uint8Array) => RE2JS {
  const known = new Map<string, RE2JS>();
  return (pattern, matchType) => {
    const flags = matchType === undefined ? "" : charsOf(matchType);
    const key = `${flags}/${charsOf(pattern)}`;
    const found = known.get(key);
    if (found !== undefined) return found;
    if (pattern.length === 0) throw refused("Empty pattern is invalid");
    try {
      const compiled = RE2JS.compile(charsOf(pattern), flagsOf(flags, type));
      if (known.size >= REMEMBERED_MAX) known.clear();
      known.set(key, compiled);
      return compiled;
    } catch (error) {
      if (error instanceof RE2JSException) throw refused(error.message);
      // The library compiles by recursion.
      if (error instanceof RangeError) throw refused("expression nests too deeply");
      throw error;
    }
  };
}

define(["RegexpSig", "RegexpUTF8Sig"], ["string", "string"], "int", (call) => {
  const compile = compiler(call);
  return (text, pattern) => (compile(pattern).matcher(charsOf(text)).find() ? 1 : 0);
});
defineMany("RegexpLikeSig", { args: ["string", "string", "string"], optional: 1, repeated: 0 }, "int", (call) => {
  const compile = compiler(call);
  return ([text, pattern, matchType]) => {
    const compiled = compile(pattern as Uint8Array, (matchType as Uint8Array | undefined) ?? undefined);
    return compiled.matcher(charsOf(text as Uint8Array)).find() ? 1 : 0;
  };
});

/** The part of a text from the character `place` on. */
function tailOf(text: Uint8Array, place: Value | undefined): { readonly tail: string; readonly skipped: number } {
  const from = place === undefined || place === null ? 1 : Number(place as Int);
  const count = VALID_CHARS.count(text);
  if (from < 1 || from > Math.max(1, count)) throw refused("Index out of bounds in regular expression search");
  return { tail: charsOf(text.subarray(skipChars(text, 0, from - 1))), skipped: from - 1 };
}

type Matcher = ReturnType<RE2JS["matcher"]>;

/** Yields at each match. As in Go and Rust, an empty one right after another is none. */
function* matchesOf(compiled: RE2JS, text: string): Generator<Matcher> {
  const matcher = compiled.matcher(text);
  for (let lastEnd = -1; matcher.find(); lastEnd = matcher.end()) {
    const end = matcher.end();
    const isInsideChar = (text.codePointAt(end - 1) ?? 0) > 0xffff;
    if (matcher.start() < end || (end !== lastEnd && !isInsideChar)) yield matcher;
  }
}

/** Returns the match with this number, from 1 on. */
function occurrence(
  compiled: RE2JS,
  text: string,
  wanted: Value | undefined,
): { readonly start: number; readonly end: number } | undefined {
  let left = Math.max(1, Number((wanted as Int | undefined) ?? 1));
  for (const matcher of matchesOf(compiled, text)) {
    if (--left === 0) return { start: matcher.start(), end: matcher.end() };
  }
  return undefined;
}

const SUBSTR_ARGS = ["string", "string", "int", "int", "string"] as const;
defineMany("RegexpSubstrSig", { args: SUBSTR_ARGS, optional: 3, repeated: 0 }, "string", (call) => {
  const compile = compiler(call);
  return ([text, pattern, place, number, matchType]) => {
    const compiled = compile(pattern as Uint8Array, matchType as Uint8Array | undefined);
    const { tail } = tailOf(text as Uint8Array, place);
    const found = occurrence(compiled, tail, number);
    return found === undefined ? null : bytesOf(tail.slice(found.start, found.end));
  };
});

const INSTR_ARGS = ["string", "string", "int", "int", "int", "string"] as const;
defineMany("RegexpInStrSig", { args: INSTR_ARGS, optional: 4, repeated: 0 }, "int", (call) => {
  const compile = compiler(call);
  return ([text, pattern, place, number, side, matchType]) => {
    const compiled = compile(pattern as Uint8Array, matchType as Uint8Array | undefined);
    const { tail, skipped } = tailOf(text as Uint8Array, place);
    if (side !== undefined && side !== 0 && side !== 1) {
      throw new EvaluationError(ERROR.unknown, "Incorrect arguments to regexp_instr: return_option must be 1 or 0.");
    }
    const found = occurrence(compiled, tail, number);
    if (found === undefined) return 0;
    const at = tail.slice(0, side === 1 ? found.end : found.start);
    return skipped + [...at].length + 1;
  };
});

/** Fills in what the groups of a match hold: \1 is the first, \\ a backslash. */
function filled(replacement: string, groups: (group: number) => string): string {
  return replacement.replace(/\\(.?)/gs, (_, char: string) => (/\d/.test(char) ? groups(Number(char)) : char));
}

const REPLACE_ARGS = ["string", "string", "string", "int", "int", "string"] as const;
defineMany("RegexpReplaceSig", { args: REPLACE_ARGS, optional: 3, repeated: 0 }, "string", (call) => {
  const compile = compiler(call);
  return ([text, pattern, replacement, place, number, matchType]) => {
    const compiled = compile(pattern as Uint8Array, matchType as Uint8Array | undefined);
    const whole = charsOf(text as Uint8Array);
    const { tail } = tailOf(text as Uint8Array, place);
    const given = Number((number as Int | undefined) ?? 0);
    const wanted = given < 0 ? 1 : given;
    let result = whole.slice(0, whole.length - tail.length);
    let from = 0;
    let count = 0;
    for (const matcher of matchesOf(compiled, tail)) {
      if (wanted > 0 && ++count !== wanted) continue;
      const group = (index: number): string => {
        if (index <= matcher.groupCount()) return matcher.group(index) ?? "";
        throw refused(`Substitution number is out of range: ${index}`);
      };
      result += tail.slice(from, matcher.start()) + filled(charsOf(replacement as Uint8Array), group);
      from = matcher.end();
    }
    return bytesOf(result + tail.slice(from));
  };
});
