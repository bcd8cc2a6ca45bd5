/**
 * An operator looks into replicas, finds one that differs, and rebuilds a PD whose data is lost. The
 * cases share a cluster of processes.
 * @full
 * @timeout 600
 * @alone
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../src/base/index.js";
import { openEngine } from "../../../src/engine/index.js";
import {
  composeTs,
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newWrite,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { QUICK } from "../../support/cluster_load.js";
import { eventually } from "../../support/eventually.js";
import { scrape } from "../../support/metrics/page.js";
import { runRutile } from "../../support/process/rutile.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";

const dataDir = tmpDir("repair");
const cluster = new Cluster({
  config: { ...QUICK, "raftstore.consistency-check-interval": "1s" },
  dataDir,
});
const ctl = (...args: string[]) => runRutile(["ctl", "--json", "--pd", cluster.pdEndpoints.join(), ...args]);
/** A commit of a time when PD's clock was an hour ahead. */
const AHEAD = composeTs(BigInt(Date.now() + 3_600_000), 1n);

/** Repeats a command until it succeeds: on a busy machine leaders come and go. */
async function rows(...args: string[]): Promise<Record<string, unknown>[]> {
  const { stdout } = await eventually(args.join(" "), () => ctl(...args).then((done) => done.code === 0 && done));
  return [JSON.parse(stdout)].flat();
}

async function hashes(store: number, result: string): Promise<number> {
  const page = await scrape(cluster.stores[store]?.statusAddress as string);
  return page.get(`tikv_raftstore_hash_total{type="verify",result="${result}"}`);
}

setUp(test, async () => {
  await cluster.start();
  await cluster.ready();
  await cluster.splitAt(keyFromRaw(utf8("m")));
  for (const key of ["a", "x"]) await rows("put", "--txn", key, `value of ${key}`);
});
test.after(() => cluster.stop());

test("replicas agree, and show their rows, versions and log entries", async () => {
  assert.equal(
    (await rows("consistency-check")).map(({ result }) => result),
    ["equal", "equal"],
  );
  const region = `${(await cluster.regions())[0]?.id}`;
  const counts = (await rows("region-properties", region)).find(({ name }) => name === "mvcc.num_rows");
  assert.equal(Object.values(counts ?? {}), ["mvcc.num_rows", "1", "1", "1"]);
  const versions = await rows("mvcc-scan", `${cluster.stores[1]?.id}`, "b");
  assert.equal([versions[0]?.key, versions[0]?.value], ["x", "value of x"]);
  await eventually("the last entry", async () => {
    const [state] = await rows("raft", region);
    return (await rows("raft", region, "--index", `${state?.last}`))[0]?.type === "EntryNormal";
  });
  assert.match(`${(await rows("raft", region, "--index", "1"))[0]?.problem}`, "Not Found");
});

test("replicas are compared while they are written", async () => {
  const client = await cluster.client({ kind: "raw" });
  let isOver = false;
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    for (let i = 0; !isOver; i++) await client.put(`b${writer}`, `${i}`).catch(() => {});
  });
  try {
    await eventually("a check at the interval", async () => (await hashes(0, "matched")) >= 3);
    await rows("consistency-check");
  } finally {
    isOver = true;
    await Promise.all(writers);
  }
  for (const store of [0, 1, 2]) assert.is(await hashes(store, "mismatch"), 0);
});

test("a replica with other data is found", async () => {
  await cluster.stopStore(2);
  assert.match((await ctl("consistency-check", "--tries", "1")).stdout, "undecided");
  const path = join(dataDir, "store-3/db");
  const engine = await openEngine({
    path,
    binding: "auto",
    blockCacheBytes: MIB,
    writeBufferBytes: MIB,
    onFatal: () => {},
  });
  const batch = engine.newWriteBatch();
  const write = encodeWrite(newWrite({ type: WRITE_TYPE.delete, startTs: AHEAD - 1n }));
  batch.put("write", keyAppendTs(dataKey(keyFromRaw(utf8("y"))), AHEAD), write);
  await engine.write(batch, { sync: true });
  await engine.close();
  await cluster.restart(2);
  const { code, stdout } = await eventually("a verdict", () =>
    ctl("consistency-check").then((done) => /equal/.test(done.stdout) && !/undecided/.test(done.stdout) && done),
  );
  assert.is(code, 1);
  assert.match(stdout, /"equal".*"DIFFERENT".*checksum: \w+ on store/s);
  await eventually(
    "a store's own alarm",
    async () => (await hashes(0, "mismatch")) + (await hashes(2, "mismatch")) > 0,
  );
});

test("PD is rebuilt from two running stores and the directory of a third", async () => {
  const before = (await cluster.regions()).map(({ id }) => id);
  await cluster.killPd();
  await cluster.stopStore(2);
  const pdDir = join(dataDir, "pd");
  const running = cluster.stores.slice(0, 2).map(({ address }) => address);
  const recover = (into: string, ...more: string[]) => ctl("pd", "recover", "--data-dir", into, ...running, ...more);
  const [third, thirdId] = [join(dataDir, "store-3"), `${cluster.stores[2]?.id}`];
  assert.match((await recover(pdDir, third)).stderr, "specify an empty directory");
  rmSync(pdDir, { recursive: true });
  assert.match((await recover(pdDir)).stderr, `store ${thirdId} holds replicas too`);
  assert.match((await recover(pdDir, dataDir)).stderr, "neither host:port nor the data directory");
  const { code, stderr } = await recover(pdDir, third);
  assert.is(code, 0, stderr);
  await cluster.startPd();
  await cluster.restart(2);
  await cluster.ready();
  assert.equal(
    (await cluster.regions()).map(({ id }) => id),
    before,
  );
  assert.ok(BigInt(`${(await rows("tso"))[0]?.timestamp}`) > AHEAD);
  assert.match(JSON.stringify(await rows("get", "--txn", "x")), "value of x");
  await cluster.splitAt(keyFromRaw(utf8("t")));
  const fresh = (await cluster.regions()).filter(({ id }) => !before.includes(id));
  assert.ok(fresh.length === 1 && fresh.every(({ id }) => id > 100_000_000n));
  assert.equal(cluster.deaths, []);
});

test("PD is rebuilt without a store that is lost too", async () => {
  await cluster.killPd();
  await cluster.kill(2);
  const pdDir = join(dataDir, "pd");
  rmSync(pdDir, { recursive: true });
  const running = cluster.stores.slice(0, 2).map(({ address }) => address);
  const { code, stderr } = await ctl(
    "pd",
    "recover",
    "--data-dir",
    pdDir,
    ...running,
    "--lost",
    `${cluster.stores[2]?.id}`,
  );
  assert.is(code, 0, stderr);
  await cluster.startPd();
  assert.match(JSON.stringify(await rows("get", "--txn", "x")), "value of x");
});

test.run();
