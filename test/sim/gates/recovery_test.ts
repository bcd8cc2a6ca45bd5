/**
 * The gate for unsafe recovery: seeds that lose stores for good (nemesis/disaster.ts), and seeds
 * that give them up on purpose (nemesis/resize.ts).
 *
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, isFailure, runRange } from "./fleet.js";

for (const [seeds, ...args] of [
  [GATE_SEEDS.lose, "--lose"],
  [3, "--lose", "--txn"],
] as const) {
  test(`npm run sim -- ${args.join(" ")}: all keys are served again, with what a survivor had`, async () => {
    assert.equal((await runRange(0, seeds, { args })).filter(isFailure), []);
  });
}

test("a store is lost that PD, put back from an older copy, does not know", async () => {
  assert.equal((await runRange(5_000_111, 5_000_112, { args: ["--lose"] })).filter(isFailure), []);
});

for (const [seeds, ...args] of [
  [3, "--resize"],
  [1, "--resize", "--txn"],
] as const) {
  test(`npm run sim -- ${args.join(" ")}: stores leave without a replacement, and others join`, async () => {
    assert.equal((await runRange(2003, 2003 + seeds, { args })).filter(isFailure), []);
  });
}

test.run();
