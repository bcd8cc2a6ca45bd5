/** Tells whether anybody has opened a directory for writing between two of our openings. */
import { readdirSync } from "node:fs";
import { rethrowAssertion } from "../../base/index.js";

/**
 * Returns a text that changes whenever RocksDB opens the directory for writing, in whichever program: each opening
 * creates a MANIFEST and an OPTIONS file with higher numbers. It can also change while the directory is open.
 * Undefined: there is no database, or the directory cannot be listed. PERSISTED.
 */
export function lastOpeningOf(directory: string): string | undefined {
  let names: string[];
  try {
    names = readdirSync(directory);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
  const newest = (pattern: RegExp): number =>
    Math.max(0, ...names.flatMap((name) => pattern.exec(name)?.[1] ?? []).map(Number));
  const manifest = newest(/^MANIFEST-(\d+)$/);
  return manifest === 0 ? undefined : `${manifest} ${newest(/^OPTIONS-(\d+)$/)}`;
}
