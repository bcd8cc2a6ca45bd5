/**
 * Placement rules and region labels through PD's HTTP API, as SQL nodes send them, and across restarts.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex } from "../../../../src/base/index.js";
import { eventually } from "../../../support/eventually.js";
import { startTestPd, type TestPd, testRegion, testStore } from "../../../support/pd/embedded.js";
import { type AnyJson, ask, mustAsk } from "../../../support/pd/http.js";
import { PdLeader, startStores } from "../../../support/pd/leader.js";
import { tmpDir } from "../../../support/tmp.js";

async function bootstrapped(dataDir?: string): Promise<TestPd> {
  const pd = await startTestPd(dataDir === undefined ? {} : { options: { dataDir } });
  const labels = [{ key: "zone", value: "z1" }];
  const store = testStore(1, "127.0.0.1:1", { labels });
  await pd.client.call("Bootstrap", { store, region: testRegion(1) });
  return pd;
}

async function withPd(run: (pd: TestPd) => Promise<void>): Promise<void> {
  const pd = await bootstrapped();
  try {
    await run(pd);
  } finally {
    await pd.stop();
  }
}

const without = ({ create_timestamp, ...rest }: Record<string, unknown>) => rest;
const END = "7480000000000000ff3400000000000000f8";
const START = "7480000000000000ff3300000000000000f8";

/** What TiDB sends for a table with a placement policy. */
function tableBundle(more: object = {}) {
  const place = { label_constraints: [{ key: "zone", op: "in", values: ["z1"] }] };
  const keys = { start_key: START, end_key: END };
  const rule = { group_id: "TiDB_DDL_51", id: "0", role: "voter", is_witness: false, count: 3 };
  const rules = [{ ...rule, ...keys, ...place, ...more }];
  return { group_id: "TiDB_DDL_51", group_index: 40, group_override: true, rules };
}

test("the default rule is there and follows max-replicas, both ways", () =>
  withPd(async (pd) => {
    const [rule] = (await mustAsk(pd, "GET", "v1/config/rules")) as unknown as AnyJson[];
    const keys = { start_key: "", end_key: "", role: "voter", is_witness: false };
    const expected = { group_id: "pd", id: "default", ...keys, count: 3 };
    assert.equal(without(rule as Record<string, unknown>), expected);
    await mustAsk(pd, "POST", "v1/config", { "max-replicas": 5 });
    assert.is((await mustAsk(pd, "GET", "v1/config/rule/pd/default")).count, 5);
    await mustAsk(pd, "POST", "v1/config/rule", { ...expected, count: 1 });
    assert.is((await mustAsk(pd, "GET", "v1/config/replicate"))["max-replicas"], 1);
    const bad = await ask(pd, "POST", "v1/config/rule", { ...expected, count: 0 });
    const text = "[PD:placement:ErrRuleContent]invalid rule content, invalid count 0";
    assert.equal([bad.status, bad.json], [400, text]);
    assert.is((await ask(pd, "GET", "v1/config/rule/pd/other")).status, 404);
  }));

test("bundles: set in part, read by group, replaced, deleted, and kept over a restart", async () => {
  const dataDir = tmpDir("rules");
  let pd = await bootstrapped(dataDir);
  try {
    await mustAsk(pd, "POST", "v1/config/placement-rule?partial=true", [tableBundle()]);
    await pd.stop();
    pd = await startTestPd({ options: { dataDir } });
    const bundles = await mustAsk(pd, "GET", "v1/config/placement-rule");
    assert.equal(
      (bundles as unknown as AnyJson[]).map(({ group_id }) => group_id),
      ["pd", "TiDB_DDL_51"],
    );
    const bundle = await mustAsk(pd, "GET", "v1/config/placement-rule/TiDB_DDL_51");
    assert.is(bundle.group_index, 40);
    assert.equal(bundle.rules?.[0]?.label_constraints, tableBundle().rules[0]?.label_constraints);
    const state = `v1/regions/replicated?startKey=${START}&endKey=${END}`;
    assert.is(await mustAsk(pd, "GET", state), "INPROGRESS", "one replica, three are wanted");
    const empty = { group_id: "TiDB_DDL_51", group_index: 0, group_override: false, rules: [] };
    await mustAsk(pd, "POST", "v1/config/placement-rule?partial=true", [empty]);
    const gone = await mustAsk(pd, "GET", "v1/config/placement-rule/TiDB_DDL_51");
    assert.equal(gone, { ...empty, rules: null });
  } finally {
    await pd.stop();
  }
});

