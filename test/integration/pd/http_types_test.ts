/** Every answer of the HTTP API has the form that PD's own Go types give it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { defaultsOf, PD_FIELDS } from "../../../src/base/config/index.js";
import { pdConfigJson } from "../../../src/node/effective_config.js";
import { V1_ROUTES } from "../../../src/pd/server/http/api.js";
import { KEYSPACE_ROUTES } from "../../../src/pd/server/http/keyspaces.js";
import { startTestPd, type TestPd } from "../../support/pd/embedded.js";
import { GoJsonCheck } from "../../support/pd/go_json.js";
import { ask, mustAsk } from "../../support/pd/http.js";
import { PdLeader, startStores } from "../../support/pd/leader.js";
import { runRutile } from "../../support/process/rutile.js";
import { FakeClock } from "../../support/time/fake_clock.js";

/**
 * A request, with the arguments of its route in braces; the types of its answer, in the server and in
 * client/http, or the status of its refusal; its body.
 */
type Case = readonly [request: string, answer: string | number, body?: unknown];

/** PD has no such route. */
const OWN = "any";
const REGION = "response.RegionInfo http.RegionInfo";
const REGIONS = "response.RegionsInfo http.RegionsInfo";
const STORES = "response.StoresInfo http.StoresInfo";
const RULES = "[]placement.Rule []http.Rule";
const LABELS = "[]labeler.LabelRule []http.LabelRule";
const KEYSPACE = "handlers.KeyspaceMeta http.tempKeyspaceMeta";

/** Only these structs may lack fields: a setting that has no effect here is not shown. */
const SETTINGS = /^\S+(Config|Param) /;
/** Fields that PD's structs lack, and that Go passes over. A misspelt name would show up among them. */
const ADDED = Object.entries({
  "config.Config": "backup engine etcd gc server",
  "config.DashboardConfig": "allowed-hosts enable-key-browser",
  "config.ReplicationConfig": "avoid-two-voters",
  "configutil.SecurityConfig": "access-rules certs-dir insecure secret secret-file",
  "handlers.ReadyStatus": "is_bootstrapped",
  "log.Config": "enable-timestamp",
  "operator.OpObject": "current_step details kind_name reason seconds start_time status_name steps",
  "response.RegionInfo": "approximate_columnar_kv_size",
  "response.StoreStatus": "applying_snap_count",
  "schedulers.grantLeaderSchedulerConfig": "batch",
  "versioninfo.Status": "kernel_type",
}).flatMap(([struct, names]) => names.split(" ").map((name) => `${struct} ${name}`));

const RANGE = { start_key: "", end_key: "" };
const RULE = {
  ...{ group_id: "g", id: "r", index: 1, override: true, role: "learner", count: 1, ...RANGE },
  label_constraints: [{ key: "zone", op: "in", values: ["z4"] }],
  ...{ location_labels: ["zone"], isolation_level: "zone" },
};
const BUNDLE = { group_id: "g", group_index: 1, rules: [RULE] };
const LABEL = {
  ...{ id: "l", rule_type: "key-range", data: [RANGE] },
  labels: [{ key: "k", value: "v", ttl: "1h" }],
};

const gets = (answer: Case[1], folder: string, names: string): Case[] =>
  names.split(" ").map((name) => [`GET ${folder}${name}`, answer]);
const change = (request: string, body?: unknown): Case => [request, "string", body];
const settings = (name: string, struct: string): Case => [
  `GET scheduler-config/{${name}-scheduler}/list`,
  `schedulers.${struct}`,
];

