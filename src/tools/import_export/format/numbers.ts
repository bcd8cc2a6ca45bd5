/** Numbers as databases and spreadsheets spell them. Each is read exactly, or refused. */
import { DataError, quoted } from "./pair.js";

export const DECIMAL_MARKS = { point: ".", comma: "," } as const;

/** What the flags of an import say about numbers. */
export interface NumberChoice {
  readonly decimalMark?: keyof typeof DECIMAL_MARKS | undefined;
  /** Whether a fraction may lose the digits that a number cannot keep. */
  readonly round?: boolean | undefined;
}

const PLAIN = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(e[+-]?\d+)?$/i;
/** A whole part in groups of three, which all have the same separator. */
const GROUPED = /^[+-]?[1-9]\d{0,2}([.,'’\p{Zs}])\d{3}(?:\1\d{3})*$/u;
/** Longer than any number that a double can keep. */
const LENGTH_MAX = 1100;

function refusal(text: string, name: string, problem: string): DataError {
  return new DataError(`${quoted(text)} in ${quoted(name)} ${problem}`);
}

/** Returns a cell in the form of PLAIN, if it is a number with this decimal mark. */
function readWith(mark: string, cell: string): string | undefined {
  const [whole = "", ...rest] = cell.split(mark);
  const group = GROUPED.exec(whole)?.[1];
  if (group === undefined && whole.includes(".")) return undefined;
  const text = [group === undefined ? whole : whole.replaceAll(group, ""), ...rest].join(".");
  return PLAIN.test(text) ? text : undefined;
}

/** Spreadsheets separate cells with semicolons where the comma is the decimal mark, so either mark may occur. */
function plainText(cell: string, name: string, { decimalMark }: NumberChoice, separator: string | undefined): string {
  const takesEither = decimalMark === undefined && separator === ";";
  if (cell.length > LENGTH_MAX) throw refusal(cell, name, "is too long for a number; name it in --strings");
  if (decimalMark === undefined && !takesEither && PLAIN.test(cell)) return cell;
  const marks = decimalMark === undefined ? Object.values(DECIMAL_MARKS) : [DECIMAL_MARKS[decimalMark]];
  const readings = [...new Set(marks.flatMap((mark) => readWith(mark, cell) ?? []))];
  const [text, another] = readings;
  if (text === undefined) {
    const example = decimalMark === "comma" ? "-4,5" : "-4.5";
    const fix = "name it in --strings, or pass --null if this text means no value";
    throw refusal(cell, name, `is not a number such as 7 or ${example}; ${fix}`);
  }
  if (another === undefined && (decimalMark !== undefined || takesEither)) return text;
  const fix = "pass --decimal-mark point or --decimal-mark comma";
  throw refusal(cell, name, `may mean ${readings.map(Number).join(" or ")}; ${fix}`);
}

/**
 * Returns whether `digits`, without zeros at either end, are what programs print to preserve this double: its shortest
 * form, or at least 17 of its digits.
 */
function isPrinted(number: number, digits: string): boolean {
  const size = Math.abs(number);
  const own = (count?: number): string => size.toExponential(count && count - 1).replace(/\.|e.*/g, "");
  const padded = digits.padEnd(17, "0");
  return digits === own() || (padded.length <= 100 && padded === own(padded.length));
}

/**
 * Returns the JSON of the number in a cell; an integer keeps all its digits. `name` is the column, and `separator` is
 * that of its table, or undefined in JSON. Throws DataError if the cell is not a number, is ambiguous, or would change.
 */
export function numberJson(cell: string, name: string, choice: NumberChoice, separator?: string): string {
  const text = plainText(cell, name, choice, separator);
  const number = Number(text);
  if (!Number.isFinite(number)) throw refusal(cell, name, "is too large for a number; name it in --strings");
  const [, sign = "", whole = "", fraction = "", exponent] = PLAIN.exec(text) ?? [];
  if (exponent === undefined && !/[1-9]/.test(fraction)) return `${BigInt(`${sign}0${whole}`)}`;
  const digits = `${whole}${fraction}`.replace(/^0+|0+$/g, "");
  if (choice.round === true || digits === "" || isPrinted(number, digits)) return `${number}`;
  throw refusal(cell, name, `would be rounded to ${number}; pass --round, or name it in --strings`);
}
