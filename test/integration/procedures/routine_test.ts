/**
 * The everyday procedures of docs/operate, on raw keys with expiry times.
 * @full
 * @timeout 1800
 * @cluster
 */
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../src/base/index.js";
import { scrape } from "../../support/metrics/page.js";
import type { Host } from "../../support/procedures/host.js";
import { connectPatiently } from "../../support/procedures/load.js";
import { proceduresOn } from "../../support/procedures/procedure.js";
import { Site, until } from "../../support/procedures/site.js";

const site = new Site({ mode: "V1 TTL" });
const suite = proceduresOn("routine", site);
const { procedure } = suite;
const store = (at: number): Host => site.stores[at] as Host;
const set = (...changes: string[]) => site.ctl("config", "set", ...changes);

/** Returns the status of an answer to GET, asked as a browser that knows the server as `host`. */
function statusOf(address: string, path: string, host = address): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const headers = { host, "sec-fetch-site": "none" };
    get(`http://${address}${path}`, { headers }, (answer) => resolve(answer.resume().statusCode)).on("error", reject);
  });
}

procedure(["Install PD and stores"], async () => {
  // PD's first start only finds it a free port.
  const pd = site.newPd();
  await pd.start();
  await pd.stop();
  rmSync(pd.dir, { recursive: true });
  const early = site.newStore();
  early.spawn();
  await early.logs(/waiting for pd/);
  await pd.start();
  await site.start();
  for (const each of site.stores) await site.hasState(each, "Up");
});

procedure(["Rolling restart", "restart a store"], async () => {
  const before = site.load.errors.length;
  for (const each of site.stores) await each.restart();
  await site.load.goesOn();
  await site.drainAndRestart(store(0));
  await site.load.goesOn();
  assert.equal(site.load.errors.slice(before), [], "clients see no error");
  assert.not.match(JSON.stringify(await site.ctl("scheduler")), /evict-leader-scheduler/);
});

procedure(["add a store"], async () => {
  const added = await site.addStore();
  await until("PD moves replicas to it", async () => (await site.share(added)).replicas > 0);
});

procedure(["cancel a store's removal"], async () => {
  // Otherwise the removal may be over before the next command.
  await set("schedule.replica-schedule-limit=0", "schedule.region-schedule-limit=0");
  await site.ctl("store", "delete", store(0).id);
  await site.hasState(store(0), "Offline");
  await site.ctl("store", "up", store(0).id);
  await set("schedule.replica-schedule-limit=64", "schedule.region-schedule-limit=2048");
  await site.hasState(store(0), "Up");
  await site.replicated();
});

procedure(["remove a store", "remove a store faster"], async () => {
  const leaving = store(1);
  leaving.mayEnd = true;
  for (const { id } of site.stores) await site.ctl("store", "limit", id, 600);
  await site.ctl("store", "delete", leaving.id);
  await site.hasState(leaving, "Tombstone");
  assert.is((await site.share(leaving)).replicas, 0);
  await leaving.kill();
  assert.match(await leaving.refusal(0), /tombstone/i);
  rmSync(leaving.dir, { recursive: true });
  await site.replicated();
});

procedure(["change PD's configuration", "learn why a Region is not scheduled"], async () => {
  await set("replication.max-replicas=5");
  await site.pd.restart();
  await site.shows(/"replication.max-replicas","value":"?5/, "config");
  await site.shows(/"reason":"[^"]*store/, "operator", "why");
  await set("replication.max-replicas=3");
  await site.replicated();
});

procedure(["Schedulers", "pause rebalancing"], async () => {
  const chosen = store(0);
  const leaders = async () => (await site.share(chosen)).leaders;
  await site.ctl("scheduler", "add", "evict-leader-scheduler", chosen.id);
  await site.ctl("scheduler", "pause", "all", 600);
  assert.ok((await site.ctl("scheduler")).every(({ state }) => state === "paused"));
  await site.load.goesOn();
  // The scheduler outlasts a restart of PD, and the pause does not.
  await site.pd.restart();
  await site.shows(/"evict-leader-scheduler","state":"runs"/, "scheduler");
  await until("the store leads nothing", async () => (await leaders()) === 0);
  await site.ctl("scheduler", "remove", "evict-leader-scheduler");
  await until("balancing gives it leaders again", async () => (await leaders()) > 0);
});

procedure(["merge two neighbours"], async () => {
  await site.merge(await site.splitAnew());
});

procedure(["Splits and merges"], async () => {
  const before = (await site.regions()).length;
  await site.shows(/small, but it rests for .*split-merge-interval/, "operator", "why");
  await set("schedule.split-merge-interval=0s");
  await until("PD merges regions", async () => (await site.regions()).length <= before - 2);
  await set("schedule.split-merge-interval=1h");
  await until("the last merge ends", async () => {
    return !JSON.stringify(await site.ctl("operator", "list")).includes("merge");
  });
});

