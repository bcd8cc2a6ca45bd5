/**
 * One member of a cluster of three stores comes back on an old copy of its directory. The cases share a
 * cluster of processes under load.
 * @full
 * @timeout 600
 */
import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LoadedCluster } from "../../support/cluster_load.js";
import { eventually } from "../../support/eventually.js";
import { ANY_STORE_PORTS, Rutile, runRutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const dataDir = tmpDir("old-copy");
const loaded = new LoadedCluster({ dataDir, config: { "engine.binding": "auto" } });

/** Copies a member's directory; returns the function that puts the copy in its place. */
function copy(member: string): () => void {
  const [own, kept] = [join(dataDir, member), join(dataDir, `${member}.copy`)];
  cpSync(own, kept, { recursive: true });
  return () => {
    rmSync(own, { recursive: true });
    renameSync(kept, own);
  };
}

test.after(() => loaded.stop());

test("a PD from its copy splits with new ids, also while a store is down", () =>
  loaded.underLoad(async (cluster) => {
    await cluster.killPd();
    const putBack = copy("pd");
    await cluster.startPd();
    await cluster.ready();
    await cluster.splitAt("g", { kind: "raw" });
    const known = (await cluster.regions()).flatMap(({ id, peers }) => [id, ...peers.map((peer) => peer.id)]);
    await cluster.killPd();
    await cluster.kill(2);
    putBack();
    await cluster.startPd();
    await cluster.splitAt("t");
    await cluster.restart(2);
    await cluster.ready();
    const regions = await cluster.regions();
    const fresh = regions.filter(({ id }) => !known.includes(id));
    assert.equal([regions.length, fresh.length], [4, 1]);
    assert.ok(known.every((id) => id < (fresh[0]?.id as number)));
  }));

test("a store on an old copy is refused at each start, and its replacement gets all data", () =>
  loaded.underLoad(async (cluster, load) => {
    const endpoints = cluster.pdEndpoints.join();
    const pd = ["ctl", "--pd", endpoints];
    const id = `${cluster.stores[1]?.id}`;
    await cluster.stopStore(1);
    const putBack = copy("store-2");
    await cluster.restart(1);
    await load.reaches(load.history.acknowledged + 20);
    await cluster.kill(1);
    putBack();
    for (let starts = 0; starts < 2; starts++) {
      const own = ["--data-dir", join(dataDir, "store-2"), "--pd-endpoints", endpoints];
      const store = new Rutile(["store", ...own, ...ANY_STORE_PORTS]);
      await store.ready().then(
        () => store.stop(),
        () => undefined,
      );
      assert.is((await store.exited).code, 1);
      assert.match(store.stderr, `store ${id} was started on an old copy`);
      assert.not.match(store.stderr, /^\s+at /m);
    }
    await eventually("the store is deleted", async () => {
      const { code } = await runRutile([...pd, "store", "delete", id, "--force"]);
      return code === 0;
    });
    rmSync(join(dataDir, "store-2"), { recursive: true });
    await cluster.restart(1);
    await eventually("three replicas without the old store", async () =>
      (await cluster.regions()).every(
        ({ peers }) => peers.length === 3 && peers.every(({ storeId }) => `${storeId}` !== id),
      ),
    );
  }));

test.run();
