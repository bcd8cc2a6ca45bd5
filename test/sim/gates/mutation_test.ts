/**
 * Tests the simulator itself: a checker must find each planted bug with the bug's recorded seed.
 * Without the bugs, the same seeds pass: in the gates, or here.
 *
 * @full
 * @variants BUG_SHARD=0,1,2,3,4,5,6,7,8,9
 * @timeout 2400
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { argumentsFor, flagsFor } from "../bugs/bug.js";
import { BUGS } from "../bugs/list.js";
import { readFound } from "../bugs/search.js";
import { flagsOf } from "../draw/draw.js";
import { DRAWN_GATE, FEED_GATE, type FleetLine, GATE_SEEDS, isFailure, isInShard, runInChild } from "./fleet.js";

const BUGS_MIN = 12;
const TXN_BUGS_MIN = 11;
const found = readFound();

async function runOne(seed: number, args: readonly string[]): Promise<FleetLine> {
  return (await runInChild(seed, seed + 1, { args }))[0] as FleetLine;
}

test("at least 12 bugs of regions and 11 of transactions have a seed that finds them", () => {
  const hits = BUGS.filter(({ name }) => found[name] !== undefined);
  const ofTxns = hits.filter(({ workload }) => workload === "txn" || workload === "gc");
  assert.ok(hits.length - ofTxns.length >= BUGS_MIN, `${hits.length - ofTxns.length}`);
  assert.ok(ofTxns.length >= TXN_BUGS_MIN, `${ofTxns.length}`);
});

const planted = BUGS.flatMap((bug) => {
  const seed = found[bug.name]?.seed;
  return seed === undefined
    ? []
    : [
        {
          bug,
          seed,
          workload: bug.usesLink ? ("link" as const) : (bug.workload ?? ("raw" as const)),
        },
      ];
});

for (const { bug, seed } of planted.filter(isInShard)) {
  test(`${bug.name} is found by seed ${seed}`, async () => {
    const line = await runOne(seed, argumentsFor(bug));
    assert.ok(isFailure(line), "the bug is not found");
    assert.is.not(line.checker, "", line.failure);
  });
}

function isInDrawnGate(seed: number, workload: string): boolean {
  if (workload === "feed") return FEED_GATE.from <= seed && seed < FEED_GATE.to;
  const flags = workload === "raw" ? "" : `--${workload}`;
  return DRAWN_GATE.some(({ from, kind, to }) => from <= seed && seed < to && flagsOf(kind).join(" ") === flags);
}

const beyondGates = new Map(
  planted
    .filter(({ seed, workload }) => seed >= GATE_SEEDS[workload] && !isInDrawnGate(seed, workload))
    .map((run) => [[`seed ${run.seed}`, ...flagsFor(run.bug)].join(" "), run]),
);
for (const [name, { bug, seed }] of [...beyondGates].filter(isInShard)) {
  test(`${name} passes without a bug`, async () => {
    const line = await runOne(seed, flagsFor(bug));
    assert.is(isFailure(line) ? line.failure : "", "");
  });
}

test.run();
