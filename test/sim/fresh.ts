/**
 * Runs seeds that have never run, over all workloads and on all cores. A failure prints the command
 * that replays it.
 *
 *   node build/js/test/sim/fresh.js --count N [--from SEED] [--ledger FILE]
 */
import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { replayCommand } from "./draw/draw.js";
import { workloadOf } from "./draw/workloads.js";
import { isFailure, runInChild } from "./gates/fleet.js";

/** So many seeds at the end run twice, to compare their events. */
const TWICE = 4;

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "40" },
    from: { type: "string", default: `${randomInt(1e6, 1e9)}` },
    ledger: { type: "string" },
  },
});
const [from, count] = [Number(values.from), Number(values.count)];
const args = ["--mixed", ...(values.ledger === undefined ? [] : ["--ledger", values.ledger])];
const once = Math.max(0, count - TWICE);
const cores = availableParallelism();
const startOf = (core: number): number => from + Math.floor((once * core) / cores);

console.log(`seeds ${from}..${from + count}`);
// One process for each core, because a new one spends its first seeds in V8's compiler.
const lines = await Promise.all([
  ...Array.from({ length: cores }, (_, i) => runInChild(startOf(i), startOf(i + 1), { args })),
  runInChild(from + once, from + count, { args: [...args, "--twice"] }),
]);
const failures = lines.flat().filter(isFailure);
for (const { failure, seed } of failures) {
  console.log(`FAIL ${replayCommand(BigInt(seed), workloadOf(BigInt(seed)))}\n  ${failure}`);
}
console.log(`${count - failures.length} passed, ${failures.length} failed`);
if (failures.length > 0) process.exitCode = 1;
