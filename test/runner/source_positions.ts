/**
 * Points the stack traces of a failed run at the sources. Node's --enable-source-maps does the same,
 * but reads the map of every module at every start: a tenth of a short test's time.
 */
import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { dirname, join } from "node:path";

const POSITION = /(?:file:\/\/)?(\/[^\s():]+\.js):(\d+):(\d+)/g;

/** Returns `output` with each position in a compiled file replaced by that in its source. */
export function withSourcePositions(output: string): string {
  const maps = new Map<string, SourceMap>();
  return output.replaceAll(POSITION, (position, file: string, line: string, column: string) => {
    if (!existsSync(`${file}.map`)) return position;
    const map = maps.get(file) ?? new SourceMap(JSON.parse(readFileSync(`${file}.map`, "utf8")));
    maps.set(file, map);
    const entry = map.findEntry(Number(line) - 1, Number(column) - 1);
    if (!("originalSource" in entry)) return position;
    const source = join(dirname(file), entry.originalSource);
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}