test("rules that no store can satisfy, and keys without a voter, are refused whole", () =>
  withPd(async (pd) => {
    const nowhere = [{ key: "zone", op: "in", values: ["z9"] }];
    const path = "v1/config/placement-rule?partial=true";
    const bundle = tableBundle({ label_constraints: nowhere });
    const unmatched = await ask(pd, "POST", path, [bundle]);
    assert.is(unmatched.status, 400);
    assert.match(String(unmatched.json), /can not match any store/);
    const learners = await ask(pd, "POST", path, [tableBundle({ role: "learner" })]);
    assert.is(learners.status, 500);
    const range = `{${START.toUpperCase()}, ${END.toUpperCase()}}`;
    const what = `needs at least one leader or voter for range ${range}`;
    assert.match(String(learners.json), what);
    assert.is((await mustAsk(pd, "GET", "v1/config/rules")).length, 1);
  }));

test("groups and batches, as TiDB sends them for TiFlash replicas", () =>
  withPd(async (pd) => {
    const group = { id: "tiflash", index: 120 };
    assert.is((await ask(pd, "GET", "v1/config/rule_group/tiflash")).status, 404);
    await mustAsk(pd, "POST", "v1/config/rule_group", group);
    assert.equal(await mustAsk(pd, "GET", "v1/config/rule_group/tiflash"), group);
    const rule = { group_id: "tiflash", role: "learner", count: 1, start_key: START, end_key: END };
    const add = (id: string) => ({ ...rule, id, action: "add", delete_by_id_prefix: false });
    await mustAsk(pd, "POST", "v1/config/rules/batch", ["table-1-r", "table-2-r"].map(add));
    assert.is((await mustAsk(pd, "GET", "v1/config/rules/group/tiflash")).length, 2);
    const del = { group_id: "tiflash", id: "table-", action: "del", delete_by_id_prefix: true };
    await mustAsk(pd, "POST", "v1/config/rules/batch", [del]);
    assert.equal(await mustAsk(pd, "GET", "v1/config/rules/group/tiflash"), []);
    const path = (pattern: string) => `v1/config/placement-rule/${encodeURIComponent(pattern)}?regexp`;
    assert.is((await ask(pd, "DELETE", path("(t+)+x"))).status, 400, "it might never end");
    await mustAsk(pd, "DELETE", path("^TiDB_DDL_.*"));
    const groups = (await mustAsk(pd, "GET", "v1/config/rule_groups")) as unknown as AnyJson[];
    assert.equal(groups, [{ id: "pd" }, group]);
  }));

const labelRule = (id: string, more: object = {}) => ({
  id,
  index: 1,
  labels: [{ key: "merge_option", value: "allow", ...more }],
  rule_type: "key-range",
  data: [{ start_key: START, end_key: END }],
});

test("region labels: set, patched, read by id, ended by time, kept over a restart", async () => {
  const dataDir = tmpDir("labels");
  let pd = await bootstrapped(dataDir);
  const rules = "v1/config/region-label/rules";
  try {
    assert.equal(await mustAsk(pd, "GET", rules), []);
    const table = labelRule("schema/test/tabelle-ü");
    await mustAsk(pd, "POST", "v1/config/region-label/rule", table);
    const patch = { sets: [labelRule("b"), labelRule("c", { ttl: "1h" })], deletes: ["x"] };
    await mustAsk(pd, "PATCH", rules, patch);
    await pd.stop();
    pd = await startTestPd({ options: { dataDir } });
    const found = (await mustAsk(pd, "GET", rules)) as unknown as AnyJson[];
    assert.equal(
      found.map(({ id }) => id),
      ["b", "c", table.id],
    );
    assert.match(String(found[1]?.labels?.[0]?.start_at), /^\w{3} \w{3} [ \d]\d [\d:]{8} UTC \d{4}$/);
    assert.equal(await mustAsk(pd, "GET", `${rules}/ids`, [table.id, "none"]), [table]);
    const path = `v1/config/region-label/rule/${encodeURIComponent(table.id)}`;
    assert.equal(await mustAsk(pd, "GET", path), table);
    await mustAsk(pd, "DELETE", path);
    assert.is((await ask(pd, "GET", path)).status, 404);
    const bad = await ask(pd, "PATCH", rules, { sets: [{ ...table, labels: [] }] });
    assert.equal([bad.status, /no region labels/.test(String(bad.json))], [400, true]);
    const past = { ttl: "1s", start_at: "Fri Jan  2 15:04:05 UTC 2026" };
    const ended = await ask(pd, "PATCH", rules, { sets: [labelRule("d", past)] });
    assert.match(String(ended.json), /expired ttl/);
  } finally {
    await pd.stop();
  }
});

