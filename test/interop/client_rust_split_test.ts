/**
 * The unmodified Rust client while a region is split into hundreds. It gives a region 1.5 s to find a
 * leader. A hundred elections at once fit into that only if the three stores have the cores.
 * @full
 * @exclusive
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../support/eventually.js";
import { buildRust, runChecks } from "../support/interop.js";
import { retryingPd } from "../support/pd/retrying.js";
import { startRutile, THREE_STORES } from "../support/process/rutile_process.js";
import { hasProgram, requires } from "../support/requires.js";

const present = requires("cargo", () => hasProgram("cargo"));
const program = present ? await buildRust() : "";

/** As small as the client's own tests have them. */
const TINY_REGIONS = `
[coprocessor]
region-max-keys = 10
region-split-keys = 7
batch-split-limit = 100
[raftstore]
region-split-check-diff = "1B"
split-region-check-tick-interval = "1s"
pd-heartbeat-tick-interval = "2s"
pd-store-heartbeat-tick-interval = "5s"
`;
const SPLIT_LEAST = 40;

async function regionCount(pd: string): Promise<number> {
  const client = retryingPd([pd]);
  const reply = await client.scanRegions(new Uint8Array(0), new Uint8Array(0), 10_000);
  client.close();
  return reply.ok ? reply.value.length : 0;
}

(present ? test : test.skip)("client-rust transfers in regions that were just split", async () => {
  const up = await startRutile({ args: THREE_STORES, config: TINY_REGIONS });
  const { pd } = up.ready;
  const hasSplit = async (): Promise<boolean> => (await regionCount(pd)) >= SPLIT_LEAST;
  try {
    const result = await runChecks(program, ["bank", pd], async () => {
      await eventually("the regions split", hasSplit);
    });
    assert.equal(result.failed, [], `${result.failed.join("\n")}\n${up.output()}`);
    assert.equal(result.passed, ["split", "transfer"]);
  } finally {
    assert.is(await up.stop(), 0, up.output());
  }
});

test.run();
