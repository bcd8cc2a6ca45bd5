/**
 * The gate for the rules of waiting.
 *
 * @quick SIM_SEEDS=8
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, hashOf, isFailure, runRange, seedShare } from "./fleet.js";

const ARGS = { args: ["--waits"] };

test("every wait has a cause and ends in time, and the seeds have each case", async () => {
  const cases = new Map<string, number>();
  for (const line of await runRange(0, seedShare(GATE_SEEDS.waits).to, ARGS)) {
    if (isFailure(line)) throw new Error(`npm run sim -- --waits --seed ${line.seed}: ${line.failure}`);
    for (const [name, count] of Object.entries(line.waits ?? {})) cases.set(name, (cases.get(name) ?? 0) + count);
  }
  for (const name of ["long", "givenUp", "thirdRuns", "dead"]) assert.ok(cases.get(name), name);
});

for (const [seed, rule] of [
  [81, "a reader does not wait for a lock that is gone, whose rollback has left no record at the primary"],
  [214, "a slow function commits by its third run"],
  [485, "getForUpdate calls that are made together share their timeoutMs"],
  [734, "no request waits behind a lock that has expired"],
  [1178, "a client that dies just after an undetermined commit keeps its keys as long as in one"],
] as const)
  test(rule, async () => {
    assert.equal((await runRange(seed, seed + 1, ARGS)).filter(isFailure), []);
  });

test("a seed gives the same events again", async () => {
  const [first, second] = [await runRange(2, 3, ARGS), await runRange(2, 3, ARGS)];
  assert.equal(first.map(hashOf), second.map(hashOf));
});

test.run();
