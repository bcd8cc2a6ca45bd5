/**
 * Porcupine checks what programs of open() see of one store and of three under faults. Their calls go over the link.
 * @full
 * @timeout 900
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../src/base/index.js";
import { Cluster } from "../../src/testing/index.js";
import { STALE_TIMESTAMP } from "../sim/calls/bugs.js";
import { QUICK } from "../support/cluster_load.js";
import { librocksdbLoads } from "../support/engine/librocksdb.js";
import { buildGo, type CheckResult } from "../support/interop.js";
import { boundaryAt, KEY_MODES } from "../support/key_modes.js";
import { RECORDED_KEYS, RecordedCalls } from "../support/open/recorded_calls.js";
import { hasProgram, requires } from "../support/requires.js";
import { seedOf } from "../support/seeds.js";
import { TxnFaults } from "../support/txn/faults.js";

const SEED = seedOf(Date.now());

async function metricsOf({ stores }: Cluster): Promise<string> {
  const pages = stores.map(async (it) => (await fetch(`http://${it.statusAddress}/metrics`)).text());
  return (await Promise.all(pages)).join();
}

async function recorded(
  mode: "V1" | "V2",
  binding: string,
  work: (faults: TxnFaults) => Promise<void>,
  stores = 3,
): Promise<CheckResult> {
  const cluster = new Cluster({
    stores,
    config: { ...QUICK, ...KEY_MODES[mode], "engine.binding": binding },
  });
  const load = new RecordedCalls();
  try {
    await cluster.start();
    await cluster.ready();
    await load.start(cluster.pdEndpoints, SEED);
    const keys = RECORDED_KEYS.map((key) => boundaryAt(mode, "txn", key));
    await work(new TxnFaults({ cluster, load, keys, prng: new Prng(BigInt(SEED)), wall: undefined }));
    assert.equal(cluster.deaths, []);
    const metrics = await metricsOf(cluster);
    for (const call of ["read", "scan", "write", "update"])
      assert.match(metrics, new RegExp(`_count\\{type="link_${call}".*\\} [1-9]`), `no link_${call}`);
    return await load.finish(program);
  } finally {
    await load.close();
    await cluster.stop();
  }
}

const hasGo = requires("go", () => hasProgram("go"));
const program = hasGo ? await buildGo("current", "history") : "";

for (const [mode, binding] of [
  ["V1", "rocksdb"],
  ["V2", "librocksdb"],
] as const) {
  const present = hasGo && (binding === "rocksdb" || requires(binding, librocksdbLoads));
  for (const stores of [1, 3])
    (present ? test : test.skip)(
      `${mode} on ${binding}, ${stores} stores: direct calls under faults are linearizable`,
      async () => {
        const work = async (faults: TxnFaults) => {
          if (stores === 1) return faults.roundOfOneStore().then(() => faults.roundOfOneStore());
          await faults.round([0, 0]);
          await faults.furtherRound();
          await faults.passLeadersAround();
        };
        const verdict = await recorded(mode, binding, work, stores);
        assert.equal(verdict, { passed: ["recorded"], failed: [] }, `seed ${SEED}: ${verdict.failed}`);
      },
    );
}

for (const [bug, stores, step] of [
  [STALE_TIMESTAMP.name, 3, "passLeadersAround"],
  ["joint_write_torn", 1, "roundOfOneStore"],
] as const)
  (hasGo ? test : test.skip)(`porcupine refuses the history of ${stores} stores with the bug ${bug}`, async () => {
    process.env.RUTILE_NODE_OPTIONS = `--import ${new URL("../sim/bugs/preload.js", import.meta.url).href}`;
    process.env.PLANTED_BUG = bug;
    try {
      const twice = (faults: TxnFaults) => faults[step]().then(() => faults[step]());
      const { failed } = await recorded("V1", "rocksdb", twice, stores);
      assert.match(failed.join(), /^recorded: the \d+ operations on the keys are not linearizable/);
    } finally {
      delete process.env.RUTILE_NODE_OPTIONS;
    }
  });

test.run();
