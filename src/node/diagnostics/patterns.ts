/**
 * Compiles the patterns of a search within a bound of memory. The heap limit of the thread cannot be that
 * bound, because --max-old-space-size overrides it.
 */
import { RE2JS, RE2JSException } from "re2js";
import { InvalidTask } from "./tasks.js";

const PATTERNS_MAX = 64;
const PATTERN_MAX_CHARS = 4096;
/** Of all patterns together; the longest without counted repeats fit. Each takes up to 400 bytes. */
const TERMS_MAX = PATTERNS_MAX * PATTERN_MAX_CHARS;
/** `test` keeps up to 8 MiB of states for a pattern. Further ones see fewer lines, and run without. */
const CACHING_PATTERNS_MAX = 4;

const QUOTED = /\\Q.*?(?:\\E|$)/;
const ESCAPE = /\\[pPx]\{[^}]*\}|\\./;
const CLASS = /\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]?/;
const FLAGS = /\(\?[a-zA-Z-]*\)/;
const REPEAT = /\{(\d+)(?:,(\d*))?\}/;
const TOKEN = new RegExp([QUOTED, ESCAPE, CLASS, FLAGS, REPEAT, /./].map(({ source }) => source).join("|"), "gs");

/** Returns about how many terms a pattern has once its repeats are written out, as compiling does. */
function termsOf(pattern: string): number {
  const groupStarts: number[] = [];
  let terms = 0;
  /** Where the term or group begins that a repeat would copy. */
  let lastStart = 0;
  for (const [token, least, most] of pattern.matchAll(TOKEN)) {
    if (least !== undefined) {
      terms += (terms - lastStart) * (Math.max(1, Number(most || least)) - 1);
      if (terms > TERMS_MAX) break;
      continue;
    }
    // A repeat reaches across these to what stands before them.
    const isTransparent = /^(\(\?|\\Q\\E|[*+?])/.test(token);
    if (token === "(") groupStarts.push(terms);
    terms += token.startsWith("\\Q") ? token.length : 1;
    if (token === ")") lastStart = groupStarts.pop() ?? 0;
    else if (!isTransparent) lastStart = terms - 1;
  }
  return terms;
}

function compiled(pattern: string): RE2JS {
  try {
    return RE2JS.compile(pattern);
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    throw new InvalidTask(`illegal regular expression: ${error.message.slice(0, 200)}`);
  }
}

/** Returns a test of whether a text matches all patterns. Throws InvalidTask. */
export function matcherOfAll(patterns: readonly string[]): (text: string) => boolean {
  if (patterns.length > PATTERNS_MAX || patterns.some(({ length }) => length > PATTERN_MAX_CHARS))
    throw new InvalidTask(`a search has at most ${PATTERNS_MAX} patterns of ${PATTERN_MAX_CHARS} characters each`);
  if (patterns.reduce((sum, pattern) => sum + termsOf(pattern), 0) > TERMS_MAX)
    throw new InvalidTask(
      `with their repeats written out, the patterns have more than ${TERMS_MAX} terms; use smaller counts, or * and +`,
    );
  const all = patterns.map(compiled);
  return (text) => all.every((it, i) => (i < CACHING_PATTERNS_MAX ? it.test(text) : it.matcher(text).find()));
}
