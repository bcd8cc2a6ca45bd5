/** What pd-ctl asks for, by its paths and bodies: regions by rank, stores by label and state, weights. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { encodeBytes, keyspacePrefix } from "../../../src/format/codec/index.js";
import { eventually } from "../../support/eventually.js";
import { startTestPd, type TestPd, testStore } from "../../support/pd/embedded.js";
import { type AnyJson, ask, mustAsk } from "../../support/pd/http.js";
import { PdLeader, startStores } from "../../support/pd/leader.js";
import { withLiveNode } from "../../support/store/live_node.js";
import { tmpDirInMemory } from "../../support/tmp.js";

/** Four stores; region 2 up to "k" on 1, 2 and 3, region 5 from there on, with a learner on 4. */
async function withRegions(body: (pd: TestPd, leader: PdLeader) => Promise<void>): Promise<void> {
  const pd = await startTestPd();
  const leader = new PdLeader(pd);
  try {
    await startStores(pd, 4);
    await mustAsk(pd, "POST", "v1/schedulers/all", { delay: 600 });
    await mustAsk(pd, "POST", "v1/config", { "halt-scheduling": true });
    const peers = [1, 2, 3].map((storeId) => ({ id: 100 + storeId, storeId }));
    const more = peers.map((peer) => ({ ...peer, id: peer.id + 100 }));
    const k = Uint8Array.of(107);
    await leader.report({ id: 2, confVer: 5, version: 2, peers, leader: 1, endKey: k });
    const learner = { id: 204, storeId: 4, role: 1 };
    const right = { confVer: 9, version: 2, startKey: k, pending: [learner] };
    await leader.report({ id: 5, ...right, peers: [...more, learner], leader: 2 });
    await body(pd, leader);
  } finally {
    leader.end();
    await pd.stop();
  }
}

const ids = ({ regions }: AnyJson): number[] => (regions as unknown as { id: number }[]).map(({ id }) => id);

test("region: top, store, histograms, holes, labels", () =>
  withRegions(async (pd) => {
    const get = (path: string) => mustAsk(pd, "GET", `v1/${path}`);
    for (const name of ["readflow", "writeflow", "version", "size", "keys"])
      assert.is(ids(await get(`regions/${name}?limit=5`)).length, 2, name);
    assert.equal(ids(await get("regions/confver?limit=1")), [5]);
    assert.equal(ids(await get("regions/store/4?type=all")), [5]);
    assert.equal(ids(await get("regions/store/4?type=pending")), [5]);
    assert.equal(ids(await get("regions/store/1?type=leader")), [2]);
    assert.equal(ids(await get("regions/store/3?type=learner")), []);
    const sizes = (await get("regions/check/hist-size?bound=4")) as unknown;
    assert.equal(sizes, [{ start: 8, end: 11, count: 2 }]);
    assert.equal(await get("regions/range-holes"), []);
    const range = [{ start_key: "6B", end_key: "" }];
    const label = {
      id: "a",
      labels: [{ key: "x", value: "y" }],
      rule_type: "key-range",
      data: range,
    };
    await mustAsk(pd, "POST", "v1/config/region-label/rule", label);
    assert.equal(await get("region/id/5/labels"), [{ key: "x", value: "y" }]);
    assert.is(await get("region/id/5/label/x"), "y");
    assert.equal(await get("region/id/2/labels"), []);
  }));