const CASES: readonly Case[] = [
  change("POST schedulers/{all}", { delay: 3600 }),
  ["GET ping", "string"],
  ["GET version", "api.version"],
  ["GET status", "versioninfo.Status http.State"],
  ["GET cluster", "metapb.Cluster"],
  ["GET cluster/status", "cluster.Status http.ClusterState"],
  ["GET members", "pdpb.GetMembersResponse http.MembersInfo"],
  ["GET leader", "pdpb.Member"],
  ["GET health", "[]api.Health []http.Health"],
  ["GET ready?verbose", "handlers.ReadyStatus"],
  change("POST leader/transfer/{pd}"),
  ["POST leader/resign", 500],
  ["DELETE members/name/{pd}", 400],
  ["DELETE members/id/{1}", 404],
  ...gets("api.minResolvedTS", "min-resolved-ts", "?scope= ?scope=cluster /{1}"),

  change("POST config", { "replica-schedule-limit": 0 }),
  change("POST config/schedule", { "max-store-down-time": "72h" }),
  change("POST config/replicate", { "location-labels": "zone" }),
  ["GET config", "config.Config"],
  ["GET config/schedule", "config.ScheduleConfig"],
  ["GET config/replicate", "config.ReplicationConfig"],
  ["GET config/cluster-version", "version"],
  ["GET config/pd-server", "config.PDServerConfig"],
  ["GET config/replication-mode", "config.ReplicationModeConfig"],
  ["POST config/cluster-version", 501],
  ["POST config/replication-mode", 501],
  ["GET config/label-property", "map[string][]config.StoreLabel"],
  ["POST config/label-property", 501],
  ["GET config/layers", OWN],

  ...gets(REGION, "region/", "id/{2} id/{5} id/{77} key/{a} key/{z}"),
  ...gets(REGIONS, "regions", "? /key /count /store/{1} /sibling/{2} /check/{down-peer}"),
  ...gets(REGIONS, "regions/", "writeflow readflow confver version size keys"),
  ...gets(REGIONS, "regions/", "check/undersized-region keyspace/id/{0}"),
  ["GET regions/check/oversized-region", 503],
  ...gets(501, "regions/", "writequery readquery cpu"),
  ...gets("[]api.histItem", "regions/check/", "hist-size hist-keys"),
  ["GET regions/range-holes", "[][]string"],
  ["GET regions/replicated?startKey=&endKey=", "string"],
  ...gets("statistics.RegionStats http.RegionStats", "stats/", "region region?count"),
  change("POST regions/accelerate-schedule", RANGE),
  change("POST regions/accelerate-schedule/batch", [RANGE]),
  ...gets("statistics.StoreHotPeersInfos http.StoreHotPeersInfos", "hotspot/regions/", "read write"),
  ["GET hotspot/stores", "handler.HotStoreStats"],
  ...gets(501, "hotspot/", "regions/history buckets"),

  change("POST operators", { name: "add-learner", region_id: 2, store_id: 4 }),
  ["GET operators", "[]string"],
  ["GET operators?object", "[]operator.OpObject"],
  ["GET operators/{2}", "string"],
  change("DELETE operators/{2}"),
  change("DELETE operators"),
  ["GET operators/records", "[]string"],
  ["GET operators/reasons", OWN],
  ["GET tolerance", OWN],

  ...["evict-leader", "grant-leader"].map((name) =>
    change("POST schedulers", { name: `${name}-scheduler`, store_id: 3 }),
  ),
  ...["shuffle-region", "shuffle-hot-region"].map((name) => change("POST schedulers", { name: `${name}-scheduler` })),
  ["POST schedulers", 400, { name: "balance-range-scheduler" }],
  ["GET schedulers", "[]string"],
  ["GET schedulers?status=paused&timestamp", "[]handler.schedulerPausedPeriod"],
  ["GET schedulers/diagnostic/{balance-leader-scheduler}", "schedulers.DiagnosticResult"],
  settings("balance-leader", "balanceLeaderSchedulerParam"),
  settings("balance-hot-region", "hotRegionSchedulerParam"),
  settings("evict-leader", "evictLeaderSchedulerConfig"),
  settings("grant-leader", "grantLeaderSchedulerConfig"),
  settings("evict-slow-store", "evictSlowStoreSchedulerConfig"),
  settings("shuffle-hot-region", "shuffleHotRegionSchedulerConfig"),
  ...gets("[]string", "scheduler-config/{shuffle-region-scheduler}/", "list roles"),
  change("POST scheduler-config/{shuffle-region-scheduler}/roles", ["leader"]),
  change("POST scheduler-config/{balance-leader-scheduler}/config", { batch: 5 }),
  change("DELETE scheduler-config/{evict-leader-scheduler}/delete/{3}"),
  change("DELETE schedulers/{shuffle-region-scheduler}"),

  change("POST config/rule", RULE),
  change("POST config/rules", [RULE]),
  change("POST config/rules/batch", [RULE]),
  change("POST config/placement-rule?partial", [BUNDLE]),
  change("POST config/placement-rule/{g}", BUNDLE),
  change("POST config/rule_group", { id: "g", index: 2 }),
  ...gets(RULES, "config/", "rules rules/group/{g} rules/region/{2} rules/key/{61}"),
  ["GET config/rule/{g}/{r}", "placement.Rule http.Rule"],
  ["GET config/rule_groups", "[]placement.RuleGroup []http.RuleGroup"],
  ["GET config/rule_group/{g}", "placement.RuleGroup http.RuleGroup"],
  ["GET config/placement-rule", "[]placement.GroupBundle []http.GroupBundle"],
  ["GET config/placement-rule/{g}", "placement.GroupBundle http.GroupBundle"],
  change("DELETE config/rule/{g}/{r}"),
  change("DELETE config/rule_group/{g}"),
  change("DELETE config/placement-rule/{g}"),

  change("POST config/region-label/rule", LABEL),
  change("PATCH config/region-label/rules", { sets: [LABEL] }),
  ["GET config/region-label/rules", LABELS],
  ["GET config/region-label/rules/ids", LABELS, ["l"]],
  ["GET config/region-label/rule/{l}", "labeler.LabelRule http.LabelRule"],
  ["GET region/id/{2}/labels", "[]labeler.RegionLabel"],
  ["GET region/id/{2}/label/{k}", "string"],
  change("DELETE config/region-label/rule/{l}"),

  ["POST keyspaces", KEYSPACE, { name: "a" }],
  ["POST keyspaces/id", KEYSPACE, { name: "b", id: 9 }],
  ["PATCH keyspaces/{a}/config", KEYSPACE, { config: { k: "v" } }],
  ["PUT keyspaces/{a}/state", KEYSPACE, { state: "disabled" }],
  ...gets(KEYSPACE, "keyspaces/", "{a} id/{9}"),
  ["GET keyspaces", "handlers.LoadAllKeyspacesResponse"],

  ["GET gc/safepoint", "api.ListServiceGCSafepoint http.ListServiceGCSafepoint"],
  change("DELETE gc/safepoint/{br}"),
  ["GET gc/state", OWN],
  ["GET backup/ledger", 404],
  ["POST backup/memory", 404, { generation: "g", target: "t" }],
  ["POST backup/origin", 400, {}],
  ["POST backup/kept", 400, { "gc.enable": 1 }],
  ["POST backup/restoring", 400, {}],
  ["POST backup/lineage", 400, { original: ["x"] }],
  ["GET backup/lineage", OWN],
  ["POST backup/claim", 404, { id: "a", number: 1, target: "t", toTs: "1" }],
  ["POST gc/leader", OWN, { leader: "builtin" }],
  ["POST gc/run", OWN, {}],
  ["POST gc/restored", OWN, {}],

  change("POST store/{1}/label", { host: "h" }),
  change("DELETE store/{1}/label", "host"),
  change("POST store/{1}/weight", { leader: 0.3, region: 0 }),
  change("POST stores/limit", { rate: 20 }),
  change("POST store/{1}/limit", { rate: 1.5 }),
  change("DELETE store/{4}"),
  ...gets(STORES, "", "stores stores/check labels/stores"),
  ["GET store/{1}", "response.StoreInfo http.StoreInfo"],
  ["GET stores/limit", "map[uint64]config.StoreLimitConfig"],
  ["GET labels", "[]metapb.StoreLabel"],
  change("POST store/{4}/state?state=up"),
  change("DELETE stores/remove-tombstone"),

  change("POST admin/reset-ts", { tso: "1", "force-use-larger": true }),
  change("POST admin/unsafe/remove-failed-stores", { "auto-detect": true, "dry-run": true }),
  ["GET admin/unsafe/remove-failed-stores/show", "[]unsaferecovery.StageOutput"],
];