procedure(["Idle Regions"], async () => {
  await site.split(site.load.idleKey);
  const hibernated = async ({ status }: Host) =>
    (await scrape(status)).get('tikv_raftstore_hibernated_peer_state{state="hibernated"}');
  await site.load.client.put("z-idle", "before");
  const leader = await until("a region sleeps", async () => {
    const { leader } = await site.regionAt(utf8("z"));
    const host = site.runningStores.find(({ id }) => id === leader?.storeId) as Host;
    return (await hibernated(host)) > 0 && host;
  });
  await leader.kill();
  assert.is(await site.load.client.get("z-idle"), "before");
  await leader.start();
  await site.replicated();
});

procedure(["Inspect replicas"], async () => {
  const verdicts = await site.ctl("consistency-check");
  assert.equal(new Set(verdicts.map(({ result }) => result)), new Set(["equal"]));
  const key = utf8("k");
  const { id, leader, peers } = await site.regionAt(key);
  assert.is((await site.ctl("raft", id)).length, 3);
  assert.ok((await site.ctl("region-properties", id)).length > 0);
  // What to do with a replica that differs.
  const replaced = peers.find((peer) => peer.id !== leader?.id);
  await until("the replica is replaced", async () => {
    if ((await site.regionAt(key)).peers.every((peer) => peer.id !== replaced?.id)) return true;
    await site.tryCtl("operator", "add", "remove-peer", id, replaced?.storeId as number);
    return false;
  });
  await site.replicated();
  await site.ctl("consistency-check");
});

procedure(
  ["Dashboard and metrics", "hide keys and values", "open it by a name with a dot, such as that of a proxy"],
  async () => {
    const { pd } = site;
    const [keys, proxy] = ["/dashboard/api/keys?kind=raw", "rutile.example.org"];
    for (const path of ["/status", "/metrics", "/config", "/region", "/txn", "/slow"]) {
      assert.is(await statusOf(store(0).status, path), 200, path);
    }
    await until("the page shows keys", async () => (await statusOf(pd.address, keys)) === 200);
    assert.is(await statusOf(pd.address, "/dashboard/api/overview", proxy), 403);
    pd.settings["dashboard.enable-key-browser"] = "false";
    pd.settings["dashboard.allowed-hosts"] = `["${proxy}"]`;
    await pd.restart();
    assert.is(await statusOf(pd.address, keys), 403);
    assert.is(await statusOf(pd.address, "/dashboard/api/overview", proxy), 200);
    assert.ok((await scrape(pd.address)).names.has("pd_regions_status"));
  },
);

procedure(["Disk space", "free deleted data's space now"], async () => {
  const { client } = site.load;
  const filesBytes = (): number => {
    const db = join(store(0).dir, "db");
    const tables = readdirSync(db).filter((name) => name.endsWith(".sst"));
    return tables.reduce((sum, name) => sum + statSync(join(db, name)).size, 0);
  };
  for (let i = 0; i < 8; i++) await client.put(`z-large-${i}`, randomBytes(MIB / 2));
  await until("the values are in files", async () => {
    await site.ctl("compact");
    return filesBytes() > 3 * MIB;
  });
  await client.deleteRange({ prefix: "z-large-" });
  await until("their space is free", async () => {
    await site.ctl("compact");
    return filesBytes() < MIB;
  });
});

procedure(["Logs", "Stop and crash"], async () => {
  const file = join(site.dir, "store.log");
  store(0).settings["log.file.filename"] = JSON.stringify(file);
  const all = site.runningStores;
  await Promise.all(all.map((each) => each.kill()));
  await Promise.all(all.map((each) => each.start()));
  await site.load.goesOn();
  renameSync(file, `${file}.1`);
  store(0).signal("SIGHUP");
  await until("the log is opened again", () => existsSync(file));
  await store(0).restart();
  assert.match(readFileSync(file, "utf8"), /stop/);
});

procedure(["back up the cluster"], async () => {
  const backup = join(site.dir, "backup");
  const hasAll = site.load.addedSoFar();
  const made = await site.tryCtl("backup", backup);
  assert.is(made.code, 0, made.error);
  const other = new Site({ mode: "V1 TTL" });
  try {
    await other.newPd().start();
    await other.addStore();
    await other.ctl("restore", backup, "--force");
    const client = await connectPatiently(other.endpoints);
    await hasAll(client).finally(() => client.close());
  } finally {
    await other.close();
  }
});

suite.run();
