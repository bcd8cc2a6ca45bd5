/**
 * The gate for clients whose requests arrive late: the single calls of open() beside transactions,
 * serializable transactions, adds, and raw calls with watches. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GATE_SEEDS, isFailure, runRange, seedShare } from "./fleet.js";

const LATE_MIN = 10;

/** Runs the seeds of a workload, which must all pass and prove something. */
async function reportsOf(workload: "single" | "serializable" | "sums" | "raw-watch" | "once") {
  const { from, to } = seedShare(GATE_SEEDS[workload]);
  const lines = await runRange(from, to, { args: [`--${workload}`] });
  return lines.map((line) => {
    const replay = `npm run sim -- --${workload} --seed ${line.seed}`;
    if (isFailure(line)) throw new Error(`${replay}: ${line.failure}`);
    assert.equal(line.poor, [], replay);
    assert.ok(line.lateRequests >= LATE_MIN, `${replay}: ${line.lateRequests} late requests`);
    return line;
  });
}

test("a single call takes effect once, and not at all if it says that it has failed", async () => {
  await reportsOf("single");
});

test("a raw write with an id takes effect once", async () => {
  await reportsOf("once");
});

test("serializable transactions have no cycle of dependencies, predicates included", async () => {
  await reportsOf("serializable");
});

test("adds that the client evaluates take effect once, and within their bounds", async () => {
  await reportsOf("sums");
});

test("watches of raw keys report every change and expiry once, with the previous value", async () => {
  const reports = await reportsOf("raw-watch");
  const wanted = ["changes", "expiries", "resumed", "leases"];
  assert.equal(
    wanted.filter((name) => !reports.some(({ feed }) => feed?.[name])),
    [],
  );
});

test.run();
