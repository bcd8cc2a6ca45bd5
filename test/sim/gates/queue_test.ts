/**
 * The gate for queues: a seed in which workers die, and one in which they only stall. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
 * @seconds 20
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, isFailure, runRange, seedShare } from "./fleet.js";

test("queues lose no job and finish none twice, while workers lose their leases", async () => {
  const { from, to } = seedShare(GATE_SEEDS.queues);
  for (const line of await runRange(from, to, { args: ["--queues"] })) {
    const replay = `npm run sim -- --queues --seed ${line.seed}`;
    assert.equal(isFailure(line) ? [line.failure] : line.poor, [], replay);
    assert.ok(!isFailure(line) && line.feed?.pauses && (line.feed.kills || line.feed.lost), replay);
  }
});

test.run();
