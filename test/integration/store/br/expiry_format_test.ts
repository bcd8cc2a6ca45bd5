/**
 * Each way by which a transactional value that expires enters a directory raises its format. Commits and
 * flashbacks are no such ways: they copy an expiry that is there. Loads of ImportSST cannot name one.
 * @full
 */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Client, credentials } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import {
  encodeBytes,
  encodeLock,
  encodeWrite,
  keyAppendTs,
  LOCK_TYPE,
  newLock,
  newWrite,
  WRITE_TYPE,
} from "../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb } from "../../../../src/format/pb/index.js";
import { Cluster, type ClusterOptions } from "../../../../src/testing/index.js";
import { importCall } from "../../../support/backup/rig.js";
import { tableOf } from "../../../support/backup/tables.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { KEY_MODES } from "../../../support/key_modes.js";
import { unary } from "../../../support/store/tikv_server.js";
import { tmpDir } from "../../../support/tmp.js";

const FAR_TS = 1n << 62n;
const value = utf8("v");

/** Writes one value, which expires unless `expiresTs` is 0. */
type Way = (cluster: Cluster, expiresTs: bigint) => Promise<unknown>;

async function withCluster(
  options: ClusterOptions,
  work: (cluster: Cluster, formats: () => string) => Promise<void>,
): Promise<void> {
  const dataDir = tmpDir("cluster");
  const cluster = new Cluster({ mode: "inProcess", stores: 1, dataDir, ...options });
  const formatOf = (_: unknown, i: number) =>
    readFileSync(join(dataDir, `store-${i + 1}`, "db/RUTILE_FORMAT"), "utf8").split(/\s/)[1];
  try {
    await cluster.start();
    await cluster.ready();
    await work(cluster, () => cluster.stores.map(formatOf).join());
  } finally {
    await cluster.stop();
  }
}

/** A key of TiDB, which every key mode takes. */
const keyOf = (expiresTs: bigint): Uint8Array => utf8(`t${expiresTs}`);

function recordOf(cf: "lock" | "write", expiresTs: bigint): [Uint8Array, Uint8Array] {
  const [primary, fields] = [keyOf(expiresTs), { startTs: 1n, shortValue: value, expiresTs }];
  return cf === "lock"
    ? [encodeBytes(primary), encodeLock(newLock({ type: LOCK_TYPE.put, primary, ttl: 1n, ...fields }))]
    : [keyAppendTs(encodeBytes(primary), 2n), encodeWrite(newWrite({ type: WRITE_TYPE.put, ...fields }))];
}

/** `call` returns whether it has succeeded. */
function byCall(call: (store: Client, context: kvrpcpb.IContext, expiresTs: bigint) => Promise<boolean>): Way {
  return async (cluster, expiresTs) => {
    const store = new Client(cluster.stores[0]?.address ?? "", credentials.createInsecure());
    await eventually("a region takes the call", async () => {
      for (const { confVer, id, peers, version } of await cluster.regions()) {
        const regionEpoch = { confVer: Number(confVer), version: Number(version) };
        const peer = { id: Number(peers[0]?.id), storeId: Number(peers[0]?.storeId) };
        if (await call(store, { regionId: Number(id), regionEpoch, peer }, expiresTs)) return true;
      }
      return false;
    }).finally(() => store.close());
  };
}

const byMutation = (method: "KvPrewrite" | "KvFlush"): Way =>
  byCall(async (store, context, expiresTs) => {
    const [key, op] = [keyOf(expiresTs), expiresTs === 0n ? kvrpcpb.Op.Put : kvrpcpb.Op.PutExpiring];
    const request = { context, mutations: [{ op, key, value, expiresTs: fromBigInt(expiresTs) }] };
    const { errors, regionError } = await (method === "KvPrewrite"
      ? unary(store, method, { primaryLock: key, startVersion: 1, ...request })
      : unary(store, method, { primaryKey: key, startTs: 1, generation: 1, ...request }));
    assert.equal(errors, []);
    return regionError === null;
  });

