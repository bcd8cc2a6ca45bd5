/**
 * Several PDs as their operator and their clients see them. PD's own etcd API stands in for etcd;
 * failover_test.ts has a real one.
 * @full
 * @timeout 600
 * @alone
 */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../src/base/index.js";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { type ElectedPd, ElectedPds } from "../../../support/pd/elected.js";
import { collect, PdTestClient, startTestPd } from "../../../support/pd/embedded.js";
import { EtcdWatch } from "../../../support/pd/etcd_watch.js";
import { type Ready, Rutile, runRutile } from "../../../support/process/rutile.js";
import { tmpDir } from "../../../support/tmp.js";

const ANY_PORT = ["--client-urls", "127.0.0.1:0"];
const etcd = await startTestPd();
const ETCD = ["--etcd-endpoints", etcd.pd.address];

/** A long lease: on a busy machine the leader must change only when a case asks for it. */
function configWith(prefix: string): string[] {
  const file = join(tmpDir("election"), "pd.toml");
  writeFileSync(file, `lease = 60\netcd.prefix = "${prefix}"\n`);
  return ["--config", file];
}

const pds = await ElectedPds.start([etcd.pd.address], 3, configWith("/three"));
const opened: PdTestClient[] = [];

async function clientOf(address: string): Promise<PdTestClient> {
  const asking = new PdTestClient(address, 0n);
  const { header } = await asking.call("GetMembers", {});
  const client = new PdTestClient(address, toBigInt(header?.clusterId ?? 0));
  opened.push(asking, client);
  return client;
}

async function roles(): Promise<[leader: ElectedPd, follower: ElectedPd]> {
  const leader = await pds.leader();
  return [leader, pds.members.find((member) => member !== leader) as ElectedPd];
}

const ctl = (...args: string[]) => runRutile(["ctl", "--pd", pds.endpoints.join(), ...args]);
const put = (client: PdTestClient, key: string, lease = 0) =>
  client.callRaw("etcdserverpb.KV", "Put", { key: utf8(key), value: utf8("v"), lease });

test.after(async () => {
  for (const client of opened) client.close();
  await pds.stop();
  await etcd.stop();
});

test("a follower names the leader, refuses its work, and passes on etcd's API", async () => {
  const [, follower] = await roles();
  const client = await clientOf(follower.address);
  assert.match(String(await client.timestamp().catch(String)), /UNAVAILABLE: not leader/);
  const { members } = await client.callRaw("etcdserverpb.Cluster", "MemberList", {});
  assert.equal(
    members.map(({ name }) => name),
    ["pd-1", "pd-2", "pd-3"],
  );
  const watch = new EtcdWatch(client);
  watch.create("a", { startRevision: 1 });
  await put(client, "a");
  assert.match((await watch.take(0, 2)).join(), /put a=v/);
  watch.close();
  assert.match(String(await put(client, "a", 99).catch(String)), /NOT_FOUND.*lease not found/);
  const snapshot = await collect(client.answers("etcdserverpb.Maintenance", "Snapshot", {}) as never);
  assert.ok(snapshot.error === undefined && snapshot.messages.length > 0);
});

test("a follower passes on HTTP and the page, and shows its own metrics", async () => {
  const [, follower] = await roles();
  const ask = (path: string, init?: RequestInit) => fetch(`http://${follower.address}${path}`, init);
  const change = { method: "POST", body: '{"leader-schedule-limit": 7}' };
  assert.is((await ask("/pd/api/v1/config", change)).status, 200);
  assert.match(await (await ask("/pd/api/v1/config/schedule")).text(), /"leader-schedule-limit": ?7/);
  assert.is((await ask("/pd/api/v1/config", { ...change, headers: { origin: "http://other.test" } })).status, 403);
  const page = await ask("/");
  assert.is(page.url, `http://${follower.address}/dashboard/`);
  assert.match(await page.text(), "<title>Rutile</title>");
  assert.match(page.headers.get("content-security-policy") ?? "", "default-src 'none'");
  assert.is((await ask("/dashboard/", { method: "HEAD" })).status, 200);
  assert.is((await ask("/dashboard/api/overview")).status, 200);
  const foreign = { headers: { origin: "http://other.test" } };
  assert.is((await ask("/dashboard/api/overview", foreign)).status, 403);
  assert.match(await (await ask("/metrics")).text(), 'service_member_role{service="PD"} 0');
});

