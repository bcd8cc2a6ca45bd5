/**
 * The gate for direct calls over the link, of which some arrive late or lose their answers, and for lanes.
 *
 * @full
 * @timeout 1200
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { DIRECT } from "../../../src/rpc/link/index.js";
import { GROUPS } from "../lanes/groups.js";
import { DRAWN_FROM, LANES_FROM } from "../options.js";
import { GATE_SEEDS, isFailure, runRange, seedShare } from "./fleet.js";

const CALLS_MIN = 10;
const { add, check, checkedWrite, firstPhase, lockRead, read, scan, stamp, update, write } = DIRECT;
const CALLS_OF = {
  single: [read, write, update, scan],
  serializable: [read, checkedWrite, firstPhase, check, lockRead],
  sums: [add],
  locks: [checkedWrite],
  queues: [stamp],
  txn: [lockRead],
};

for (const [workload, paths] of Object.entries(CALLS_OF)) {
  test(`the laws of --${workload} hold over the link`, async () => {
    const { from, to } = seedShare(GATE_SEEDS.link);
    // Only drawn clusters serve the link, and the first of them is too slow for enough commits.
    const first = workload === "txn" ? Number(DRAWN_FROM) + 1 : 0;
    for (const line of await runRange(first + from, first + to, {
      args: [`--${workload}`, "--link"],
    })) {
      const replay = `npm run sim -- --${workload} --link --seed ${line.seed}`;
      if (isFailure(line)) throw new Error(`${replay}: ${line.failure}`);
      const rare = paths.filter((path) => (line.directCalls[path] ?? 0) < CALLS_MIN);
      assert.equal([...line.poor, ...rare], [], replay);
    }
  });
}

const HABITS = ["only reads", "is slow", "asks for startTs", "sets a TTL", "deletes"];
const ENDS = ["threw", "AlreadyExist", "Aborted", "Timeout", "CommitUndetermined"];

/** What the seeds must have between them, so that they prove something. */
const LANE_RUNS = [
  { flags: "--lanes", from: 0, count: GATE_SEEDS.lanes, wanted: [...Object.values(GROUPS), ...HABITS, ...ENDS] },
  { flags: "--waits", from: LANES_FROM, count: 32, wanted: [GROUPS.shared] },
  { flags: "--retries", from: LANES_FROM, count: 14, wanted: [GROUPS.shared] },
];

for (const { count, flags, from, wanted } of LANE_RUNS) {
  test(`the laws of ${flags} hold while groups commit`, async () => {
    const seen = new Set<string>();
    for (const line of await runRange(from, from + count, { args: [flags] })) {
      if (isFailure(line)) throw new Error(`npm run sim -- ${flags} --seed ${line.seed}: ${line.failure}`);
      for (const name of Object.keys({ ...line.directCalls, ...line.members })) seen.add(name);
    }
    assert.equal([...new Set(wanted).difference(seen)], []);
  });
}

test.run();
