/** Reads the records of a table with csv-parse, and adds their lines, the limits, and messages in our terms. */
import type { CsvError, Options, Parser } from "csv-parse";
import { COLUMNS_MAX, DataError, RECORD_BYTES_MAX, TOO_LONG } from "./pair.js";
import { countLineEnds, LINE_ENDS } from "./text.js";

export interface Dialect {
  readonly separator: string;
  /** Whether a blank follows each separator, which then does not belong to the cell. */
  readonly hasBlanks: boolean;
  /** False: a quote is an ordinary character. */
  readonly hasQuotes: boolean;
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
const DOUBLED = `a quote within a cell is written "", and the cell is quoted; ${NO_QUOTES_FIX}`;
const TOO_WIDE = `the record has more than the limit of ${COLUMNS_MAX} cells`;

function messageOf({ code }: CsvError): string {
  if (code === "CSV_QUOTE_NOT_CLOSED") return OPEN_QUOTE;
  return code === "INVALID_OPENING_QUOTE" ? DOUBLED : `text follows the closing quote; ${DOUBLED}`;
}

export const inQuotes = (cell: string): string => `"${cell.replaceAll('"', '""')}"`;

/** Returns whether each cell that begins with a quote, after any blanks, is one quoted text and nothing else. */
function isSpelled({ cells, source }: Row, { hasBlanks }: Dialect): boolean {
  let at = 0;
  for (const cell of cells) {
    while (hasBlanks && source[at] === " ") at++;
    const isQuoted = source[at] === '"';
    const spelled = isQuoted ? inQuotes(cell) : cell;
    if (isQuoted ? !source.startsWith(spelled, at) : /^ +"/.test(cell)) return false;
    at += spelled.length + 1;
  }
  return true;
}

function emptyLinesOf(text: string): string {
  return /^[\r\n]*/.exec(text)?.[0] ?? "";
}

/** The parser's options have no limit of cells, so its record in progress is inspected. */
type OpenParser = Parser & { readonly state: { readonly record: readonly string[]; readonly quoting: boolean } };

/** Parses a chunk, or the rest without one. The stream's own steps are synchronous, unlike its events. */
function feed(parser: Parser, chunk: Buffer | undefined): CsvError | undefined {
  let failure: CsvError | undefined;
  const done = (error?: Error | null): void => {
    failure = (error ?? undefined) as CsvError | undefined;
  };
  if (chunk === undefined) parser._flush(done);
  else parser._transform(chunk, "utf8", done);
  return failure;
}

export class CellReader {
  private readonly parser: OpenParser;
  /** Records that the parser has completed, each with the offset of its end. */
  private found: (readonly [cells: string[], end: number])[] = [];
  /** The bytes from `offset` on, which belong to no complete record yet. */
  private pending: Buffer[] = [];
  private offset = 0;
  private fedBytes = 0;

  /** `Csv` is passed in because the library is loaded on demand. With `isSingle`, only the first record is read. */
  constructor(
    private readonly Csv: typeof Parser,
    private readonly dialect: Dialect,
    private line: number,
    isSingle = false,
  ) {
    // Relaxed, because people write 24" and {"a":1} in cells without quotes. `checked` refuses what else that admits.
    const options = { relax_quotes: true, ltrim: dialect.hasBlanks, to: isSingle ? 1 : -1 };
    this.parser = this.parserOf(options, (cells) => this.found.push([cells, this.parser.info.bytes]));
  }

  /** Yields the records that `text` completes; without a text, the file has ended. Throws DataError with the line. */
  *read(text?: string): Generator<Row> {
    const chunk = text === undefined ? undefined : Buffer.from(text);
    if (chunk !== undefined) this.pending.push(chunk);
    this.fedBytes += chunk?.length ?? 0;
    const failure = feed(this.parser, chunk);
    if (this.found.length > 0) yield* this.completed();
    const { quoting, record } = this.parser.state;
    if (failure !== undefined) throw this.refusal(messageOf(failure));
    if (record.length > COLUMNS_MAX) throw this.refusal(TOO_WIDE);
    if (this.fedBytes - this.offset > RECORD_BYTES_MAX)
      throw this.refusal(TOO_LONG + (quoting ? `: ${OPEN_QUOTE}` : ""));
  }

  private *completed(): Generator<Row> {
    const [bytes, first, found] = [Buffer.concat(this.pending), this.offset, this.found];
    this.found = [];
    for (const [cells, end] of found) {
      const text = bytes.toString("utf8", this.offset - first, end - first);
      const before = emptyLinesOf(text);
      const line = this.line + countLineEnds(before);
      this.line += countLineEnds(text);
      this.offset = end;
      if (cells.length > COLUMNS_MAX) throw new DataError(TOO_WIDE, { line });
      let length = text.length;
      while (text[length - 1] === "\n" || text[length - 1] === "\r") length--;
      yield this.checked({ line, cells, source: text.slice(before.length, length) });
    }
    this.pending = [bytes.subarray(this.offset - first)];
  }

  /**
   * A relaxed parser leaves the quotes in a cell that has anything before or after them, and so can hide a quote that
   * was never closed. Such a record is parsed again strictly, which allows only blanks there.
   */
  private checked(row: Row): Row {
    const { line, source } = row;
    if (!this.dialect.hasQuotes || !source.includes('"') || isSpelled(row, this.dialect)) return row;
    let { cells } = row;
    const strict = this.parserOf({ trim: true }, (found) => (cells = found));
    const failure = feed(strict, Buffer.from(source)) ?? feed(strict, undefined);
    if (failure !== undefined) throw new DataError(messageOf(failure), { line });
    return { line, cells, source };
  }

  private parserOf(options: Options, take: (cells: string[]) => unknown): OpenParser {
    const parser = new this.Csv({
      delimiter: this.dialect.separator,
      quote: this.dialect.hasQuotes ? '"' : false,
      record_delimiter: LINE_ENDS,
      relax_column_count: true,
      skip_empty_lines: true,
      ...options,
    });
    // The option on_record would build two objects of statistics for each record.
    parser.push = (cells: string[] | null) => {
      if (cells !== null) take(cells);
      return true;
    };
    return parser as OpenParser;
  }

  /** Returns an error of the record in progress. */
  private refusal(message: string): DataError {
    // Joining all of a record at its limit would double the memory.
    const chunks = this.pending.findIndex((bytes) => emptyLinesOf(bytes.toString("latin1")).length < bytes.length) + 1;
    const start = Buffer.concat(this.pending.slice(0, chunks)).toString("latin1");
    return new DataError(message, { line: this.line + countLineEnds(emptyLinesOf(start)) });
  }
}