/** Reports a hot region, one with peers in every condition, and a hole behind them. */
async function fill(pd: TestPd, leader: PdLeader): Promise<void> {
  await startStores(pd, 4);
  const interval = { startTimestamp: 10, endTimestamp: 17 };
  const load = { bytesWritten: 100, sendingSnapCount: 1, receivingSnapCount: 1, slowScore: 2 };
  const stats = { storeId: 3, startTime: 9, interval, applyingSnapCount: 1, isBusy: true, ...load };
  await pd.client.call("StoreHeartbeat", { stats });
  const peersFrom = (id: number) => [1, 2, 3].map((storeId) => ({ id: id + storeId, storeId }));
  const [k, z] = [Uint8Array.of(107), Uint8Array.of(122)];
  const both = { confVer: 5, version: 2, leader: 1 };
  for (let report = 0; report < 5; report++)
    await leader.report({ ...both, id: 2, peers: peersFrom(100), endKey: k, written: 1e9 });
  const ill = [{ id: 204, storeId: 4, role: 1 }];
  const peers = [...peersFrom(200), ...ill];
  await leader.report({ ...both, id: 5, peers, startKey: k, endKey: z, pending: ill, down: ill });
}

test("every route has a case", () => {
  const asked = CASES.map(([request]) => request.replace(/\?.*/, "").replace(/{.*?}/g, "{}"));
  const routes = Object.keys({ ...V1_ROUTES, ...KEYSPACE_ROUTES });
  assert.equal(
    routes.filter((route) => !asked.includes(route)),
    [],
  );
});

