/**
 * The gate for `--reshape`: under all faults, Regions split by load and for space, and rejoin. Each run also checks
 * that they come to rest after the heal.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isFailure, runRange } from "../gates/fleet.js";
import type { ReshapeCounts } from "./reshaping.js";

const MOVES: readonly (keyof ReshapeCounts)[] = [
  "split-for-load",
  "split-for-space",
  "split-for-room",
  "rejoin-region",
];
/** A change of the code changes what a seed meets. So there are spare seeds, which run while a move is missing. */
const RUNS = {
  V1: { serializable: [3], single: [26, 24, 22, 0], txn: [2024, 2001, 2037, 2030] },
  V2: { single: [39, 13, 37, 33], serializable: [22, 13], txn: [2028, 2021] },
};

for (const [mode, workloads] of Object.entries(RUNS)) {
  test(`in API ${mode}, every property holds while Regions split by load, split for space and rejoin`, async () => {
    let missing = MOVES;
    for (const [workload, seeds] of Object.entries(workloads)) {
      for (const seed of seeds) {
        const args = [`--${workload}`, "--link", "--reshape"];
        const replay = `npm run sim -- --seed ${seed} ${args.join(" ")}`;
        const [line] = await runRange(seed, seed + 1, { args });
        assert.ok(line);
        if (isFailure(line)) throw new Error(`${replay}: ${line.failure}`);
        assert.ok(line.cluster.startsWith(mode), replay);
        missing = missing.filter((move) => !line.reshapes?.[move]);
        if (missing.length === 0) return;
      }
    }
    assert.unreachable(`no seed has made ${missing.join(", ")}`);
  });
}

test.run();
