/**
 * CSV with a header line. A spreadsheet runs cells that begin with "=" and the like as formulas: such
 * a cell gets an apostrophe in front, which reading an export removes. Bytes that spreadsheets or line-end
 * converters change are written as base64.
 */
import { EMPTY_BYTES, utf8 } from "../../../base/index.js";
import { parseArrayKey } from "../../../format/codec/index.js";
import { CellReader, type Dialect, inQuotes, NO_QUOTES_FIX, type Row } from "./cells.js";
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
import { findTable, OFTEN_PLAIN } from "./csv_header.js";
import { ESCAPED_NULL, ESCAPES_FIX, seemsEscaped, unescaped } from "./escapes.js";
import { checkFitsText, FIELDS, type Field, type Fields, keyFields, kindName, pairOf, textOrBase64 } from "./fields.js";
import { Notes } from "./notes.js";
import { atPlace, DataError, type DataPair, type Decoder, type Encoder, quoted } from "./pair.js";
import { RowFields, rowMaker, type TableShape } from "./row.js";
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

const isGuarded = (cell: string): boolean => cell.startsWith("'") && FORMULA.test(cell);

interface Header extends TableShape {
  /** Up to the last column that has a name. */
  readonly names: readonly string[];
  readonly layout: Layout;
  /** The names as they are compared, to recognize the header when it comes again. */
  readonly plain: readonly string[];
  /** The kind of all rows, if the header tells it. */
  readonly kind: string | undefined;
  /** Whether the file is an export of ours, in which apostrophes guard formulas. */
  readonly isExport: boolean;
  readonly rowOf: ReturnType<typeof rowMaker>;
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

/** Makes pairs of the records of a table. */
class Rows {
  private header: Header | undefined;
  private readonly separator: string;
  private readonly rowFields: RowFields;

  constructor(
    private readonly dialect: Dialect,
    private readonly nowSeconds: number,
    private readonly options: ReadOptions,
    private readonly notes: Notes,
  ) {
    this.separator = dialect.separator;
    this.rowFields = new RowFields(options, notes);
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
    } else pairs.push(pairOf(this.fields(header, row), row, this.nowSeconds, notes, this.options));
  }

  /** In a file without quoting, a cell that begins with a quote would take in all rows up to the next quote. */
  private checkQuotes({ line, source }: Row): void {
    const isAssumed = this.options.quotes === undefined && this.dialect.hasQuotes;
    if (!isAssumed || !OFTEN_PLAIN.includes(this.separator) || !source.includes('"')) return;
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
    const [plain, table] = [names.map(plainName), { names, separator: this.separator }];
    const isExport = plain.includes("key64") && plain.includes("value64");
    return { ...table, layout, plain, kind, isExport, rowOf: rowMaker(table, options) };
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
    const isOurs =
      this.options.numberRows === undefined && cells.every(isField) && new Set(cells).size === cells.length;
    return isOurs && missingIn(cells, this.options).length === 0;
  }

  /** Returns undefined for a cell without a value. Throws DataError if it is not clear what the cell means. */
  private textOf({ isExport }: Header, cell: string): string | undefined {
    const { escapes, null: nulls, rowAsJson } = this.options;
    if (nulls?.includes(cell) === true) return undefined;
    if (escapes === true && cell.includes("\\")) return cell === ESCAPED_NULL ? undefined : unescaped(cell);
    if (isExport) return isGuarded(cell) ? cell.slice(1) : cell;
    if (escapes === undefined && seemsEscaped(cell, this.separator)) {
      throw new DataError(`the cell ${quoted(cell)} has a backslash; ${ESCAPES_FIX}, and otherwise --no-escapes`);
    }
    if (cell === "NULL" && nulls === undefined && rowAsJson === true) {
      throw new DataError(`a cell is NULL; if that means no value, pass --null NULL, and otherwise --null ""`);
    }
    if (rowAsJson !== true && isGuarded(cell) && !cell.endsWith("'")) {
      const why = "an export would have the columns key64 and value64";
      this.notes.once("apostrophe", `cells such as ${quoted(cell)} keep their apostrophe, because ${why}`);
    }
    return cell;
  }

  private fields(header: Header, { cells, source }: Row): Fields {
    const { kind, layout, names } = header;
    if (cells.length < names.length) {
      const fix = `if it is complete, add a ${quoted(this.separator)} for each empty cell`;
      const isQuoted = this.options.quotes === undefined && source.includes('"');
      const problem = `the row ends after ${cells.length} of ${names.length} cells, and may be cut off`;
      const isEscaped = this.options.escapes === undefined && source.endsWith("\\");
      const fixes = [fix, ...(isEscaped ? [ESCAPES_FIX] : []), ...(isQuoted ? [NO_QUOTES_FIX] : [])];
      throw new DataError([problem, ...fixes].join("; "));
    }
    for (let i = names.length; i < cells.length; i++) {
      if (cells[i]?.trim() === "") continue;
      const quotes = `a cell that contains ${quoted(this.separator)} needs quotes around it`;
      throw new DataError(`cell ${i + 1} has no column in the header; ${quotes}`);
    }
    const fields: Fields = { isArray: this.options.array, key_kind: kind };
    for (const [field, index] of layout) {
      const text = this.textOf(header, cells[index] ?? "");
      if (text !== undefined && text !== "") fields[field] = text;
    }
    const { array, keyTemplate, rowAsJson } = this.options;
    if (!header.isExport && array === undefined && fields.key64 === undefined && parseArrayKey(fields.key ?? "")) {
      this.notes.once("array", `keys such as ${quoted(`${fields.key}`)} are strings; for array keys, pass --array`);
    }
    if (rowAsJson === true || keyTemplate !== undefined) {
      const row = header.rowOf(cells.map((cell) => this.textOf(header, cell)));
      Object.assign(fields, this.rowFields.of(row, header));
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
      const rows = new Rows(dialect, nowSeconds, options, notes);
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
      options.records?.end(notes);
      yield pairs;
    } finally {
      await file.close();
    }
  };
}
