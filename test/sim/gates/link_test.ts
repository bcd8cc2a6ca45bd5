/**
 * The gate for direct calls over the link, of which some arrive late or lose their answers.
 *
 * @full
 * @timeout 1200
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { DIRECT } from "../../../src/rpc/link/index.js";
import { DRAWN_FROM } from "../options.js";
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

test.run();
