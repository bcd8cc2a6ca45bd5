/** What `--list` prints: runs with the seconds of their heads, and how long they take together. Pure. */
import { type Job, LIGHT_SECONDS } from "./jobs.js";

const secondsOf = (job: Job): number => job.weight || LIGHT_SECONDS;

export function listOf(jobs: readonly Job[], cores: number): string {
  const sum = (share: (job: Job) => number): number =>
    jobs.reduce((total, job) => total + secondsOf(job) * share(job), 0);
  // The cores bound the time, and so do the clusters that may run at once, and the longest run.
  const busy = sum((job) => (job.exclusive ? cores : job.cores));
  const clusters = sum((job) => Number(job.isCluster));
  const together = Math.max(busy / cores, clusters / cores, ...jobs.map(secondsOf));
  return [
    ...jobs.map((job) => `${String(secondsOf(job)).padStart(4)} s  ${job.name}`),
    `${jobs.length} runs, ${sum(() => 1)} s in sum, about ${Math.round(together)} s on ${cores} cores`,
  ].join("\n");
}