test("ctl changes the leader: its streams end, and keys, leases and timestamps go on", async () => {
  const [leader, follower] = await roles();
  const client = await clientOf(leader.address);
  await client.callRaw("etcdserverpb.Lease", "LeaseGrant", { ID: 5, TTL: 600 });
  await put(client, "kept", 5);
  const stream = collect(client.stream("Tso"));
  const before = await client.timestamp();
  assert.is((await ctl("member", "leader", "transfer", follower.name)).code, 0);
  assert.is((await stream).error?.details, "not leader");
  assert.is(await pds.leader(), follower);
  assert.match((await ctl("member", "leader", "show")).stdout, follower.name);
  assert.ok((await (await clientOf(follower.address)).timestamp()) > before);
  const { keys } = await client.callRaw("etcdserverpb.Lease", "LeaseTimeToLive", {
    ID: 5,
    keys: true,
  });
  assert.equal(keys.map(utf8Decode), ["kept"]);
  assert.is((await ctl("member", "leader", "resign")).code, 0);
  assert.is.not(await pds.leader(), follower);
  assert.match((await ctl("member", "leader", "transfer", "nobody")).stderr, "not found, pd: nobody");
});

test("a name is one member's; a leader that stops hands over, and can be forgotten", async () => {
  const [leader] = await roles();
  const twin = await runRutile(["pd", "--name", leader.name, ...ANY_PORT, ...ETCD, ...configWith("/three")]);
  assert.match(twin.stderr, "give this one another --name");
  assert.match((await ctl("member", "delete", leader.name)).stderr, "stop it first");
  assert.is((await leader.process.stop()).code, 0);
  await pds.leader(leader);
  const health = JSON.parse((await ctl("--json", "member", "health")).stdout) as {
    health: boolean;
  }[];
  assert.equal(
    health.filter((row) => !row.health),
    [{ name: leader.name, health: false }],
  );
  assert.match((await ctl("member", "leader", "transfer", leader.name)).stderr, "none answers");
  assert.is((await ctl("member", "delete", leader.name)).code, 0);
  await eventually("a shorter list", async () => !(await ctl("members")).stdout.includes(leader.name));
});

test("the data of a PD moves into etcd, and its directory serves no more", async () => {
  const own = ["pd", ...ANY_PORT, "--data-dir", join(tmpDir("move"), "pd")];
  const move = (prefix: string) => runRutile([...own, ...ETCD, ...configWith(prefix), "--move-to-etcd"]);
  const stateOf = async (pd: Rutile) => {
    const client = await clientOf((await pd.ready()).pd as string);
    const { header, id } = await client.call("AllocID", {});
    const revision = toBigInt((await put(client, "k")).header?.revision ?? 0);
    return {
      cluster: toBigInt(header?.clusterId ?? 0),
      id: toBigInt(id),
      revision,
      ts: await client.timestamp(),
    };
  };
  assert.match((await move("/moved")).stderr, "there is no directory");
  const alone = new Rutile(own);
  const before = await stateOf(alone);
  assert.is((await move("/moved")).code, 1, "not while it runs");
  await alone.stop();
  assert.match((await move("/three")).stderr, /holds cluster \d+/);
  assert.match((await move("/moved")).stdout, /[1-9]\d* records copied/);
  assert.match((await move("/moved")).stdout, "(0 records copied");
  assert.match((await move("/elsewhere")).stderr, "outdated");
  assert.match((await runRutile(own)).stderr, /has moved to etcd.*--etcd-endpoints/);
  const elected = new Rutile([...own, ...ETCD, ...configWith("/moved")]);
  const after = await stateOf(elected);
  await elected.stop();
  assert.equal([after.cluster, after.revision], [before.cluster, before.revision + 1n]);
  assert.ok(after.id > before.id && after.ts > before.ts);
});

test("without etcd a PD says that it waits, and stops when it is told to", async () => {
  const deaf = createServer((socket) => socket.destroy())
    .listen(0, "127.0.0.1")
    .unref();
  await once(deaf, "listening");
  const pd = new Rutile(["pd", ...ANY_PORT, "--etcd-endpoints", `127.0.0.1:${(deaf.address() as AddressInfo).port}`]);
  await eventually("its log line", () => pd.stderr.includes("pd waits for etcd"));
  assert.is((await pd.stop()).code, 0);
});

test("up --pds 3 --tls outlives its first PD", async () => {
  const up = new Rutile(["up", "--pds", "3", "--stores", "1", "--tls", "--memory", "--base-port", "0"]);
  try {
    const { pds: all, tls } = (await up.ready()) as Required<Ready> & {
      pds: { pid: number; pd: string }[];
    };
    const flags = [
      "ctl",
      "--pd",
      all.map(({ pd }) => pd).join(),
      "--cacert",
      tls.ca,
      "--cert",
      tls.cert,
      "--key",
      tls.key,
    ];
    const succeeds = (...args: string[]) =>
      eventually(args.join(" "), () => runRutile([...flags, ...args]).then((done) => done.code === 0 && done));
    await succeeds("put", "--txn", "k", "kept");
    process.kill(all[0]?.pid as number, "SIGKILL");
    assert.match((await succeeds("get", "--txn", "k")).stdout, "kept");
  } finally {
    assert.is((await up.stop()).code, 0, up.stderr);
  }
});

test.run();
