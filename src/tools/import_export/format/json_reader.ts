/**
 * Collects the objects of a JSON file from the tokens of stream-json: one after the other, in an array, or in the
 * member "kvs" that `etcdctl get -w json` prints. Members stay text, because JavaScript's values round large numbers,
 * and need forty times the size of a text of brackets.
 */
import type { Token } from "stream-json/core/parser.js";
import { errorMessage, KIB, rethrowAssertion } from "../../../base/index.js";
import { COLUMNS_MAX, DataError, type Place, RECORD_BYTES_MAX, TOO_LONG } from "./pair.js";
import { countLineEnds } from "./text.js";

/** Most objects and arrays within each other. */
const DEPTH_MAX = 1000;
/**
 * Tokens and errors have no positions, so the parser gets the text in pieces that end with a line or an object. Pieces
 * are short, because all tokens of one are in memory at once.
 */
const PIECE = /(?!$)[^}\r\n]{0,4096}\}?([\r\n]*)/gu;
/** Most characters that the parser waits for before it reports a mistake. */
const LOOKAHEAD_MAX = 16;

export interface Member {
  readonly kind: "string" | "nested" | "literal";
  /** A string without its quotes; anything else as JSON without white space. */
  readonly text: string;
}

export interface JsonObject extends Place {
  readonly names: string[];
  readonly members: Member[];
  readonly isEtcdPair: boolean;
}

export function memberJson({ kind, text }: Member): string {
  return kind === "string" ? JSON.stringify(text) : text;
}

/** Returns the object as JSON without white space. */
export function jsonOf({ members, names }: Pick<JsonObject, "members" | "names">): string {
  return `{${members.map((member, i) => `${JSON.stringify(names[i])}:${memberJson(member)}`).join(",")}}`;
}

/** Returns whether an object begins like the output of etcdctl. */
export function hasEtcdHeader({ item, members, names }: JsonObject): boolean {
  return item === undefined && names[0] === "header" && members[0]?.text.startsWith('{"cluster_id":') === true;
}

/** A string of millions of parts. Joined with + alone, each part would keep 32 bytes of the heap. */
class LongText {
  private parts: Buffer[] = [];
  private tail = "";

  add(text: string): void {
    this.tail += text;
    if (this.tail.length < 64 * KIB) return;
    // UTF-8 alone would replace a lone surrogate, which must be refused later.
    this.parts.push(Buffer.from(JSON.stringify(this.tail)));
    this.tail = "";
  }

  take(): string {
    const { parts, tail } = this;
    this.tail = "";
    if (parts.length === 0) return tail;
    this.parts = [];
    return parts.map((part) => JSON.parse(`${part}`) as string).join("") + tail;
  }
}

/** How each token without a value is spelled in JSON. */
const SPELLED: Partial<Record<Token["name"], string>> = {
  ...{ startObject: "{", endObject: "}", startArray: "[", endArray: "]" },
  ...{ startKey: '"', endKey: '":', startString: '"', endString: '"' },
  ...{ nullValue: "null", trueValue: "true", falseValue: "false" },
};

/** Returns the tokens that a text completes; without a text, the file has ended. */
type Tokenizer = (text?: string) => readonly Token[];

export class JsonReader {
  /** The line of the last piece, and the line ends after it. */
  private line = 1;
  private lineEnds = 0;
  /** Objects and arrays that are open. */
  private depth = 0;
  /** The object in progress, the depth of its members, and the characters that it has taken. */
  private object: JsonObject | undefined;
  private memberDepth = 0;
  private length = 0;
  /** The output of etcdctl, while the pairs in it are read. */
  private outer: JsonObject | undefined;
  private items = 0;
  private readonly text = new LongText();
  private needsComma = false;

  private constructor(
    private readonly tokenize: Tokenizer,
    private readonly hint: string,
  ) {}

  /** Loads the library. `hint` ends the message of a syntax error. */
  static async open(hint: string): Promise<JsonReader> {
    const { jsonParser } = await import("stream-json/core/parser.js");
    const { isMany, none } = await import("stream-chain/defs.js");
    const parse = jsonParser({ jsonStreaming: true, packValues: false, maxDepth: DEPTH_MAX });
    return new JsonReader((text) => {
      // The library's types leave out `none`, by which its own streams end the input.
      const tokens = parse(text ?? (none as never));
      return isMany(tokens) ? (tokens.values as Token[]) : [];
    }, hint);
  }

