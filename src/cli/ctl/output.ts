/** How `rutile ctl` prints: aligned columns for people, one JSON document with --json. */
import { escapeControls, toHex } from "../../base/index.js";
import { recordText, valueText } from "../../client/internal.js";
import { printKey, textOrHex } from "../../format/codec/index.js";

/** Where output goes and how the process will exit; tests bring their own. */
export interface CtlIo {
  out(text: string): void;
  /** Writes bytes as they are. */
  bytes(bytes: Uint8Array): void;
  /** Resolves when the reader has taken what `out` wrote, or has gone. */
  drained?(): Promise<void>;
  /** As `out`, and waits until the reader has taken it. Resolves to false if the reader has gone. */
  deliver?(text: string): Promise<boolean>;
  /** Whether a terminal shows what `out` and `bytes` write. */
  isTerminal?(): boolean;
  /** Returns all of standard input. */
  input(): Promise<Uint8Array>;
  error(text: string): void;
  setExitCode(code: number): void;
}

/** The process's own streams. */
export const PROCESS_IO: CtlIo = {
  out: (text) => void process.stdout.write(`${text}\n`),
  bytes: (bytes) => void process.stdout.write(bytes),
  drained: () => new Promise((resolve) => process.stdout.write("", () => resolve())),
  deliver: (text) => new Promise((resolve) => process.stdout.write(`${text}\n`, (error) => resolve(!error))),
  isTerminal: () => process.stdout.isTTY === true,
  input: () => readWhole(process.stdin),
  error: (text) => void process.stderr.write(`${text}\n`),
  setExitCode: (code) => {
    process.exitCode = code;
  },
};

/** Above any value that stores take; raftstore.raft-entry-max-size is 8 MiB by default. */
const INPUT_BYTES_MAX = 64 << 20;

async function readWhole(input: AsyncIterable<Buffer>): Promise<Uint8Array> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of input) {
    parts.push(part);
    bytes += part.length;
    if (bytes > INPUT_BYTES_MAX) {
      throw new RangeError(`a value has at most ${INPUT_BYTES_MAX} bytes; standard input has more`);
    }
  }
  return Buffer.concat(parts);
}

export type Cell = string | number | bigint | boolean | undefined | readonly string[];
export type Row = Readonly<Record<string, Cell>>;

function cellText(cell: Cell): string {
  if (cell === undefined) return "-";
  if (cell === "") return '""';
  return escapeControls(typeof cell === "object" ? cell.join(",") || "-" : String(cell));
}

/** A longer cell moves the rest of its own line, and does not widen the column for all others. */
const COLUMN_WIDTH_MAX = 256;

/** Aligns the rows of a table that is printed in pieces; its columns widen as the pieces need it. */
class Table {
  private names: readonly string[] | undefined;
  private readonly widths: number[] = [];

  /** Returns the next rows; the very first one names the columns. */
  text(rows: readonly Row[]): string {
    const isFirst = this.names === undefined;
    this.names ??= Object.keys(rows[0] ?? {});
    const { names, widths } = this;
    const lines = rows.map((row) => names.map((name) => cellText(row[name])));
    if (isFirst) lines.unshift([...names]);
    for (const line of lines) {
      line.forEach(({ length }, i) => {
        widths[i] = Math.max(widths[i] ?? 0, Math.min(length, COLUMN_WIDTH_MAX));
      });
    }
    const aligned = (line: readonly string[]): string =>
      line
        .map((text, i) => text.padEnd(widths[i] as number))
        .join("  ")
        .trimEnd();
    return lines.map(aligned).join("\n");
  }
}

/** Returns rows as aligned columns under their names; the first row names the columns. */
export function table(rows: readonly Row[]): string {
  return rows.length === 0 ? "(none)" : new Table().text(rows);
}

/** Most rows, and most characters of their cells, that are held before they are printed. */
const PIECE_ROWS = 4096;
const PIECE_CHARS = 1 << 20;

/**
 * Yields rows as a table or as JSON, in pieces of whole lines, so that any number of them needs
 * the same memory. Put together, the pieces of JSON are what `json` returns.
 */
export async function* piecesOf(rows: AsyncIterable<Row>, isJson: boolean): AsyncGenerator<string> {
  const columns = new Table();
  let held: Row[] = [];
  let chars = 0;
  let isFirst = true;
  const piece = (isLast: boolean): string => {
    if (!isJson) return columns.text(held);
    const items = json(held).slice("[\n".length, -"\n]".length);
    return `${isFirst ? "[\n" : ""}${items}${isLast ? "\n]" : ","}`;
  };
  for await (const row of rows) {
    if (held.length >= PIECE_ROWS || chars >= PIECE_CHARS) {
      yield piece(false);
      [held, chars, isFirst] = [[], 0, false];
    }
    held.push(row);
    for (const cell of Object.values(row)) chars += typeof cell === "string" ? cell.length : 0;
  }
  if (held.length > 0) yield piece(true);
  else yield isJson ? json([]) : table([]);
}

/** Returns a number where that is exact, and a string where it is not. */
export function jsonNumber(integer: bigint): number | string {
  const number = Number(integer);
  return Number.isSafeInteger(number) ? number : integer.toString();
}

/** Returns JSON, with bigints as jsonNumber() gives them. */
export function json(value: unknown): string {
  return JSON.stringify(value, (_, item: unknown) => (typeof item === "bigint" ? jsonNumber(item) : item), 2);
}

/** A carriage return that ends no line lets what follows overwrite what came before. */
const LONE_RETURN = /\r(?!\n)/g;

/** Returns text of any number of lines with all other control characters escaped. */
export function forTerminal(text: string): string {
  return escapeControls(text, "\t\n\r").replace(LONE_RETURN, (char) => escapeControls(char));
}

/** Returns bytes as text on one line if they are printable UTF-8, otherwise, or with `hex`, as 0x… */
export function bytesText(bytes: Uint8Array, hex = false): string {
  return textUnless(escapeControls, bytes, hex);
}

/**
 * Returns a value of the view `values` on one line, and with its `key` also one of a queue or a lock; undefined for
 * other bytes, and with `hex`.
 */
export function decodedText(bytes: Uint8Array, hex = false, key?: Uint8Array): string | undefined {
  const text = hex ? undefined : (valueText(bytes) ?? (key && recordText(key, bytes)));
  return text && escapeControls(text);
}

/** As `show`, but a key that is an array is shown as one. */
export function shownKey(key: Uint8Array, hex = false, show = bytesText): string {
  return hex ? show(key, hex) : printKey(key, show);
}

/** As bytesText, of any number of lines. */
export function linesText(bytes: Uint8Array, hex = false): string {
  return textUnless(forTerminal, bytes, hex);
}

/** Control characters other than tabs and line ends, which mark bytes as no text. */
const withoutBinary = (text: string): string => text.replace(/[^\P{Cc}\t\n\r]/gu, "");

/** As linesText, for JSON, which can escape the rest. */
export function wholeText(bytes: Uint8Array, hex = false): string {
  return textUnless(withoutBinary, bytes, hex);
}

/** Returns the bytes as text if `clean` leaves that as it is. */
function textUnless(clean: (text: string) => string, bytes: Uint8Array, hex: boolean): string {
  return hex ? `0x${toHex(bytes)}` : textOrHex(bytes, clean);
}
