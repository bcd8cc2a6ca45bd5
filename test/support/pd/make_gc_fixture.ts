/**
 * Writes test/fixtures/pd_keyspace_gc: `node build/js/test/support/pd/make_gc_fixture.js DIRECTORY`.
 * Run once per format, never to make a failing test pass: the fixture stands for directories that
 * already exist.
 */
import { fileURLToPath } from "node:url";
import { fromBigInt } from "../../../src/format/pb/index.js";
import { TTL_NEVER } from "../../../src/pd/gc/index.js";
import { saveFixture } from "../engine/fixture.js";
import { tmpDir } from "../tmp.js";
import { startTestPd, testRegion, testStore } from "./embedded.js";
import { mustAsk } from "./http.js";

/** The clock stands still, so that a barrier's end is the same in every run. */
export const FIXTURE_CLOCK = {
  nowMs: () => 1_800_000_000_000,
  monotonicMs: () => performance.now(),
  turnMs: () => performance.now(),
};

/** Makes keyspace 1 with safe points and barriers of its own; timestamps are above 2^53, as PD's are. */
export async function writeKeyspaceGc(dataDir: string): Promise<void> {
  const pd = await startTestPd({ options: { dataDir }, deps: { clock: FIXTURE_CLOCK } });
  try {
    const { client } = pd;
    await client.call("Bootstrap", { store: testStore(1, "127.0.0.1:1"), region: testRegion(1) });
    const config = { gc_management_type: "keyspace_level" };
    await mustAsk(pd, "POST", "v2/keyspaces", { name: "own", config });
    const keyspaceScope = { keyspaceId: 1 };
    const at = (offset: bigint) => fromBigInt(450_000_000_000_000_000n + offset);
    await client.call("AdvanceTxnSafePoint", { keyspaceScope, target: at(201n) });
    await client.call("AdvanceGCSafePoint", { keyspaceScope, target: at(171n) });
    for (const [barrierId, offset, ttl] of [
      ["backup", 301n, 3600n],
      ["feed", 401n, TTL_NEVER],
    ] as const) {
      const barrier = { barrierId, barrierTs: at(offset), ttlSeconds: fromBigInt(ttl) };
      await client.call("SetGCBarrier", { keyspaceScope, ...barrier });
    }
  } finally {
    await pd.stop();
  }
}

const [, program, target] = process.argv;
if (program === fileURLToPath(import.meta.url) && target !== undefined) {
  const dataDir = tmpDir("pd-gc-fixture");
  await writeKeyspaceGc(dataDir);
  saveFixture(dataDir, target);
}
