/**
 * `rutile ctl status`, its metric and `ctl dashboard` on three hosts with TLS and an external etcd.
 * @full
 * @timeout 600
 * @cluster
 */
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import type { Verdict } from "../../../src/pd/index.js";
import { askHttp } from "../../../src/rpc/tls/index.js";
import { clientTls, TestAuthority } from "../../support/certificates.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { type EtcdProcess, spawnEtcdOnHosts } from "../../support/pd/etcd_process.js";
import { Host, THIS_PROGRAM } from "../../support/procedures/host.js";
import { until } from "../../support/procedures/site.js";
import { Rutile } from "../../support/process/rutile.js";
import { hasProgram, requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
const authority = new TestAuthority();
const server = authority.issue("server", { hosts: HOSTS });
const dir = tmpDir("status");
const pds: Host[] = [];
const stores: Host[] = [];
let etcds: EtcdProcess[] = [];

const cases = suite("status");
const test = requires("etcd", () => hasProgram("etcd")) ? cases : cases.skip;

/** Each member has files of its own, so that one certificate can end alone. */
function newHost(role: Host["role"], at: number, settings: Host["settings"]): Host {
  const name = `${role}-${at + 1}`;
  const { ca, cert, key } = authority.issue(name, { hosts: HOSTS });
  const host = new Host(role, name, join(dir, name), THIS_PROGRAM, {
    [role === "pd" ? "security.cacert-path" : "security.ca-path"]: JSON.stringify(ca),
    "security.cert-path": JSON.stringify(cert),
    "security.key-path": JSON.stringify(key),
    ...settings,
  });
  host.address = `${HOSTS[at]}:0`;
  host.status = host.address;
  return host;
}

const endpoints = (): string[] => pds.map(({ address }) => address);
const flags = (): string[] => ["--pd", endpoints().join(), "--certs", authority.dir];

function says(pattern: RegExp, code: number, ...more: string[]): Promise<string> {
  return until(`status says ${pattern}`, async () => {
    const ran = await runCtl(...flags(), ...more, "status");
    if (pattern.test(ran.out) && ran.code === code) return ran.out;
    throw new Error(ran.out + ran.error);
  });
}

const isWell = (): Promise<string> => says(/\? Yes\.\n\nhost/, 0);

async function leader(): Promise<Host> {
  const { hosts }: Verdict = JSON.parse(await says(/"may_fail": ?true/, 0, "--json"));
  const roles = hosts.flatMap((host) => host.roles);
  return pds.find(({ name }) => roles.includes(`PD ${name} (leader)`)) as Host;
}

function hasMetric(line: string): Promise<boolean> {
  return until(line, async () => {
    const asked = endpoints().map((pd) => askHttp(pd, "/metrics", {}, clientTls(server)));
    return (await Promise.all(asked)).some(({ text }) => text.includes(`\n${line}\n`));
  });
}

cases.after(async () => {
  await Promise.all([...pds, ...stores].map((host) => host.kill()));
  await Promise.all(etcds.map((etcd) => etcd.stop()));
});

test("one host may not fail, and one of three may", async () => {
  etcds = await spawnEtcdOnHosts(HOSTS);
  const etcd = { "etcd.endpoints": JSON.stringify(etcds.map(({ address }) => address)) };
  pds.push(...HOSTS.map((_, at) => newHost("pd", at, etcd)));
  await Promise.all(pds.map((pd) => pd.start()));
  const joining = { "pd.endpoints": JSON.stringify(endpoints()) };
  stores.push(...HOSTS.map((_, at) => newHost("store", at, joining)));
  await stores[0]?.start();
  await says(/No\.\n- All data is on one host.*\n {2}Add two hosts/, 1);
  await Promise.all(stores.slice(1).map((store) => store.start()));
  assert.match(await isWell(), /^127\.0\.0\.2 +up +store \d+, PD pd-2.*, etcd m1 +-$/m);
  await hasMetric("rutile_host_may_fail 1");
});

test("a frozen store counts as dead until it goes on", async () => {
  stores[2]?.signal("SIGSTOP");
  await says(/No\.\n- On 127\.0\.0\.3, store \d+ does not answer/, 1);
  await hasMetric('rutile_host_findings{kind="down"} 1');
  stores[2]?.signal("SIGCONT");
  await isWell();
});

test("a frozen leader of PD keeps nobody from the answer", async () => {
  const frozen = await leader();
  frozen.signal("SIGSTOP");
  await says(new RegExp(`Yes\\.\n- On \\S+ PD ${frozen.name} does not answer`), 0);
  frozen.signal("SIGCONT");
  await isWell();
});

test("the certificate of each store and PD counts", async () => {
  for (const { name } of [stores[1] as Host, ...pds]) {
    authority.issue(name, { hosts: HOSTS, until: 5 });
    await says(new RegExp(`No\\.\n- A certificate on 127.0.0.${name.at(-1)} ends within 5 days`), 1);
    authority.issue(name, { hosts: HOSTS });
    await isWell();
  }
});

test("a store whose certificate has ended, or whose disk is full, is named", async () => {
  const store = stores[1] as Host;
  await store.stop();
  authority.issue(store.name, { hosts: HOSTS, from: -2, until: -1 });
  // Its status port listens while PD refuses it.
  store.spawn();
  await says(/A certificate on 127\.0\.0\.2 has ended \(store/, 1);
  await store.kill();
  authority.issue(store.name, { hosts: HOSTS });
  store.settings["storage.reserve-space"] = '"1000TiB"';
  await store.start();
  await says(/The disk of store \d+ on 127\.0\.0\.2 is full/, 1);
  delete store.settings["storage.reserve-space"];
  await store.restart();
  await isWell();
});

test("--certs takes the only client's pair, and names the choices among several", async () => {
  const folder = tmpDir("certs");
  const copy = (file: string): void => cpSync(join(authority.dir, file), join(folder, file));
  const members = () => runCtl("--pd", endpoints().join(), "--certs", folder, "members");
  copy("ca.pem");
  writeFileSync(join(folder, "ca-key.pem"), authority.files.key);
  assert.match((await members()).error, /--certs: .* neither server.pem/);
  for (const file of ["pd-1.pem", "pd-1-key.pem"]) copy(file);
  await until("the only pair", async () => (await members()).code === 0);
  for (const file of ["pd-2.pem", "pd-2-key.pem"]) copy(file);
  assert.match((await members()).error, /of pd-1, pd-2; choose one, such as --cert /);
  const pair = ["--cert", server.cert, "--key", server.key];
  await says(/Yes/, 0, "--certs", folder, ...pair);
  rmSync(folder, { recursive: true });
  assert.match((await members()).error, /--certs: .*ENOENT/);
  assert.match((await runCtl("--pd", endpoints().join(), "status")).error, /TLS: pass --secret-file .* --certs/);
});

test("ctl dashboard serves the dashboard without TLS, follows the leader, and refuses other sites", async () => {
  const first = await leader();
  const page = new Rutile(["ctl", "--pd", first.address, "--certs", authority.dir, "dashboard"], {
    isServer: false,
  });
  try {
    const [url] = await eventually("the address", () => /^http:\S+(?=\n)/.exec(page.stdout));
    const text = async (path: string): Promise<string> => (await fetch(url + path)).text();
    await until("the page", async () => (await text("")).includes("<html"));
    const { hostname, pathname, port } = new URL(url);
    const statusOf = (path: string, headers = {}) =>
      new Promise((done) => get({ hostname, port, path, headers }, (it) => done(it.resume().statusCode)));
    assert.is(await statusOf(pathname, { origin: "http://other.example" }), 403);
    assert.is(await statusOf(pathname, { host: "other.example" }), 403);
    assert.is(await statusOf("/dashboard/"), 404);
    assert.is(await statusOf(`${pathname}../pd/api/v1/stores`), 404);
    first.signal("SIGSTOP");
    await until("the next leader's page", async () => {
      const { pd } = JSON.parse(await text("api/overview"));
      return pd.name !== first.name;
    });
    assert.equal(await page.stop(), { code: 0, signal: null });
  } finally {
    first.signal("SIGCONT");
    await page.kill();
  }
});

test("a dead member of etcd is named and logged, and so is the loss of all PDs", async () => {
  await etcds[2]?.stop();
  await says(/No\.\n- On 127\.0\.0\.3, etcd m2 does not answer\.\n.*etcdctl member/, 1);
  await pds[0]?.logs(/WARN.*an etcd member is out of service.*m2/);
  await etcds[1]?.stop();
  await says(/No\.\n- No PD leads .*etcd.*\n.*rutile ctl host recover/, 1, "--timeout", "2");
  await Promise.all(pds.map((pd) => pd.kill()));
  await says(/No\.\n- No PD answers .*ECONNREFUSED/, 1);
});

cases.run();
