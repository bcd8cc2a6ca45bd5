/** The file of `--passed`: a line for each run that has passed, so that a choice which was cut off can go on. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";

/** Returns the number of tests of each run, by its name. A line that was cut off does not count. */
export function readPassed(path: string | undefined): Map<string, number> {
  const text = path !== undefined && existsSync(path) ? readFileSync(path, "utf8") : "";
  const lines = [...text.matchAll(/^(\d+)\t(.+)\n/gm)];
  return new Map(lines.map(([, count, name = ""]) => [name, Number(count)]));
}

export function notePassed(path: string, name: string, count: number): void {
  appendFileSync(path, `${count}\t${name}\n`);
}
