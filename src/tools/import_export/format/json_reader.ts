/**
 * Finds the objects of a JSON file in one pass over chunks that may end anywhere: one after the
 * other, in an array, or in the member "kvs" that `etcdctl get -w json` prints. It checks the syntax
 * and builds no values, because JSON.parse needs forty times the size of a text of brackets, and
 * rounds large numbers. An object is kept as its text without white space.
 */
import { COLUMNS_MAX, DataError, quoted } from "./pair.js";
import { RecordBuffer } from "./record_buffer.js";
import { CR, LF } from "./text.js";

/** Most objects and arrays within each other. */
const DEPTH_MAX = 1000;
/** Longest number. */
const WORD_MAX = 1000;

const code = (char: string): number => char.charCodeAt(0);
const QUOTE = code('"');
const BACKSLASH = code("\\");
const COMMA = code(",");
const COLON = code(":");
const OPEN_OBJECT = code("{");
const OPEN_ARRAY = code("[");
const BLANK = code(" ");
const TAB = code("\t");
/** "}" and "]" come so far after "{" and "[". */
const TO_CLOSE = 2;
/** The bytes of a byte-order mark, which files that were joined have between objects. */
const MARK: readonly number[] = [0xef, 0xbb, 0xbf];

const ESCAPED: ReadonlySet<number> = new Set([...'"\\/bfnrt'].map(code));
const HEX_DIGITS: ReadonlySet<number> = new Set([..."0123456789abcdefABCDEF"].map(code));
const IN_WORD = Array.from({ length: 256 }, (_, byte) => /[\w+.-]/.test(String.fromCharCode(byte)));
const WORD = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
const EXAMPLE = 'a pair looks like {"key":"a","value":"1"}';

/** What comes next between tokens; "first" is after an opening bracket. */
type Expected = "value" | "first value" | "name" | "first name" | "colon" | "comma";
type Token = "none" | "text" | "escape" | "word";

export class JsonReader {
  /** The line on which the present object begins; between objects, the present line. */
  line = 1;
  /** The number of the present object in its array. */
  item: number | undefined;
  /** Whether the present object is one of etcd's. */
  isEtcdPair = false;
  private readonly record = new RecordBuffer();
  /** The opening brackets around the present place. */
  private readonly open: number[] = [];
  /** How many of them lie outside of the present object; -1 between objects. */
  private outside = -1;
  /** For each member of the object, where its name and its value begin. */
  private nameStarts: number[] = [];
  private valueStarts: number[] = [];
  private expected: Expected = "value";
  private token: Token = "none";
  private wordStart = 0;
  private hexDigitsLeft = 0;
  private presentLine = 1;
  private items = 0;
  private isAfterKvs = false;

  constructor(private readonly lineEnd: number) {}

  /** Returns the names of the members of the object that is complete. */
  names(): string[] {
    return this.valueStarts.map((end, i) => this.unquoted(this.nameStarts[i] as number, end - 1));
  }

  kind(member: number): "null" | "nested" | "plain" {
    const first = this.record.at(this.valueStarts[member] as number);
    if (first === OPEN_OBJECT || first === OPEN_ARRAY) return "nested";
    return first === code("n") ? "null" : "plain";
  }

  /** Returns a member: a text without its quotes, anything else as JSON. */
  text(member: number): string {
    const start = this.valueStarts[member] as number;
    const end = (this.nameStarts[member + 1] ?? this.record.length) - 1;
    return this.record.at(start) === QUOTE ? this.unquoted(start, end) : this.record.text(start, end);
  }

  whole(): string {
    return this.record.text(0, this.record.length);
  }

  /** Returns whether the object is what etcdctl prints after its pairs, or without any. */
  isEtcdRest(): boolean {
    if (this.isAfterKvs) return true;
    return this.hasEtcdHeader() && this.names().every((name) => /^(header|count|more)$/.test(name));
  }

  /**
   * Reads `chunk` from an offset on. Returns the offset after the end of an object, or -1 if the chunk
   * ends first. Throws DataError without a place.
   */
  read(chunk: Uint8Array, from: number): number {
    this.record.reserve(chunk.length - from);
    for (let at = from; at < chunk.length; at++) {
      const byte = chunk[at] as number;
      if (this.token === "text" || this.token === "escape") this.inText(byte);
      else if (this.token === "word" && IN_WORD[byte] === true) this.inWord(byte);
      else if (this.betweenTokens(byte)) {
        this.record.checkLength();
        this.record.checkUtf8();
        return at + 1;
      }
    }
    this.record.checkLength();
    return -1;
  }

  /** Throws DataError if the file has ended within an object or an array. */
  end(): void {
    if (this.open.length > 0) throw this.noJson("the file ends before all brackets are closed", false);
  }

  private unquoted(start: number, end: number): string {
    const text = this.record.text(start + 1, end - 1);
    return text.includes("\\") ? (JSON.parse(this.record.text(start, end)) as string) : text;
  }

  private hasEtcdHeader(): boolean {
    const start = '{"header":{"cluster_id":';
    return this.item === undefined && this.record.text(0, start.length) === start;
  }

  private inText(byte: number): void {
    if (this.token === "escape") this.inEscape(byte);
    else if (byte === QUOTE) this.token = "none";
    else if (byte === BACKSLASH) this.token = "escape";
    else if (byte === LF || byte === CR) throw this.noJson("the line ends inside a string");
    else if (byte < BLANK) throw this.noJson(`${shown(byte)} inside a string must be escaped`);
    this.record.add(byte);
  }

