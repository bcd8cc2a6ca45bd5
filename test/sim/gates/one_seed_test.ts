/** One simulated cluster under faults, for `npm test`. The other gates run many. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isFailure, runRange } from "./fleet.js";

const SEED = 0;

test("a seed holds every property, and is not poor", async () => {
  const lines = await runRange(SEED, SEED + 1);
  const problems = lines.map((line) => (isFailure(line) ? [line.failure] : line.poor));
  assert.equal(problems, [[]], `npm run sim -- --seed ${SEED}`);
});

test.run();
