/** What stores and `rutile ctl` do in place of the services that TiKV's PD lacks. No store runs here. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, CAPABILITIES, LOGICAL_BITS, OWN_CAPABILITIES, utf8, utf8Decode } from "../../../src/base/index.js";
import { fromBigInt } from "../../../src/format/pb/index.js";
import { NO_MARKS, type PdReply } from "../../../src/format/region/index.js";
import { PdClient } from "../../../src/pd_client/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { LogLines } from "../../support/log_lines.js";
import { TikvPd } from "../../support/net/tikv_pd.js";
import { startTestPd, type TestPd, testRegion, testStore } from "../../support/pd/embedded.js";
import { mustAsk } from "../../support/pd/http.js";
import { PATIENT_MS } from "../../support/pd/retrying.js";

const OLDEST = "";
/** It understands all data, but learns of no use under this PD. */
const WITHOUT_ANY_PD = BUILD_ID.replace("any-pd.", "");
const TS = (1_700_000_000_000n << LOGICAL_BITS) + 1n;

interface Site {
  readonly behind: TestPd;
  readonly proxy: TikvPd;
  /** That of store 1. */
  readonly client: PdClient;
  readonly logs: LogLines;
  register(id: number, gitHash: string): Promise<unknown>;
  /** Writes a key of the stores' account. */
  put(path: string, value: string): Promise<unknown>;
}

async function withSite(work: (site: Site) => Promise<void>): Promise<void> {
  const behind = await startTestPd();
  const proxy = await TikvPd.before(behind.pd.address);
  const logs = new LogLines();
  const limits = { requestTimeoutMs: PATIENT_MS, memberTimeoutMs: PATIENT_MS };
  const client = new PdClient({ endpoints: [proxy.address], log: logs, ...limits });
  const store = (id: number, gitHash: string) => testStore(id, `127.0.0.1:${id}`, { gitHash });
  const register = (id: number, gitHash: string) => behind.client.call("PutStore", { store: store(id, gitHash) });
  const put = (path: string, value: string) => {
    const key = utf8(`/pd/${behind.pd.clusterId}/rutile/${path}`);
    return behind.client.callRaw("etcdserverpb.KV", "Put", { key, value: utf8(value) });
  };
  try {
    await behind.client.call("Bootstrap", { store: store(1, BUILD_ID), region: testRegion(1, 100, 101) });
    await work({ behind, client, logs, proxy, put, register });
  } finally {
    client.close();
    await proxy.close();
    await behind.stop();
  }
}

const outcome = (reply: PdReply<unknown>): string => (reply.ok ? "ok" : `${reply.error.kind}: ${reply.error.message}`);

async function stateOf(client: PdClient, name: string, wanted: string[]) {
  const reply = await client.agreeOnCapabilities(wanted);
  assert.is(outcome(reply), "ok");
  return reply.ok ? reply.value.find((state) => state.name === name) : undefined;
}

/** Asks to use a capability. Returns whether it is in use, and the stores that lack it. */
async function use(client: PdClient, name: string): Promise<unknown[]> {
  const state = await stateOf(client, name, [name]);
  return [state?.isInUse, ...(state?.lackingStoreIds ?? [])];
}

/** What a store does before and after it registers. */
const announce = (client: PdClient) =>
  client.exchangeMarks({ storeId: 1, address: "here:1", memory: { generation: 0, highestId: 1, marks: NO_MARKS } });

/** Runs `work` once, after PD has listed the stores and before the client has that answer. */
function afterListing(proxy: TikvPd, work: () => Promise<unknown>): void {
  proxy.beforeAnswer = async (method) => {
    if (method !== "GetAllStores") return;
    proxy.beforeAnswer = undefined;
    await work();
  };
}

test("an older store holds every capability back until it is upgraded or a tombstone", () =>
  withSite(async ({ behind, client, register }) => {
    await register(2, OLDEST);
    await register(3, WITHOUT_ANY_PD);
    for (const name of OWN_CAPABILITIES.filter((it) => it !== "raw-feed"))
      assert.equal(await use(client, name), [false, 2, 3], name);
    await register(3, BUILD_ID);
    assert.equal(await use(client, "merge"), [false, 2]);
    await mustAsk(behind, "DELETE", "v1/store/2?force=true");
    await eventually("the first use", async () => (await use(client, "merge"))[0] === true);
    assert.is((await stateOf(client, "flashback", []))?.isInUse, false);
  }));

test("a store that joins during a first use is seen", () =>
  withSite(async ({ client, proxy, register }) => {
    afterListing(proxy, () => register(2, OLDEST));
    assert.equal(await use(client, "merge"), [true, 2]);
  }));

test("a store that is too old for what is in use gets no address, and the log says so once", () =>
  withSite(async ({ client, logs, register }) => {
    const resolve = async (id: number) => outcome(await client.getStoreAddress(id));
    assert.is(outcome(await announce(client)), "ok");
    await register(2, OLDEST);
    assert.is(await resolve(2), "ok", "nothing is in use");
    await register(2, BUILD_ID);
    await use(client, "merge");
    await register(2, OLDEST);
    for (const _ of [1, 2]) assert.match(await resolve(2), /^refused: store 2 .* too old .* has used merge:/);
    const errors = logs.lines.filter(({ level }) => level === "error");
    assert.equal(
      errors.map(({ fields }) => fields.store_id),
      [2],
    );
    await register(2, WITHOUT_ANY_PD);
    assert.is(await resolve(2), "ok");
  }));

