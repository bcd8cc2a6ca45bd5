/**
 * Programs get ids and epochs as bigints and give them back as such: through a client's PD, through a
 * PD of their own, and through Cluster.
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { ok, utf8 } from "../../../src/base/index.js";
import { type ClientPd, type ClientPorts, RawClient, TxnClient } from "../../../src/client/index.js";
import { keyModeOf } from "../../../src/client/key_mode.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { REAL_TIME } from "../../../src/client/real_time.js";
import { RpcPool } from "../../../src/client/rpc/pool.js";
import type { Cluster } from "../../../src/testing/index.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { setUp } from "../../support/set_up.js";
import { startTxnCluster, text } from "../../support/txn/cluster.js";
import { mustOk } from "../../support/txn/stage.js";

const test = suite("bigint ids");
const START = new Uint8Array(0);

let started: Awaited<ReturnType<typeof startTxnCluster>>;
let raw: RawClient;
setUp(test, async () => {
  started = await startTxnCluster();
  raw = await RawClient.connect({ pdEndpoints: started.cluster.pdEndpoints, ...NO_DEADLINES });
});
test.after(async () => {
  raw.close();
  await started.stop();
});

/** Returns the region of the first key and the id of the store that leads it. */
async function first() {
  const region = mustOk(await raw.pd.getRegion(START));
  assert.ok(region?.leader);
  const storeId: bigint = region.leader.storeId;
  return { region, storeId };
}

test("a client's PD takes and returns bigints", async () => {
  const { region, storeId } = await first();
  const ids: readonly bigint[] = [region.id, region.confVer, region.version, storeId];
  assert.ok(ids.every((id) => typeof id === "bigint" && id > 0n));
  assert.is(region.peers[0]?.storeId, storeId);
  assert.is(mustOk(await raw.pd.getStore(storeId))?.id, storeId);
  assert.is(mustOk(await raw.pd.getStore((1n << 53n) + 1n)), undefined);
  assert.is(mustOk(await raw.pd.getRegionById(region.id))?.region.id, region.id);
  assert.is(mustOk(await raw.pd.getAllStores())[0]?.id, storeId);
  assert.ok(mustOk(await raw.pd.allocId()) > region.id);
  const [split] = mustOk(await raw.pd.askBatchSplit(region, 1));
  assert.is(typeof split?.newPeerIds[0], "bigint");
  assert.is(typeof mustOk(await raw.pd.getTimestamps(1)), "bigint");
});

/** Returns the ports of a program with its own PD. */
function portsWith<Id extends bigint | number>(pd: ClientPd<Id>, clusterId: bigint): ClientPorts<Id> {
  const rpc = new RpcPool(TXN_CLIENT_DEFAULTS);
  return { pd, rpc, time: REAL_TIME, mode: keyModeOf("V1", "txn", 0), clusterId };
}

/** A PD such as programs have: a class whose methods need `this`. */
class OwnPd implements ClientPd {
  readonly #pd = raw.pd;
  readonly asked: unknown[] = [];

  getRegion(key: Uint8Array) {
    return this.#pd.getRegion(key);
  }
  getPrevRegion(key: Uint8Array) {
    return this.#pd.getPrevRegion(key);
  }
  getStore(id: bigint) {
    this.asked.push(id);
    return this.#pd.getStore(id);
  }
  getTimestamps(count: number) {
    return this.#pd.getTimestamps(count);
  }
  close(): void {}
}

test("a program's own PD answers with bigints or numbers", async () => {
  const { region, storeId } = await first();
  const clusterId = mustOk(await raw.pd.clusterId());
  const own = new OwnPd();
  const numbered: ClientPd<number> = {
    getRegion: async () =>
      ok({
        ...region,
        id: Number(region.id),
        confVer: Number(region.confVer),
        version: Number(region.version),
        peers: [{ id: Number(region.leader?.id), storeId: Number(storeId), role: 0 }],
        leader: undefined,
        downPeerIds: [],
        pendingPeerIds: [],
      }),
    getPrevRegion: async () => ok(undefined),
    getStore: async (id) => {
      const store = mustOk(await raw.pd.getStore(id));
      return ok(store && { ...store, id: Number(id) });
    },
    getTimestamps: (count) => raw.pd.getTimestamps(count),
    close: () => {},
  };
  for (const ports of [portsWith(own, clusterId), portsWith(numbered, clusterId)]) {
    const client = TxnClient.over(ports);
    await client.transaction((txn) => txn.put("k", utf8("v")));
    assert.is(text(await (await client.snapshot()).get("k")), "v");
    await client.close();
  }
  assert.equal(own.asked, [storeId]);
});

test("an id that no Number holds is refused by name", async () => {
  const { region } = await first();
  const pd = new OwnPd();
  pd.getRegion = async () => ok({ ...region, id: (1n << 53n) + 1n });
  const client = TxnClient.over(portsWith(pd, mustOk(await raw.pd.clusterId())));
  const snapshot = await client.snapshot();
  const failure = await snapshot.get("k").then(String, (error: Error) => error.message);
  assert.match(failure, /9007199254740993 as an id: ids are below 2\^53/);
  await client.close();
});

test("Cluster shows and takes bigints", async () => {
  const cluster: Cluster = started.cluster;
  const [store] = cluster.stores;
  const split = await cluster.splitAt("m");
  const ids: readonly (bigint | undefined)[] = [split.id, split.version, split.leader?.storeId];
  assert.ok(ids.every((id) => typeof id === "bigint"));
  assert.is(split.leader?.storeId, store?.id);
  assert.equal(
    (await cluster.regions()).map(({ id }) => typeof id),
    ["bigint", "bigint"],
  );
  await cluster.transferLeader(split.id, 0);
});

test.run();
