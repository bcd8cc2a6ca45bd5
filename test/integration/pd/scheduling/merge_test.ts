/**
 * Merges over the wire: the checker by itself, its configuration, and what keeps regions apart.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../../src/base/index.js";
import { encodeBytes, keyspacePrefix } from "../../../../src/format/codec/index.js";
import { PromMetrics } from "../../../../src/node/metrics/registry.js";
import { eventually } from "../../../support/eventually.js";
import { startTestPd, type TestPd } from "../../../support/pd/embedded.js";
import { type AnyJson, ask, mustAsk } from "../../../support/pd/http.js";
import { type LedRegion, PdLeader, startStores } from "../../../support/pd/leader.js";

/** Where the two regions meet: the keys of keyspace 7 begin there. */
const BORDER = encodeBytes(keyspacePrefix("txn", 7));
const peersFrom = (id: number) => [1, 2, 3].map((storeId) => ({ id: id + storeId, storeId }));
const LEFT: LedRegion = { id: 2, confVer: 5, version: 2, peers: peersFrom(100), leader: 1 };
const RIGHT: LedRegion = { id: 6, confVer: 5, version: 2, peers: peersFrom(200), leader: 2 };

/** Three stores with the regions 2 and 6 of 10 MiB each, side by side. */
async function withTwo(body: (pd: TestPd, leader: PdLeader) => Promise<void>): Promise<void> {
  const metrics = new PromMetrics();
  const pd = await startTestPd({ deps: { metrics, metricsText: () => metrics.scrape() } });
  const leader = new PdLeader(pd);
  try {
    await startStores(pd, 3);
    await mustAsk(pd, "POST", "v1/schedulers/all", { delay: 600 });
    await leader.report({ ...LEFT, endKey: BORDER, written: 1e6 });
    await leader.report({ ...RIGHT, startKey: BORDER, written: 1e6 });
    await body(pd, leader);
  } finally {
    leader.end();
    await pd.stop();
  }
}

const set = (pd: TestPd, change: object) => mustAsk(pd, "POST", "v1/config", change);

/** Waits until PD says why region 2 does not merge. */
async function reason(pd: TestPd, expected: RegExp): Promise<void> {
  await eventually(`${expected}`, async () => {
    const all = (await mustAsk(pd, "GET", "v1/operators/reasons")) as unknown as AnyJson[];
    const found = all.find(({ region_id }) => Number(region_id) === 2);
    return expected.test(String(found?.reason));
  });
}

test("small regions merge once they have rested; metrics count it", () =>
  withTwo(async (pd, leader) => {
    await reason(pd, /^small, but it rests for (60|59) min after .* \(split-merge-interval\)$/);
    assert.equal(leader.orders, []);
    await set(pd, { "split-merge-interval": "0s" });
    const order = await leader.order("merge", ({ merge }) => merge !== undefined);
    const [source, target] = [order.regionId, order.merge?.target.id];
    assert.equal([source, target].sort(), [2, 6]);
    const grown = { ...(target === 6 ? RIGHT : LEFT), version: 4, written: 1e6 };
    await leader.report(grown);
    const { regions } = await mustAsk(pd, "GET", "v1/regions");
    assert.equal(
      (regions as unknown as AnyJson[]).map(({ id }) => id),
      [target],
    );
    const hot = await mustAsk(pd, "GET", "v1/hotspot/regions/write");
    assert.is(hot.as_peer?.["1"]?.regions_count, 1, "what is gone is not hot");
    const gone = await ask(pd, "GET", `v1/operators/${source}?object`);
    assert.is((gone.json as AnyJson).status, "success", "the history knows the source");
    const metrics = await (await fetch(`http://${pd.pd.address}/metrics`)).text();
    for (const line of [
      /^pd_checker_event_count\{type="merge_checker",name="new-operator"\} 1$/m,
      /^pd_schedule_operators_count\{type="merge-region",event="create"\} 2$/m,
      /^pd_schedule_operators_count\{type="merge-region",event="success"\} 2$/m,
    ]) {
      assert.match(metrics, line);
    }
  }));

