/**
 * The command line of a simulation whose seeds draw lives: `A..B` runs the seeds [A, B), and one seed prints its
 * story.
 */
import { errorMessage } from "../../src/base/index.js";

interface Life {
  live(): Promise<void>;
  readonly story: string[];
  readonly counts: ReadonlyMap<string, number>;
}

export async function runLives(lifeOf: (seed: number) => Life): Promise<void> {
  const [from = 0, to = from + 1] = (process.argv[2] ?? "0..2000").split("..").map(Number);
  const totals = new Map<string, number>();
  let failed = 0;
  for (let seed = from; seed < to; seed++) {
    const life = lifeOf(seed);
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
}
