/**
 * The gate for transactions: seeds with all workloads and all faults. No run may be poor. Some
 * seeds run again in other processes, some of those with the kernels' JavaScript twins, and must
 * give the same hashes. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ON_TWINS_ENV } from "../../diff/twins/index.js";
import { GATE_SEEDS, hashOf, isFailure, runInChild, runRange, seedShare } from "./fleet.js";

const SEEDS = GATE_SEEDS.txn;
const AGAIN = 2;
const ON_TWINS = 1;
const TXN = { args: ["--txn"] } as const;
const share = seedShare(SEEDS);

const hashes = new Map<string, string>();

test("the seeds of transactions hold every property, and none is poor", async () => {
  const problems: string[] = [];
  let [committed, stale, simulated] = [0, 0, 0];
  const lines = await runRange(share.from, share.to, TXN);
  assert.is(lines.length, share.count);
  for (const line of lines) {
    hashes.set(line.seed, hashOf(line));
    if (isFailure(line)) {
      problems.push(`npm run sim -- --txn --seed ${line.seed}: ${line.failure}`);
      continue;
    }
    if (line.poor.length > 0) problems.push(`seed ${line.seed} is poor: ${line.poor.join("; ")}`);
    committed += line.acknowledged;
    stale += line.staleReads;
    simulated += line.simulatedSeconds;
  }
  console.log(`${committed} transactions, ${stale} stale reads, ${simulated.toFixed(0)} s`);
  assert.is(problems.join("\n"), "");
  assert.ok(stale >= share.count, `${stale} stale reads`);
});

test("some seeds again, in other processes and on the twins: the same hashes", async () => {
  const twinsTo = share.againTo(ON_TWINS);
  const runs = [
    ...(await runInChild(share.from, twinsTo, { ...TXN, env: ON_TWINS_ENV })),
    ...(await runInChild(twinsTo, share.againTo(AGAIN), TXN)),
  ];
  for (const line of runs) {
    assert.is(hashOf(line), hashes.get(line.seed), `seed ${line.seed}`);
  }
});

test.run();
