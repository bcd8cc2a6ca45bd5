/**
 * Chooses runs that have every file, and every pair of folder and variant. Key modes are no variants: a test
 * that depends on them tries each in one run.
 */
import { dirname } from "node:path";
import type { Run } from "./runs.js";
import { costOf } from "./times.js";

/** One value stands for all. Only the soak tries every bench, planted bug, shard of seeds and old version. */
export const SAMPLED = ["BENCHES", "BUG_SHARD", "SIM_SHARD"];

function pairsOf({ file, variant }: Run): string[] {
  if (variant === undefined || SAMPLED.includes(variant.variable)) return [];
  return [`${dirname(file.path)} ${variant.variable}=${variant.value}`];
}

/** Returns runs of `matrix` that cover what `done` leaves open. */
export function coverPairwise(matrix: readonly Run[], done: readonly Run[]): Run[] {
  const covered = new Set(done.flatMap(pairsOf));
  const gainOf = (run: Run): number => pairsOf(run).filter((pair) => !covered.has(pair)).length;
  const chosen: Run[] = [];
  const chooseBest = (runs: readonly Run[], worth: (run: Run) => number): void => {
    const best = runs.reduce((a, b) => (worth(b) > worth(a) ? b : a));
    chosen.push(best);
    for (const pair of pairsOf(best)) covered.add(pair);
  };

  // A run of @quick has only a part of its file's work.
  const whole = new Set(done.filter(({ file }) => file.quick === undefined).map(({ file }) => file));
  for (const file of new Set(matrix.map((run) => run.file))) {
    if (whole.has(file)) continue;
    const runs = matrix.filter((run) => run.file === file);
    chooseBest(runs, gainOf);
  }
  for (let open = matrix.filter(gainOf); open.length > 0; open = open.filter(gainOf))
    chooseBest(open, (run) => gainOf(run) / (1 + costOf(run).wall));
  return chosen;
}
