/**
 * PD on a real etcd as operators run it: with users, with TLS, and until its quota is used up.
 * @full
 * @timeout 600
 * @alone
 */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../src/base/index.js";
import { TestAuthority } from "../../../support/certificates.js";
import { eventually } from "../../../support/eventually.js";
import { type EtcdProcess, spawnEtcd } from "../../../support/pd/etcd_process.js";
import { Rutile, runRutile } from "../../../support/process/rutile.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

const ANY_PEER = ["--listen-peer-urls", "http://127.0.0.1:0"];
const hasEtcd = requires("etcd", () => hasProgram("etcd") && hasProgram("etcdctl"));
const running: { stop(): Promise<unknown> }[] = [];
let changes = 10;

async function startEtcd(flags: readonly string[]): Promise<EtcdProcess> {
  const etcd = await spawnEtcd(undefined, [...ANY_PEER, ...flags]);
  running.push(etcd);
  return etcd;
}

function fileWith(text: string): string {
  const path = join(tmpDir("etcd"), "file");
  writeFileSync(path, text);
  return path;
}

function pdArgs(endpoint: string, config: string): string[] {
  const own = ["--client-urls", "127.0.0.1:0", "--config", fileWith(config)];
  return ["pd", ...own, "--etcd-endpoints", endpoint];
}

function startPd(endpoint: string, config = ""): Rutile {
  const pd = new Rutile(pdArgs(endpoint, config));
  running.push({ stop: () => pd.kill() });
  return pd;
}

const logs = (pd: Rutile, line: RegExp) => eventually(`${line} in the log`, () => line.test(pd.stderr));

const etcdctl = ({ address }: EtcdProcess, line: string) =>
  promisify(execFile)("etcdctl", [
    ...["--endpoints", address, "--dial-timeout", "60s", "--command-timeout", "60s"],
    ...line.split(" "),
  ]);

/** Waits until PD has saved a change in etcd. */
async function saves(pd: Rutile): Promise<void> {
  const url = `http://${(await pd.ready()).pd}/pd/api/v1/config`;
  const change = { method: "POST", body: `{"leader-schedule-limit": ${++changes}}` };
  await eventually("a saved change", async () => (await fetch(url, change)).ok);
}

async function metric(pd: Rutile, name: string): Promise<number> {
  const url = `http://${(await pd.ready()).pd}/metrics`;
  const line = new RegExp(`^${name}\\{endpoint="[^"]+"\\} (\\S+)$`, "m");
  return eventually(name, async () => {
    return Number(line.exec(await (await fetch(url)).text())?.[1]) || undefined;
  });
}

test.after.each(async () => {
  for (const member of running.splice(0).reverse()) await member.stop();
});

test("PD logs in, also when users come later or its token ends, and names a wrong password", async () => {
  if (!hasEtcd) return;
  const etcd = await startEtcd(["--bcrypt-cost", "4"]);
  const as = (password: string) => `etcd.username = "pd"\netcd.password-path = "${fileWith(`${password}\n`)}"\n`;
  const pd = startPd(etcd.address, as("hunter2"));
  await saves(pd);
  for (const line of [
    "user add root:top",
    "user grant-role root root",
    "user add pd:hunter2",
    "role add pd",
    "role grant-permission pd --prefix readwrite /rutile/",
    "user grant-role pd pd",
    "auth enable",
  ]) {
    await etcdctl(etcd, line);
  }
  await saves(pd);
  // Turning users off ends all tokens.
  await etcdctl(etcd, "--user root:top auth disable");
  await etcdctl(etcd, "auth enable");
  await saves(pd);
  // The first PD has seen the size before there were users.
  const later = startPd(etcd.address, `name = "later"\n${as("hunter2")}`);
  assert.ok((await metric(later, "pd_etcd_db_size_bytes")) > 0);
  const shown = await (await fetch(`http://${(await pd.ready()).pd}/pd/api/v1/config`)).text();
  assert.not.match(shown + pd.stderr, "hunter2");

  await Promise.all([
    logs(startPd(etcd.address, as("wrong")), /authentication failed.*etcd\.password-path/),
    logs(startPd(etcd.address), /user name is empty.*etcd\.username/),
    logs(startPd(etcd.address, `${as("hunter2")}etcd.prefix = "/other"`), /denied.*readwrite/),
  ]);
  const alone = await runRutile(pdArgs(etcd.address, 'etcd.username = "pd"'));
  assert.match(alone.stderr, "set both etcd.username and etcd.password-path");
});

test("PD shows its certificate to an etcd with TLS, and trusts only the given authority", async () => {
  if (!hasEtcd) return;
  const authority = new TestAuthority();
  const [server, client] = [authority.issue("etcd"), authority.issue("pd")];
  const url = "https://127.0.0.1:0";
  const etcd = await startEtcd([
    ...["--listen-client-urls", url, "--advertise-client-urls", url, "--client-cert-auth"],
    ...["--cert-file", server.cert, "--key-file", server.key, "--trusted-ca-file", server.ca],
    ...["--quota-backend-bytes", `${64 * MIB}`],
  ]);
  const trusting = (ca: string) =>
    `[etcd]\nca-path = "${ca}"\ncert-path = "${client.cert}"\nkey-path = "${client.key}"\n`;
  const pd = startPd(`https://${etcd.address}`, trusting(client.ca));
  await saves(pd);
  assert.is(await metric(pd, "pd_etcd_quota_bytes"), 64 * MIB);
  const other = new TestAuthority("Other CA").issue("pd").ca;
  await logs(startPd(`https://${etcd.address}`, trusting(other)), /pd waits for etcd.*authority/);
});

test("PD warns before etcd is full, and serves again after the steps that it names", async () => {
  if (!hasEtcd) return;
  const etcd = await startEtcd(["--quota-backend-bytes", `${4 * MIB}`]);
  const filler = { key: utf8("filler"), value: new Uint8Array(MIB / 8) };
  const fill = () => etcd.client.callRaw("etcdserverpb.KV", "Put", filler);
  const status = () => etcd.client.callRaw("etcdserverpb.Maintenance", "Status", {});
  for (let i = 0; i < 16; i++) await fill();
  await eventually("half of the quota", async () => Number((await status()).dbSize) > 2 * MIB);
  const pd = startPd(etcd.address);
  await logs(pd, /etcd nears its quota.*auto-compaction-retention/);
  await saves(pd);
  assert.is(await metric(pd, "pd_etcd_quota_bytes"), 4 * MIB);
  assert.ok((await metric(pd, "pd_etcd_db_size_bytes")) > 2 * MIB);

  await eventually("a full etcd", () =>
    fill().then(
      () => false,
      () => true,
    ),
  );
  await logs(pd, /database space exceeded.*alarm disarm/);
  await etcdctl(etcd, `compaction --physical ${(await status()).header?.revision}`);
  await etcdctl(etcd, "defrag");
  await etcdctl(etcd, "alarm disarm");
  await saves(pd);
});

test.run();