  /** Yields the objects that `text` completes. Throws DataError with the place. */
  *read(text: string): Generator<JsonObject> {
    for (const [piece, lineEnds = ""] of text.matchAll(PIECE)) {
      this.line += this.lineEnds;
      this.lineEnds = countLineEnds(lineEnds);
      // Files that were joined have a byte-order mark between objects.
      for (const token of this.tokensOf(this.depth === 0 && piece[0] === "\ufeff" ? piece.slice(1) : piece)) {
        const complete = this.take(token);
        if (complete !== undefined) yield complete;
      }
      this.length = this.object === undefined ? 0 : this.length + piece.length;
      if (this.length > RECORD_BYTES_MAX) throw this.refusal(TOO_LONG);
    }
  }

  /** Throws DataError if the file has ended within a value. */
  end(): void {
    if (this.depth > 0) {
      // The parser may still hold a mistake in the last characters, with the closing brackets behind it.
      this.tokensOf(" ".repeat(LOOKAHEAD_MAX));
      throw this.refusal("invalid JSON: the file ends before all brackets are closed");
    }
    for (const token of this.tokensOf(undefined)) this.take(token);
  }

  private tokensOf(piece: string | undefined): readonly Token[] {
    try {
      return this.tokenize(piece);
    } catch (error) {
      rethrowAssertion(error);
      if (error instanceof RangeError) {
        throw this.refusal(`the JSON is nested deeper than the limit of ${DEPTH_MAX} levels`);
      }
      const problem = errorMessage(error)
        .replace(/^Parser (cannot parse input:|has) /, "")
        .replace(
          "escaped characters",
          "a string has a line end, a control character, or a backslash that is no escape",
        );
      // The parser may look a few characters ahead before it gives up.
      const near = (this.object?.line ?? this.line) === this.line ? "" : ` near line ${this.line}`;
      throw this.refusal(`invalid JSON${near}: ${problem}; ${this.hint}`);
    }
  }

  /** Returns the object that the token completes, if any. */
  private take(token: Token): JsonObject | undefined {
    const { depth, object } = this;
    const { name } = token;
    if (name === "startObject" || name === "startArray") this.depth++;
    else if (name === "endObject" || name === "endArray") this.depth--;
    if (object === undefined) this.takeBetweenObjects(name, depth);
    else if (depth > this.memberDepth) this.takeNested(token, object);
    else if (name !== "endObject") this.takeMember(token, object);
    else {
      this.object = undefined;
      return object;
    }
    return undefined;
  }

  private takeBetweenObjects(name: Token["name"], depth: number): void {
    if (name === "startObject") {
      const item = depth === 0 ? undefined : ++this.items;
      this.object = { line: this.line, item, names: [], members: [], isEtcdPair: this.outer !== undefined };
      this.memberDepth = depth + 1;
      this.length = 0;
    } else if (name === "endArray") {
      [this.object, this.outer, this.memberDepth, this.items] = [this.outer, undefined, 1, 0];
    } else if (name !== "startArray" || depth > 0) throw this.refusal(`no JSON object begins here; ${this.hint}`);
  }

  private takeMember(token: Token, object: JsonObject): void {
    const { members, names } = object;
    switch (token.name) {
      case "stringChunk":
      case "numberChunk":
        this.text.add(token.value);
        break;
      case "endKey":
        if (names.push(this.text.take()) <= COLUMNS_MAX) break;
        throw this.refusal(`the object has more than the limit of ${COLUMNS_MAX} members`);
      case "endString":
      case "endNumber":
        members.push({ kind: token.name === "endString" ? "string" : "literal", text: this.text.take() });
        break;
      case "nullValue":
      case "trueValue":
      case "falseValue":
        members.push({ kind: "literal", text: String(token.value) });
        break;
      case "startArray":
      case "startObject":
        this.needsComma = false;
        if (token.name === "startArray" && names.length === 2 && names[1] === "kvs" && hasEtcdHeader(object)) {
          names.pop();
          [this.object, this.outer] = [undefined, object];
        } else this.takeNested(token, object);
    }
  }

  /** Spells a token of a member that is an object or an array. */
  private takeNested(token: Token, { members }: JsonObject): void {
    const { name } = token;
    if (name === "stringChunk") this.text.add(JSON.stringify(token.value).slice(1, -1));
    else if (name === "numberChunk") this.text.add(token.value);
    else {
      const isEnd = name.startsWith("end");
      this.text.add((this.needsComma && !isEnd ? "," : "") + (SPELLED[name] ?? ""));
      this.needsComma = isEnd ? name !== "endKey" : !name.startsWith("start");
      if (this.depth === this.memberDepth) members.push({ kind: "nested", text: this.text.take() });
    }
  }

  private refusal(message: string): DataError {
    return new DataError(message, this.object ?? { line: this.line });
  }
}
