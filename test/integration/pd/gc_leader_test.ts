/**
 * PD's own GC leader on three store processes: versions go on every replica, locks of dead clients are
 * resolved first, live transactions and barriers hold it, and an outside leader switches it off.
 * @full
 * @timeout 600
 * @alone
 */

import { credentials, Client as GrpcClient } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LOGICAL_BITS, utf8 } from "../../../src/base/index.js";
import { type Client, connect } from "../../../src/client/index.js";
import { keyFromRaw } from "../../../src/format/codec/index.js";
import { type errorpb, fromBigInt, kvrpcpb } from "../../../src/format/pb/index.js";
import type { PdReply } from "../../../src/format/region/index.js";
import type { GcState, PdClient } from "../../../src/pd_client/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { eventually } from "../../support/eventually.js";
import { retryingPd } from "../../support/pd/retrying.js";
import { unary } from "../../support/store/tikv_server.js";

const CONFIG = {
  "gc.run-interval": "200ms",
  // A busy machine may take longer from a timestamp to the request that bears it: see `holding`.
  "gc.life-time": "3s",
  "gc.poll-interval": "100ms",
};

interface Parts {
  readonly cluster: Cluster;
  readonly pd: PdClient;
  readonly client: Client;
}

async function withCluster(use: (parts: Parts) => Promise<void>): Promise<void> {
  const cluster = new Cluster({ shortTicks: false, mode: "processes", stores: 3, config: CONFIG });
  let pd: PdClient | undefined;
  let client: Client | undefined;
  try {
    await cluster.start();
    await cluster.ready();
    pd = retryingPd(cluster.pdEndpoints);
    client = await connect({ pdEndpoints: cluster.pdEndpoints });
    await use({ cluster, pd, client });
    assert.equal(cluster.deaths, []);
  } finally {
    await client?.close();
    pd?.close();
    await cluster.stop();
  }
}

function mustOk<T>(reply: PdReply<T>): T {
  if (reply.ok) return reply.value;
  throw new Error(reply.error.message);
}

async function stateOf(pd: PdClient): Promise<GcState> {
  return mustOk(await pd.getGcState());
}

async function timestamp(pd: PdClient): Promise<bigint> {
  return mustOk(await pd.getTimestamps(1));
}

/** Waits until the GC safe point is at `ts` or above. */
async function collectedUpTo(pd: PdClient, ts: bigint): Promise<void> {
  await eventually("the safe point moves", async () => (await stateOf(pd)).gcSafePoint >= ts);
}

/** Runs `work` behind a barrier, so that the safe point passes no timestamp that it takes. */
async function holding<T>(pd: PdClient, work: () => Promise<T>): Promise<T> {
  await eventually("a barrier", async () => (await pd.setGcBarrier("work", await timestamp(pd), undefined)).ok);
  const result = await work();
  mustOk(await pd.deleteGcBarrier("work"));
  return result;
}

interface Place {
  readonly rpc: GrpcClient;
  readonly context: kvrpcpb.IContext;
}

interface Answer {
  readonly regionError?: errorpb.IError | null;
}

/**
 * Asks the leader of a key's region; again when it is not the leader any more, as on a busy machine.
 * Returns an answer without a region error.
 */
async function askLeader<T extends Answer>(parts: Parts, key: string, ask: (place: Place) => Promise<T>): Promise<T> {
  return eventually(`an answer of the leader of ${key}`, async () => {
    const answer = await atLeader(parts, key, ask);
    return (answer?.regionError ?? null) === null ? answer : undefined;
  }) as Promise<T>;
}

/** Calls `use` with a connection to the leader of a key's region; undefined: PD knows none. */
async function atLeader<T>(
  { cluster, pd }: Parts,
  key: string,
  use: (place: Place) => Promise<T>,
): Promise<T | undefined> {
  const found = await pd.getRegion(keyFromRaw(utf8(key)));
  if (!found.ok || found.value?.leader === undefined) return undefined;
  const { confVer, id, leader, version } = found.value;
  const store = cluster.stores.find((candidate) => candidate.id === leader.storeId);
  const rpc = new GrpcClient(store?.address ?? "", credentials.createInsecure());
  const context = {
    regionId: id,
    regionEpoch: { confVer, version },
    peer: { id: leader.id, storeId: leader.storeId },
  };
  try {
    return await use({ rpc, context });
  } finally {
    rpc.close();
  }
}

interface Locking {
  readonly startTs: bigint;
  readonly primary: string;
  readonly ttlMs: number;
}

/** Leaves a lock as a client does that dies after its prewrite. */
async function lock(parts: Parts, key: string, { primary, startTs, ttlMs }: Locking): Promise<void> {
  const answer = await askLeader(parts, key, ({ context, rpc }) =>
    unary(rpc, "KvPrewrite", {
      context,
      mutations: [{ op: kvrpcpb.Op.Put, key: utf8(key), value: utf8(`new ${key}`) }],
      primaryLock: utf8(primary),
      startVersion: fromBigInt(startTs),
      lockTtl: ttlMs,
    }),
  );
  assert.equal(answer.errors, []);
}

async function mvccOf(parts: Parts, key: string): Promise<kvrpcpb.IMvccInfo> {
  const answer = await askLeader(parts, key, ({ context, rpc }) =>
    unary(rpc, "MvccGetByKey", { context, key: utf8(key) }),
  );
  assert.is(answer.error, "");
  return answer.info ?? {};
}

