/**
 * The gate: the first seeds, which find most planted bugs (mutation_test.ts). No run may be
 * poor, and every kind of fault must occur in each shard. Some seeds run again in other processes,
 * some of those with the kernels' JavaScript twins, and must give the same hashes. SIM_SEEDS=n runs
 * fewer seeds, and then does not require every kind of fault.
 *
 * @full
 * @variants SIM_SHARD=0,1
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ON_TWINS_ENV } from "../../diff/twins/index.js";
import { FAULT_KINDS } from "../options.js";
import { type FleetLine, GATE_SEEDS, hashOf, isFailure, runInChild, runRange, seedShare } from "./fleet.js";

const SEEDS = GATE_SEEDS.raw;
const SHARDS = 2;
const AGAIN = 4;
const ON_TWINS = 2;
const share = seedShare(SEEDS, SHARDS);

/** Regions that were merged in all runs. */
let merges = 0;
const hashes = new Map<string, string>();

/** Counts the faults by kind; returns the problems of the runs. */
function judge(lines: readonly FleetLine[], faults: Map<string, number>): string[] {
  const problems: string[] = [];
  for (const line of lines) {
    hashes.set(line.seed, hashOf(line));
    if (isFailure(line)) {
      problems.push(`npm run sim -- --seed ${line.seed}: ${line.failure}`);
      continue;
    }
    if (line.poor.length > 0) problems.push(`seed ${line.seed} is poor: ${line.poor.join("; ")}`);
    merges += line.merges;
    for (const kind of FAULT_KINDS) faults.set(kind, (faults.get(kind) ?? 0) + line.faults[kind]);
  }
  return problems;
}

test("the seeds hold every property, none is poor, every kind of fault occurs", async () => {
  const lines = await runRange(share.from, share.to);
  assert.is(lines.length, share.count);
  const faults = new Map<string, number>(FAULT_KINDS.map((kind) => [kind, 0]));
  const problems = judge(lines, faults);
  console.log([...faults].map(([kind, count]) => `${kind}=${count}`).join(" "));
  assert.is(problems.join("\n"), "");
  if (process.env.SIM_SEEDS !== undefined) return;
  assert.ok(merges > 0, "regions are merged");
  assert.equal(
    [...faults].filter(([, count]) => count === 0).map(([kind]) => kind),
    [],
  );
});

test("some seeds again, in other processes: the same hashes", async () => {
  const twinsTo = share.againTo(ON_TWINS);
  for (const line of await runInChild(twinsTo, share.againTo(AGAIN))) {
    assert.is(hashOf(line), hashes.get(line.seed), `seed ${line.seed}`);
  }
});

test("some on the twins of the kernels: the same hashes", async () => {
  for (const line of await runInChild(share.from, share.againTo(ON_TWINS), { env: ON_TWINS_ENV })) {
    assert.is(hashOf(line), hashes.get(line.seed), `seed ${line.seed}`);
  }
});

test.run();
