/** Runs one seed as the flags of main.ts ask. Loading this file loads none of the code in which bugs are planted. */
import { parseArgs } from "node:util";
import { type RunKind, runOptions } from "./draw/draw.js";
import { workloadOf } from "./draw/workloads.js";
import { poorness, SimFailure, type SimReport } from "./report.js";

export function parseFlags(args: readonly string[]) {
  return parseArgs({
    args: [...args],
    options: {
      seed: { type: "string" },
      seeds: { type: "string" },
      ledger: { type: "string" },
      json: { type: "boolean", default: false },
      twice: { type: "boolean", default: false },
      first: { type: "boolean", default: false },
      txn: { type: "boolean", default: false },
      gc: { type: "boolean", default: false },
      expiry: { type: "boolean", default: false },
      lose: { type: "boolean", default: false },
      resize: { type: "boolean", default: false },
      reshape: { type: "boolean", default: false },
      feed: { type: "boolean", default: false },
      watch: { type: "boolean", default: false },
      "raw-watch": { type: "boolean", default: false },
      queues: { type: "boolean", default: false },
      single: { type: "boolean", default: false },
      serializable: { type: "boolean", default: false },
      sums: { type: "boolean", default: false },
      locks: { type: "boolean", default: false },
      waits: { type: "boolean", default: false },
      retries: { type: "boolean", default: false },
      once: { type: "boolean", default: false },
      link: { type: "boolean", default: false },
      late: { type: "boolean", default: false },
      mixed: { type: "boolean", default: false },
      bug: { type: "string" },
    },
  }).values;
}

type Flags = ReturnType<typeof parseFlags>;
export type SeedResult = (SimReport & { readonly poor: readonly string[] }) | SimFailure;

export function kindOf(seed: bigint, flags: Flags): RunKind {
  return flags.mixed ? { ...workloadOf(seed), reshape: flags.reshape } : flags;
}

export async function runSeed(seed: bigint, flags: Flags): Promise<SeedResult> {
  const { Vopr } = await import("./vopr.js");
  const { WaitsRun } = await import("./waits/run.js");
  const options = runOptions(seed, kindOf(seed, flags));
  const run = (): Promise<SimReport> =>
    (options.waits ? new WaitsRun(options) : new Vopr(seed, { options: () => options })).run();
  try {
    const report = await run();
    const again = flags.twice ? await run() : report;
    if (again.traceHash !== report.traceHash) {
      const hashes = `${report.traceHash} and ${again.traceHash}`;
      return new SimFailure(seed, { checker: "determinism", lines: [] }, `two runs: ${hashes}`);
    }
    // A disaster ends the faults early, and short runs and those of --waits are small on purpose.
    const mayBePoor = options.disaster !== undefined || options.isShort || options.waits !== undefined;
    return { ...report, poor: mayBePoor ? [] : poorness(report) };
  } catch (error) {
    if (error instanceof SimFailure) return error;
    throw error;
  }
}

/** Returns the line of --json, with u64 as text. */
export function jsonOf(result: SeedResult, first: object = {}): string {
  const fields =
    result instanceof SimFailure ? { seed: result.seed, failure: result.message, checker: result.checker } : result;
  return JSON.stringify({ ...first, ...fields }, (_key, item) => (typeof item === "bigint" ? `${item}` : item));
}
