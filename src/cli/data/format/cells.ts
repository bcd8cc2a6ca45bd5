/** Takes the lines of CSV apart, each once, also where a quoted cell goes over many lines. */
import { DataError, RECORD_BYTES_MAX } from "./pair.js";

/** Most blanks before an opening quote. */
const BLANKS_MAX = 16;

export class CellReader {
  private cells: string[] = [];
  /** The parts of the quoted cell that is open. */
  private open: string[] | undefined;
  private length = 0;

  /** `skipsBlank`: whether a blank at the beginning of a cell without quotes is left out. */
  constructor(
    private readonly separator: string,
    private readonly skipsBlank = false,
  ) {}

  get isOpen(): boolean {
    return this.open !== undefined;
  }

  /** Returns the cells of the record that ends with this line; undefined if a quote is still open. */
  take(line: string): readonly string[] | undefined {
    this.length += line.length;
    if (this.length > RECORD_BYTES_MAX) throw new DataError("a quote is opened and never closed");
    const text = line.endsWith("\r") ? line.slice(0, -1) : line;
    if (this.open === undefined && !text.includes('"')) {
      this.length = 0;
      return text.split(this.separator).map((cell) => this.bare(cell));
    }
    let at = 0;
    for (;;) {
      at = this.open === undefined ? this.cell(text, at) : this.quoted(text, at);
      if (at < 0) {
        // The CR belongs to the cell, which goes on.
        if (text.length < line.length) this.open?.push("\r");
        this.open?.push("\n");
        return undefined;
      }
      if (at >= text.length) break;
      at++;
    }
    const { cells } = this;
    this.cells = [];
    this.length = 0;
    return cells;
  }

  private cell(text: string, from: number): number {
    // Blanks around quotes do not count, as people type them after a separator.
    const start = from + (/^ *(?=")/.exec(text.slice(from, from + BLANKS_MAX))?.[0].length ?? 0);
    if (text[start] === '"') return this.quoted(text, start);
    const next = text.indexOf(this.separator, from);
    const end = next < 0 ? text.length : next;
    this.cells.push(this.bare(text.slice(from, end)));
    return end;
  }

  private bare(cell: string): string {
    return this.skipsBlank && cell.startsWith(" ") ? cell.slice(1) : cell;
  }

  /** Returns where the cell ends, -1 if that is not on this line. */
  private quoted(text: string, from: number): number {
    let at = this.open === undefined ? from + 1 : from;
    this.open ??= [];
    for (;;) {
      const quote = text.indexOf('"', at);
      if (quote < 0) {
        this.open.push(text.slice(at));
        return -1;
      }
      this.open.push(text.slice(at, quote));
      at = quote + 1;
      if (text[at] !== '"') break;
      this.open.push('"');
      at++;
    }
    while (text[at] === " ") at++;
    if (at < text.length && text[at] !== this.separator) {
      throw new DataError('text follows the closing quote; a quote within a cell is written ""');
    }
    this.cells.push(this.open.join(""));
    this.open = undefined;
    return at;
  }
}
