/**
 * The gate for GC: transactions under all faults, while GC runs a few seconds behind. GC must not
 * delete anything that an open snapshot sees. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, isFailure, runRange, seedShare } from "./fleet.js";

const SEEDS = GATE_SEEDS.gc;

test("the seeds of transactions with GC hold every property", async () => {
  const problems: string[] = [];
  let committed = 0;
  const { from, to, count } = seedShare(SEEDS);
  const lines = await runRange(from, to, { args: ["--gc"] });
  assert.is(lines.length, count);
  for (const line of lines) {
    if (isFailure(line)) problems.push(`npm run sim -- --gc --seed ${line.seed}: ${line.failure}`);
    else committed += line.acknowledged;
  }
  console.log(`${committed} transactions`);
  assert.is(problems.join("\n"), "");
});

test.run();
