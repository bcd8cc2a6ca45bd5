/** What `rutile ctl backup status` and `verify` show of a continuous backup. */
import { pointInTimeText } from "../../import_export/index.js";
import type { FoundGeneration } from "../log/generations.js";
import { type RestorableSpan, survey } from "./spans.js";

export interface GenerationSpan extends RestorableSpan {
  readonly generation: number;
  readonly isBranch: boolean;
}

export interface Overview {
  /** By generation, and the oldest first. */
  readonly spans: readonly GenerationSpan[];
  /** The span whose end a restore takes by default. */
  readonly newest: GenerationSpan | undefined;
  /** Where each later generation comes from. */
  readonly forks: readonly string[];
  /** Files that are missing or damaged. */
  readonly problems: readonly string[];
}

function forkText({ isBranch, number, originGeneration, originTs }: FoundGeneration): string {
  const from =
    originTs === undefined
      ? "has lost its description"
      : `continues from the state at ${pointInTimeText(originTs)} of generation ${originGeneration}`;
  const branch = `. It is a branch, as an earlier generation also continued; only --generation ${number} restores it`;
  return `generation ${number} ${from}${isBranch ? branch : ""}`;
}

/** Without `readsAll`, it goes by the names of the files and by a few heads. */
export async function overviewOf(generations: readonly FoundGeneration[], readsAll: boolean): Promise<Overview> {
  const [spans, problems]: [GenerationSpan[], string[]] = [[], []];
  let newest: GenerationSpan | undefined;
  for (const { damage, files, isBranch, number } of generations) {
    if (damage !== undefined) problems.push(damage);
    const found = await survey(files, readsAll);
    const own = found.spans.map((span) => ({ generation: number, isBranch, ...span }));
    for (const span of own) spans.push(span);
    for (const problem of found.problems) problems.push(problem);
    // A restore does not fall back from a generation whose bases are all unusable.
    if (!isBranch && own.length + found.problems.length > 0) newest = own.at(-1);
  }
  const forks = generations.filter(({ number }) => number > 1).map(forkText);
  return { spans, newest, forks, problems };
}
