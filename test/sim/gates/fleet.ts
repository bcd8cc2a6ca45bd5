/** Runs seeds, in this process or in a child, and collects their reports. */
import { setPriority } from "node:os";
import { fileURLToPath } from "node:url";
import { Subprocess } from "../../support/process/subprocess.js";
import type { RunKind } from "../draw/draw.js";
import type { SimReport } from "../report.js";
import { jsonOf, parseFlags, runSeed } from "../seed_run.js";

const MAIN = fileURLToPath(new URL("../main.js", import.meta.url));

/** A line of --json: a report, with u64 as text, or a failure. */
export type FleetLine =
  | (Omit<SimReport, "seed"> & { readonly seed: string; readonly poor: readonly string[] })
  | { readonly seed: string; readonly failure: string; readonly checker: string };

export function isFailure(line: FleetLine): line is FleetLine & { readonly failure: string; readonly checker: string } {
  return "failure" in line;
}

/** Runs seeds `[from, to)` in this process. A new one would spend its first seeds in V8's compiler. */
export async function runRange(
  from: number,
  to: number,
  { args = [] }: { readonly args?: readonly string[] } = {},
): Promise<FleetLine[]> {
  const lines: FleetLine[] = [];
  for (let seed = from; seed < to; seed++)
    lines.push(JSON.parse(jsonOf(await runSeed(BigInt(seed), parseFlags(args)))));
  return lines;
}

/** Runs seeds `[from, to)` in one child: with a planted bug, on other kernels, or on another core. */
export async function runInChild(
  from: number,
  to: number,
  options: {
    readonly args?: readonly string[];
    readonly env?: NodeJS.ProcessEnv;
    readonly priority?: number;
  } = {},
): Promise<FleetLine[]> {
  if (from === to) return [];
  const args = [MAIN, "--seeds", `${from}..${to}`, "--json"];
  const sim = new Subprocess([process.execPath, ...args, ...(options.args ?? [])], {
    env: { ...process.env, ...options.env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (options.priority !== undefined && sim.child.pid !== undefined) setPriority(sim.child.pid, options.priority);
  await sim.exited;
  const lines = sim.lines.map((line) => JSON.parse(line) as FleetLine);
  if (lines.length === to - from || options.args?.includes("--first") === true) return lines;
  throw new Error(`seeds ${from}..${to}: ${lines.length} reports`);
}

/** The part `[from, to)` of a gate's seeds that one run of the test file executes. */
export interface SeedShare {
  readonly from: number;
  readonly to: number;
  /** Number of seeds in this part. */
  readonly count: number;
  /**
   * Returns the end of this part's seeds to run again, if `again` of all seeds are to be run again.
   */
  readonly againTo: (again: number) => number;
}

/**
 * Returns part SIM_SHARD (`@variants SIM_SHARD=0,1…`) of `seeds` seeds, or of SIM_SEEDS if that is
 * less; without SIM_SHARD all of them.
 */
export function seedShare(seeds: number, shards = 1): SeedShare {
  const { SIM_SEEDS, SIM_SHARD } = process.env;
  const all = Math.min(seeds, Number(SIM_SEEDS ?? seeds));
  const shard = SIM_SHARD === undefined ? undefined : Number(SIM_SHARD);
  const startOf = (index: number): number => Math.floor((all * index) / shards);
  const [from, to] = shard === undefined ? [0, all] : [startOf(shard), startOf(shard + 1)];
  const count = to - from;
  const againTo = (again: number): number => from + Math.ceil((count * again) / seeds);
  return { from, to, count, againTo };
}

const BUG_SHARDS = 10;

/** A filter for the planted bugs of this run (`@variants BUG_SHARD=0,1…`); without the variable, for all. */
export function isInShard(_bug: unknown, index: number): boolean {
  const { BUG_SHARD } = process.env;
  return BUG_SHARD === undefined || index % BUG_SHARDS === Number(BUG_SHARD);
}

/** Returns a text by which to compare two runs of the same seed. */
export function hashOf(line: FleetLine): string {
  return isFailure(line) ? `failed: ${line.failure}` : line.traceHash;
}

/** How many seeds, from 0 on, each gate runs. More are the work of `npm run soak`. */
export const GATE_SEEDS = {
  raw: 26,
  txn: 8,
  gc: 4,
  expiry: 2,
  feed: 2,
  watch: 4,
  "raw-watch": 2,
  queues: 3,
  single: 2,
  serializable: 2,
  sums: 1,
  locks: 2,
  waits: 128,
  retries: 210,
  once: 3,
  link: 1,
  lose: 12,
} as const;

/** The seeds `[from, to)` of the gate for drawn clusters (drawn_test.ts). */
export const DRAWN_GATE: readonly { from: number; to: number; kind: RunKind }[] = [
  { from: 2594, to: 2606, kind: {} },
  { from: 2600, to: 2601, kind: { gc: true } },
];

/** The drawn seeds of the gate for the change feed (feed_test.ts). */
export const FEED_GATE = { from: 2027, to: 2028 } as const;
