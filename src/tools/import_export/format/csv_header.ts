/** Finds the header of a table, and with it the separator. A title may stand above it. */
import type { Parser } from "csv-parse";
import { KIB } from "../../../base/index.js";
import { CellReader, type Dialect } from "./cells.js";
import { type ColumnChoice, checkTyped, lackedByTypes, missingIn, missingText, needsNoColumn } from "./columns.js";
import { atPlace, DataError } from "./pair.js";
import { HEAD_BYTES, LINE_END, type TextFile } from "./text.js";

const SEPARATORS = [",", ";", "\t", "|"] as const;
/** Separators of files that databases and awk write without quoting, and spreadsheets with it. */
export const OFTEN_PLAIN = ["\t", "|"];
/** What Excel writes above the header to name the separator. */
const SEPARATOR_LINE = /^"?sep=.?"?$/i;
const BLANK_LINE = /^[\s,;|"]*$/;
/** Lines with text among which the header is looked for. */
const SEARCHED_MAX = 50;

export interface TableStart {
  readonly dialect: Dialect;
  /** Where the first record begins: the header, or the first row if a flag names the columns. */
  readonly offset: number;
  readonly line: number;
  /** Lines with text above it. */
  readonly titles: number;
}

interface Candidate extends TableStart {
  readonly names: readonly string[];
}

interface TextLine extends Omit<TableStart, "dialect"> {
  readonly text: string;
}

/** Yields the first lines that have text. */
function* textLines({ head, isShort }: TextFile): Generator<TextLine> {
  const lineEnd = new RegExp(LINE_END);
  let titles = 0;
  for (let [offset, line] = [0, 1]; offset < head.length && titles < SEARCHED_MAX; line++) {
    const end = lineEnd.exec(head);
    const text = head.slice(offset, end?.index);
    // A line whose end is not in sight is tried in any case, so that its limit is named.
    const isCut = end === null && !isShort;
    if (isCut || !(BLANK_LINE.test(text) || SEPARATOR_LINE.test(text.trim()))) {
      yield { offset, line, text, titles: titles++ };
    }
    offset = end === null ? head.length : lineEnd.lastIndex;
  }
}

async function candidateAt(
  Csv: typeof Parser,
  { head, isShort }: TextFile,
  start: TextLine,
  dialect: Dialect,
): Promise<Candidate> {
  const reader = new CellReader(Csv, dialect, start.line, true);
  let [row] = await reader.read(head.slice(start.offset));
  if (row === undefined && isShort) [row] = await reader.read();
  if (row === undefined) throw new DataError(`no header ends within the limit of ${HEAD_BYTES / KIB} KiB`, start);
  return { ...start, names: row.cells.map((cell) => cell.trim()), dialect };
}

function dialectOf({ text }: TextLine, separator: string, { escapes = false, quotes }: ColumnChoice): Dialect {
  const [, ...later] = text.split(separator);
  const hasBlanks = later.length > 0 && later.every((cell) => cell.startsWith(" "));
  return {
    separator,
    hasBlanks,
    hasQuotes: quotes ?? !(escapes && OFTEN_PLAIN.includes(separator)),
    hasEscapes: escapes,
  };
}

/** Returns how near a line is to a header: by the fields that it names, then by its cells. */
function rankOf({ line, names }: Candidate, choice: ColumnChoice): [lacks: number, cells: number] {
  if (choice.columns !== undefined) return [0, -Math.abs(names.length - choice.columns.length)];
  const lacked = needsNoColumn(choice)
    ? lackedByTypes(names, choice)
    : atPlace({ line }, () => missingIn(names, choice));
  return [lacked.length, names.length];
}

/** Only a name that the flags expect tells a header from a title or a first row. Throws DataError if there is none. */
function checkIsHeader(first: Candidate, choice: ColumnChoice): void {
  if (!needsNoColumn(choice) || choice.columns !== undefined || lackedByTypes([], choice).length > 0) return;
  const fix = "name a column of the header in --strings or --numbers, or pass --columns if the file has no header";
  throw new DataError(`this line may be the header, a title or a row; ${fix}`, first);
}

/** Throws DataError, which lists the columns of the line that looks most like a header. */
export async function findTable(Csv: typeof Parser, file: TextFile, choice: ColumnChoice): Promise<TableStart> {
  let best: { candidate: Candidate; lacks: number; cells: number } | undefined;
  let failure: DataError | undefined;
  for (const start of textLines(file)) {
    for (const separator of SEPARATORS) {
      let candidate: Candidate;
      try {
        candidate = await candidateAt(Csv, file, start, dialectOf(start, separator, choice));
      } catch (error) {
        // A title need not be valid CSV, nor a header with the wrong separator.
        if (!(error instanceof DataError)) throw error;
        failure ??= error;
        continue;
      }
      const [lacks, cells] = rankOf(candidate, choice);
      const isBetter = best === undefined || lacks < best.lacks || (lacks === best.lacks && cells > best.cells);
      if (isBetter) best = { candidate, lacks, cells };
    }
    // The first row of a file without a header is data, whose fault must not make another separator win.
    if (choice.columns !== undefined && best?.cells !== 0 && failure !== undefined) throw failure;
    if (best?.lacks === 0) {
      checkIsHeader(best.candidate, choice);
      return best.candidate;
    }
    // Without a header there is no title either: the first line is data.
    if (choice.columns !== undefined) break;
  }
  if (failure !== undefined && (best === undefined || best.cells < 2)) throw failure;
  if (best === undefined) throw new DataError("the file is empty; it should begin with key,value");
  const { line, names } = best.candidate;
  if (needsNoColumn(choice)) atPlace({ line }, () => checkTyped(names, choice));
  const [field = "key"] = missingIn(names, choice);
  const fix = "a file without a header needs --columns, such as key,value";
  throw new DataError(`${missingText(field, "column", names, choice)}; ${fix}`, { line });
}
