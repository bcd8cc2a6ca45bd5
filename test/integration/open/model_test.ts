/**
 * Every method of open()'s client against a model, in the default mode and in V2: in memory, on a
 * directory that is closed and opened again, and on clusters of one store and of three.
 *
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { connectTxnAdmin, keyModeOf } from "../../../src/client/internal.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import { type Client, open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { librocksdbLoads } from "../../support/engine/librocksdb.js";
import { MODEL_BOUNDS, OpenModel } from "../../support/open/model.js";
import { requires } from "../../support/requires.js";
import { testPrng } from "../../support/seeds.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { startTxnCluster, text } from "../../support/txn/cluster.js";

const CALLS = 120;
const binding = process.env.RUTILE_ENGINE ?? "rocksdb";
const hasBinding = binding !== "librocksdb" || requires("librocksdb", librocksdbLoads);

async function runOn(opening: Promise<Client>, model: OpenModel): Promise<void> {
  const db = await opening;
  await model.run(db, CALLS).finally(() => db.close());
}

for (const [version, apiVersion] of [
  [1, "V1"],
  [2, "V2"],
] as const) {
  if (hasBinding) {
    test(`${apiVersion} on a directory with ${binding}`, async () => {
      const [dir, model] = [tmpDirInMemory("open"), new OpenModel(testPrng(version))];
      const config = { "engine.binding": binding, "storage.reserve-space": "0B" };
      await runOn(open(dir, { config, ...(version === 2 && { apiVersion }) }), model);
      // The directory knows its mode.
      await runOn(open(dir, { config }), model);
    });
  }
  // The others use no binding.
  if (binding !== "rocksdb") continue;

  test(`${apiVersion} in memory`, () => runOn(open(":memory:", { apiVersion }), new OpenModel(testPrng(10 + version))));

  for (const stores of [1, 3]) {
    test(`${apiVersion} on ${stores} stores, in one Region, then in four with new leaders`, async () => {
      const config = { "storage.api-version": version };
      const { cluster, stop } = await startTxnCluster({ stores, config });
      const db = await open(`rutile://${cluster.pdEndpoints.join()}`, PATIENT);
      try {
        const model = new OpenModel(testPrng(20 * stores + version));
        await model.run(db, CALLS / 2);
        const mode = keyModeOf(apiVersion, "txn", 0);
        for (const [i, key] of MODEL_BOUNDS.entries()) {
          const bytes = typeof key === "string" ? utf8(key) : encodeArrayKey(key);
          const { id } = await cluster.splitAt(mode.toPd(mode.toWire(bytes)));
          await cluster.transferLeader(id, i % stores);
        }
        await model.run(db, CALLS);
      } finally {
        await db.close();
        await stop();
      }
    });
  }
}

if (binding === "rocksdb") {
  test("V1 in a cluster that was split at raw keys while it was empty", async () => {
    const { cluster, stop } = await startTxnCluster();
    for (const key of ["ab", "user"]) assert.is(text((await cluster.splitAt(key)).startKey), key);
    const db = await open(cluster.pdEndpoints, PATIENT);
    const admin = await connectTxnAdmin({ pdEndpoints: cluster.pdEndpoints });
    try {
      assert.equal(await db.reverseScan({ end: "user" }).toArray(), []);
      await new OpenModel(testPrng(3)).run(db, CALLS);
      const watch = db.text.watch();
      for (const key of ["a", "ab", "user"]) {
        await db.put(key, "1");
        assert.is((await watch.next()).value?.key, key);
      }
      assert.ok(await admin.resolve(await db.timestamp()), "GC can pass every Region");
    } finally {
      await Promise.all([db.close(), admin.close()]);
      await stop();
    }
  });
}

test.run();
