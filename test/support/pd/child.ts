/**
 * A PD in a process of its own, to be killed: `node child.js DATA_DIR CLOCK_OFFSET_MS [GC_MODE]`.
 * Prints "READY address cluster_id", then serves until it is ended.
 *
 * With a GC_MODE, a byte on its input starts a round of GC, which prints RESOLVED after its locks are resolved.
 * With "hang" the round stops there; with "run" it continues and prints "ROUND kind".
 */
import { once } from "node:events";
import { errorMessage, NULL_LOGGER, NULL_METRICS } from "../../../src/base/index.js";
import { openEngine } from "../../../src/engine/index.js";
import { GcLeader } from "../../../src/node/gc_leader.js";
import { PD_DEFAULTS, startPd } from "../../../src/pd/index.js";

const [dataDir = "", offset = "0", gcMode = ""] = process.argv.slice(2);
const offsetMs = Number(offset);
try {
  const pd = await startPd(
    // A narrow window, so that kills hit saves.
    { ...PD_DEFAULTS, dataDir, binding: "rocksdb", port: 0, ...(gcMode === "" && { tsoSaveIntervalMs: 60 }) },
    {
      openEngine,
      clock: {
        nowMs: () => Date.now() + offsetMs,
        monotonicMs: () => performance.now(),
        turnMs: () => performance.now(),
      },
      logger: NULL_LOGGER,
      metrics: NULL_METRICS,
      onFatal: (error) => {
        console.error(errorMessage(error));
        process.exit(1);
      },
      randomU32: () => 7,
    },
  );
  console.log(`READY ${pd.address} ${pd.clusterId}`);
  if (gcMode !== "") {
    const resolveLocks = async () => {
      console.log("RESOLVED");
      if (gcMode === "hang") await new Promise<never>(() => undefined);
      return { resolvedLocks: 0, oldestAlive: undefined };
    };
    const options = { runIntervalMs: 600_000, lifeTimeMs: 1000, maxWaitMs: 0 };
    const leader = new GcLeader(options, { pd: pd.gc, resolveLocks, logger: NULL_LOGGER });
    await once(process.stdin, "data");
    console.log(`ROUND ${(await leader.round()).kind}`);
  }
} catch (error) {
  console.error(errorMessage(error));
  process.exit(1);
}
