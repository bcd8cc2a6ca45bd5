/**
 * PD and its only store, when one of them comes back with old data: from a copy of a directory, from a
 * snapshot of etcd, or from `pd recover`.
 * @full
 * @timeout 600
 * @alone
 */
import { execFileSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { keyFromRaw } from "../../../src/format/codec/index.js";
import { fromBigInt, toBigInt } from "../../../src/format/pb/index.js";
import { eventually } from "../../support/eventually.js";
import { PdTestClient, startTestPd, type TestPd } from "../../support/pd/embedded.js";
import { spawnEtcd } from "../../support/pd/etcd_process.js";
import { EtcdWatch } from "../../support/pd/etcd_watch.js";
import { mustAsk } from "../../support/pd/http.js";
import { PATIENT_ETCDCTL, retryingPd } from "../../support/pd/retrying.js";
import { ANY_PORTS, ANY_STORE_PORTS, Rutile, runRutile } from "../../support/process/rutile.js";
import { hasProgram, requires } from "../../support/requires.js";
import { REAL_CLOCK } from "../../support/time/clocks.js";
import { tmpDir } from "../../support/tmp.js";

const LIMIT_MS = 120_000;
const HOUR_MS = 3_600_000;
const running: { stop(): Promise<unknown> }[] = [];

test.after.each(async () => {
  for (const member of running.splice(0).reverse()) await member.stop();
});

function start(...args: string[]): Rutile {
  const member = new Rutile(args);
  running.push({ stop: () => member.kill() });
  return member;
}

async function startStore(dir: string, pd: string): Promise<Rutile> {
  const store = start("store", "--data-dir", dir, "--pd-endpoints", pd, ...ANY_STORE_PORTS);
  await store.ready();
  return store;
}

/** Runs `work` with a PD on the directory, whose clock is `aheadMs` ahead. */
async function withPd<T>(dataDir: string, aheadMs: number, work: (pd: TestPd) => Promise<T>) {
  const clock = { ...REAL_CLOCK, nowMs: () => Date.now() + aheadMs };
  const pd = await startTestPd({ options: { dataDir }, deps: { clock } });
  return work(pd).finally(pd.stop);
}

/** Copies a directory; returns the function that puts the copy in its place. */
function copy(dir: string): () => void {
  const kept = join(tmpDir("copy"), "copy");
  cpSync(dir, kept, { recursive: true });
  return () => {
    rmSync(dir, { recursive: true });
    cpSync(kept, dir, { recursive: true });
  };
}

/** Returns the ids of the regions, in key order, once there are `count`; repeats `order` until then. */
async function regionsAfter(
  address: string,
  count: number,
  order: (ids: readonly number[]) => object,
): Promise<number[]> {
  const pd = retryingPd([address]);
  const all = new Uint8Array(0);
  return eventually(`${count} regions`, async () => {
    const found = await pd.scanRegions(all, all, 0);
    if (!found.ok || found.value.some(({ leader }) => leader === undefined)) return undefined;
    const ids = found.value.map(({ id }) => id);
    if (ids.length === count) return ids;
    const body = JSON.stringify(order(ids));
    await (await fetch(`http://${address}/pd/api/v1/operators`, { method: "POST", body })).text();
    return undefined;
  }).finally(() => pd.close());
}

/** Splits the last of `count - 1` regions. */
function split(address: string, key: string, count: number): Promise<number[]> {
  const keys = [toHex(keyFromRaw(utf8(key)))];
  const order = { name: "split-region", policy: "usekey", keys };
  return regionsAfter(address, count, (ids) => ({ ...order, region_id: ids.at(-1) }));
}

async function recover(dataDir: string, store: string): Promise<number> {
  rmSync(dataDir, { recursive: true });
  const args = ["ctl", "--json", "pd", "recover", "--data-dir", dataDir, store];
  const { code, stderr, stdout } = await runRutile(args);
  assert.is(code, 0, stderr);
  return [JSON.parse(stdout)].flat()[0].ids_from;
}

test("a PD from its copy, with a clock that is behind, repeats no number of the lost one", async () => {
  const [pdDir, storeDir] = [tmpDir("pd"), tmpDir("store")];
  const put = async ({ client }: TestPd): Promise<bigint> => {
    const answer = await client.callRaw("etcdserverpb.KV", "Put", { key: utf8("k") });
    return toBigInt(answer.header?.revision ?? 0);
  };
  const create = async (pd: TestPd, name: string): Promise<number> =>
    Number((await mustAsk(pd, "POST", "v2/keyspaces", { name })).id);
  const store = await withPd(pdDir, 0, ({ pd }) => startStore(storeDir, pd.address));
  const recall = keyspacesOn((await store.ready()).store as string);
  const putBack = copy(pdDir);

  // Each PD has another port, so the store cannot report: it knows only what PD itself tells it.
  const lost = await withPd(pdDir, HOUR_MS, async (pd) => {
    const ts = await pd.client.timestamp();
    await pd.client.call("UpdateGCSafePoint", { safePoint: fromBigInt(ts) });
    const id = toBigInt((await pd.client.call("AllocID", { count: 5_000_000 })).id);
    const keyspace = await create(pd, "shop");
    await eventually("the store is told", async () => (await recall(pd)).includes("shop"));
    for (let i = 0; i < 5; i++) await put(pd);
    return { id, keyspace, safePoint: ts, ts: await pd.client.timestamp(), rev: await put(pd) };
  });

  for (const life of [1, 2]) {
    putBack();
    await withPd(pdDir, 0, async (pd) => {
      await eventually("PD has asked the store", () =>
        pd.logs.lines.some(({ message }) => message.includes("old copy")),
      );
      const ts = await pd.client.timestamp();
      const id = toBigInt((await pd.client.call("AllocID", {})).id);
      const watch = new EtcdWatch(pd.client);
      watch.create("k", { startRevision: fromBigInt(lost.rev + 1n) });
      assert.match((await watch.take(0, 2)).join(), "canceled, compacted");
      watch.close();
      const rev = await put(pd);
      assert.equal([ts > lost.ts, id > lost.id, rev > lost.rev], [true, true, true], `${life}`);
      assert.is(toBigInt((await pd.client.call("GetGCSafePoint", {})).safePoint), lost.safePoint);
      assert.is(await create(pd, `other${life}`), lost.keyspace + life);
      assert.is(await create(pd, "shop"), lost.keyspace);
      await eventually("the store is told", async () => (await recall(pd)).includes(`other${life}`));
      Object.assign(lost, { id, rev, ts });
    });
  }
});

/** Asks store 1 for the marks that it remembers. */
async function marksOn(address: string, { pd: { clusterId } }: TestPd) {
  const client = new PdTestClient(address, clusterId);
  const request = { clusterId: fromBigInt(clusterId), storeId: 1 };
  const answer = client.callRaw("rutilepb.StoreMarks", "Recall", request);
  return (await answer.finally(() => client.close())).marks;
}

/** Returns the function that asks store 1 for the names of the keyspaces that it remembers. */
function keyspacesOn(address: string): (pd: TestPd) => Promise<string[]> {
  return async (pd) => (await marksOn(address, pd))?.keyspaces.map(({ name }) => name) ?? [];
}

test("a store hears of each window of timestamps that is used, and so recognizes a recent copy", async () => {
  const [pdDir, storeDir] = [tmpDir("pd"), tmpDir("store")];
  const store = await withPd(pdDir, 0, ({ pd }) => startStore(storeDir, pd.address));
  const address = (await store.ready()).store as string;
  let nowMs = Date.now() + HOUR_MS;
  // Only the test moves the time, so no later window makes up for one that was not told.
  const clock = { ...REAL_CLOCK, nowMs: () => nowMs, monotonicMs: () => 0 };
  const pd = await startTestPd({ options: { dataDir: pdDir }, deps: { clock } });
  running.push(pd);
  for (let windows = 0; windows < 3; windows++, nowMs += 6000) {
    await eventually("the store knows of the window", async () => {
      await pd.client.timestamp();
      return toBigInt((await marksOn(address, pd))?.timestampMs ?? 0) > nowMs;
    });
  }
});

test("pd recover begins above the id of a region that was merged away", async () => {
  const [pdDir, storeDir] = [tmpDir("pd"), tmpDir("store")];
  const first = await withPd(pdDir, 0, ({ pd }) => startStore(storeDir, pd.address));
  await first.stop();
  await recover(pdDir, storeDir);
  const { merged, store } = await withPd(pdDir, 0, async (pd) => {
    const { address } = pd.pd;
    await mustAsk(pd, "POST", "v1/config", { "max-replicas": 1 });
    const store = await startStore(storeDir, address);
    const [merged, target] = (await split(address, "m", 2)) as [number, number];
    const order = { name: "merge-region", source_region_id: merged, target_region_id: target };
    await regionsAfter(address, 1, () => order);
    return { merged, store };
  });
  assert.ok((await recover(pdDir, (await store.ready()).store as string)) > merged + 1, "running");
  await store.stop();
  assert.ok((await recover(pdDir, storeDir)) > merged + 1, "stopped");
});

test("a PD on an etcd from its snapshot splits with new ids", async () => {
  if (!requires("etcd", () => hasProgram("etcd") && hasProgram("etcdctl"))) return;
  const dir = tmpDir("snapshot");
  const etcdctl = (...args: string[]) => execFileSync("etcdctl", [...PATIENT_ETCDCTL, ...args], { stdio: "pipe" });
  const serve = async (etcd: string, at: string): Promise<[Rutile, string]> => {
    const pd = start("pd", "--client-urls", at, "--etcd-endpoints", etcd);
    return [pd, (await pd.ready()).pd as string];
  };
  const etcd = await spawnEtcd();
  running.push(etcd);
  const [first, address] = await serve(etcd.address, "127.0.0.1:0");
  await startStore(join(dir, "store"), address);
  await first.stop();
  etcdctl("--endpoints", etcd.address, "snapshot", "save", join(dir, "snapshot"));
  const [second] = await serve(etcd.address, address);
  const before = await split(address, "g", 2);
  await second.kill();
  etcdctl("snapshot", "restore", join(dir, "snapshot"), "--data-dir", join(dir, "etcd"));
  const restored = await spawnEtcd(join(dir, "etcd"));
  running.push(restored);
  await serve(restored.address, address);
  const after = await split(address, "t", 3);
  assert.ok((after[1] as number) > Math.max(...before), `${before}, then ${after}`);
});

test("rutile start serves an old copy of its whole directory, and one of its store after pd recover", async () => {
  const dir = tmpDir("start");
  const [pdDir, storeDir] = [join(dir, "pd"), join(dir, "store")];
  /** Runs once: checks the value of a key, writes another one and splits. */
  const live = async (expected: string | undefined, value: string, regions: number) => {
    const node = start("start", "--data-dir", dir, ...ANY_PORTS);
    const address = (await node.ready()).pd as string;
    const client = await connect({ pdEndpoints: [address], timeoutMs: LIMIT_MS });
    try {
      await split(address, `${regions}`, regions);
      assert.is(await client.text.get("k"), expected);
      await client.put("k", value);
    } finally {
      client.close();
    }
    await node.stop();
  };
  await live(undefined, "copied", 2);
  const [putAllBack, putStoreBack] = [copy(dir), copy(storeDir)];
  await live("copied", "lost", 3);
  putAllBack();
  await live("copied", "lost again", 3);
  putStoreBack();
  const refused = start("start", "--data-dir", dir, ...ANY_PORTS);
  await refused.ready().then(
    () => refused.stop(),
    () => undefined,
  );
  assert.is((await refused.exited).code, 1);
  assert.match(refused.stderr, /started on an old copy.*"An old copy of a store" in docs/s);
  assert.not.match(refused.stderr, /^\s+at /m);
  await recover(pdDir, storeDir);
  await live("copied", "served", 3);
});

test.run();
