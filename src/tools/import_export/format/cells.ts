/** Takes CSV apart into records and cells, in one pass over chunks that may end anywhere. */
import { COLUMNS_MAX, DataError } from "./pair.js";
import { RecordBuffer } from "./record_buffer.js";
import { CR, LF } from "./text.js";

const QUOTE = 0x22;
const BLANK = 0x20;

/** Before anything but blanks of a cell. */
const START = 0;
const BARE = 1;
const QUOTED = 2;
/** After a quote in a quoted cell, which ends the cell unless a second one follows. */
const AT_QUOTE = 3;
/** In the blanks after the closing quote. */
const CLOSED = 4;

const OPEN_QUOTE = "a quote is opened and never closed";

export interface Dialect {
  readonly separator: string;
  readonly lineEnd: number;
  /** Whether a blank follows each separator, which then does not belong to the cell. */
  readonly hasBlanks: boolean;
}

export class CellReader {
  /** The line on which the present record begins. */
  line: number;
  /** Cells of the present record. */
  count = 0;
  private readonly record = new RecordBuffer();
  private readonly starts: number[] = [];
  private readonly ends: number[] = [];
  private readonly separator: number;
  private state = START;
  private cellStart = 0;
  private nextLine: number;
  private isComplete = false;
  private hasContent = false;

  constructor(
    private readonly dialect: Dialect,
    firstLine: number,
  ) {
    this.separator = dialect.separator.charCodeAt(0);
    this.line = firstLine;
    this.nextLine = firstLine;
  }

  /** Whether the record has nothing but separators, blanks, and quotes with nothing in them. */
  get isBlank(): boolean {
    return !this.hasContent;
  }

  /** Returns a cell of the record that is complete; undefined if it has fewer. */
  cell(index: number): string | undefined {
    if (index >= this.count) return undefined;
    const [start, end] = [this.starts[index] as number, this.ends[index] as number];
    return start === end ? "" : this.record.text(start, end);
  }

  cells(): string[] {
    return Array.from({ length: this.count }, (_, i) => this.cell(i) as string);
  }

  checkUtf8(): void {
    this.record.checkUtf8();
  }

  /**
   * Reads `chunk` from an offset on. Returns the offset after the end of a record, or -1 if the chunk
   * ends first. Throws DataError without a place.
   */
  read(chunk: Uint8Array, from: number): number {
    if (this.isComplete) this.beginRecord();
    const { record, separator } = this;
    const { lineEnd } = this.dialect;
    record.reserve(chunk.length - from);
    for (let at = from; at < chunk.length; at++) {
      const byte = chunk[at] as number;
      if (byte === lineEnd) this.nextLine++;
      if (this.state === QUOTED) {
        if (byte === QUOTE) this.state = AT_QUOTE;
        else record.add(byte === lineEnd ? LF : byte);
      } else if (byte === separator) this.endCell();
      else if (byte === lineEnd) {
        this.endRecord();
        return at + 1;
      } else this.outsideQuotes(byte);
    }
    record.checkLength(this.state === QUOTED ? `: ${OPEN_QUOTE}` : "");
    return -1;
  }

  /** Completes the last record at the end of the file; it is blank if the last line had its end. */
  end(): void {
    if (this.isComplete) this.beginRecord();
    if (this.state === QUOTED) throw new DataError(OPEN_QUOTE);
    this.record.reserve(1);
    this.endRecord();
  }

  private outsideQuotes(byte: number): void {
    const { record, state } = this;
    if (byte === QUOTE && (state === START || state === AT_QUOTE)) {
      // Blanks before a quote do not count, as people type them after a separator.
      if (state === START) record.length = this.cellStart;
      else record.add(QUOTE);
      this.state = QUOTED;
    } else if (state === START || state === BARE) {
      record.add(byte);
      if (byte !== BLANK) this.state = BARE;
      if (byte > BLANK) this.hasContent = true;
    } else if (byte === BLANK || byte === CR) this.state = CLOSED;
    else throw new DataError('text follows the closing quote; a quote within a cell is written ""');
  }

  private endCell(): void {
    const { cellStart, record } = this;
    if (this.count === COLUMNS_MAX) {
      throw new DataError(`the record has more than the limit of ${COLUMNS_MAX} cells`);
    }
    const isFilled = record.length > cellStart;
    const isBare = this.state === START || this.state === BARE;
    if (isFilled && !isBare) this.hasContent = true;
    const skips = isFilled && isBare && this.dialect.hasBlanks && record.at(cellStart) === BLANK;
    this.starts[this.count] = skips ? cellStart + 1 : cellStart;
    this.ends[this.count++] = record.length;
    // Keeps the halves of a character in two cells from passing for UTF-8 together.
    record.add(this.separator);
    this.cellStart = record.length;
    this.state = START;
  }

  private endRecord(): void {
    const { record } = this;
    if (this.state === BARE && record.at(record.length - 1) === CR) record.length--;
    record.checkLength();
    this.endCell();
    this.isComplete = true;
  }

  private beginRecord(): void {
    this.record.length = 0;
    this.cellStart = 0;
    this.count = 0;
    this.line = this.nextLine;
    this.isComplete = false;
    this.hasContent = false;
  }
}
