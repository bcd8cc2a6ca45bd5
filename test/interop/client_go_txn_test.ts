/**
 * Transactions of the unmodified Go client, current and of the TiDB 8.5 line, against one node and
 * against three stores: both kinds, async commit, one phase, many Regions, clients that die, deadlocks.
 * On each binding both clients run, one of them on three stores, and batching is on and off.
 *
 * client-go's own integration suite is not run, because it imports TiDB. With those imports replaced, it runs with
 * `-with-tikv`. Four of its tests can fail by their own assumptions: TestReplicaReadAdjuster expects the leader on
 * store 1, and TestResolveTxnFallbackFromAsyncCommit, TestRollbackAsyncCommitEnforcesFallback and
 * TestSnapshotUseResolveForRead depend on time.
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @timeout 1200
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { librocksdbLoads } from "../support/engine/librocksdb.js";
import { buildGo, runChecks } from "../support/interop.js";
import { besideQueue, HOT_KEY } from "../support/open/hot_counter.js";
import { startRutile, THREE_STORES } from "../support/process/rutile_process.js";
import { hasProgram, requires } from "../support/requires.js";

const BINDING = process.env.RUTILE_ENGINE ?? "rocksdb";
const CHECKS = 17;
const HOT_CHECKS = 8;
const ROWS = 5000;
const IS_NPM = BINDING === "rocksdb";
const CLIENTS = [
  { name: "current", stores: IS_NPM ? 1 : 3, batch: !IS_NPM },
  { name: "tidb-8.5", stores: IS_NPM ? 3 : 1, batch: IS_NPM },
] as const;
/** Stores hear of a safe point before the clients, so that it is theirs to refuse. */
const CONFIG = `[engine]\nbinding = "${BINDING}"\n[gc]\npoll-interval = "50ms"\n`;
const THREE = { args: THREE_STORES };

async function checkClient(program: string, stores: 1 | 3, batch: boolean): Promise<void> {
  const node = await startRutile({ config: CONFIG, ...(stores === 3 && THREE) });
  try {
    const args = ["-pd", node.ready.pd, `-batch=${batch}`, "-rows", String(ROWS)];
    await besideQueue(`rutile://${node.ready.pd}`, async () => {
      const { failed, passed } = await runChecks(program, [...args, "-hot", HOT_KEY]);
      assert.equal([failed, passed.length], [[], HOT_CHECKS]);
      return HOT_CHECKS;
    });
    const result = await runChecks(program, args);
    assert.equal(result.failed, [], `${result.failed.join("\n")}\n${node.output()}`);
    assert.is(result.passed.length, CHECKS);
  } finally {
    assert.is(await node.stop(), 0, node.output());
  }
}

const present =
  requires("go", () => hasProgram("go")) && (BINDING !== "librocksdb" || requires("librocksdb", librocksdbLoads));
for (const { batch, name, stores } of CLIENTS) {
  const program = present ? await buildGo(name, "txn") : "";
  const title = `client-go ${name}, transactions, batching ${batch ? "on" : "off"}, ${stores} stores`;
  (present ? test : test.skip)(title, () => checkClient(program, stores, batch));
}

test.run();
