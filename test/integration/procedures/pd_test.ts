/**
 * The procedures of docs/operate around PD, on raw and transactional keys of API V2, which
 * both need PD's timestamps.
 * @full
 * @timeout 1800
 * @cluster
 */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import * as assert from "uvu/assert";
import { LOGICAL_BITS, MIB, utf8 } from "../../../src/base/index.js";
import { scrape } from "../../support/metrics/page.js";
import { type EtcdProcess, spawnEtcd } from "../../support/pd/etcd_process.js";
import type { Host } from "../../support/procedures/host.js";
import { proceduresOn } from "../../support/procedures/procedure.js";
import { Site, until } from "../../support/procedures/site.js";
import { runRutile } from "../../support/process/rutile.js";
import { hasProgram, requires } from "../../support/requires.js";

const site = new Site({ mode: "V2" });
const suite = proceduresOn("PD", site);
const { procedure } = suite;
const pd = (at: number): Host => site.pds[at] as Host;
const ETCD_FLAGS = ["--listen-peer-urls", "http://127.0.0.1:0", "--quota-backend-bytes", `${8 * MIB}`];
let etcd: EtcdProcess;

/** Repeats a command until it succeeds, as the manual advises for one that is cut off. */
async function mustRun(...args: string[]): Promise<void> {
  await until(args.join(" "), async () => {
    const { code, stderr } = await runRutile(args);
    if (code !== 0) throw new Error(stderr);
    return true;
  });
}

/** Rebuilds PD's data in `dir`. A running store is named by its address, a stopped one by its directory. */
async function recover(dir: string): Promise<void> {
  const stores = site.stores.map((store) => (store.isRunning ? store.address : store.dir));
  await mustRun("ctl", "pd", "recover", "--data-dir", dir, ...stores);
}

async function moveToEtcd(dir: string): Promise<void> {
  await mustRun("pd", "--data-dir", dir, "--etcd-endpoints", etcd.address, "--move-to-etcd");
}

async function etcdctl(...args: string[]): Promise<string> {
  const patience = ["--dial-timeout", "60s", "--command-timeout", "60s"];
  return (await promisify(execFile)("etcdctl", ["--endpoints", etcd.address, ...patience, ...args])).stdout;
}

/** Starts etcd again at its address, on another directory or an empty one. */
async function replaceEtcd(dir?: string): Promise<void> {
  await etcd.stop();
  etcd = await spawnEtcd(dir, [...ETCD_FLAGS, "--listen-client-urls", `http://${etcd.address}`]);
}

function leader(): Promise<Host> {
  return until("a PD leads", async () => {
    const [row] = await site.ctl("member", "leader", "show");
    return site.pds.find(({ isRunning, name }) => isRunning && name === row?.name);
  });
}

/** Makes the cluster know more than a copy of PD's data: regions, a merge, timestamps and writes. */
async function moveOn(): Promise<void> {
  await site.check();
  await site.merge(await site.splitAnew());
  await site.check();
}

procedure(["back up PD alone", "An old copy of PD"], async () => {
  await site.start();
  await site.pd.stop();
  const putBack = site.copyOf(site.pd);
  await site.pd.start();
  await moveOn();
  await site.pd.kill();
  putBack();
  await site.pd.start();
});

procedure(["When PD's data is lost"], async () => {
  const stopped = site.stores[2] as Host;
  for (const isStoreStopped of [true, false]) {
    if (isStoreStopped) await stopped.stop();
    await site.pd.kill();
    rmSync(site.pd.dir, { recursive: true });
    await recover(site.pd.dir);
    await site.pd.start();
    if (isStoreStopped) await stopped.start();
    await site.replicated();
    // The second recovery must not give out the id of a region that has been merged away.
    if (isStoreStopped) await moveOn();
  }
});

procedure(["Move timestamps forward"], async () => {
  const now = async (): Promise<bigint> => BigInt(`${(await site.ctl("tso"))[0]?.timestamp}`);
  const target = (await now()) + (120_000n << LOGICAL_BITS);
  const init = { method: "POST", body: JSON.stringify({ tso: `${target}` }) };
  assert.is((await fetch(`http://${site.pd.address}/pd/api/v1/admin/reset-ts`, init)).status, 200);
  await site.pd.kill();
  await site.pd.start();
  assert.ok((await now()) > target);
});