test("the scheduler obeys: a rule moves a replica, a label stops that", async () => {
  const pd = await startTestPd();
  const leader = new PdLeader(pd);
  try {
    await startStores(pd, 4);
    const peers = [1, 2, 3].map((storeId) => ({ id: 100 + storeId, storeId }));
    await leader.report({ id: 2, confVer: 5, version: 1, peers, leader: 1 });
    const keys = { start_key: "", end_key: "" };
    const denied = { key: "schedule", value: "deny" };
    const label = { id: "rest", labels: [denied], rule_type: "key-range", data: [keys] };
    await mustAsk(pd, "POST", "v1/config/region-label/rule", label);
    const zones = { key: "zone", op: "in", values: ["z1", "z2", "z4"] };
    const rule = { id: "default", role: "voter", count: 3, label_constraints: [zones], ...keys };
    await mustAsk(pd, "POST", "v1/config/rule", { group_id: "pd", ...rule });
    await eventually("the label is the reason", async () => {
      const reasons = await mustAsk(pd, "GET", "v1/operators/reasons");
      return JSON.stringify(reasons).includes("schedule=deny");
    });
    assert.equal(leader.orders, []);
    await mustAsk(pd, "DELETE", "v1/config/region-label/rule/rest");
    const added = await leader.order("a learner on store 4", ({ changePeers }) => {
      return Number(changePeers?.[0]?.peer.storeId) === 4;
    });
    assert.is(added.changePeers?.[0]?.type, 2);
    assert.is(await mustAsk(pd, "GET", "v1/regions/replicated?startKey=&endKey="), "INPROGRESS");
  } finally {
    leader.end();
    await pd.stop();
  }
});

test("a region splits where a label begins, although it cannot where a rule begins", async () => {
  const pd = await startTestPd();
  const leader = new PdLeader(pd);
  try {
    await startStores(pd, 3);
    const peers = [1, 2, 3].map((storeId) => ({ id: 100 + storeId, storeId }));
    await leader.report({ id: 2, confVer: 5, version: 2, peers, leader: 1, startKey: fromHex(START) });
    const rule = { group_id: "g", id: "r", role: "voter", count: 3, start_key: `${START}07`, end_key: "" };
    await mustAsk(pd, "POST", "v1/config/rule", rule);
    const label = { ...labelRule("l"), data: [{ start_key: END, end_key: "" }] };
    await mustAsk(pd, "POST", "v1/config/region-label/rule", label);
    const { splitRegion } = await leader.order("a split", (order) => order.splitRegion !== undefined);
    assert.equal(splitRegion?.keys.map(toHex), [END]);
  } finally {
    leader.end();
    await pd.stop();
  }
});

test("a store without the location labels is refused while they are strictly matched", () =>
  withPd(async (pd) => {
    const strict = { "location-labels": "zone,host", "strictly-match-label": true };
    await mustAsk(pd, "POST", "v1/config", strict);
    const put = async (...keys: string[]): Promise<string> => {
      const labels = keys.map((key) => ({ key, value: "v" }));
      const store = testStore(9, "127.0.0.1:9", { labels });
      return (await pd.client.call("PutStore", { store })).header?.error?.message ?? "";
    };
    assert.match(await put("zone"), /need to specify the key: host/);
    assert.is(await put("zone", "host"), "");
  }));

test.run();
