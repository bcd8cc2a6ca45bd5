/**
 * A checker that we did not write: client-go records histories against three stores under faults,
 * and porcupine checks them (test/interop/go/history). Each key mode runs on each binding.
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @timeout 1800
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../src/base/index.js";
import { Cluster } from "../../src/testing/index.js";
import { BUSY_TTL_PASS, QUICK } from "../support/cluster_load.js";
import { librocksdbLoads } from "../support/engine/librocksdb.js";
import { GoHistory } from "../support/go_history.js";
import { buildGo, type CheckResult } from "../support/interop.js";
import { KEY_MODE_NAMES, KEY_MODES, type KeyModeName } from "../support/key_modes.js";
import { hasProgram, requires } from "../support/requires.js";
import { seedOf } from "../support/seeds.js";
import { TxnFaults } from "../support/txn/faults.js";

const BINDING = process.env.RUTILE_ENGINE ?? "rocksdb";
const SEED = seedOf(Date.now());

/** Runs `work` while the Go clients do; resolves with porcupine's verdict. */
async function recorded(mode: KeyModeName, work: (faults: TxnFaults) => Promise<void>): Promise<CheckResult> {
  const log: string[] = [];
  const cluster = new Cluster({
    config: { ...QUICK, ...BUSY_TTL_PASS, ...KEY_MODES[mode], "engine.binding": BINDING },
    onLog: (member, line) => log.push(`[${member}] ${line}`),
  });
  const history = new GoHistory(mode);
  try {
    await cluster.start();
    await cluster.ready();
    const keys = history.boundaries;
    await cluster.splitAt(keys.at(-2) as Uint8Array);
    history.start(program, cluster.pdEndpoints, SEED);
    const prng = new Prng(BigInt(SEED));
    await work(new TxnFaults({ cluster, load: history, keys, prng, wall: undefined }));
    assert.equal(cluster.deaths, []);
    return await history.finish();
  } catch (error) {
    throw new Error([`seed ${SEED}: ${(error as Error).stack}`, ...log.slice(-40)].join("\n"));
  } finally {
    history.close();
    await cluster.stop();
  }
}

const present =
  requires("go", () => hasProgram("go")) && (BINDING !== "librocksdb" || requires("librocksdb", librocksdbLoads));
const program = present ? await buildGo("current", "history") : "";

for (const mode of KEY_MODE_NAMES) {
  (present ? test : test.skip)(`${mode}: what client-go sees under faults is linearizable`, async () => {
    const verdict = await recorded(mode, async (faults) => {
      await faults.passLeadersAround();
      await faults.round([0, 0]);
      await faults.merge();
    });
    const passed = mode === "V1TTL" ? ["raw"] : ["raw", "txn"];
    assert.equal(verdict, { passed, failed: [] }, `seed ${SEED}: ${verdict.failed.join("\n")}`);
  });
}

// The bug lies above the engine, so one binding shows it.
if (BINDING === "rocksdb") {
  (present ? test : test.skip)("porcupine refuses the history of stores with a planted bug", async () => {
    const preload = new URL("../sim/bugs/preload.js", import.meta.url).href;
    process.env.RUTILE_NODE_OPTIONS = `--import ${preload}`;
    process.env.PLANTED_BUG = "timestamps_outlive_the_term";
    try {
      const { failed, passed } = await recorded("V2", (faults) => faults.passLeadersAround());
      assert.match(failed.join(), /^raw: the \d+ operations on \S+ are not linearizable; no order /);
      assert.equal(passed, ["txn"]);
    } finally {
      delete process.env.RUTILE_NODE_OPTIONS;
    }
  });
}

test.run();
