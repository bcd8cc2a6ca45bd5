/** Finds the header of a table, and with it the separator. A title may stand above it. */
import { KIB } from "../../../base/index.js";
import { CellReader, type Dialect } from "./cells.js";
import { type ColumnChoice, layoutOf, missingIn, missingText } from "./columns.js";
import { atPlace, DataError } from "./pair.js";
import { HEAD_BYTES, type TextFile } from "./text.js";

const SEPARATORS = [",", ";", "\t", "|"] as const;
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

/** Yields where the first lines that have text begin. */
function* textLines({ head, lineEnd }: TextFile): Generator<Omit<TableStart, "dialect">> {
  let titles = 0;
  for (let [offset, line] = [0, 1]; offset < head.length && titles < SEARCHED_MAX; line++) {
    const found = head.indexOf(lineEnd, offset);
    const text = head.toString("utf8", offset, found < 0 ? head.length : found).trim();
    // A line whose end is not in sight is tried in any case, so that its limit is named.
    const isCut = found < 0 && head.length >= HEAD_BYTES;
    if (isCut || !(BLANK_LINE.test(text) || SEPARATOR_LINE.test(text))) {
      yield { offset, line, titles: titles++ };
    }
    offset = found < 0 ? head.length : found + 1;
  }
}

function candidateAt({ head, lineEnd }: TextFile, start: Omit<TableStart, "dialect">, separator: string): Candidate {
  const reader = new CellReader({ separator, lineEnd, hasBlanks: false }, start.line);
  atPlace(reader, () => {
    if (reader.read(head, start.offset) >= 0) return;
    if (head.length < HEAD_BYTES) return reader.end();
    throw new DataError(`no header ends within the limit of ${HEAD_BYTES / KIB} KiB`);
  });
  const names = reader.cells();
  const hasBlanks = names.length > 1 && names.slice(1).every((name) => name.startsWith(" "));
  return { ...start, names, dialect: { separator, lineEnd, hasBlanks } };
}

/** Returns how near a line is to a header: by the fields that it names, then by its cells. */
function rankOf({ line, names }: Candidate, choice: ColumnChoice): [lacks: number, cells: number] {
  if (choice.columns !== undefined) return [0, -Math.abs(names.length - choice.columns.length)];
  const layout = atPlace({ line }, () => layoutOf(names, choice));
  return [missingIn(layout, choice).length, names.length];
}

/** Throws DataError, which lists the columns of the line that looks most like a header. */
export function findTable(file: TextFile, choice: ColumnChoice): TableStart {
  let best: { candidate: Candidate; lacks: number; cells: number } | undefined;
  let failure: DataError | undefined;
  for (const start of textLines(file)) {
    for (const separator of SEPARATORS) {
      let candidate: Candidate;
      try {
        candidate = candidateAt(file, start, separator);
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
    if (best?.lacks === 0) return best.candidate;
    // Without a header there is no title either: the first line is data.
    if (choice.columns !== undefined) break;
  }
  if (failure !== undefined && (best === undefined || best.cells < 2)) throw failure;
  if (best === undefined) throw new DataError("the file is empty; it should begin with key,value");
  if (file.head.includes(0)) throw new DataError("this is neither a text file nor a binary export");
  const { line, names } = best.candidate;
  const [field = "key"] = missingIn(layoutOf(names, choice), choice);
  const fix = "a file without a header needs --columns, such as key,value";
  throw new DataError(`${missingText(field, "column", names, choice)}; ${fix}`, { line });
}
