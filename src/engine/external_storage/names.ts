/** The order of the names in a place, and the part of them that a listing asks for. */
import type { NameRange } from "./types.js";

/** Compares as the bytes of UTF-8 do, which is the order of S3. */
export function compareNames(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

export function namesIn(names: readonly string[], { after = "", limit }: NameRange): string[] {
  return names
    .filter((name) => compareNames(name, after) > 0)
    .sort(compareNames)
    .slice(0, limit);
}
