/** A store under TiKV's PD, as a proxy shows it: its features, and backups. */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { methodInfo } from "../../../src/format/pb/index.js";
import { peerToPb } from "../../../src/format/region/index.js";
import { callUnary, openChannel, PdClient } from "../../../src/pd_client/index.js";
import { patiently } from "../../../src/tools/import_export/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { TikvPd } from "../../support/net/tikv_pd.js";
import { startTestPd } from "../../support/pd/embedded.js";
import { mustAsk } from "../../support/pd/http.js";
import { PATIENT_MS } from "../../support/pd/retrying.js";
import { ANY_STORE_PORTS } from "../../support/process/rutile.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";

const CONFIG = "[storage]\napi-version = 2\nenable-ttl = true\n";

async function startSite() {
  const behind = await startTestPd();
  const proxy = await TikvPd.before(behind.pd.address);
  const store = await startRutile({
    args: ["store", "--pd-endpoints", proxy.address, ...ANY_STORE_PORTS],
    config: CONFIG,
  });
  const pd = new PdClient({ endpoints: [proxy.address] });
  const tryCtl = (...args: string[]) => runCtl("--pd", proxy.address, "--timeout", "60", ...args);
  const ctl = async (...args: string[]): Promise<string> => {
    const { code, error, out } = await tryCtl(...args);
    assert.is(code, 0, `${args.join(" ")}: ${error}`);
    return `${out}\n${error}`;
  };
  const stop = async (): Promise<void> => {
    pd.close();
    await store.stop();
    await proxy.close();
    await behind.stop();
  };
  return { behind, ctl, pd, proxy, stop, store, tryCtl };
}

let site: Awaited<ReturnType<typeof startSite>>;
const test = suite("a store under TiKV's PD");
setUp(test, async () => {
  site = await startSite();
});
test.after(() => site.stop());

const regionOf = (key: string) =>
  eventually(`the leader of ${key}`, async () => {
    const region = await patiently(() => site.pd.getRegion(utf8(key)));
    return region?.leader && { ...region, leader: region.leader };
  });

test("Regions merge", async () => {
  const { behind, tryCtl } = site;
  // PD merges only Regions that have all their replicas.
  await site.ctl("config", "set", "replication.max-replicas=1");
  await eventually("a split", async () => {
    const [left, right] = [await regionOf("a"), await regionOf("c")];
    const body = { name: "split-region", region_id: left.id, policy: "usekey", keys: ["6200000000000000f8"] };
    if (left.id === right.id) await mustAsk(behind, "POST", "v1/operators", body).catch(() => {});
    return left.id !== right.id;
  });
  await eventually("a merge", async () => {
    const [left, right] = [await regionOf("a"), await regionOf("c")];
    if (left.id !== right.id) await tryCtl("operator", "add", "merge-region", `${left.id}`, `${right.id}`);
    return left.id === right.id;
  });
});

test("a flashback closes a Region and opens it again", async () => {
  const { pd, store } = site;
  const channel = openChannel(store.ready.store, undefined);
  const version = Number(await patiently(() => pd.getTimestamps(1)));
  const [startTs, commitTs] = [version + 1024, version + 2048];
  const [startKey, endKey] = [utf8("m1"), utf8("m2")];
  for (const method of ["KvPrepareFlashbackToVersion", "KvFlashbackToVersion"] as const) {
    const answer = await eventually(method, async () => {
      const { confVer, id, leader, version: epoch } = await regionOf("m1");
      const context = { regionId: id, regionEpoch: { confVer, version: epoch }, peer: peerToPb(leader) };
      const request = { context, version, startTs, commitTs, startKey, endKey };
      const reply = await callUnary(channel, methodInfo("tikvpb.Tikv", method), request, PATIENT_MS);
      return reply.ok ? reply.value.regionError === null && reply.value : { error: reply.error.message };
    });
    assert.is(answer.error, "");
  }
  channel.close();
});

test("keys expire, and a watch of raw keys is refused", async () => {
  await site.ctl("put", "--txn", "--ttl", "9000", "soon", "gone");
  assert.match(await site.ctl("mvcc", "soon"), "expires at");
  const client = await connect(site.proxy.address, PATIENT);
  try {
    assert.match(
      await client.watch("seen").ready.then(String, String),
      /cannot make stores keep the history of raw keys/,
    );
  } finally {
    await client.close();
  }
});

test("undo reverts a key, and leaves only the barrier for its own undo", async () => {
  const { ctl, pd } = site;
  await ctl("put", "--txn", "k", "good");
  const at = await patiently(() => pd.getTimestamps(1));
  await ctl("put", "--txn", "k", "bad");
  await ctl("undo", "--prefix", "k", "--at", `${at}`, "--yes");
  assert.match(await ctl("get", "--txn", "k"), "good");
  assert.equal((await ctl("gc", "state")).match(/rutile-undo-[^-]+/g), ["rutile-undo-done"]);
});

test("a backup is restored under another such PD, once that has its keyspaces", async () => {
  const { behind, ctl, pd, proxy } = site;
  const folder = tmpDir("backup");
  await mustAsk(behind, "POST", "v2/keyspaces", { name: "shop" });
  await ctl("put", "--txn", "--keyspace", "shop", "cart", "full");
  await ctl("put", "--no-txn", "plain", "pair");
  await ctl("gc", "barrier-set", "kept", `${await patiently(() => pd.getTimestamps(1))}`);
  assert.match(await ctl("backup", folder), "the weights and limits of stores");
  const other = await startSite();
  try {
    assert.match((await other.tryCtl("restore", folder)).error, "the keyspace shop with its id needs Rutile's PD");
    assert.equal(other.proxy.changes, []);
    await mustAsk(other.behind, "POST", "v2/keyspaces", { name: "shop" });
    assert.not.match(await other.ctl("restore", folder), "not restored");
    assert.match(await other.ctl("get", "--txn", "--keyspace", "shop", "cart"), "full");
    assert.match(await other.ctl("get", "--no-txn", "plain"), "pair");
    assert.match(await other.ctl("gc", "state"), "barrier kept");
  } finally {
    await other.stop();
  }
  proxy.hasRules = false;
  assert.match(await ctl("backup", tmpDir("backup")), "placement rules, which this PD does not show");
});

test("the commands that show the cluster work", async () => {
  for (const command of ["stores", "store", "regions", "members", "member health", "scheduler list", "config show"])
    assert.not.match(await site.ctl(...command.split(" ")), /\[object|undefined/, command);
});

test("a PD of 0.1.0, which lacks the same calls, is refused", async () => {
  const { pd, proxy } = site;
  const [store] = await patiently(() => pd.getAllStores());
  assert.ok(store !== undefined && (await pd.putStore(store)).ok);
  proxy.namesVersion = true;
  const reply = await pd.putStore(store);
  assert.match(reply.ok ? "" : reply.error.message, "PD runs a version of Rutile before 0.8.0");
});

test.run();