test("region: undersized ones, those of a keyspace, and one that is missing", () =>
  withRegions(async (pd, leader) => {
    const get = (path: string) => mustAsk(pd, "GET", `v1/${path}`);
    assert.equal(ids(await get("regions/check/undersized-region")), [2, 5]);
    await mustAsk(pd, "POST", "v1/config", { "max-merge-region-size": 9 });
    assert.equal(ids(await get("regions/check/undersized-region")), []);

    assert.equal(ids(await get("regions/keyspace/id/0")), [5], "it holds both kinds of keys, and is shown once");
    await mustAsk(pd, "POST", "v2/keyspaces/id", { name: "a", id: 1 });
    const border = (mode: "raw" | "txn", id: number) => encodeBytes(keyspacePrefix(mode, id));
    const borders = [border("raw", 1), border("raw", 2), border("txn", 1), border("txn", 2)];
    for (const [at, startKey] of borders.entries()) {
      const [id, endKey = new Uint8Array(0)] = [10 + at, borders[at + 1]];
      await leader.report({
        id,
        confVer: 9,
        version: 3,
        startKey,
        endKey,
        peers: [{ id: 300 + at, storeId: 1 }],
        leader: 1,
      });
    }
    assert.equal(ids(await get("regions/keyspace/id/1")), [10, 12]);
    assert.equal(ids(await get("regions/keyspace/id/1?limit=1")), [10]);
    assert.equal(ids(await get("regions/keyspace/id/1?limit=0")), [10, 12]);

    for (const path of ["id/77", "id/9007199254740993", "key/l"]) {
      const { end_key, epoch, id, start_key } = await get(`region/${path}`);
      assert.equal([id, start_key, end_key, epoch], [0, "", "", undefined], path);
    }
  }));

test("region: oversized ones, by the limits that a store has at the time", () =>
  withLiveNode({}, ({ set, status: statusAddress }) =>
    withRegions(async (pd) => {
      // Store 1 gets the status port of a real store. The leader of region 5 has none, so the same limits count there.
      await pd.client.call("PutStore", { store: testStore(1, "127.0.0.1:20001", { statusAddress }) });
      const oversizedFrom = async (size: string): Promise<number[]> => {
        await set({ "coprocessor.region-split-size": size, "coprocessor.region-max-size": size });
        return eventually("the store answers PD", async () => {
          const { json, status } = await ask(pd, "GET", "v1/regions/check/oversized-region");
          return status === 200 && ids(json);
        });
      };
      assert.equal(await oversizedFrom("11MiB"), []);
      assert.equal(await oversizedFrom("10MiB"), [2, 5]);
    }),
  ));

test("config: the server's values and the replication mode", () =>
  withRegions(async (pd) => {
    assert.is((await mustAsk(pd, "GET", "v1/config/pd-server"))["max-gap-reset-ts"], "24h0m0s");
    assert.equal(await mustAsk(pd, "GET", "v1/config/replication-mode"), { "replication-mode": "majority" });
  }));

test("store: labels, by label, by state, weight and limits over a restart", async () => {
  const dataDir = tmpDirInMemory("pd");
  let pd = await startTestPd({ options: { dataDir } });
  try {
    await startStores(pd, 3);
    assert.is(((await mustAsk(pd, "GET", "v1/labels")) as unknown as []).length, 3);
    const counted = async (path: string) => (await mustAsk(pd, "GET", `v1/${path}`)).count;
    assert.is(await counted("labels/stores?name=zone&value=z2"), 1);
    assert.is(await counted("labels/stores?name=(a%2B)%2B%24&value="), 0, "text, not a pattern");
    assert.is(await counted("stores/check?state=up"), 3);
    assert.is(await counted("stores/check?state=down&state=offline"), 0);
    await mustAsk(pd, "POST", "v1/store/1/weight", { leader: 2, region: 0.5 });
    await mustAsk(pd, "POST", "v1/stores/limit", { rate: 33, labels: { zone: "z1" } });
    await mustAsk(pd, "DELETE", "v1/store/1?force");
    await pd.stop();
    pd = await startTestPd({ options: { dataDir } });
    const { leader_weight, region_weight } = (await mustAsk(pd, "GET", "v1/store/1")).status as AnyJson;
    assert.equal([leader_weight, region_weight], [2, 0.5]);
    const limits = await mustAsk(pd, "GET", "v1/stores/limit");
    assert.is(limits["1"]?.["add-peer"], 33);
    const leaving = Number(limits["1"]?.["remove-peer"]);
    assert.ok(leaving > 1e6, "a store that leaves gives its replicas up as fast as others take them");
    assert.equal(limits["2"], { "add-peer": 15, "remove-peer": 15 });
  } finally {
    await pd.stop();
  }
});