if (requires("etcd", () => hasProgram("etcd") && hasProgram("etcdctl"))) {
  suite.after(() => etcd?.stop());

  procedure(["From one PD to several", "An external etcd", "add a PD", "see the members"], async () => {
    etcd = await spawnEtcd(undefined, ETCD_FLAGS);
    const onEtcd = { "etcd.endpoints": `["${etcd.address}"]` };
    await site.pd.stop();
    await moveToEtcd(site.pd.dir);
    assert.match(await site.pd.refusal(), /etcd/);
    Object.assign(site.pd.settings, onEtcd);
    await Promise.all([site.pd, site.newPd(onEtcd), site.newPd(onEtcd)].map((one) => one.start()));
    await until("all are members", async () => (await site.ctl("members")).length === 3);
    await until("all are healthy", async () =>
      (await site.ctl("member", "health")).every(({ health }) => health === true),
    );
  });

  procedure(["change the leader", "monitor the leader"], async () => {
    const first = await leader();
    await until("another PD leads", async () => {
      await site.ctl("member", "leader", "resign");
      return (await leader()) !== first;
    });
    await site.check();
    await until("the first one leads again", async () => {
      if ((await leader()) !== first) await site.tryCtl("member", "leader", "transfer", first.name);
      const page = await (await fetch(`http://${first.address}/metrics`)).text();
      return /^service_member_role\S* 1$/m.test(page);
    });
  });

  procedure(["restart a PD", "fail over sooner or later"], async () => {
    const first = await leader();
    first.settings.lease = "2";
    await first.restart();
    await site.check();
    await until("it leads with its new lease", async () => {
      await site.tryCtl("member", "leader", "transfer", first.name);
      return (await leader()) === first;
    });
    await first.kill();
    await site.load.goesOn();
    await first.start();
  });

  procedure(["remove a PD"], async () => {
    await pd(2).stop();
    await site.ctl("member", "delete", pd(2).name);
    await until("two are left", async () => (await site.ctl("members")).length === 2);
  });

  procedure(["keep several clusters in one etcd"], async () => {
    const other = new Site({ mode: "V1 raw" });
    try {
      await other.newPd({ "etcd.endpoints": `["${etcd.address}"]`, "etcd.prefix": '"/other"' }).start();
      await other.addStore();
      assert.is((await other.ctl("stores")).length, 1);
      assert.is((await site.ctl("stores")).length, 3);
    } finally {
      await other.close();
    }
  });

  procedure(["When etcd fills up"], async () => {
    const filler = { key: utf8("filler"), value: new Uint8Array(MIB) };
    await until("etcd is full", () =>
      etcd.client.callRaw("etcdserverpb.KV", "Put", filler).then(
        () => false,
        (error) => /space exceeded/.test(String(error)),
      ),
    );
    await until("a PD says so", () => site.pds.some(({ log }) => /space exceeded/.test(log)));
    const status = await etcdctl("endpoint", "status", "--write-out=fields");
    await etcdctl("compaction", "--physical", /"Revision" : (\d+)/.exec(status)?.[1] as string);
    await etcdctl("defrag");
    await etcdctl("alarm", "disarm");
    assert.ok((await scrape(pd(0).address)).names.has("pd_etcd_quota_bytes"));
  });

  procedure(["When etcd has lost PD's data"], async () => {
    await replaceEtcd();
    await pd(0).logs(/pd waits for etcd.*has lost the data/);
    const dir = join(site.dir, "pd-recovered");
    await recover(dir);
    await moveToEtcd(dir);
    await site.replicated();
  });

  procedure(["An old copy of PD"], async () => {
    // The copy is a snapshot of etcd this time.
    const [snapshot, restored] = [join(site.dir, "etcd.db"), join(site.dir, "etcd-restored")];
    await etcdctl("snapshot", "save", snapshot);
    await moveOn();
    await etcdctl("snapshot", "restore", snapshot, "--data-dir", restored);
    await replaceEtcd(restored);
  });
}

suite.run();