test("keyspaces and labels keep regions apart, until they are gone", () =>
  withTwo(async (pd, leader) => {
    await mustAsk(pd, "POST", "v2/keyspaces/id", { id: 7, name: "seven" });
    await set(pd, { "split-merge-interval": "0s" });
    await reason(pd, /region 6 belongs to another keyspace/);
    const merge = { name: "merge-region", source_region_id: 2, target_region_id: 6 };
    const refused = await ask(pd, "POST", "v1/operators", merge);
    assert.is(refused.status, 500);
    assert.match(String(refused.json), /region 6 belongs to another keyspace/);
    for (const state of ["DISABLED", "ARCHIVED", "TOMBSTONE"])
      await mustAsk(pd, "PUT", "v2/keyspaces/seven/state", { state });
    await leader.order("merge", ({ merge: into }) => into !== undefined);
    const label = {
      id: "apart",
      labels: [{ key: "merge_option", value: "deny" }],
      rule_type: "key-range",
      data: [{ start_key: "", end_key: "" }],
    };
    await mustAsk(pd, "POST", "v1/config/region-label/rule", label);
    await mustAsk(pd, "DELETE", "v1/operators");
    await reason(pd, /^small, but it has the label merge_option=deny$/);
    label.labels = [{ key: "x", value: "y" }];
    label.data = [{ start_key: toHex(BORDER), end_key: "" }];
    await mustAsk(pd, "POST", "v1/config/region-label/rule", label);
    await reason(pd, /region 6 has other placement rules or labels/);
  }));

test("the configuration is shown and obeyed, also for a while", () =>
  withTwo(async (pd, leader) => {
    const shown = async (): Promise<unknown[]> => {
      const { schedule } = await mustAsk(pd, "GET", "v1/config");
      return [
        "merge-schedule-limit",
        "max-merge-region-size",
        "max-merge-region-keys",
        "split-merge-interval",
        "enable-one-way-merge",
        "enable-cross-table-merge",
      ].map((key) => schedule?.[key]);
    };
    assert.equal(await shown(), [8, 54, 0, "1h0m0s", "false", "true"]);
    // What BR and Lightning send while they restore.
    const pause = { "schedule.max-merge-region-size": 0, "schedule.max-merge-region-keys": 0 };
    await mustAsk(pd, "POST", "v1/config?ttlSecond=600", pause);
    await set(pd, { "split-merge-interval": "0s", "enable-one-way-merge": "true" });
    assert.equal(await shown(), [8, 0, 0, "0s", "true", "true"]);
    await leader.report({ ...LEFT, endKey: BORDER, confVer: 6 });
    assert.equal(leader.orders, []);
    await mustAsk(pd, "POST", "v1/config?ttlSecond=0", pause);
    const order = await leader.order("merge", ({ merge }) => merge !== undefined);
    assert.equal([order.regionId, order.merge?.target.id], [2, 6], "only into the next one");
    const bad = await ask(pd, "POST", "v1/config", { "split-merge-interval": "soon" });
    assert.match(String(bad.json), /split-merge-interval: "soon" is not a valid value/);
  }));

test("requests that cannot be carried out say why", () =>
  withTwo(async (pd, leader) => {
    const merge = async (body: object): Promise<string> => {
      const { json, status } = await ask(pd, "POST", "v1/operators", {
        name: "merge-region",
        ...body,
      });
      return `${status} ${json}`;
    };
    assert.match(await merge({}), /^400 missing region id/);
    assert.match(await merge({ source_region_id: 9 }), /^404 region 9 not found/);
    assert.match(await merge({ source_region_id: 2 }), /^500 .*invalid target_region_id/);
    const [source_region_id, target_region_id] = [2, 6];
    assert.match(await merge({ source_region_id, target_region_id: 7 }), /region 7 not found/);
    assert.match(await merge({ source_region_id, target_region_id: 2 }), /region 2 is not a neigh/);
    await leader.report({ ...RIGHT, startKey: BORDER, confVer: 6, peers: RIGHT.peers.slice(0, 2) });
    assert.match(await merge({ source_region_id, target_region_id }), /region 6 has abnormal peer/);
  }));

test.run();