const byDownload = (isRawKv: boolean): Way =>
  byCall(async (store, context, expiresTs) => {
    const [path, name] = [tmpDir("backup"), "write.sst"];
    writeFileSync(join(path, name), await tableOf([recordOf("write", expiresTs)]));
    const { regionEpoch = null, regionId = 0 } = context;
    const sst = { uuid: randomBytes(16), cfName: "write", regionEpoch, regionId };
    const request = { storageBackend: { local: { path } }, name, sst, isRawKv };
    assert.is((await importCall(store, "Download", request)).error, null);
    return (await importCall(store, "Ingest", { context, sst })).error === null;
  });

const byTransaction: Way = async (cluster, expiresTs) => {
  const ttlSeconds = expiresTs === 0n ? Infinity : 100_000;
  const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
  await client.transaction((txn) => txn.put("k", value, { ttlSeconds }));
};

/** Copies what a transaction has written in another cluster. */
function byCtl(save: readonly string[], load: readonly string[]): Way {
  return async (cluster, expiresTs) => {
    const path = join(tmpDir("copy"), "copy.jsonl");
    const run = async ({ pdEndpoints }: Cluster, words: readonly string[]): Promise<void> => {
      const { code, error } = await runCtl("--pd", pdEndpoints.join(), ...words, path);
      assert.is(code, 0, error);
    };
    await withCluster({}, async (source) => {
      await byTransaction(source, expiresTs);
      await run(source, save);
    });
    await run(cluster, load);
  };
}

function byRawWrite(cf: "lock" | "write", method: "put" | "batchPut" | "compareAndSwap"): Way {
  return async (cluster, expiresTs) => {
    const client = await cluster.client({ kind: "raw", ...NO_DEADLINES, cf });
    for (const key of ["k", "a longer key, which is no transaction's"]) {
      await client.put(key, "Even a value that begins like such a record is none");
    }
    const [key, record] = recordOf(cf, expiresTs);
    if (method === "put") return client.put(key, record);
    if (method === "batchPut") return client.batchPut([{ key, value: record }]);
    return client.compareAndSwap(key, undefined, record);
  };
}

const IN_BOTH_MODES = {
  "a transaction of the client": byTransaction,
  KvPrewrite: byMutation("KvPrewrite"),
  KvFlush: byMutation("KvFlush"),
  "a download": byDownload(false),
  "a download with is_raw_kv": byDownload(true),
};
const WAYS = {
  V2: IN_BOTH_MODES,
  V1: {
    ...IN_BOTH_MODES,
    "ctl import": byCtl(["export", "--txn"], ["import", "--txn"]),
    "ctl restore": byCtl(["backup"], ["restore", "--force"]),
    "a raw put of a write record": byRawWrite("write", "put"),
    "a raw batch with a lock": byRawWrite("lock", "batchPut"),
    "a raw swap of a write record": byRawWrite("write", "compareAndSwap"),
  },
};

for (const mode of ["V1", "V2"] as const) {
  for (const [name, way] of Object.entries(WAYS[mode])) {
    test(`${mode}: ${name}`, () =>
      withCluster({ config: KEY_MODES[mode] }, async (cluster, formats) => {
        await way(cluster, 0n);
        assert.is(formats(), "1");
        await way(cluster, FAR_TS);
        assert.is(formats(), "2");
      }));
  }
}

test("the log and snapshots: a follower, a store that was down, and a new store", () =>
  withCluster({ stores: 3 }, async (cluster, formats) => {
    await cluster.stopStore(2);
    await byTransaction(cluster, FAR_TS);
    await eventually("the follower's format", () => formats() === "2,2,1");
    await cluster.restart(2);
    await cluster.addStore();
    await eventually("all formats", () => formats() === "2,2,2,2");
  }));

test.run();