/** Entries of the write CF that a store has deleted. */
async function deletedBy(address: string | null): Promise<number> {
  const text = await (await fetch(`http://${address}/metrics`)).text();
  const line = /^tikv_gcworker_gc_keys\{key_mode="txn",cf="write",tag="deleted"\} (\d+)$/m.exec(text);
  return Number(line?.[1] ?? 0);
}

async function put(client: Client, key: string, value: string): Promise<void> {
  await client.transaction(async (txn) => txn.put(key, value));
}

async function get(client: Client, key: string): Promise<string> {
  const snapshot = await client.snapshot();
  const value = await snapshot.get(key);
  snapshot.close();
  return value === undefined ? "none" : Buffer.from(value).toString("latin1");
}

async function versionsGo(parts: Parts): Promise<void> {
  const { client, cluster, pd } = parts;
  await holding(pd, async () => {
    for (let i = 0; i < 20; i++) await put(client, "k", `v${i}`);
    await put(client, "gone", "v");
    await client.transaction(async (txn) => txn.delete("gone"));
  });
  await collectedUpTo(pd, await timestamp(pd));
  await eventually("one is left", async () => (await mvccOf(parts, "k")).writes?.length === 1);
  await holding(pd, async () => {
    assert.is(await get(client, "k"), "v19");
    assert.is(await get(client, "gone"), "none");
  });
  for (const { statusAddress } of cluster.stores) {
    await eventually("each replica", async () => (await deletedBy(statusAddress)) >= 19);
  }
  await eventually("all go", async () => (await mvccOf(parts, "gone")).writes?.length === 0);
}

/** Returns the start of the later of two dead transactions. */
async function leaveDeadLocks(parts: Parts): Promise<bigint> {
  const { client, pd } = parts;
  for (const key of ["a", "z", "b", "y"]) await put(client, key, `old ${key}`);
  // One has committed its primary and died, the other died before.
  const committed = { startTs: await timestamp(pd), primary: "a", ttlMs: 1 };
  for (const key of ["a", "z"]) await lock(parts, key, committed);
  const commitTs = await timestamp(pd);
  const answer = await askLeader(parts, "a", ({ context, rpc }) =>
    unary(rpc, "KvCommit", {
      context,
      keys: [utf8("a")],
      startVersion: fromBigInt(committed.startTs),
      commitVersion: fromBigInt(commitTs),
    }),
  );
  assert.is(answer.error, null);
  const died = { startTs: await timestamp(pd), primary: "b", ttlMs: 1 };
  for (const key of ["b", "y"]) await lock(parts, key, died);
  return died.startTs;
}

async function deadLocksAreResolved(parts: Parts): Promise<void> {
  const { client, cluster, pd } = parts;
  await cluster.splitAt(keyFromRaw(utf8("m")));
  await collectedUpTo(pd, await holding(pd, () => leaveDeadLocks(parts)));
  for (const key of ["a", "z", "b", "y"]) {
    assert.is((await mvccOf(parts, key)).lock, null, `the lock of ${key}`);
  }
  const values = await holding(pd, () => Promise.all(["a", "z", "b", "y"].map((key) => get(client, key))));
  assert.equal(values, ["new a", "new z", "old b", "old y"]);
}

test("versions go on all replicas; locks of dead clients are resolved first, as they ended", () =>
  withCluster(async (parts) => {
    await versionsGo(parts);
    await deadLocksAreResolved(parts);
  }));

async function liveTransactionsHold(parts: Parts): Promise<void> {
  const { pd } = parts;
  const startTs = await holding(pd, async () => {
    const ts = await timestamp(pd);
    await lock(parts, "alive", { startTs: ts, primary: "alive", ttlMs: 3_600_000 });
    return ts;
  });
  // This one outlives the life time, and then expires.
  const later = await timestamp(pd);
  await lock(parts, "brief", { startTs: later, primary: "brief", ttlMs: 6000 });
  await eventually("held", async () => (await stateOf(pd)).gcSafePoint === startTs - 1n);
  assert.ok((await mvccOf(parts, "alive")).lock);
  const barrierTs = later + 5n;
  mustOk(await pd.setGcBarrier("backup", barrierTs, undefined));
  const ended = await askLeader(parts, "alive", ({ context, rpc }) =>
    unary(rpc, "KvBatchRollback", {
      context,
      keys: [utf8("alive")],
      startVersion: fromBigInt(startTs),
    }),
  );
  assert.is(ended.error, null);
  await collectedUpTo(pd, later);
  assert.is((await mvccOf(parts, "brief")).lock, null, "it has expired meanwhile");
  await eventually("barrier", async () => (await stateOf(pd)).gcSafePoint === barrierTs);
  mustOk(await pd.deleteGcBarrier("backup"));
  await collectedUpTo(pd, barrierTs + 1n);
}

async function outsideLeaderSwitchesOff({ cluster, pd }: Parts): Promise<void> {
  await collectedUpTo(pd, 1n);
  const { txnSafePoint } = await stateOf(pd);
  const target = txnSafePoint + (60_000n << LOGICAL_BITS);
  mustOk(await pd.advanceTxnSafePoint(target));
  const before = await stateOf(pd);
  await cluster.killPd();
  await cluster.startPd();
  await eventually("PD is back", async () => (await pd.getGcState()).ok);
  const asked = await timestamp(pd);
  // Long enough for many rounds: the life time has to pass in timestamps.
  await eventually("3 s", async () => (await timestamp(pd)) > asked + (3000n << LOGICAL_BITS));
  assert.equal(await stateOf(pd), before);
}

test("live transactions and barriers hold the safe point; an outside leader switches PD's off", () =>
  withCluster(async (parts) => {
    await liveTransactionsHold(parts);
    await outsideLeaderSwitchesOff(parts);
  }));

test.run();
