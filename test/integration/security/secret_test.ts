/** A server with a secret: who gets in, what it shows, and what its directory remembers. */
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { inspect } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { askHttp, Certificates, newSecret } from "../../../src/rpc/tls/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent } from "../../support/hosts/machines.js";
import { ANY_PORTS, Rutile, runRutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const NAMES = { ca: "ca", cert: "cert", key: "key" };

test("only those with the secret or a certificate from it get in, and the directory remembers", async () => {
  const cwd = tmpDir("secret");
  const secretFile = join(cwd, "secret");
  await new Rutile(["secret"], { isServer: false, cwd, under: ["sh", "-c", 'umask 022; "$@" > secret', "-"] }).exited;
  assert.is(statSync(secretFile).mode & 0o777, 0o600);
  const secret = readFileSync(secretFile, "utf8").trim();
  writeFileSync(join(cwd, "c.toml"), '[[security.access-rules]]\nname = "app"\nprefix = "app/"\nallow = "write"\n');
  const args = ["start", ...ANY_PORTS, "--log-level", "debug"];
  const server = new Rutile([...args, "--config", "c.toml"], { cwd, env: { RUTILE_SECRET: secret } });
  const ready = await server.ready();
  const [pd, status] = [`${ready.pd}`, `${ready.status}`];

  const db = (await open(`rutile://${secret}@${pd}`)).text;
  await db.put("k", "v");
  const shown = [inspect(db, { depth: 9 }), JSON.stringify(ready)];
  await db.close();
  assert.is((await runCtl("--pd", `rutile://${secret}@${pd}`, "get", "k")).out, "v");
  assert.is((await runCtl("--pd", pd, "--secret-file", secretFile, "get", "k")).out, "v");
  for (const env of [{ RUTILE_SECRET: secret }, { RUTILE_SECRET_FILE: secretFile }]) {
    const byVariable = new Rutile(["ctl", "--pd", pd, "get", "k"], { isServer: false, env });
    await byVariable.exited;
    assert.is(byVariable.stdout, "v\n");
  }
  const outdated = ["--pd", `rutile://${newSecret()}@${pd}`];
  assert.is((await runCtl(...outdated, "--secret-file", secretFile, "get", "k")).out, "v");
  const verdict = await runCtl(...outdated, "status");
  assert.match(verdict.error, "has another secret");
  assert.is(verdict.out, "");

  const page = new Rutile(["ctl", "--pd", `rutile://${secret}@${pd}`, "dashboard"], { isServer: false });
  await eventually("the address", () => page.stdout.includes("http:"));
  if (process.platform === "linux") shown.push(readFileSync(`/proc/${page.child.pid}/cmdline`, "utf8"));
  await page.kill();

  assert.match(await open(`rutile://${pd}`).then(String, String), "put the cluster's secret in the URL");
  assert.match(await open(`rutile://${newSecret()}@${pd}`).then(String, String), "has another secret");

  const dir = join(cwd, "certs");
  assert.is((await runRutile(["cert", "--secret-file", secretFile, "--client", "app", "--dir", dir])).code, 0);
  const tls = { ca: join(dir, "ca.pem"), cert: join(dir, "app.pem"), key: join(dir, "app-key.pem") };
  const app = await open(`rutile://${pd}`, { tls });
  await app.put("app/1", "v");
  assert.match(await app.get("k").then(String, String), /may not|denied/i);
  await app.close();

  const stranger = { certificates: new Certificates({ ca: tls.ca }, NAMES), serverName: "" };
  const answers = (address: string, ...paths: string[]) =>
    Promise.all(paths.map(async (path) => (await askHttp(address, path, {}, stranger)).status));
  for (const address of [pd, status]) assert.equal(await answers(address, "/live", "/metrics"), [200, 200], address);
  assert.equal(await answers(pd, "/ready", "/", "/pd/api/v1/regions"), [200, 403, 403]);
  assert.equal(await answers(status, "/key-load", "/config"), [403, 403]);
  assert.match(await open(`rutile://${pd}`, { tls: { ca: tls.ca } }).then(String, String), "a client certificate");

  const member = { certificates: new Certificates({ secret }, NAMES), serverName: "" };
  for (const [address, path] of [
    [pd, "/pd/api/v1/config"],
    [status, "/config"],
  ] as const) {
    const page = await askHttp(address, path, {}, member);
    assert.is(JSON.parse(page.text).security.secret, "…", path);
    shown.push(page.text);
  }
  await server.stop();
  assert.not.match([...shown, server.stdout, server.stderr].join(), secret.slice(8, 20));

  const withoutRules = new Rutile(args, { cwd, env: { RUTILE_SECRET: secret } });
  assert.is((await withoutRules.exited).code, 1);
  assert.match(withoutRules.stderr, /was served with security.access-rules, .*RUTILE_SECURITY_ACCESS_RULES='\[\]'/);
  const plain = new Rutile(args, { cwd });
  assert.is((await plain.exited).code, 1);
  assert.match(plain.stderr, "was served with a secret or certificates");
  for (const more of [["--insecure"], []]) {
    const again = new Rutile([...args, ...more], { cwd });
    assert.is((await runCtl("--pd", `${(await again.ready()).pd}`, "get", "k")).out, "v", `${more}`);
    await again.stop();
  }
});

test("a new store or host without access rules does not join a cluster that has some", async () => {
  const env = { RUTILE_SECRET: newSecret() };
  const withRules = (rules: string) => ({ env: { ...env, RUTILE_SECURITY_ACCESS_RULES: rules } });
  const pdLine = (name: string) => ["pd", "--client-urls", "127.0.0.1:0", "--data-dir", tmpDir(name)];
  const first = new Rutile(pdLine("first"), withRules('[{ name = "app", prefix = "", allow = "read" }]'));
  try {
    const pd = `${(await first.ready()).pd}`;
    const ports = ["--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0"];
    const store = ["store", "--pd-endpoints", pd, ...ports, "--data-dir", tmpDir("store")];
    // Twice: a refused start must not make the store count as a member.
    for (const line of [store, store, [...pdLine("second"), "--join", pd]]) {
      const refused = new Rutile(line, { env });
      assert.is((await refused.exited).code, 1, refused.stderr);
      assert.match(refused.stderr, "has security.access-rules, which this new member lacks");
    }
    // The second start is like that of a store of 0.8.0 that has never had rules.
    for (const options of [withRules("[]"), { env }]) {
      const member = new Rutile(store, options);
      await member.ready().finally(() => member.stop());
    }
  } finally {
    await first.kill();
  }
});

/** Returns the files below `dir` that hold a secret or a private key. */
function keysIn(dir: string): string[] {
  const holdsKey = (path: string): boolean =>
    statSync(path, { throwIfNoEntry: false })?.isFile() === true &&
    /PRIVATE KEY|rutsec_/.test(readFileSync(path, "latin1"));
  // The logs of etcd and RocksDB are large, and come and go.
  return globSync(join(dir, "**")).filter((path) => !/\.(wal|tmp|log)$/.test(path) && holdsKey(path));
}

(etcdPresent() ? test : test.skip)("the directory of a running host holds no key, and loses an old one", async () => {
  const [env, dirs] = [{ RUTILE_SECRET: newSecret() }, [tmpDir("first"), tmpDir("second")] as const];
  const start = (dir: string, ...more: string[]) =>
    new Rutile(["pd", "--client-urls", "127.0.0.1:0", "--data-dir", dir, ...more], { env });
  const first = start(dirs[0]);
  const joining = ["--join", `${(await first.ready()).pd}`];
  const old = join(dirs[1], "etcd-9");
  mkdirSync(old);
  for (const name of ["peer-key.pem", "pd-key.pem"]) writeFileSync(join(old, name), "PRIVATE KEY");
  const second = start(dirs[1], ...joining);
  try {
    await second.ready();
    await eventually("both run etcd", () => dirs.every((dir) => globSync(join(dir, "*/data/member/wal")).length > 0));
    assert.equal(dirs.flatMap(keysIn), []);
    assert.match(second.stderr, "replace the cluster's secret");
  } finally {
    await Promise.all([first.kill(), second.kill()]);
  }
});

test("rutile up --tls keeps its certificates apart from the data, and replaces the CA that lay with it", async () => {
  const [dir, home] = [tmpDir("up"), tmpDir("home")];
  const authority = async (): Promise<string> => {
    const line = ["up", "--tls", "--stores", "1", "--base-port", "0", "--data-dir", dir];
    const up = new Rutile(line, { env: { XDG_CONFIG_HOME: home } });
    const { tls } = await up.ready().finally(() => up.stop());
    assert.equal(keysIn(dir), []);
    return `${tls?.ca}`;
  };
  const path = await authority();
  const text = readFileSync(path, "utf8");
  renameSync(dirname(path), join(dir, "tls"));
  assert.is.not(readFileSync(await authority(), "utf8"), text);
});

/** Stands in for macOS and Windows. */
const NO_TCP_TABLE = `const fs = require("node:fs");
const { openSync } = fs;
fs.openSync = (path, ...rest) => openSync(String(path).startsWith("/proc/self/net/") ? "/no/table" : path, ...rest);
require("node:module").syncBuiltinESMExports();`;

test("a server that cannot tell local users apart makes a secret, which replaces none of the user's", async () => {
  const cwd = tmpDir("no-table");
  // Only a preload of this name reaches the members of `up`.
  const [preload, secretFile] = [join(cwd, ".pnp.cjs"), join(cwd, "config/rutile/secret")];
  writeFileSync(preload, NO_TCP_TABLE);
  const env = { XDG_CONFIG_HOME: join(cwd, "config"), NODE_OPTIONS: `--require ${preload}` };
  const start = (...more: string[]) => new Rutile(["start", ...ANY_PORTS, ...more], { cwd, env });
  const served = async (server: Rutile, work: (pd: string) => Promise<void>): Promise<void> =>
    work(`${(await server.ready()).pd}`).finally(() => server.stop());
  const isPrivate = async (pd: string): Promise<void> => {
    assert.match(await open(`rutile://${pd}`).then(String, String), "put the cluster's secret in the URL");
    const db = await open(`rutile://${pd}`, { tls: { secretFile } });
    await db.put("k", "v").finally(() => db.close());
  };

  const readsByDirectory = async (): Promise<void> => {
    const ctl = new Rutile(["ctl", "--data-dir", "rutile-data", "get", "k"], { cwd, env, isServer: false });
    await ctl.exited;
    assert.is(ctl.stdout, "v\n", ctl.stderr);
  };

  const first = start();
  await served(first, (pd) => isPrivate(pd).then(readsByDirectory));
  assert.match(first.stdout, `--secret-file ${secretFile} dashboard`);
  assert.match(first.stdout, `{ tls: { secretFile: "${secretFile}" } }`);
  assert.equal([statSync(secretFile).mode & 0o777, keysIn(join(cwd, "rutile-data"))], [0o600, []]);
  assert.not.ok(existsSync(join(cwd, "rutile-data/pd/RUTILE_SECURE")));
  const secret = readFileSync(secretFile, "utf8");
  const up = ["up", "--memory", "--stores", "1", "--base-port", "0"];
  await served(new Rutile(up, { cwd, env }), isPrivate);
  assert.is(readFileSync(secretFile, "utf8"), secret);
  await served(start("--insecure"), readsByDirectory);

  writeFileSync(join(cwd, "rutile-data/pd/RUTILE_SECURE"), "");
  for (const [refused, why] of [
    [start(), "was served with a secret"],
    [new Rutile([...up, "--test-api", "0"], { cwd, env }), "add --insecure"],
  ] as const) {
    assert.is((await refused.exited).code, 1);
    assert.match(refused.stderr, why);
  }
});

test("without access rules too, PD serves only probes to a caller without a certificate", async () => {
  const secret = newSecret();
  const server = new Rutile(["pd", "--memory", "--client-urls", "127.0.0.1:0"], { env: { RUTILE_SECRET: secret } });
  const pd = `${(await server.ready()).pd}`;
  const { ca } = new Certificates({ secret }, NAMES).current().texts;
  const { cert, key } = new Certificates({ secret: newSecret() }, NAMES).current().texts;
  const ask = (path: string, files: object) =>
    askHttp(pd, path, {}, { certificates: new Certificates(files, NAMES), serverName: "" }).then(
      ({ status }) => status,
      () => "closed",
    );
  assert.equal([await ask("/live", { ca }), await ask("/pd/api/v1/members", { ca })], [200, 403]);
  assert.is(await ask("/pd/api/v1/members", { ca, cert, key }), "closed");
  assert.match(await open(`rutile://${pd}`, { tls: { ca } }).then(String, String), "requires a client certificate");
  await server.stop();
});

test("several PDs of rutile up reach the process that stands in for their etcd", async () => {
  const secret = newSecret();
  const args = ["up", "--memory", "--base-port", "0", "--stores", "1", "--pds", "2"];
  const cluster = new Rutile(args, { env: { RUTILE_SECRET: secret } });
  assert.is((await runCtl("--pd", `rutile://${secret}@${(await cluster.ready()).pd}`, "put", "k", "v")).out, "ok");
  await cluster.stop();
});

test("a listener beyond loopback is refused with the commands to run", async () => {
  const line = ["start", "--host", "10.0.0.1", "--config-check"];
  const { code, stderr } = await runRutile(line);
  assert.is(code, 1);
  assert.match(stderr, "  rutile secret > secret");
  assert.match(stderr, `  rutile ${line.join(" ")} --secret-file secret\n`);
  assert.is((await runRutile([...line, "--insecure"])).code, 0);
});

test("--config-check refuses a secret that a start would refuse", async () => {
  const check = (text: string) => {
    const file = join(tmpDir("check"), "secret");
    writeFileSync(file, text);
    return runRutile(["start", "--config-check", "--secret-file", file]);
  };
  const { code, stderr } = await check("correct-horse");
  assert.is(code, 1);
  assert.match(stderr, "expected only the output of rutile secret");
  assert.is((await check(newSecret())).code, 0);
});

test("a host that joins needs a secret on loopback too", async () => {
  const line = ["start", ...ANY_PORTS, "--data-dir", tmpDir("joining"), "--join", "127.0.0.1:1"];
  const { code, stderr } = await runRutile(line);
  assert.is(code, 1);
  assert.match(stderr, /could reach its etcd.*--secret-file secret.*--insecure/);
});

(etcdPresent() ? test : test.skip)("a plain server takes no second host, and so can start again", async () => {
  const line = ["start", ...ANY_PORTS, "--data-dir", tmpDir("first")];
  const first = new Rutile(line);
  try {
    const joining = ["--data-dir", tmpDir("second"), "--insecure", "--join", `${(await first.ready()).pd}`];
    const { code, stderr } = await runRutile(["start", ...ANY_PORTS, ...joining]);
    assert.is(code, 1);
    assert.match(stderr, /127.0.0.1:\d+: .*could reach its etcd/);
  } finally {
    await first.stop();
  }
  const again = new Rutile(line);
  await again.ready().finally(() => again.kill());
});

test.run();
