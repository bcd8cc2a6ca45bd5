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
 *     --reshape                         lets a drawn cluster split Regions by load and for space, and rejoin them
 *     --feed                            runs transactions, with readers of the change feed
 *     --watch                           runs transactions, with users of watch; odd seeds have expiry
 *     --raw-watch                       runs API V2 with users of watch on raw keys, and --late
 *     --queues                          runs the users of a queue, and --late; in even seeds workers die
 *     --single                          runs the single calls of open(), and --late
 *     --serializable                    runs serializable transactions, and --late; odd seeds have GC
 *     --sums                            runs transactions that add to counters, and --late; odd seeds have GC
 *     --once                            runs raw clients whose writes have ids, and --late
 *     --late                            delivers some requests after their repeats were answered
 *     --link                            adds direct calls to a run whose cluster is drawn
 *     --locks                           runs users of lock(), and --late; odd seeds have GC
 *     --waits                           checks what calls wait for, and for how long (waits/README.md)
 *     --retries                         the same for retries beside late calls, GC, expiry and their own client
 *     --mixed                           lets each seed choose one of these workloads
 *     --bug NAME                        plants a bug; every seed is expected to pass without it
 */
import { appendFileSync } from "node:fs";
import { headCommit } from "../support/commit.js";
import { plant } from "./bugs/plant.js";
import { describeCluster, replayCommand, runOptions } from "./draw/draw.js";
import { describeReport, SimFailure } from "./report.js";
import { jsonOf, kindOf, parseFlags, runSeed, type SeedResult } from "./seed_run.js";

const flags = parseFlags(process.argv.slice(2));

function seeds(): bigint[] {
  if (flags.seed !== undefined) return [BigInt(flags.seed)];
  const [from, to] = (flags.seeds ?? "0..10").split("..").map(BigInt) as [bigint, bigint];
  return [...Array(Number(to - from)).keys()].map((i) => from + BigInt(i));
}

function printFailure({ seed, lines, message, cause }: SimFailure): void {
  const kind = kindOf(seed, flags);
  for (const line of lines) console.log(line);
  console.log(cause instanceof Error ? cause.stack : message);
  console.log(`cluster: ${describeCluster(runOptions(seed, kind))}`);
  console.log(`SEED=${seed} COMMIT=${headCommit()} ${replayCommand(seed, kind)}`);
}

function print(result: SeedResult): void {
  if (flags.json) console.log(jsonOf(result));
  else if (result instanceof SimFailure) printFailure(result);
  else {
    console.log(describeReport(result));
    if (result.poor.length > 0) console.log(`  poor: ${result.poor.join("; ")}`);
  }
}

if (flags.bug !== undefined) plant(flags.bug);
for (const seed of seeds()) {
  const result = await runSeed(seed, flags);
  if (flags.ledger !== undefined) appendFileSync(flags.ledger, `${jsonOf(result, { commit: headCommit() })}\n`);
  print(result);
  if (!(result instanceof SimFailure)) continue;
  process.exitCode = 1;
  if (flags.first) break;
}