/** Keys and values that clusters have in their etcd, below /pd/CLUSTER_ID/rutile/. Add rows, but never change one. */
const STORED_USES = [
  ["capabilities/flashback", "{}"],
  ["capabilities/merge", "{}"],
  ["capabilities/shared-lock", "{}"],
  ["capabilities/txn-expiry", "{}"],
] as const;
const LASTING = OWN_CAPABILITIES.filter((name) => CAPABILITIES[name].isLasting && name !== "raw-feed");

test("the stored keys are read as the uses of the lasting capabilities", () =>
  withSite(async ({ client, put }) => {
    for (const [path, value] of STORED_USES) await put(path, value);
    const reply = await client.agreeOnCapabilities([]);
    assert.equal(reply.ok && reply.value.filter(({ isInUse }) => isInUse).map(({ name }) => name), LASTING);
    assert.is(outcome(await announce(client)), "ok");
  }));

test("first uses write exactly the stored keys", () =>
  withSite(async ({ behind, client }) => {
    assert.is(outcome(await client.agreeOnCapabilities(LASTING)), "ok");
    const folder = `/pd/${behind.pd.clusterId}/rutile`;
    const range = { key: utf8(folder), rangeEnd: utf8(`${folder}0`) };
    const { kvs } = await behind.client.callRaw("etcdserverpb.KV", "Range", range);
    assert.equal(
      kvs.map(({ key, value }) => [utf8Decode(key), utf8Decode(value)]),
      STORED_USES.map(([path, value]) => [`${folder}/${path}`, value]),
    );
  }));

test("a store refuses itself if a later version has used more", () =>
  withSite(async ({ client, put }) => {
    await put("capabilities/later", "{}");
    assert.match(outcome(await announce(client)), /^refused: store 1 at here:1 .* has used later:/);
  }));

test("raw-feed stays off, because earlier versions have removed history without a record", () =>
  withSite(async ({ client }) => {
    assert.match(outcome(await client.agreeOnCapabilities(["raw-feed"])), /^refused/);
    assert.is(await stateOf(client, "raw-feed", ["merge", "raw-feed"]), undefined);
  }));

test("under a PD without an etcd API, a store starts without capabilities", () =>
  withSite(async ({ client, proxy }) => {
    proxy.hidden = /etcdserverpb/;
    assert.match(outcome(await client.agreeOnCapabilities([])), /^refused: .*etcdserverpb/);
    assert.is(outcome(await announce(client)), "ok");
  }));

test("barriers are the safe points of services, with exact timestamps", () =>
  withSite(async ({ behind, proxy }) => {
    const gc = (...args: string[]) => runCtl("--pd", proxy.address, "--timeout", "60", "gc", ...args);
    assert.is((await gc("barrier-set", "12345678901234567", `${TS + 2n}`, "--ttl", "600")).error, "");
    assert.is((await gc("barrier-set", "forever", `${TS + 4n}`)).error, "");
    await behind.client.call("AdvanceTxnSafePoint", { target: fromBigInt(TS) });
    await behind.client.call("AdvanceGCSafePoint", { target: fromBigInt(TS - 2n) });
    const { out } = await gc("state");
    assert.match(out, new RegExp(`gc_safe_point +${TS - 2n} .*\\ntxn_safe_point +${TS} `));
    assert.match(out, new RegExp(`barrier 12345678901234567 +${TS + 2n} +\\S+ +[56]\\d\\d$`, "m"));
    assert.match(out, new RegExp(`barrier forever +${TS + 4n} +\\S+ +-$`, "m"));
    assert.match((await gc("barrier-delete", "forever")).out, `${TS + 4n}`);
    assert.is((await gc("barrier-delete", "forever")).error, "error: PD has no barrier forever");
    for (const ts of [5n, TS - 1n]) assert.match((await gc("barrier-set", "late", `${ts}`)).error, "comes too late");
    assert.match((await gc("barrier-set", "gc_worker", `${TS + 9n}`)).error, "is reserved");
  }));

test("a command that needs Rutile's PD says so, and changes nothing", () =>
  withSite(async ({ proxy, register }) => {
    await register(2, BUILD_ID);
    const commands = [
      ...["status", "host remove 127.0.0.1:2", "host recover", "store delete 2 --shrink", "config end-temporary"],
      ...["unsafe remove-failed-stores 2", "unsafe remove-failed-stores 2 --yes", "gc leader", "gc leader builtin"],
      ...["operator list", "operator history", "operator why", "operator show 100"],
    ];
    for (const command of commands) {
      const { code, error } = await runCtl("--pd", proxy.address, "--timeout", "60", ...command.split(" "));
      assert.match(`${code} ${error}`, /^1 error: .* needs .*Rutile's PD/, `${command}: ${error}`);
    }
    assert.equal(proxy.changes, []);
  }));

test("Rutile's PD is recognized before it has a store", async () => {
  const own = await startTestPd();
  const { error } = await runCtl("--pd", own.pd.address, "--timeout", "60", "host", "remove", "127.0.0.1:9");
  await own.stop();
  assert.match(error, "the cluster has no host 127.0.0.1:9");
});

test.run();
