/**
 * Runs seeds.
 *
 *   npm run sim -- --seed N             replays one seed
 *   npm run sim -- --seeds A..B         runs [A, B)
 *     --ledger FILE                     appends a line of JSON for each seed
 *     --json                            prints reports as JSON lines (for the gate)
 *     --twice                           runs each seed twice and compares the trace hashes
 *     --first                           stops at the first failure
 *     --txn                             runs transactions instead of raw operations
 *     --gc                              runs transactions, with GC a few seconds behind
 *     --expiry                          runs transactions on keys that expire, with GC
 *     --lose                            loses stores for good, and recovers
 *     --resize                          shrinks from three stores to one and grows back, again and again
 *     --feed                            runs transactions, with readers of the change feed
 *     --watch                           runs transactions, with users of watch; odd seeds have expiry
 *     --raw-watch                       runs API V2 with users of watch on raw keys, and --late
 *     --queues                          runs the users of a queue, and --late; in even seeds workers die
 *     --single                          runs the single calls of open(), and --late
 *     --serializable                    runs serializable transactions, and --late; odd seeds have GC
 *     --once                            runs raw clients whose writes have ids, and --late
 *     --late                            delivers some requests after their repeats were answered
 *     --link                            adds direct calls to a run whose cluster is drawn
 *     --locks                           runs users of lock(), and --late; odd seeds have GC
 *     --mixed                           lets each seed choose one of these workloads
 *     --bug NAME                        plants a bug; every seed is expected to pass without it
 */
import { appendFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { headCommit } from "../support/commit.js";
import { plant } from "./bugs/plant.js";
import { describeCluster, type RunKind, replayCommand, runOptions } from "./draw/draw.js";
import { workloadOf } from "./draw/workloads.js";
import { describeReport, poorness, SimFailure, type SimReport } from "./report.js";

const { values } = parseArgs({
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
    feed: { type: "boolean", default: false },
    watch: { type: "boolean", default: false },
    "raw-watch": { type: "boolean", default: false },
    queues: { type: "boolean", default: false },
    single: { type: "boolean", default: false },
    serializable: { type: "boolean", default: false },
    locks: { type: "boolean", default: false },
    once: { type: "boolean", default: false },
    link: { type: "boolean", default: false },
    late: { type: "boolean", default: false },
    mixed: { type: "boolean", default: false },
    bug: { type: "string" },
  },
});

function seeds(): bigint[] {
  if (values.seed !== undefined) return [BigInt(values.seed)];
  const [from, to] = (values.seeds ?? "0..10").split("..").map(BigInt) as [bigint, bigint];
  return [...Array(Number(to - from)).keys()].map((i) => from + BigInt(i));
}

function kindOf(seed: bigint): RunKind {
  return values.mixed ? workloadOf(seed) : values;
}

function jsonOf(value: unknown): string {
  return JSON.stringify(value, (_key, item) => (typeof item === "bigint" ? `${item}` : item));
}

function record(line: Readonly<Record<string, unknown>>): void {
  if (values.ledger === undefined) return;
  appendFileSync(values.ledger, `${jsonOf({ commit: headCommit(), ...line })}\n`);
}

function printFailure(failure: SimFailure): void {
  const { seed, lines, message, checker } = failure;
  if (values.json) {
    console.log(jsonOf({ seed, failure: message, checker }));
    return;
  }
  for (const line of lines) console.log(line);
  console.log(failure.cause instanceof Error ? failure.cause.stack : message);
  console.log(`cluster: ${describeCluster(runOptions(seed, kindOf(seed)))}`);
  console.log(`SEED=${seed} COMMIT=${headCommit()} ${replayCommand(seed, kindOf(seed))}`);
}

type Run = (seed: bigint) => Promise<SimReport>;

async function runOnce(seed: bigint, run: Run): Promise<SimReport> {
  const report = await run(seed);
  if (!values.twice) return report;
  const again = await run(seed);
  if (again.traceHash === report.traceHash) return report;
  const hashes = `${report.traceHash} and ${again.traceHash}`;
  throw new SimFailure(seed, { checker: "determinism", lines: [] }, `two runs: ${hashes}`);
}

/** Returns whether the seed passed. */
async function runSeed(seed: bigint, run: Run): Promise<boolean> {
  try {
    const report = await runOnce(seed, run);
    // A disaster ends the faults early.
    const poor = runOptions(seed, kindOf(seed)).disaster !== undefined ? [] : poorness(report);
    record({ ...report, poor });
    if (values.json) console.log(jsonOf({ ...report, poor }));
    else console.log(describeReport(report));
    if (poor.length > 0 && !values.json) console.log(`  poor: ${poor.join("; ")}`);
    return true;
  } catch (error) {
    if (!(error instanceof SimFailure)) throw error;
    record({ seed, failure: error.message, checker: error.checker });
    printFailure(error);
    return false;
  }
}

async function main(): Promise<void> {
  if (values.bug !== undefined) plant(values.bug);
  // Production code must be loaded after the bug is planted.
  const { Vopr } = await import("./vopr.js");
  const run: Run = (seed) =>
    new Vopr(seed, { options: () => runOptions(seed, kindOf(seed)) }).run();
  let failed = 0;
  for (const seed of seeds()) {
    if (await runSeed(seed, run)) continue;
    failed++;
    if (values.first) break;
  }
  if (failed > 0) process.exitCode = 1;
}

await main();
