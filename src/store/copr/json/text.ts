/**
 * JSON as text. JSON.parse would lose what TiDB keeps: whether a number is an integer, and all digits
 * of it. Printed documents look like MySQL's: keys in order, ", " and ": ".
 */

import { durationText } from "../datum/duration.js";
import { I64_MIN, intOf, U64_MAX } from "../datum/integer.js";
import { type Descent, descend } from "./descend.js";
import {
  isArray,
  isContainer,
  type JsonContainer,
  JsonDuration,
  JsonInt,
  type JsonNode,
  JsonTime,
  jsonInt,
  membersOf,
} from "./node.js";

const SPACE = /[ \t\n\r]*/y;
const NUMBER = /-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?/y;
/** A text that is nested more deeply is no document to TiDB either. */
const DEPTH_MAX = 10_000;
const WORDS: readonly (readonly [string, JsonNode])[] = [
  ["null", null],
  ["true", true],
  ["false", false],
];

/** Reads the string in quotes that begins at `at`; undefined: there is none. */
export function quotedAt(text: string, at: number): { readonly value: string; readonly end: number } | undefined {
  if (text[at] !== '"') return undefined;
  // A regular expression would need a place on its stack for each character.
  let last = at + 1;
  while (last < text.length && text[last] !== '"') last += text[last] === "\\" ? 2 : 1;
  try {
    return { value: JSON.parse(text.slice(at, last + 1)) as string, end: last + 1 };
  } catch {
    // No closing quote, an escape that JSON does not have, or a control character.
    return undefined;
  }
}

/** The reading of a value; its result is undefined where the text is none. */
type Parsing = Descent<JsonNode | undefined>;

class Parser {
  private at = 0;

  constructor(private readonly text: string) {}

  /** Returns the document; undefined: the text is no JSON. */
  document(): JsonNode | undefined {
    const node = descend(this.value(0));
    this.skip();
    return this.at === this.text.length ? node : undefined;
  }

  private match(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text);
    if (found !== null) this.at += found[0].length;
    return found;
  }

  private skip(): void {
    this.match(SPACE);
  }

  private take(text: string): boolean {
    this.skip();
    if (!this.text.startsWith(text, this.at)) return false;
    this.at += text.length;
    return true;
  }

  private string(): string | undefined {
    this.skip();
    const found = quotedAt(this.text, this.at);
    if (found !== undefined) this.at = found.end;
    return found?.value;
  }

  private *value(depth: number): Parsing {
    if (this.take("[")) return depth < DEPTH_MAX ? yield this.array(depth + 1) : undefined;
    if (this.take("{")) return depth < DEPTH_MAX ? yield this.object(depth + 1) : undefined;
    for (const [word, node] of WORDS) if (this.take(word)) return node;
    const text = this.string();
    if (text !== undefined) return text;
    const number = this.match(NUMBER);
    return number === null ? undefined : numberOf(number);
  }

  private *array(depth: number): Parsing {
    const items: JsonNode[] = [];
    if (this.take("]")) return items;
    do {
      const item = yield this.value(depth);
      if (item === undefined) return undefined;
      items.push(item);
    } while (this.take(","));
    return this.take("]") ? items : undefined;
  }

  private *object(depth: number): Parsing {
    const members = new Map<string, JsonNode>();
    if (this.take("}")) return members;
    do {
      const key = this.string();
      if (key === undefined || !this.take(":")) return undefined;
      const value = yield this.value(depth);
      if (value === undefined) return undefined;
      members.set(key, value);
    } while (this.take(","));
    return this.take("}") ? members : undefined;
  }
}

function numberOf([text, fraction, exponent]: RegExpExecArray): JsonNode | undefined {
  if (fraction === undefined && exponent === undefined) {
    const value = BigInt(text);
    if (value >= I64_MIN && value <= U64_MAX) return jsonInt(intOf(value));
  }
  const double = Number(text);
  return Number.isFinite(double) ? double : undefined;
}

/** Reads a document; undefined: the text is no JSON, or is nested too deeply. */
export function parseJson(text: string): JsonNode | undefined {
  return new Parser(text).document();
}

/** Returns the text of a string with its quotes. */
export function quoteJson(text: string): string {
  return JSON.stringify(text);
}

/** Prints a double so that it reads back as one; very large and small ones get an exponent. */
function doubleText(value: number): string {
  const size = Math.abs(value);
  if (size >= 1e16 || (size > 0 && size < 1e-5)) return value.toExponential().replace("+", "");
  if (Object.is(value, -0)) return "-0.0";
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

function scalarText(node: Exclude<JsonNode, JsonContainer>): string {
  if (node === null || typeof node === "boolean") return String(node);
  if (typeof node === "number") return doubleText(node);
  if (typeof node === "string") return quoteJson(node);
  if (node instanceof JsonInt) return node.value.toString();
  if (node instanceof JsonTime) return `"${node.time.as(node.time.kind, 6)}"`;
  if (node instanceof JsonDuration) return `"${durationText(node.nanos, 6)}"`;
  return `"base64:type${node.type}:${Buffer.from(node.bytes).toString("base64")}"`;
}

function* containerText(node: JsonContainer): Descent<string> {
  const items = isArray(node)
    ? node.map((value) => ({ label: "", value }))
    : membersOf(node).map(({ key, value }) => ({ label: `${quoteJson(key)}: `, value }));
  let text = "";
  for (const { label, value } of items) {
    const inner = isContainer(value) ? yield containerText(value) : scalarText(value);
    text += `${text === "" ? "" : ", "}${label}${inner}`;
  }
  return isArray(node) ? `[${text}]` : `{${text}}`;
}

export function jsonText(node: JsonNode): string {
  return isContainer(node) ? descend(containerText(node)) : scalarText(node);
}
