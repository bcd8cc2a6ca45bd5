/**
 * Backup and restore on three stores: followers, a change of leader, and values that expire.
 * @full
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Client, credentials } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8Decode } from "../../../../src/base/index.js";
import { type backup, fromBigInt } from "../../../../src/format/pb/index.js";
import { Cluster } from "../../../../src/testing/index.js";
import { backupCall, filesOf, importCall, responsesOf } from "../../../support/backup/rig.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import { tmpDir } from "../../../support/tmp.js";

const storageBackend = { local: { path: tmpDir("backup") } };
const LONG = "L".repeat(300);
let skippedMs = 0;

async function withStores<T>(work: (cluster: Cluster, stores: Client[], dataDir: string) => Promise<T>) {
  const dataDir = tmpDir("cluster");
  const cluster = new Cluster({ mode: "inProcess", dataDir, nowMs: () => Date.now() + skippedMs });
  const stores: Client[] = [];
  try {
    await cluster.start();
    await cluster.ready();
    stores.push(...cluster.stores.map(({ address }) => new Client(address, credentials.createInsecure())));
    return await work(cluster, stores, dataDir);
  } finally {
    for (const store of stores) store.close();
    await cluster.stop();
  }
}

function backUp(): Promise<backup.File[]> {
  return withStores(async (cluster, stores) => {
    const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
    await client.transaction(async (txn) => {
      await txn.put("lasts", LONG);
      await txn.put("expires", "1", { ttlSeconds: 100_000 });
    });
    const endVersion = await client.transaction(async (txn) => {
      // A read waits until no lock of the first transaction is left.
      for (const key of ["lasts", "expires"]) await txn.get(key);
      return fromBigInt(txn.startTs);
    });
    const ask = (fields: backup.IBackupRequest) =>
      Promise.all(stores.map((store) => responsesOf(backupCall(store, { storageBackend, endVersion, ...fields }))));
    const hashes = (files: backup.File[]): string =>
      files.map(({ sha256 }) => Buffer.from(sha256).toString("hex")).join();
    const ofLeader = await eventually("only the leader answers", async () => {
      const answers = (await ask({})).flat();
      return answers.length === 1 && answers[0]?.error === null && filesOf(answers);
    });
    const ofReplicas = await eventually("with replica_read, each store answers", async () => {
      const answers = await ask({ replicaRead: true });
      return answers.every(([answer]) => answer?.error === null) && answers.map(filesOf);
    });
    assert.equal(ofReplicas.map(hashes), Array(3).fill(hashes(ofLeader)));
    return ofLeader;
  });
}

test("a new leader ingests what it has downloaded as a follower, and restored values keep their expiry", async () => {
  const files = await backUp();
  await withStores(async (cluster, stores, dataDir) => {
    const [region] = await cluster.regions();
    assert.ok(region);
    const regionId = region.id;
    const regionEpoch = { confVer: region.confVer, version: region.version };
    const ssts = files.map(({ cf }) => ({
      uuid: randomBytes(16),
      cfName: cf,
      regionId,
      regionEpoch,
    }));
    for (const store of stores) {
      for (const [i, { name }] of files.entries()) {
        assert.is((await importCall(store, "Download", { storageBackend, name, sst: ssts[i] ?? null })).error, null);
      }
    }
    const ingestAt = async (index: number) => {
      const peer = region.peers.find(({ storeId }) => storeId === cluster.stores[index]?.id);
      const context = {
        regionId,
        regionEpoch,
        peer: { id: Number(peer?.id), storeId: Number(peer?.storeId) },
      };
      return (await importCall(stores[index] as Client, "MultiIngest", { context, ssts })).error;
    };
    const old = await cluster.leaderOf("a");
    const next = (old + 1) % 3;
    await cluster.transferLeader(region.id, next);
    assert.ok((await ingestAt(old))?.notLeader);
    await eventually("the new leader ingests", async () => (await ingestAt(next)) === null);
    await cluster.kill(next);
    const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
    const read = async (): Promise<(string | undefined)[]> => {
      const values = await client.transaction((txn) => Promise.all(["lasts", "expires"].map((key) => txn.get(key))));
      return values.map((value) => value && utf8Decode(value));
    };
    assert.equal(await read(), [LONG, "1"]);
    const format = readFileSync(join(dataDir, `store-${next + 1}`, "db/RUTILE_FORMAT"), "utf8");
    assert.match(format, /^rutile-engine-format 2\n/, "older versions must not open this directory");
    skippedMs = 200_000_000;
    await eventually("the value expires", async () => (await read())[1] === undefined);
  });
});

test.run();