test("hot: what stores and regions read and write", () =>
  withRegions(async (pd) => {
    const interval = { startTimestamp: 100, endTimestamp: 110 };
    const stats = { storeId: 1, startTime: 9, interval, bytesWritten: 20_480, keysRead: 50 };
    await pd.client.call("StoreHeartbeat", { stats });
    const stores = await mustAsk(pd, "GET", "v1/hotspot/stores");
    assert.equal([stores["bytes-write-rate"], stores["keys-read-rate"]], [{ "1": 2048 }, { "1": 5 }]);
    const hot = await mustAsk(pd, "GET", "v1/hotspot/regions/write?store_id=1");
    assert.is(hot.as_leader?.["1"]?.store_bytes, 2048);
  }));

test("operator: roles of transfer-region, cancel all", () =>
  withRegions(async (pd) => {
    const body = { name: "transfer-region", region_id: 5, to_store_ids: [1, 2, 4] };
    await mustAsk(pd, "POST", "v1/operators", {
      ...body,
      peer_roles: ["learner", "leader", "voter"],
    });
    const [operator] = (await mustAsk(pd, "GET", "v1/operators?object")) as unknown as AnyJson[];
    assert.match(String(operator?.steps), /demote peer 201 on store 1/);
    await mustAsk(pd, "DELETE", "v1/operators");
    assert.equal(await mustAsk(pd, "GET", "v1/operators"), []);
  }));

test("what is not there says so", () =>
  withRegions(async (pd) => {
    const cases: readonly [string, string, unknown, number, RegExp][] = [
      ["POST", "config", { "region-score-formula-version": "v1" }, 400, /stays v2/],
      ["POST", "config/label-property", { type: "reject-leader" }, 501, /placement rule/],
      ["POST", "config", { "high-space-ratio": 0.7 }, 400, /would have no effect/],
      ["POST", "config", { "pd-server.max-gap-reset-ts": "24h" }, 400, /cannot be set/],
      ["POST", "config/replication-mode", { "replication-mode": "dr-auto-sync" }, 501, /majority/],
      ["POST", "config/cluster-version", { "cluster-version": "9.0.0" }, 501, /cannot be set/],
      ["GET", "regions/check/oversized-region", undefined, 503, /status ports/],
      ["GET", "regions/keyspace/id/7", undefined, 400, /keyspace does not exist/],
      ["GET", "regions/keyspace/id/x", undefined, 400, /invalid syntax/],
      ["GET", "regions/keyspace/id/0?limit=x", undefined, 400, /invalid limit/],
      ["GET", "hotspot/regions/history", undefined, 501, /not kept/],
      ["GET", "regions/cpu", undefined, 501, /not queries or CPU/],
      ["GET", "regions/size?limit=x", undefined, 400, /whole number/],
      ["GET", "regions/check/hist-keys?bound=1", undefined, 400, /at least 1000/],
      ["GET", "regions/store/1?type=x", undefined, 400, /unknown type x/],
      ["GET", "stores/check?state=x", undefined, 400, /unknown StoreState: x/],
      ["POST", "store/1/weight", { leader: -1, region: 1 }, 400, /non-negative/],
      ["POST", "store/9/weight", { leader: 1, region: 1 }, 404, /store 9 not found/],
      [
        "POST",
        "operators",
        { name: "transfer-region", region_id: 5, to_store_ids: [1], peer_roles: ["x"] },
        500,
        /invalid peer role x/,
      ],
    ];
    for (const [method, path, body, status, text] of cases) {
      const reply = await ask(pd, method, `v1/${path}`, body);
      assert.is(reply.status, status, `${method} ${path}: ${JSON.stringify(reply.json)}`);
      assert.match(String(reply.json), text);
    }
  }));

test.run();
