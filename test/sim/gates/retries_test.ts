/**
 * The gate for retries beside late calls, GC, expiry, blocking functions and other calls of their own client.
 *
 * @quick SIM_SEEDS=7
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, hashOf, isFailure, runRange, seedShare } from "./fleet.js";

const ARGS = { args: ["--retries"] };

test("retries keep all rules under each move, and the seeds have late requests, GC and third attempts", async () => {
  const cases = new Map<string, number>();
  for (const line of await runRange(0, seedShare(GATE_SEEDS.retries).to, ARGS)) {
    if (isFailure(line)) throw new Error(`npm run sim -- --retries --seed ${line.seed}: ${line.failure}`);
    for (const [name, count] of Object.entries({ late: line.lateRequests, ...line.waits }))
      cases.set(name, (cases.get(name) ?? 0) + count);
  }
  for (const name of ["late", "gcRounds", "thirdRuns"]) assert.ok(cases.get(name), name);
});

test("seeds with late calls and with GC give the same events again", async () => {
  const [first, second] = [await runRange(0, 2, ARGS), await runRange(0, 2, ARGS)];
  assert.equal(first.map(hashOf), second.map(hashOf));
});

test.run();
