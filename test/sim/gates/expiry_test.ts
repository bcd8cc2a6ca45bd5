/**
 * The gate for values that expire: transactions under all faults and with GC, against the model of
 * expiry, in the plain cluster and in a drawn one. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, isFailure, runRange, seedShare } from "./fleet.js";

/** API V2 and the fast paths of BatchCommands. */
const DRAWN_SEED = 2600;
const EXPIRY = { args: ["--expiry"] } as const;

test("the seeds of expiry hold every property, and none is poor", async () => {
  const { from, to } = seedShare(GATE_SEEDS.expiry);
  const plain = await runRange(from, to, EXPIRY);
  const drawn = await runRange(DRAWN_SEED, DRAWN_SEED + 1, EXPIRY);
  const problems = [...plain, ...drawn].flatMap((line) =>
    (isFailure(line) ? [line.failure] : line.poor).map(
      (text) => `npm run sim -- --expiry --seed ${line.seed}: ${text}`,
    ),
  );
  assert.is(problems.join("\n"), "");
});

test.run();
