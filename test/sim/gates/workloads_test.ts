/**
 * One drawn cluster for each workload, under all faults. The other gates run more seeds of one workload each.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { flagsOf, replayCommand } from "../draw/draw.js";
import { WORKLOADS } from "../draw/workloads.js";
import { isFailure, runRange } from "./fleet.js";

const FIRST_SEED = 3000;
/** Those who wait for locks make few calls, so a drawn cluster may be poor. Then the next seed runs too. */
const SEEDS_MAX = 6;

/** The runs of --waits have gates of their own, and other faults. */
const KINDS = WORKLOADS.filter(({ waits }) => !waits);

for (const [index, kind] of [...KINDS, { resize: true }].entries()) {
  const seed = FIRST_SEED + index;
  test(`${replayCommand(BigInt(seed), kind)} holds every property, and is not poor`, async () => {
    for (let next = seed; next < seed + SEEDS_MAX; next++) {
      const [line] = await runRange(next, next + 1, { args: flagsOf(kind) });
      assert.ok(line);
      if (isFailure(line)) throw new Error(`seed ${next}: ${line.failure}`);
      if (line.poor.length === 0) return;
    }
    assert.unreachable("all its seeds are poor");
  });
}

test.run();
