/**
 * The gate for hibernation: seeds with lulls, raw and with transactions. Each run ends with all regions
 * asleep and a store that stops while no client asks.
 *
 * @full
 * @variants SIM_WORKLOAD=raw,txn
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HIBERNATES_FROM } from "../options.js";
import { isFailure, runRange } from "./fleet.js";

const isTxn = process.env.SIM_WORKLOAD === "txn";
const SEEDS = isTxn ? 2 : 5;

test("the seeds that hibernate hold every property, and faults hit sleeping regions", async () => {
  const args = isTxn ? ["--txn"] : [];
  const lines = await runRange(HIBERNATES_FROM, HIBERNATES_FROM + SEEDS, { args });
  assert.is(lines.length, SEEDS);
  let faultsAsleep = 0;
  for (const line of lines) {
    const replay = ["npm run sim --", ...args, "--seed", line.seed].join(" ");
    if (isFailure(line)) throw new Error(`${replay}: ${line.failure}`);
    assert.equal(line.poor, [], replay);
    faultsAsleep += line.faultsAsleep;
  }
  assert.ok(faultsAsleep >= SEEDS, `${faultsAsleep} faults began while a leader slept`);
});

test.run();
