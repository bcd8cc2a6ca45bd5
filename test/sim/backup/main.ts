/**
 * Lives of a continuous backup: `node build/js/test/sim/backup/main.js A..B` runs the seeds [A, B), and a single
 * seed prints its story.
 */
import { errorMessage } from "../../../src/base/index.js";
import { Life } from "./life.js";

const [from = 0, to = from + 1] = (process.argv[2] ?? "0..2000").split("..").map(Number);
const totals = new Map<string, number>();
let failed = 0;
for (let seed = from; seed < to; seed++) {
  const life = new Life(seed);
  await life.live().catch((error: unknown) => {
    failed++;
    life.story.push(error instanceof Error ? `${error.stack}` : `${error}`);
    console.log(`seed ${seed}: ${errorMessage(error)}`);
  });
  if (to === from + 1) console.log(life.story.join("\n"));
  for (const [what, count] of life.counts) totals.set(what, (totals.get(what) ?? 0) + count);
}
for (const [what, count] of [...totals].sort()) console.log(`${count}\t${what.trim()}`);
console.log(`${to - from - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
