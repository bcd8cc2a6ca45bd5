/** The loads on a queue, and rounds in which the sides take turns. */
import type { Report } from "../harness.js";
import { usageOf } from "../server/support/processes.js";
import type { Side } from "./sides.js";

const FILL_JOBS = 500;

export interface Cost {
  readonly perSecond: number;
  /** Processor time of a job, in this process and the server. */
  readonly us: number;
}

function cpuUs({ pid }: Side): number {
  const { system, user } = process.cpuUsage();
  return system + user + (pid === undefined ? 0 : usageOf(pid).cpuUs);
}

export async function costOf(side: Side, jobs: number, load: () => Promise<unknown>): Promise<Cost> {
  const [beganUs, beganMs] = [cpuUs(side), performance.now()];
  await load();
  return {
    perSecond: (1000 * jobs) / (performance.now() - beganMs),
    us: (cpuUs(side) - beganUs) / jobs,
  };
}

export async function fill(side: Side, jobs: number): Promise<void> {
  for (let left = jobs; left > 0; left -= FILL_JOBS) await side.addMany(Math.min(left, FILL_JOBS));
}

/** Starts workers. `ran` resolves when they have run so many further jobs. */
export function startWorkers(side: Side, length: number, concurrency: number) {
  let goal = { left: 0, reach: (): void => {} };
  let begin = (): void => {};
  const first = new Promise<void>((resolve) => (begin = resolve));
  const handler = async (): Promise<void> => {
    begin();
    if (--goal.left === 0) goal.reach();
  };
  const workers = Array.from({ length }, (_, number) => side.work(number, concurrency, handler));
  return {
    first,
    ran: (left: number) =>
      new Promise<void>((reach) => {
        goal = { left, reach };
      }),
    close: () => Promise.all(workers.map((worker) => worker.close())),
  };
}

/** Runs the jobs that wait. The time counts from the first of them, so it leaves out connecting. */
export async function drain(side: Side, jobs: number, length: number, concurrency: number): Promise<Cost> {
  const workers = startWorkers(side, length, concurrency);
  const ran = workers.ran(jobs);
  await workers.first;
  return costOf(side, jobs, () => ran).finally(workers.close);
}

/** The first round warms up. */
export async function paired<S extends Side & { readonly params?: Report["params"] }>(
  name: string,
  sides: readonly S[],
  rounds: number,
  measure: (side: S) => Promise<Cost>,
): Promise<Report[]> {
  const all = sides.map((side) => ({ side, costs: [] as Cost[] }));
  for (let round = 0; round <= rounds; round++) {
    for (const { costs, side } of round % 2 === 0 ? all : all.toReversed()) costs.push(await measure(side));
  }
  return all.flatMap(({ costs, side: { params = {}, series } }): Report[] => {
    const figures = (field: keyof Cost) => {
      const sorted = costs
        .slice(1)
        .map((cost) => cost[field])
        .sort((a, b) => a - b);
      const [median, p99] = [sorted[rounds >> 1], sorted.at(-1)] as [number, number];
      return { params, series, median, p99, samples: rounds, hash: "-" };
    };
    return [
      { name, unit: "jobs/s", better: "higher", ...figures("perSecond") },
      { name: `${name}: processor`, unit: "us", better: "lower", ...figures("us") },
    ];
  });
}