  private inEscape(byte: number): void {
    if (this.hexDigitsLeft > 0) {
      if (!HEX_DIGITS.has(byte)) throw this.noJson("\\u needs four hex digits");
      if (--this.hexDigitsLeft === 0) this.token = "text";
    } else if (byte === code("u")) this.hexDigitsLeft = 4;
    else if (ESCAPED.has(byte)) this.token = "text";
    else throw this.noJson(`${shown(byte)} follows a backslash; a backslash is written \\\\`);
  }

  private inWord(byte: number): void {
    this.record.add(byte);
    if (this.record.length - this.wordStart <= WORD_MAX) return;
    throw this.noJson(`a value without quotes is longer than the limit of ${WORD_MAX} bytes`);
  }

  private endWord(): void {
    const { record, wordStart } = this;
    this.token = "none";
    const first = record.at(wordStart) as number;
    // A text of millions of numbers is mostly one of single digits.
    if (record.length === wordStart + 1 && first >= code("0") && first <= code("9")) return;
    const word = record.text(wordStart, record.length);
    if (!WORD.test(word)) throw this.noJson(`${quoted(word)} is not a number, and a string needs quotes`);
  }

  /** Returns whether the byte completes an object. */
  private betweenTokens(byte: number): boolean {
    if (this.token === "word") this.endWord();
    if (byte === this.lineEnd) this.presentLine++;
    if (byte === BLANK || byte === LF || byte === CR || byte === TAB) return false;
    if (this.outside < 0) {
      this.line = this.presentLine;
      this.item = undefined;
      this.record.length = 0;
      if (this.open.length === 0 && MARK.includes(byte)) return false;
    }
    const { expected } = this;
    const mayClose = expected === "comma" || expected === "first name" || expected === "first value";
    if (mayClose && byte === (this.open.at(-1) as number) + TO_CLOSE) return this.close(byte);
    if (expected === "value" || expected === "first value") this.beginValue(byte);
    else if (expected === "comma") this.takeComma(byte);
    else if (expected === "colon") this.takeColon(byte);
    else this.beginName(byte);
    this.record.add(byte);
    return false;
  }

  private get isAtMembers(): boolean {
    return this.outside >= 0 && this.open.length === this.outside + 1;
  }

  private takeComma(byte: number): void {
    if (byte !== COMMA) throw this.unexpected(byte, "a comma or a closing bracket");
    this.expected = this.open.at(-1) === OPEN_OBJECT ? "name" : "value";
  }

  private takeColon(byte: number): void {
    if (byte !== COLON) throw this.unexpected(byte, "a colon");
    if (this.isAtMembers) this.valueStarts.push(this.record.length + 1);
    this.expected = "value";
  }

  private beginName(byte: number): void {
    if (byte !== QUOTE) throw this.unexpected(byte, "a name in double quotes");
    if (this.isAtMembers && this.nameStarts.push(this.record.length) > COLUMNS_MAX) {
      throw new DataError(`the object has more than the limit of ${COLUMNS_MAX} members`);
    }
    this.token = "text";
    this.expected = "colon";
  }

  private beginValue(byte: number): void {
    if (this.outside < 0) {
      if (byte === OPEN_OBJECT) this.beginObject(this.open.length);
      else if (byte === OPEN_ARRAY && this.open.length === 0) this.items = 0;
      else throw new DataError(`no JSON object begins with ${shown(byte)}; ${EXAMPLE}`);
    } else if (byte === OPEN_ARRAY && this.isAtKvs()) {
      this.outside = -1;
      this.items = 0;
    }
    if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
      if (this.open.push(byte) > DEPTH_MAX) {
        throw new DataError(`the JSON is nested deeper than the limit of ${DEPTH_MAX} levels`);
      }
      this.expected = byte === OPEN_OBJECT ? "first name" : "first value";
      return;
    }
    if (byte !== QUOTE && IN_WORD[byte] !== true) throw this.unexpected(byte, "a value");
    this.token = byte === QUOTE ? "text" : "word";
    this.wordStart = this.record.length;
    this.expected = "comma";
  }

  private isAtKvs(): boolean {
    const isSecond = this.open.length === 1 && this.valueStarts.length === 2 && !this.isAfterKvs;
    return isSecond && this.hasEtcdHeader() && this.names()[1] === "kvs";
  }

  /** `outside`: 0 for an object by itself, 1 in an array, 2 in etcd's "kvs". */
  private beginObject(outside: number): void {
    this.outside = outside;
    this.nameStarts = [];
    this.valueStarts = [];
    this.item = outside === 0 ? undefined : ++this.items;
    this.isEtcdPair = outside === 2;
    this.isAfterKvs = false;
  }

  private close(byte: number): boolean {
    this.record.add(byte);
    this.open.pop();
    this.expected = this.open.length === 0 ? "value" : "comma";
    if (this.open.length === this.outside) {
      this.outside = -1;
      return true;
    }
    // "kvs" has ended: the remaining members of the object around it are read as one object.
    if (this.outside < 0 && this.open.length === 1) {
      this.beginObject(0);
      this.isAfterKvs = true;
    }
    return false;
  }

  private unexpected(byte: number, expected: string): DataError {
    return this.noJson(`found ${shown(byte)}, expected ${expected}`);
  }

  private noJson(problem: string, namesLine = true): DataError {
    const where = namesLine && this.presentLine !== this.line ? `in line ${this.presentLine}, ` : "";
    return new DataError(`invalid JSON: ${where}${problem}`);
  }
}

function shown(byte: number): string {
  return byte < 0x80 ? quoted(String.fromCharCode(byte)) : `the byte 0x${byte.toString(16)}`;
}
