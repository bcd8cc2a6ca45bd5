/**
 * The gate for the client's watch: seeds with watchers under all faults, on transactions and on keys
 * that expire. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, isFailure, runRange, seedShare } from "./fleet.js";

/** What the seeds must have between them, so that they prove something. */
const WANTED = ["changes", "expiries", "resumed"];

test("watches report every change and expiry once and in order", async () => {
  const { from, to } = seedShare(GATE_SEEDS.watch);
  const lines = await runRange(from, to, { args: ["--watch"] });
  const problems = lines.flatMap((line) =>
    (isFailure(line) ? [line.failure] : line.poor).map((text) => `npm run sim -- --watch --seed ${line.seed}: ${text}`),
  );
  assert.is(problems.join("\n"), "");
  const missing = WANTED.filter((name) => !lines.some((line) => !isFailure(line) && line.feed?.[name]));
  assert.equal(missing, []);
});

test.run();