test("answers have the fields and types of PD's structs", async () => {
  const config = defaultsOf(PD_FIELDS);
  const pd = await startTestPd({
    deps: { clock: new FakeClock(), settings: () => pdConfigJson(config, "memory") },
  });
  const leader = new PdLeader(pd);
  const [server, client] = [new GoJsonCheck(), new GoJsonCheck()];
  try {
    await fill(pd, leader);
    for (const [request, answer, body] of CASES) {
      const [method = "", path = ""] = request.replace(/[{}]/g, "").split(" ");
      const version = /^(keyspaces|ready)/.test(path) ? "v2" : "v1";
      const { json, status } = await ask(pd, method, `${version}/${path}`, body);
      const [wanted, types] = typeof answer === "number" ? [answer, "string"] : [200, answer];
      const [ofServer = "", ofClient = "any"] = types.split(" ");
      if (status !== wanted) server.wrong.add(`${request}: ${status} ${JSON.stringify(json)}`);
      if (types.startsWith("[]")) assert.ok(json[0], `${request} shows nothing to check`);
      server.check(json, ofServer, request);
      client.check(json, ofClient, request);
    }
  } finally {
    leader.end();
    await pd.stop();
  }
  assert.equal([...server.wrong, ...client.wrong], []);
  assert.equal(
    [...server.absent].filter((field) => !SETTINGS.test(field)),
    [],
  );
  assert.equal([...server.unknown].sort(), ADDED);
});

test("ctl, and the route that backups store, show booleans and the names of states", async () => {
  const pd = await startTestPd({ deps: { clock: new FakeClock() } });
  const leader = new PdLeader(pd);
  const ctl = async (line: string) =>
    (await runRutile(["ctl", "--pd", pd.pd.address, "--json", ...line.split(" ")])).stdout;
  try {
    await fill(pd, leader);
    const { permanent } = await mustAsk(pd, "GET", "v1/config/layers");
    assert.is(permanent?.schedule?.["halt-scheduling"], false);
    assert.match(await ctl("config show"), /halt-scheduling",\s*"value": ?false/);
    await mustAsk(pd, "POST", "v1/operators", { name: "add-learner", region_id: 2, store_id: 4 });
    const shown = (await mustAsk(pd, "GET", "v1/operators?object&kind=admin"))[0];
    assert.equal([shown?.kind, shown?.status], [65, 1]);
    assert.match(String(await mustAsk(pd, "GET", "v1/operators/2")), /^status: RUNNING, operator: admin-/);
    assert.match(await ctl("operator list"), /"admin,region",\s*"status": ?"started"/);
    assert.match(await ctl("operator show 2"), /on store 4",\s*"state": ?"started"/);
  } finally {
    leader.end();
    await pd.stop();
  }
});

test.run();
