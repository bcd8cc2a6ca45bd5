/**
 * The gate for queues: workers die in even seeds, and only stall in odd ones. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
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
    assert.ok(line.feed.joined && line.feed.cancels && line.feed.ticks, replay);
    // Seed 0 is here for its planted bugs. Each of the others must also cost a living worker its lease.
    assert.ok(Number(line.seed) === 0 || line.feed.lost, replay);
  }
});

test.run();
