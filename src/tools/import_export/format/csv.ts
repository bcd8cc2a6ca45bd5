/**
 * CSV with a header line. A spreadsheet runs cells that begin with "=" and the like as formulas: such
 * a cell gets an apostrophe in front, which reading removes. Bytes that spreadsheets or line-end
 * converters change are written as base64.
 */
import { EMPTY_BYTES, utf8 } from "../../../base/index.js";
import { CellReader, inQuotes, NO_QUOTES_FIX, type Row } from "./cells.js";
import {
  checkTyped,
  choosesColumns,
  type Layout,
  layoutOf,
  missingIn,
  missingText,
  noteUnread,
  plainName,
  type ReadOptions,
} from "./columns.js";
import { findTable } from "./csv_header.js";
import { checkFitsText, FIELDS, type Field, type Fields, keyFields, kindName, pairOf, textOrBase64 } from "./fields.js";
import { Notes } from "./notes.js";
import { atPlace, DataError, type DataPair, type Decoder, type Encoder, quoted } from "./pair.js";
import { recordRow, rowFields, typedRow } from "./row.js";
import { openText } from "./text.js";

const COLUMNS = ["key", "value", "key64", "value64", "expires", "key_kind"] as const satisfies Field[];
/** PERSISTED: the header of an export of raw pairs up to 0.7.0, which named only the transactional kind. */
const OLD_RAW_HEADER = "key,value,key64,value64,expires";
/** A formula, with the apostrophes that protect it. Spreadsheets take the wide signs too. */
const FORMULA = /^'*[=+\-@＝＋－＠]/;
/** Control characters; and a formula after what another spreadsheet takes for a separator. */
const UNSAFE = /\p{Cc}|^\ufeff|[;]["'\s]*[=+\-@＝＋－＠]/u;
const NEEDS_QUOTES = /[",;]|^\s|\s$/;

const isPlain = (text: string): boolean => !UNSAFE.test(text);

function cellOf(text: string | undefined): string {
  if (text === undefined) return "";
  const safe = FORMULA.test(text) ? `'${text}` : text;
  return NEEDS_QUOTES.test(safe) ? inQuotes(safe) : safe;
}

function lineOf(pair: DataPair): string {
  checkFitsText(pair);
  const { expires, key, value } = pair;
  const [keyText, key64] = keyFields(key, isPlain);
  const [valueText, value64] = textOrBase64(value, isPlain);
  const time = expires > 0 ? String(expires) : "";
  return `${[keyText, valueText, key64, value64].map(cellOf).join(",")},${time}`;
}

/** `isTxn`: whether the last column says that the pairs are transactional, or raw. */
export function csvEncoder(isTxn: boolean): Encoder {
  const lineEnd = `,${kindName(isTxn)}\n`;
  return {
    head: utf8(`${COLUMNS.join(",")}\n`),
    encode: async (pairs) => utf8(pairs.map((pair) => lineOf(pair) + lineEnd).join("")),
    end: async () => EMPTY_BYTES,
  };
}

function textOf(cell: string): string {
  return cell.startsWith("'") && FORMULA.test(cell) ? cell.slice(1) : cell;
}

interface Header {
  /** Up to the last column that has a name. */
  readonly names: readonly string[];
  readonly layout: Layout;
  /** The names as they are compared, to recognize the header when it comes again. */
  readonly plain: readonly string[];
  /** The kind of all rows, if the header tells it. */
  readonly kind: string | undefined;
}

function namesOf(cells: readonly string[]): string[] {
  const names = cells.map((cell) => cell.trim());
  return names.slice(0, names.findLastIndex((name) => name !== "") + 1);
}

const isField = (name: string): boolean => (FIELDS as readonly string[]).includes(name);

/** Returns whether a row has nothing but separators, blanks, and quotes with nothing in them. */
function isBlank({ cells, source }: Row): boolean {
  return cells.every((cell) => cell === "" || (!/[!-\uffff]/.test(cell) && !source.includes(inQuotes(cell))));
}

/** Separators of files that databases and awk write without quoting, and spreadsheets with it. */
const OFTEN_PLAIN = ["\t", "|"];

/** Makes pairs of the records of a table. */
class Rows {
  private header: Header | undefined;

  constructor(
    private readonly separator: string,
    private readonly nowSeconds: number,
    private readonly options: ReadOptions,
    private readonly notes: Notes,
  ) {
    if (options.columns !== undefined) this.header = this.headerOf(options.columns);
  }

  /** Adds the pair of a row to `pairs`, unless the row is blank or a header. */
  take(row: Row, pairs: DataPair[]): void {
    const { header, notes } = this;
    if (isBlank(row)) return;
    this.checkQuotes(row);
    if (header === undefined) this.header = this.headerOf(row.cells);
    else if (this.isHeaderAgain(header, row)) {
      this.header = this.headerOf(row.cells);
      notes.once("header", `line ${row.line} repeats the header; such lines are not imported as pairs`);
    } else pairs.push(pairOf(this.fields(header, row), row, this.nowSeconds, notes));
  }

  /** In a file without quoting, a cell that begins with a quote would take in all rows up to the next quote. */
  private checkQuotes({ line, source }: Row): void {
    if (this.options.quotes !== undefined || !OFTEN_PLAIN.includes(this.separator) || !source.includes('"')) return;
    if (/[\r\n]/.test(source)) {
      throw new DataError(`a quote opens a cell of several lines; if that is meant, pass --quotes; ${NO_QUOTES_FIX}`);
    }
    if (!source.split(this.separator).some((cell) => /^\s*"/.test(cell))) return;
    this.notes.once("quotes", `line ${line}: the quotes around a cell are removed; ${NO_QUOTES_FIX}`);
  }

  private headerOf(cells: readonly string[]): Header {
    const { options } = this;
    const names = namesOf(cells);
    const layout = layoutOf(names, options);
    const lacksTtl = options.ttlColumn !== undefined && !layout.has("ttl");
    const missing = missingIn(names, options)[0] ?? (lacksTtl ? "ttl" : undefined);
    if (missing !== undefined) throw new DataError(missingText(missing, "column", names, options));
    if (options.rowAsJson === true) {
      const twice = names.toSorted().find((name, i, sorted) => name === sorted[i + 1]);
      if (twice !== undefined) throw new DataError(`the column ${quoted(twice)} appears twice`);
    }
    checkTyped(names, options);
    noteUnread(names, layout, "column", options, this.notes);
    const kind = !choosesColumns(options) && names.join() === OLD_RAW_HEADER ? kindName(false) : undefined;
    return { names, layout, plain: names.map(plainName), kind };
  }

  /**
   * Files that were joined have the same header again, or another one made of our own fields. No row
   * of an export is taken for one, because each has an empty cell.
   */
  private isHeaderAgain({ plain }: Header, row: Row): boolean {
    const name = plainName(row.cells[0] ?? "");
    if (name !== plain[0] && !isField(name)) return false;
    const cells = row.cells.map(plainName);
    const names = namesOf(cells);
    if (names.length === plain.length && names.every((it, i) => it === plain[i])) return true;
    const isOurs = cells.every(isField) && new Set(cells).size === cells.length;
    return isOurs && missingIn(cells, this.options).length === 0;
  }

  private fields({ kind, layout, names }: Header, { cells, source }: Row): Fields {
    if (cells.length < names.length) {
      const fix = `if it is complete, add a ${quoted(this.separator)} for each empty cell`;
      const isQuoted = this.options.quotes === undefined && source.includes('"');
      const problem = `the row ends after ${cells.length} of ${names.length} cells, and may be cut off`;
      throw new DataError([problem, fix, ...(isQuoted ? [NO_QUOTES_FIX] : [])].join("; "));
    }
    for (let i = names.length; i < cells.length; i++) {
      if (cells[i]?.trim() === "") continue;
      const quotes = `a cell that contains ${quoted(this.separator)} needs quotes around it`;
      throw new DataError(`cell ${i + 1} has no column in the header; ${quotes}`);
    }
    const fields: Fields = { isArray: this.options.array, key_kind: kind };
    for (const [field, index] of layout) {
      const cell = cells[index];
      if (cell !== undefined && cell !== "") fields[field] = textOf(cell);
    }
    const { keyTemplate, records, rowAsJson } = this.options;
    if (rowAsJson === true || keyTemplate !== undefined) {
      const row = typedRow(names, cells.map(textOf), this.separator, this.options);
      Object.assign(fields, rowFields(records === undefined ? row : recordRow(row), this.options));
    }
    if (layout.has("value") && fields.value64 === undefined) fields.value ??= "";
    return fields;
  }
}

/** `nowSeconds`: from when `ttl` counts. */
export function csvDecoder(nowSeconds: number, options: ReadOptions = {}): Decoder {
  return async function* decode(source) {
    const { Parser } = await import("csv-parse");
    const file = await openText(source);
    try {
      const notes = new Notes(options.note);
      const { dialect, line, offset, titles } = await findTable(Parser, file, options);
      if (titles > 0) notes.say(`the header is on line ${line}; the lines above it are ignored`);
      const reader = new CellReader(Parser, dialect, line);
      const rows = new Rows(dialect.separator, nowSeconds, options, notes);
      let pairs: DataPair[] = [];
      const read = async (text?: string): Promise<void> => {
        for (const row of await reader.read(text)) atPlace(row, () => rows.take(row, pairs));
      };
      let from = offset;
      for await (const text of file.chunks) {
        await read(text.slice(from));
        from = 0;
        // The parser holds the last row back. A short file is one batch, so that none of it is written if a row is bad.
        if (file.isShort) continue;
        yield pairs;
        pairs = [];
      }
      await read();
      yield pairs;
    } finally {
      await file.close();
    }
  };
}
