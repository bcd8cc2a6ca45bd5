/**
 * Three stores under TiKV's own PD.
 * @optional
 * @timeout 900
 * @cluster
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { PdClient } from "../../../src/pd_client/index.js";
import { patiently } from "../../../src/tools/import_export/index.js";
import { NO_DEADLINES, PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { QUICK } from "../../support/cluster_load.js";
import { freePorts } from "../../support/free_ports.js";
import { ANY_STORE_PORTS } from "../../support/process/rutile.js";
import { type RutileProcess, startRutile } from "../../support/process/rutile_process.js";
import { programsGiven, slowly, withServer } from "../../support/tidb/programs.js";
import { tmpDir } from "../../support/tmp.js";

const check = programsGiven("pd-server") ? test : test.skip;

const STORES = 3;
const STORE_CONFIG = Object.entries(QUICK)
  .map(([name, value]) => `${name} = "${value}"`)
  .join("\n");
/** "m" in the memcomparable encoding. */
const MIDDLE_HEX = "6d00000000000000f8";

async function withSite<T>(work: (address: string) => Promise<T>): Promise<T> {
  const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const folder = tmpDir("pd");
  const config = join(folder, "pd.toml");
  const lines = [
    `data-dir = "${join(folder, "data")}"`,
    `client-urls = "http://${client}"`,
    `peer-urls = "http://${peer}"`,
    // On a busy machine, a leader loses the default lease of 3 s.
    "lease = 30",
    "dashboard = { enable-telemetry = false }",
    'pd-server = { dashboard-address = "none" }',
  ];
  writeFileSync(config, lines.join("\n"));
  return withServer("pd-server", ["--config", config], `http://${client}/pd/api/v1/cluster/status`, async () => {
    const stores: RutileProcess[] = [];
    try {
      const args = ["store", "--pd-endpoints", client, ...ANY_STORE_PORTS];
      while (stores.length < STORES) stores.push(await startRutile({ args, config: STORE_CONFIG }));
      return await work(client);
    } finally {
      for (const store of stores) await store.stop();
    }
  });
}

async function ctl(address: string, ...args: string[]): Promise<string> {
  const { code, error, out } = await runCtl("--pd", address, "--timeout", "60", ...args);
  assert.is(code, 0, `${args.join(" ")}: ${error}`);
  return out;
}

/** Splits the first Region, which PD ends at the raw keyspaces ("r"), and lets PD's own checker merge the halves. */
async function splitAndMerge(address: string): Promise<void> {
  const pd = new PdClient({ endpoints: [address] });
  const regionOf = (key: string) => patiently(() => pd.getRegion(utf8(key)));
  const isWhole = async (): Promise<boolean> => (await regionOf("a"))?.id === (await regionOf("n"))?.id;
  const post = (path: string, body: object) =>
    fetch(`http://${address}/pd/api/v1/${path}`, { method: "POST", body: JSON.stringify(body) });
  try {
    await slowly("all replicas", async () => (await regionOf("a"))?.peers.length === STORES);
    await slowly("a split", async () => {
      const id = (await regionOf("a"))?.id;
      await post("operators", { name: "split-region", region_id: id, policy: "usekey", keys: [MIDDLE_HEX] });
      return !(await isWhole());
    });
    assert.ok((await post("config", { "split-merge-interval": "1s" })).ok);
    await slowly("a merge", isWhole);
  } finally {
    pd.close();
  }
}

check("keys expire, Regions merge, and a backup is restored under another such PD", async () => {
  const folder = tmpDir("backup");
  const keys = Array.from({ length: 200 }, (_, i) => `${i % 2 === 0 ? "a" : "n"}${i}`);
  const scan = (address: string): Promise<string> => ctl(address, "scan", "--txn", "--limit", "1000");
  const before = await withSite(async (address) => {
    const db = (await open(address, { ...PATIENT, ...NO_DEADLINES })).text;
    try {
      await db.batchPut(keys.map((key) => ({ key, value: key.repeat(100) })));
      await db.put("lasting", "for a day", { ttlSeconds: 86_400 });
      await db.put("brief", "for a second", { ttlSeconds: 1 });
      await slowly("the expiry", async () => (await db.get("brief")) === undefined);
    } finally {
      await db.close();
    }
    await splitAndMerge(address);
    await ctl(address, "backup", folder);
    return scan(address);
  });
  const [_heading, ...rows] = before.split("\n");
  assert.equal(
    rows.map((row) => row.split(" ")[0]),
    [...keys, "lasting"].sort(),
  );
  await withSite(async (address) => {
    await ctl(address, "restore", folder);
    assert.is(await scan(address), before);
    assert.match(await ctl(address, "mvcc", "lasting"), "expires at");
  });
});

test.run();
