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

for (const [index, kind] of [...WORKLOADS, { once: true }, { resize: true }].entries()) {
  const seed = FIRST_SEED + index;
  test(`${replayCommand(BigInt(seed), kind)} holds every property, and is not poor`, async () => {
    const lines = await runRange(seed, seed + 1, { args: flagsOf(kind) });
    assert.equal(
      lines.map((line) => (isFailure(line) ? [line.failure] : line.poor)),
      [[]],
    );
  });
}

test.run();
