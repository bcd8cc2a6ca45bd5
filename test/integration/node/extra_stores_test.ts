/**
 * One host with `--stores`, from a program's directory to three stores and back. procedures/cores_test.ts has
 * several hosts.
 * @full
 * @cluster
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { PdClient } from "../../../src/pd_client/index.js";
import { askHttp, type HttpAnswer, newSecret } from "../../../src/rpc/tls/index.js";
import { eventually } from "../../support/eventually.js";
import { freePort } from "../../support/free_ports.js";
import { Story } from "../../support/hosts/story.js";
import { containerEnv } from "../../support/process/container.js";
import { procText, spreadOverStores, storePidOf, tlsOf } from "../../support/process/extra_stores.js";
import { ANY_PORTS, anyPortsWith, type Ready, Rutile, runRutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const story = new Story("extra stores", process.platform === "linux");
const root = tmpDir("stores");
const [dir, secretFile, backup] = [join(root, "data"), join(root, "secret"), join(root, "backup")];
const secret = newSecret();
writeFileSync(secretFile, secret, { mode: 0o600 });
const tls = tlsOf(secretFile);
const KEYS = ["a", "m", "x"];
const env = {
  ...(process.platform === "linux" && containerEnv(3 * 2 ** 30, 2)),
  RUTILE_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL: "500ms",
  RUTILE_BACKUP_CONTINUOUS: backup,
};

let host: Rutile;
let ready: Ready;
story.atEnd(async () => void (await host.stop()));

async function start(...flags: string[]): Promise<void> {
  host = new Rutile(["start", ...ANY_PORTS, "--data-dir", dir, "--secret-file", secretFile, ...flags], { env });
  ready = await host.ready();
}

const ask = (address: string | null | undefined, path: string): Promise<HttpAnswer> =>
  askHttp(`${address}`, path, {}, tls);
const pidOf = (name: string): Promise<number> => eventually(name, () => storePidOf(host.child.pid, name));
const isReady = () => eventually("the host is ready", async () => (await ask(ready.status, "/ready")).ok);
const served = (): string => `rutile://${secret}@${ready.pd}`;

async function ctl(...words: string[]): Promise<string> {
  const { code, stderr, stdout } = await runRutile([
    "ctl",
    "--pd",
    `${ready.pd}`,
    "--secret-file",
    secretFile,
    ...words,
  ]);
  assert.is(code, 0, stderr);
  return stdout;
}

async function putAll(place: string, value: string): Promise<void> {
  await using db = await open(place);
  await db.text.batchPut(KEYS.map((key) => ({ key, value })));
}

async function mustHave(place: string, value: string): Promise<void> {
  await using db = await open(place);
  assert.equal(await db.text.batchGet(KEYS), [value, value, value]);
}

story.step("a program's directory grows to three stores, and each gets the only copy of a key", async () => {
  await putAll(dir, "first");
  await start("--stores", "3");
  assert.equal([ready.not_ready, ready.extra_stores?.map(({ name }) => name)], [undefined, ["store-2", "store-3"]]);
  await spreadOverStores(`${ready.pd}`, secretFile, ["f", "t"]);
  await putAll(served(), "second");
});

story.step("the stores share the secret and the memory, and the first port has the metrics of all", async () => {
  for (const { status } of [ready, ...(ready.extra_stores ?? [])])
    assert.match((await ask(status, "/config")).text, '"read-budget-size":"128MiB"', "an eighth of a third");
  const { text } = await ask(ready.status, "/metrics");
  assert.is(text.match(/^# TYPE process_resident_memory_bytes/gm)?.length, 1);
  assert.is(text.match(/^process_resident_memory_bytes(\{member="store-[23]"\})? /gm)?.length, 3);
  assert.not.match((await ask(ready.status, "/metrics?name[]=process_resident_memory_bytes")).text, "member");
});

story.step("a store that hangs makes the host unready, and one that dies is restarted", async () => {
  const pid = await pidOf("store-3");
  await isReady();
  process.kill(pid, "SIGSTOP");
  const [whole, own] = await Promise.all([ask(ready.status, "/ready"), ask(ready.status, "/ready?own")]);
  process.kill(pid, "SIGKILL");
  assert.equal([whole.status, whole.text, own.status], [503, "store-3: the store does not answer", 200]);
  await isReady();
  assert.is.not(await pidOf("store-3"), pid);
  assert.match((await ask(ready.status, "/metrics")).text, /^rutile_store_restarts_total 1$/m);
  await mustHave(served(), "second");
});

story.step("the stores end with a killed parent, and a start without the flag runs them all", async () => {
  const pids = [await pidOf("store-2"), await pidOf("store-3")];
  await host.kill();
  await start("--log-file", join(root, "rutile.log"));
  await eventually("the old stores have ended", () => pids.every((pid) => procText(pid, "cmdline") === ""));
  await isReady();
  await mustHave(served(), "second");
});

story.step("SIGHUP reopens the log of every store, and SIGTERM stops them all after the backup", async () => {
  const log = join(root, "rutile.store-2.log");
  renameSync(log, `${log}.old`);
  host.child.kill("SIGHUP");
  await eventually("a new log", () => existsSync(log));
  await putAll(served(), "third");
  assert.is((await host.stop()).code, 0, host.stderr);
  assert.match(readFileSync(log, "utf8"), /stopped.*clean=true/);
  const restored = join(root, "restored");
  const { code, stderr } = await runRutile(["ctl", "--data-dir", restored, "restore", backup]);
  assert.is(code, 0, stderr);
  await mustHave(restored, "third");
});

story.step("nothing but start serves the directory", async () => {
  const refusal = /holds 3 stores of rutile start.*--stores 1/;
  for (const options of [{}, { readOnly: true }])
    assert.match(await open(dir, options).then((db) => db.close().then(() => "opened"), String), refusal);
  assert.match((await runRutile(["ctl", "--data-dir", dir, "backup", join(root, "partial")])).stderr, refusal);
  const twice = await runRutile(["start", ...ANY_PORTS, "--data-dir", dir, "--stores", "3", "--stores", "1"]);
  assert.match(twice.stderr, "--stores is given twice");
});

story.step("PD is rebuilt with the command that the refusal names", async () => {
  rmSync(join(dir, "pd"), { recursive: true });
  const { stderr } = await runRutile(["start", ...ANY_PORTS, "--data-dir", dir, "--secret-file", secretFile]);
  const rebuilt = await runRutile(`${/ctl pd recover .*/.exec(stderr)}`.split(" "));
  assert.is(rebuilt.code, 0, rebuilt.stderr);
  await start();
  await mustHave(served(), "third");
  assert.is((await host.stop()).code, 0, host.stderr);
});

story.step("lowered to one, also with a kill on the way, the directory opens again", async () => {
  await start("--stores", "1");
  assert.match(`${ready.warning}`, "the data of store-2, store-3 is moving");
  await host.kill();
  await start("--stores", "1");
  await eventually("the others have left", () => /has left the cluster.*extra_stores=0/.test(host.stderr));
  assert.is((await host.stop()).code, 0, host.stderr);
  // The folder of a number stays, because it may be a mount point.
  for (const number of ["2", "3"])
    assert.match(`${readdirSync(join(dir, "extra-stores", number))}`, /^removed-\d+(,.*\.json)?$/);
  await mustHave(dir, "third");
});

story.step("without its first store a host keeps the others, until an empty first store takes their data", async () => {
  await start("--stores", "2");
  const stores: { id: string; address: string }[] = JSON.parse(await ctl("--json", "stores"));
  await ctl("store", "delete", `${stores.find(({ address }) => address === ready.store)?.id}`);
  await eventually("it has left", () =>
    /first store of this host was removed.*other stores continue/.test(host.stderr),
  );
  await host.stop();
  await start("--stores", "1");
  assert.match(`${ready.warning}`, /--stores has no effect until you move .* adds an empty first store$/);
  await mustHave(served(), "third");
  await host.stop();
  renameSync(join(dir, "store"), join(root, "old-store"));
  await start("--stores", "1");
  await eventually("the other has left", () => /has left the cluster.*extra_stores=0/.test(host.stderr));
  assert.is((await host.stop()).code, 0, host.stderr);
  await mustHave(dir, "third");
});

story.step("behind mapped ports no store is added, and the start does not wait for those that exist", async () => {
  const mapped = join(root, "mapped");
  const line = [
    "start",
    ...ANY_PORTS,
    "--data-dir",
    mapped,
    "--advertise-client-urls",
    `127.0.0.1:${await freePort()}`,
  ];
  const refused = await runRutile([...line, "--stores", "2"]);
  assert.match(refused.stderr, /--stores 2: .* cannot be reached from here/);
  assert.not.ok(existsSync(join(mapped, "extra-stores")));
  mkdirSync(join(mapped, "extra-stores", "2", "store"), { recursive: true });
  host = new Rutile(line);
  assert.match(`${(await host.ready()).not_ready}`, "store-2 is still starting");
  assert.is((await host.stop()).code, 0, host.stderr);
});

story.step("no store is added while the cluster has a store of 0.8.0", async () => {
  const line = ["start", ...ANY_PORTS, "--data-dir", join(root, "mixed")];
  host = new Rutile(line);
  const pd = new PdClient({ endpoints: [`${(await host.ready()).pd}`] });
  const [stores, id] = [await pd.getAllStores(), await pd.allocId()];
  assert.ok(stores.ok && id.ok && stores.value[0]);
  const old = { ...stores.value[0], id: id.value, address: "127.0.0.1:1", gitHash: "rutile-0.8.0.cluster-2" };
  assert.ok((await pd.putStore(old).finally(() => pd.close())).ok);
  await host.stop();
  const refused = await runRutile([...line, "--stores", "2"]);
  assert.match(refused.stderr, `--stores 2: store ${id.value} has not run this version yet`);
  assert.not.ok(existsSync(join(root, "mixed", "extra-stores")));
});

story.step("a store whose port is taken says so, and can still be removed", async () => {
  const taken = createServer();
  await new Promise<void>((resolve) => taken.listen(0, "127.0.0.1", resolve));
  const address = taken.address();
  assert.ok(typeof address === "object" && address !== null);
  const startBelow = (count: string): Promise<Ready> => {
    const ports = anyPortsWith("--addr", `127.0.0.1:${address.port - 1}`);
    host = new Rutile(["start", ...ports, "--data-dir", join(root, "other"), "--stores", count]);
    return host.ready();
  };
  try {
    assert.match(`${(await startBelow("2")).not_ready}`, /store-2 has ended \(exit code 1\): cannot listen on/);
    assert.is((await host.stop()).code, 0);
    await startBelow("1");
    await eventually("it has left", () => /has left the cluster/.test(host.stderr));
  } finally {
    taken.close();
  }
});

story.run();
