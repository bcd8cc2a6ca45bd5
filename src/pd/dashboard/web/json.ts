/** Lays out values that are JSON. PURE. */
import { fromHex } from "./text.js";

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** A string, an empty object or array, a sign of structure, or a number or word. */
const TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
/** Deeper levels are not indented further, so that the text stays in proportion to the value. */
const INDENT_MAX = 16;

function jsonIn(hex: string): string | undefined {
  try {
    const text = UTF8.decode(fromHex(hex));
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? text : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the indented lines of a JSON object or array, given as hex; undefined for any other value.
 * Only white space changes: parsing and printing would round long numbers and drop repeated names.
 */
export function jsonLines(hex: string): string[] | undefined {
  const text = jsonIn(hex);
  if (text === undefined) return undefined;
  const lines = [""];
  let depth = 0;
  const newLine = (): number => lines.push("  ".repeat(Math.min(depth, INDENT_MAX)));
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === "}" || token === "]") {
      depth--;
      newLine();
    }
    const shown = /^[{[]/.test(token) ? token.replace(/\s/g, "") : token;
    lines[lines.length - 1] += token === ":" ? ": " : shown;
    if (token === "{" || token === "[") depth++;
    if (token === "{" || token === "[" || token === ",") newLine();
  }
  return lines;
}
