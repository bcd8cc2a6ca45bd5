/** Reads the records of a table with csv-parse, and adds their lines, the limits, and messages in our terms. */
import type { CsvError, Parser } from "csv-parse";
import { countMaskedLineEnds, ESCAPES_FIX, escapeMasker } from "./escapes.js";
import { COLUMNS_MAX, DataError, RECORD_BYTES_MAX, TOO_LONG } from "./pair.js";
import { countLineEnds, LINE_ENDS } from "./text.js";

export interface Dialect {
  readonly separator: string;
  /** Whether a blank follows each separator, which then does not belong to the cell. */
  readonly hasBlanks: boolean;
  /** False: a quote is an ordinary character. */
  readonly hasQuotes: boolean;
  /** Whether a backslash escapes the next character. The cells of a Row still have their escapes. */
  readonly hasEscapes: boolean;
}

export interface Row {
  /** The line on which the record begins. */
  readonly line: number;
  readonly cells: readonly string[];
  /** The record as the file spells it, without its line end. */
  readonly source: string;
}

export const NO_QUOTES_FIX = "if quotes are ordinary characters in this file, pass --no-quotes";
const OPEN_QUOTE = `a quote is opened and never closed; ${NO_QUOTES_FIX}`;
const DOUBLED_QUOTE = 'a quote within a quoted cell is written ""';
const AFTER_QUOTE = `text follows the closing quote; ${DOUBLED_QUOTE}; ${ESCAPES_FIX}; ${NO_QUOTES_FIX}`;
const TOO_WIDE = `the record has more than the limit of ${COLUMNS_MAX} cells`;

function messageOf({ code, index }: CsvError): string {
  if (index === COLUMNS_MAX) return TOO_WIDE;
  return code === "CSV_QUOTE_NOT_CLOSED" ? OPEN_QUOTE : AFTER_QUOTE;
}

export const inQuotes = (cell: string): string => `"${cell.replaceAll('"', '""')}"`;

/** Returns the cells with the white space that the parser has trimmed from the unquoted ones. Throws DataError. */
function untrimmed({ cells, line, source }: Row, { hasBlanks, hasQuotes, separator }: Dialect): string[] {
  let at = 0;
  const toSeparator = (from: number): string => {
    const end = source.indexOf(separator, from);
    at = end + 1;
    return source.slice(from, end < 0 ? undefined : end);
  };
  return cells.map((cell) => {
    const start = at;
    const text = toSeparator(start);
    if (!hasQuotes || !text.trimStart().startsWith('"')) return hasBlanks && text[0] === " " ? text.slice(1) : text;
    // The parser lets a second pair of quotes follow an empty one.
    const rest = toSeparator(source.indexOf('"', start) + inQuotes(cell).length);
    if (rest.trim() !== "") throw new DataError(AFTER_QUOTE, { line });
    return cell;
  });
}

export class CellReader {
  private readonly parser: Parser;
  /** Finds the first character of a record; the parser skips lines that have only white space. */
  private readonly content: RegExp;
  /** Records that the parser has completed, each with the offset of its end. */
  private found: (readonly [cells: string[], end: number])[] = [];
  /** The bytes from `offset` on, which belong to no complete record yet. */
  private pending: Buffer[] = [];
  private offset = 0;
  private fedBytes = 0;
  private readonly mask: ReturnType<typeof escapeMasker> | undefined;

  /** `Csv` is passed in because the library is loaded on demand. With `isSingle`, only the first record is read. */
  constructor(
    Csv: typeof Parser,
    private readonly dialect: Dialect,
    private line: number,
    isSingle = false,
  ) {
    this.content = new RegExp(`[\\S${dialect.separator}]`);
    this.mask = dialect.hasEscapes ? escapeMasker() : undefined;
    this.parser = new Csv({
      delimiter: dialect.separator,
      quote: dialect.hasQuotes ? '"' : false,
      // MySQL does not escape a carriage return in a cell.
      record_delimiter: dialect.hasEscapes ? LINE_ENDS.filter((end) => end !== "\r") : LINE_ENDS,
      // People write 24" and {"a":1} in cells without quotes.
      relax_quotes: true,
      // Allows white space around the quotes of a cell. Only with it does a relaxed parser refuse text after them.
      trim: true,
      relax_column_count: true,
      skip_empty_lines: true,
      // Keeps all cells beyond the limit in one, so that a line of separators cannot fill the memory.
      ignore_last_delimiters: COLUMNS_MAX + 1,
      to: isSingle ? 1 : -1,
      on_record: (cells, { bytes }) => void this.found.push([cells, bytes]),
    });
    // The callbacks of `write` and `end` get the same error.
    this.parser.on("error", () => {});
  }

  /**
   * Returns the records that `text` completes; without a text, the file has ended. After the last good record, the
   * iterator throws DataError with the line.
   */
  async read(text?: string): Promise<Iterable<Row>> {
    const chunk = Buffer.from(this.mask?.(text) ?? text ?? "");
    this.pending.push(chunk);
    this.fedBytes += chunk.length;
    const failure = await new Promise<Error | null | undefined>((resolve) => {
      if (text !== undefined) this.parser.write(chunk, resolve);
      else this.parser.end(chunk, (error?: Error | null) => resolve(error));
    });
    return this.rows(failure);
  }

  private *rows(failure: Error | null | undefined): Generator<Row> {
    if (this.found.length > 0) yield* this.completed();
    if (failure) throw this.refusal(messageOf(failure as CsvError));
    if (this.fedBytes - this.offset <= RECORD_BYTES_MAX) return;
    const hasQuote = this.dialect.hasQuotes && this.pending.some((bytes) => bytes.includes('"'));
    throw this.refusal(hasQuote ? `${TOO_LONG}: perhaps ${OPEN_QUOTE}` : TOO_LONG);
  }

  private *completed(): Generator<Row> {
    const [bytes, first, found] = [Buffer.concat(this.pending), this.offset, this.found];
    this.found = [];
    for (const [cells, end] of found) {
      const text = bytes.toString("utf8", this.offset - first, end - first);
      const before = this.emptyLinesOf(text);
      const line = this.line + countLineEnds(before);
      this.line += countLineEnds(text) + (this.dialect.hasEscapes ? countMaskedLineEnds(text) : 0);
      this.offset = end;
      if (cells.length > COLUMNS_MAX) throw new DataError(TOO_WIDE, { line });
      let length = text.length;
      while (text[length - 1] === "\n" || text[length - 1] === "\r") length--;
      const source = text.slice(before.length, length);
      yield { line, source, cells: untrimmed({ line, source, cells }, this.dialect) };
    }
    this.pending = [bytes.subarray(this.offset - first)];
  }

  /** Returns the lines of `text` that the parser has skipped before a record. */
  private emptyLinesOf(text: string): string {
    const space = text.slice(0, Math.max(0, text.search(this.content)));
    return space.slice(0, Math.max(space.lastIndexOf("\n"), space.lastIndexOf("\r")) + 1);
  }

  /** Returns an error of the record in progress. */
  private refusal(message: string): DataError {
    // Joining all of a record at its limit would double the memory.
    const chunks = this.pending.findIndex((bytes) => this.content.test(bytes.toString())) + 1;
    const start = Buffer.concat(this.pending.slice(0, chunks)).toString();
    return new DataError(message, { line: this.line + countLineEnds(this.emptyLinesOf(start)) });
  }
}
