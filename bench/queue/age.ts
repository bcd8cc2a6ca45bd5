/** What a job costs on a directory that has run a thousand jobs, and on one that has run a million. */
import { open } from "../../src/open/index.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { costOf, drain, fill, paired, startWorkers } from "./loads.js";
import { rutileSide, type Side } from "./sides.js";

const STEP_JOBS = 10_000;
const ROUNDS = 5;

async function pass(side: Side, jobs: number): Promise<void> {
  const workers = startWorkers(side, 1, 64);
  for (let left = jobs; left > 0; left -= STEP_JOBS) {
    const step = Math.min(left, STEP_JOBS);
    await Promise.all([workers.ran(step), fill(side, step)]);
  }
  await workers.close();
}

/** Another queue comes first, so that V8 has compiled the young store too. */
async function aged(jobs: number, warmUp: number): Promise<Side> {
  const clients = [await open(tmpDir("queue"))];
  await pass(rutileSide("warm-up", clients), warmUp);
  const side = rutileSide(`after ${jobs}`, clients);
  await pass(side, jobs);
  return side;
}

export async function run({ flags, mode }: BenchContext): Promise<Report[]> {
  const [few, many] = mode === "smoke" ? [10, 100] : [1000, flags?.quick ? 30_000 : 1_000_000];
  const sides = [await aged(few, 20 * few), await aged(many, 0)];
  const teams = sides.map((side) => ({ workers: startWorkers(side, 1, 8), ...side }));
  try {
    const single = await paired("add and run, one at a time", teams, ROUNDS, (team) =>
      costOf(team, few / 10, async () => {
        for (let i = 0; i < few / 10; i++) await Promise.all([team.workers.ran(1), team.add()]);
      }),
    );
    const bulk = await paired("add and run, concurrency 8", teams, ROUNDS, (team) =>
      costOf(team, few, () => Promise.all([team.workers.ran(few), fill(team, few)])),
    );
    await Promise.all(teams.map(({ workers }) => workers.close()));
    const start = await paired("a new worker for each job", sides, ROUNDS, (side) =>
      costOf(side, 1, () => side.add().then(() => drain(side, 1, 1, 1))),
    );
    return [...single, ...bulk, ...start];
  } finally {
    await Promise.all(sides.map((side) => side.close()));
  }
}
