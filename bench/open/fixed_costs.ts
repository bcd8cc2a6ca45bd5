/**
 * What a small database costs a program that hardly uses it, beside classic-level. Each figure comes from a new process
 * with default settings (fixed_program.ts). The processes of `start` alternate between the series.
 */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { tmpDir } from "../../test/support/tmp.js";
import { PEERS_FOLDER } from "../embedded/stores.js";
import { BINDINGS, goalOptions, positive } from "../goals/options.js";
import { type BenchContext, type Report, UsageError } from "../harness.js";
import { figure } from "../server/support/loads.js";
import type { Figures, Job } from "./fixed_program.js";

const PROGRAM = fileURLToPath(new URL("./fixed_program.js", import.meta.url));
const PHASES: readonly Job["phase"][] = ["start", "idle", "slow", "many"];
const SIZES = {
  real: { starts: 7, seconds: 30, databases: 20 },
  smoke: { starts: 1, seconds: 0.02, databases: 2 },
};

type Side = Pick<Job, "rutile"> & { readonly series: string };

function sidesOf(context: BenchContext): Side[] {
  const { bindings, builds, hasPeers } = goalOptions(context);
  const engines = bindings.map((name): [string, string] => [name, BINDINGS[name]]);
  if (context.flags?.binding === undefined) engines.push([":memory:", "memory"]);
  const ours = engines.flatMap(([name, binding]) =>
    builds.map((build) => ({ series: builds.length > 1 ? `${name} ${build}` : name, rutile: { binding, build } })),
  );
  if (!hasPeers) return ours;
  if (existsSync(join(PEERS_FOLDER, "node_modules/classic-level"))) return [{ series: "classic-level" }, ...ours];
  console.log(`SKIP the column classic-level, needs npm install --prefix ${PEERS_FOLDER}`);
  return ours;
}

function phaseOf(name: string): Job["phase"] {
  const phase = PHASES.find((it) => it === name);
  if (phase !== undefined) return phase;
  throw new UsageError(`--rows takes ${PHASES.join(", ")}, not "${name}"`);
}

/** Returns the figures of one process by their rows. */
function measure(job: Job): Record<string, Figures> {
  // Reading further certificates would be most of Node's own start.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };
  const startMs = performance.now();
  const output = execFileSync(process.execPath, [PROGRAM, JSON.stringify(job)], { encoding: "utf8", env });
  const rows = JSON.parse(output) as Record<string, Figures>;
  return job.phase === "start" ? { "a process": { ms: performance.now() - startMs, ...rows["a process"] } } : rows;
}

function reportsOf(series: string, samples: readonly Record<string, Figures>[]): Report[] {
  return Object.entries(samples[0] ?? {}).flatMap(([row, figures]) =>
    Object.keys(figures).map((unit) => {
      // Memory can shrink.
      const values = samples.map((sample) => Math.max(0, sample[row]?.[unit] ?? 0));
      return figure(`${row}: ${unit}`, series, values, "-", unit, "lower");
    }),
  );
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  if (process.platform !== "linux") {
    console.log("SKIP open/fixed_costs, needs Linux");
    return [];
  }
  const { flags = {}, mode } = context;
  const { databases, ...usual } = SIZES[mode];
  const seconds = positive("seconds", flags.seconds ?? usual.seconds);
  const starts = positive("rounds", flags.rounds ?? usual.starts);
  const sides = sidesOf(context);
  return (flags.rows?.split(",").map(phaseOf) ?? PHASES).flatMap((phase) => {
    const jobs = sides.map((side) => ({ ...side, phase, seconds, databases, dir: tmpDir("fixed") }));
    // The first process makes the directory and V8's cache.
    for (const job of jobs) measure({ ...job, phase: "start" });
    const rounds = Array.from({ length: phase === "start" ? starts : 1 }, () => jobs.map(measure));
    const samplesOf = (i: number) => rounds.map((round) => round[i] ?? {});
    return jobs.flatMap(({ series }, i) => reportsOf(series, samplesOf(i)));
  });
}
