/**
 * The etcd behind PD, or PD's own directory, comes back without its data. PDs wait, stores stay, and the
 * advice that both give leads back to the whole cluster.
 * @full
 * @timeout 600
 * @alone
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ERROR_CODES } from "../../../../src/base/index.js";
import { connect } from "../../../../src/client/index.js";
import { eventually } from "../../../support/eventually.js";
import { spawnEtcd } from "../../../support/pd/etcd_process.js";
import { ANY_STORE_PORTS, Rutile, runRutile } from "../../../support/process/rutile.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

const LIMIT_MS = 120_000;
const LOST = /has lost the data of cluster \d+;.*ctl pd recover.*--move-to-etcd/;
const running: { stop(): Promise<unknown> }[] = [];

function start(...args: string[]): Rutile {
  const member = new Rutile(args);
  running.push({ stop: () => member.kill() });
  return member;
}

const logs = (member: Rutile, line: RegExp) => eventually(`${line} in the log`, () => line.test(member.stderr));

function startStore(dir: string, pd: string): Rutile {
  const config = join(dir, "store.toml");
  writeFileSync(config, 'raftstore.pd-store-heartbeat-tick-interval = "200ms"\n');
  const own = ["--config", config, "--data-dir", join(dir, "store"), "--pd-endpoints", pd];
  return start("store", ...own, ...ANY_STORE_PORTS);
}

async function withClient<T>(
  pd: string,
  work: (client: Awaited<ReturnType<typeof connect>>) => Promise<T>,
): Promise<T> {
  const client = await connect({ pdEndpoints: [pd], timeoutMs: LIMIT_MS });
  return work(client).finally(() => client.close());
}

const write = (pd: string) => withClient(pd, (client) => client.put("k", "kept"));
const read = (pd: string) => withClient(pd, async (client) => Buffer.from((await client.get("k")) ?? []).toString());

async function recover(dataDir: string, store: Rutile): Promise<void> {
  const address = (await store.ready()).store as string;
  const { code, stderr } = await runRutile(["ctl", "pd", "recover", "--data-dir", dataDir, address]);
  assert.is(code, 0, stderr);
}

test.after.each(async () => {
  for (const member of running.splice(0).reverse()) await member.stop();
});

test("no PD founds a cluster in an emptied etcd, and pd recover brings the old one back", async () => {
  if (!requires("etcd", () => hasProgram("etcd"))) return;
  const dir = tmpDir("lost");
  const etcd = await spawnEtcd();
  running.push(etcd);
  const onEtcd = ["--etcd-endpoints", etcd.address];
  const startPd = (name: string, ...more: string[]) =>
    start("pd", "--name", name, "--client-urls", "127.0.0.1:0", ...onEtcd, ...more);
  const noted = ["--data-dir", join(dir, "pd-2")];
  const [first, second] = [startPd("pd-1"), startPd("pd-2", ...noted)];
  const pd = (await first.ready()).pd as string;
  await second.ready();
  assert.match(readFileSync(join(dir, "pd-2", "CLUSTER_IN_ETCD"), "utf8"), /^\d+ \/rutile\n$/);
  await second.stop();
  const store = startStore(dir, pd);
  await store.ready();
  await write(pd);

  first.child.kill("SIGSTOP");
  await etcd.stop();
  const samePort = ["--listen-client-urls", `http://${etcd.address}`];
  const empty = await spawnEtcd(undefined, ["--listen-peer-urls", "http://127.0.0.1:0", ...samePort]);
  running.push(empty);
  // One PD knows the cluster from its directory, one from that PD's word in etcd, one from memory.
  const restarted = startPd("pd-2", ...noted);
  await logs(restarted, LOST);
  const stranger = startPd("pd-3");
  await logs(stranger, LOST);
  await Promise.all([restarted.stop(), stranger.stop()]);
  const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
  await empty.client.callRaw("etcdserverpb.KV", "DeleteRange", everything);
  first.child.kill("SIGCONT");
  await logs(first, LOST);
  await logs(store, LOST);
  assert.match(await (await fetch(`http://${pd}/pd/api/v1/stores`)).text(), LOST);
  const withoutEtcd = await runRutile(["pd", "--client-urls", "127.0.0.1:0", ...noted]);
  assert.match(withoutEtcd.stderr, /keeps the data of cluster \d+ in etcd; .*--etcd-endpoints/);

  await recover(join(dir, "pd-2"), store);
  const move = () => runRutile(["pd", ...noted, ...onEtcd, "--move-to-etcd"]);
  assert.match((await move()).stdout, /[1-9]\d* records copied/);
  await eventually("the store in PD's list", async () =>
    (await (await fetch(`http://${pd}/pd/api/v1/stores`)).text()).includes("127.0.0.1"),
  );
  await eventually("the old pair", () =>
    read(pd).then(
      (v) => v === "kept",
      () => false,
    ),
  );
  assert.is(store.child.exitCode, null);
  const founders = [first, second, restarted, stranger].flatMap(({ stderr }) => stderr.match(/init cluster id/g) ?? []);
  assert.is(founders.length, 1);

  await first.stop();
  await empty.client.callRaw("etcdserverpb.KV", "DeleteRange", everything);
  assert.match((await move()).stderr, /outdated.*ctl pd recover/);
});

test("a store outlasts a PD of another cluster, and a damaged PD advises pd recover", async () => {
  const dir = tmpDir("lost");
  const pdIn = (name: string, at: string) => ["pd", "--client-urls", at, "--data-dir", join(dir, name)];
  const first = start(...pdIn("old", "127.0.0.1:0"));
  const pd = (await first.ready()).pd as string;
  const store = startStore(dir, pd);
  await store.ready();
  await write(pd);
  await first.stop();
  writeFileSync(join(dir, "old", "CURRENT"), "damaged");
  const damaged = await runRutile(pdIn("old", pd));
  assert.match(damaged.stderr, /damaged file .*Keep this directory.*ctl pd recover/);

  const foreign = start(...pdIn("empty", pd));
  await logs(store, /mismatch cluster id.*ctl pd recover/);
  await foreign.stop();
  await recover(join(dir, "new"), store);
  await start(...pdIn("new", pd)).ready();
  await eventually("the old pair", () =>
    read(pd).then(
      (v) => v === "kept",
      () => false,
    ),
  );
  assert.is(store.child.exitCode, null);
});

test("no remedy tells to remove or to empty a directory", () => {
  const destroys = /\b(remove|delete|wipe|erase|clear) (it|the|this|its)\b|(?<!another, )\bempty\b|\brm\b/i;
  const harmful = Object.entries(ERROR_CODES).filter(([, { remedy }]) => destroys.test(remedy));
  assert.equal(harmful, []);
});

test.run();
