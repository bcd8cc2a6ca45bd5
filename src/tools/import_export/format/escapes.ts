/** The backslashes in the text files of PostgreSQL's COPY, MySQL's INTO OUTFILE and `mysql --batch`. */

/** A cell without a value. */
export const ESCAPED_NULL = "\\N";
export const ESCAPES_FIX = "if a backslash is an escape, as in the files of PostgreSQL and MySQL, pass --escapes";

const LETTERS: Readonly<Record<string, string>> = { 0: "\0", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };
const ESCAPE = /\\(?:x([0-7][\da-f])|(.))/gs;

/**
 * Returns a function that takes a text in chunks, and spells escaped separators, quotes and line ends as \x09 and so
 * on, so that the parser takes them for ordinary characters. Without a chunk, it returns what it has held back.
 */
export function escapeMasker(): (chunk?: string) => string {
  let held = "";
  return (chunk) => {
    if (chunk === undefined) return held;
    const text = held + chunk;
    held = "";
    return text.replace(/\\(\r\n|.|$)/gs, (pair, char: string) => {
      if (char !== "") return /[\t\n\r",;|]/.test(char) ? `\\x${Buffer.from(char.slice(-1)).toString("hex")}` : pair;
      held = pair;
      return "";
    });
  };
}

/** Returns how many line ends of the file are masked in a text. */
export function countMaskedLineEnds(text: string): number {
  return text.matchAll(ESCAPE).reduce((count, [, hex]) => count + Number(hex === "0a"), 0);
}

export function unescaped(cell: string): string {
  return cell.replace(ESCAPE, (_, hex: string | undefined, char: string) =>
    hex === undefined ? (LETTERS[char] ?? char) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

/**
 * Returns whether a cell suggests that its file has escapes. In a CSV file, C:\new is more likely a path, so there each
 * backslash must be one that MySQL's INTO OUTFILE writes.
 */
export function seemsEscaped(cell: string, separator: string): boolean {
  if (!cell.includes("\\")) return false;
  if (cell === ESCAPED_NULL || !cell.replace(/\\(?:[\\0\n]|$)/g, "").includes("\\")) return true;
  return separator === "\t" && /\\([nrt\\]|$)/.test(cell);
}
