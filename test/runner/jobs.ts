/**
 * Turns runs into jobs, a process each, and fills the cores with them. Files of SHARING folders share
 * processes, whose start takes longer than most of them, or whose code V8 takes long to optimize. A
 * process loads one RocksDB, so files that share one open the binding "auto".
 */
import { nameOf, type Run } from "./runs.js";
import { type Cost, costOf, sumOf } from "./times.js";

const SHARING =
  /^(unit|compat|golden|diff|tidy|sim|integration\/(cli|client|rpc|pd(?!\/dashboard)|pd_client|store\/server))\//;
/** Files that share a process. */
const TOGETHER_MAX = 16;
/** After a failure they all run again, so a process takes no more once it has so much to do. */
const TOGETHER_SECONDS = 90;
/** A job that mostly waits still needs a core now and then. */
const CORES_MIN = 0.25;
/** Clusters compute in bursts, and their elections suffer if too many bursts meet. */
const CLUSTER_CORES_MIN = 0.5;

/** Runs with the same variant. */
export type Job = readonly [Run, ...Run[]];

export function jobNameOf([first, ...others]: Job): string {
  return nameOf(first) + (others.length > 0 ? ` and ${others.length} more` : "");
}

const mayShare = ({ file: { path, tags } }: Run): boolean =>
  SHARING.test(path) && !tags.has("alone") && !tags.has("cluster") && !tags.has("exclusive");

const hasRoom = (runs: readonly Run[]): boolean =>
  runs.length < TOGETHER_MAX && sumOf(runs.map(costOf)).wall < TOGETHER_SECONDS;

/** Returns jobs in which the runs that may share a process do so, folder by folder. */
export function joined(runs: readonly Run[]): Job[] {
  const jobs: Job[] = [];
  const open = new Map<string, Run[]>();
  for (const run of runs) {
    const { file, variant } = run;
    const kind = JSON.stringify([mayShare(run) ? file.path.split("/")[0] : file.path, variant]);
    const shared = open.get(kind);
    if (shared !== undefined && hasRoom(shared)) shared.push(run);
    else {
      const job: [Run] = [run];
      jobs.push(job);
      open.set(kind, job);
    }
  }
  return jobs;
}

function coresOf([{ file }]: Job, { wall, cpu }: Cost): number {
  if (file.tags.has("exclusive")) return Number.POSITIVE_INFINITY;
  const least = file.tags.has("cluster") ? CLUSTER_CORES_MIN : CORES_MIN;
  return cpu >= wall ? 1 : Math.max(least, cpu / wall);
}

/**
 * Runs as many jobs at once as keep `cores` cores busy by their recorded costs, and one at least. The
 * longest begin first, so that no core ends alone.
 */
export async function runAll(jobs: readonly Job[], cores: number, execute: (job: Job) => Promise<void>): Promise<void> {
  const queue = jobs
    .map((job) => ({ job, cost: sumOf(job.map(costOf)) }))
    .sort((a, b) => b.cost.wall - a.cost.wall)
    .map(({ job, cost }) => ({ job, needed: coresOf(job, cost) }))
    .sort((a, b) => Number(a.needed > cores) - Number(b.needed > cores));
  const running = new Map<Promise<unknown>, number>();
  const busy = (): number => [...running.values()].reduce((sum, each) => sum + each, 0);
  for (const { job, needed } of queue) {
    // It begins if half of what it needs is free, so the cores are full on average.
    while (running.size > 0 && busy() + needed / 2 > cores) await Promise.race(running.keys());
    const ended: Promise<unknown> = execute(job).then(() => running.delete(ended));
    running.set(ended, needed);
  }
  await Promise.all(running.keys());
}
