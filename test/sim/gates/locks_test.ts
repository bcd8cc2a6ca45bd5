/**
 * The gate for the client's locks. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, isFailure, runRange, seedShare } from "./fleet.js";

test("a lock has one holder, guards its transactions, and serves waiters in turn", async () => {
  const { from, to } = seedShare(GATE_SEEDS.locks);
  for (const line of await runRange(from, to, { args: ["--locks"] })) {
    const replay = `npm run sim -- --locks --seed ${line.seed}`;
    if (isFailure(line)) throw new Error(`${replay}: ${line.failure}`);
    const missing = ["lost", "refused", "gaveUp", "restarts"].filter((name) => !line.feed?.[name]);
    assert.equal([...line.poor, ...missing], [], replay);
  }
});

test.run();
