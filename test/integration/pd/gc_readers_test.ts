/**
 * PD's own GC stays behind backups and reads that set no barrier, up to gc.max-wait-time. The clock of
 * the cluster is held, so hours pass between two requests without a pause of the reader.
 * @full
 * @timeout 600
 * @alone
 */

import { Client, credentials } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, EMPTY_BYTES, utf8, utf8Decode } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { keyspacePrefix, tsPhysical } from "../../../src/format/codec/index.js";
import { fromBigInt, type kvrpcpb, methodInfo } from "../../../src/format/pb/index.js";
import { tipb } from "../../../src/format/pb/tipb/index.js";
import { callStore } from "../../../src/pd/server/grpc/store_call.js";
import type { PdClient } from "../../../src/pd_client/index.js";
import { REQUEST } from "../../../src/store/storage/query_request.js";
import type { Cluster } from "../../../src/testing/index.js";
import { backupCall, filesOf, responsesOf } from "../../support/backup/rig.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { retryingPd } from "../../support/pd/retrying.js";
import { BatchClient, unary } from "../../support/store/tikv_server.js";
import { HeldClock } from "../../support/time/held_clock.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const HOUR_MS = 3_600_000;
/** Queries read only keys that begin as those of tables do. */
const KEY = "t12345678_rk";

interface Request {
  readonly context: kvrpcpb.IContext;
  readonly key: Uint8Array;
  readonly version: ReturnType<typeof fromBigInt>;
}

/** Returns the value that it has read, if any. */
type Read = (rpc: Client, request: Request) => Promise<Uint8Array | null | undefined>;

const scan: Read = async (rpc, { key, ...rest }) => {
  const range = { startKey: key, endKey: concatBytes(key, utf8("z")) };
  return (await unary(rpc, "KvScan", { ...rest, ...range, limit: 1 })).pairs[0]?.value;
};

const READS: Readonly<Record<string, Read>> = {
  scan,
  // A checksum tells only that the pair is there.
  query: async (rpc, { context, key, version }) => {
    const ranges = [{ start: key, end: concatBytes(key, utf8("z")) }];
    const request = { context, tp: REQUEST.checksum, startTs: version, ranges };
    const { data } = await unary(rpc, "Coprocessor", request);
    return Number(tipb.ChecksumResponse.decode(data).totalKvs) === 1 ? utf8("old") : undefined;
  },
  get: async (rpc, request) => (await unary(rpc, "KvGet", request)).value,
  "batch get": async (rpc, { key, ...rest }) =>
    (await unary(rpc, "KvBatchGet", { ...rest, keys: [key] })).pairs[0]?.value,
  "get in BatchCommands": async (rpc, request) => {
    const batch = new BatchClient(rpc);
    const [answer] = await batch.call({ Get: request });
    batch.stream.end();
    return answer?.Get?.value;
  },
};

class Rig {
  readonly pd: PdClient;

  constructor(
    readonly cluster: Cluster,
    readonly clock: HeldClock,
    private readonly mode: "V1" | "V2",
  ) {
    this.pd = retryingPd(cluster.pdEndpoints);
  }

  /** Returns a timestamp at which the key has the value "old", which is overwritten since. */
  async overwritten(): Promise<bigint> {
    const { pdEndpoints } = this.cluster;
    const client = await connect({ pdEndpoints, apiVersion: this.mode, ...NO_DEADLINES });
    await client.transaction((txn) => txn.put(KEY, "old"));
    const ts = await client.timestamp();
    await client.transaction((txn) => txn.put(KEY, "new"));
    await client.close();
    return ts;
  }

  connect(store: number): Client {
    return new Client(this.cluster.stores[store]?.address ?? "", credentials.createInsecure());
  }

  /** Reads the key on its leader, as a client of TiKV does. */
  async read(read: Read, ts: bigint, requestSource = ""): Promise<string> {
    const isV2 = this.mode === "V2";
    const key = concatBytes(isV2 ? keyspacePrefix("txn", 0) : EMPTY_BYTES, utf8(KEY));
    return eventually("a value", async () => {
      const found = await this.pd.getRegion(key);
      if (!found.ok || found.value?.leader === undefined) return undefined;
      const { confVer, id, leader: peer, version } = found.value;
      const place = { regionId: id, regionEpoch: { confVer, version }, peer };
      const context = { ...place, requestSource, apiVersion: isV2 ? 2 : 0 };
      const rpc = this.connect(this.cluster.stores.findIndex((store) => store.id === peer.storeId));
      const value = await read(rpc, { context, key, version: fromBigInt(ts) }).finally(() => rpc.close());
      return value?.length ? utf8Decode(value) : undefined;
    });
  }

  /** Lets hours pass, and returns the safe point once it is at `ts` or above. */
  safePointAfter(hours: number, ts: bigint): Promise<bigint> {
    this.clock.advance(hours * HOUR_MS);
    return eventually("the safe point", async () => {
      const state = await this.pd.getGcState();
      return state.ok && state.value.gcSafePoint >= ts && state.value.gcSafePoint;
    });
  }
}

async function withRig(mode: "V1" | "V2", stores: number, body: (rig: Rig) => Promise<void>) {
  const clock = new HeldClock();
  const config = { ...KEY_MODES[mode], "gc.run-interval": "100ms", "gc.poll-interval": "50ms" };
  const options = { stores, config, nowMs: clock.nowMs, memory: stores === 1 };
  const { cluster, stop } = await startTxnCluster(options);
  const rig = new Rig(cluster, clock, mode);
  try {
    await body(rig);
  } finally {
    rig.pd.close();
    await stop();
  }
}

for (const mode of ["V1", "V2"] as const) {
  for (const [name, read] of Object.entries(READS)) {
    test(`${mode}: a ${name} holds GC back for a day, and no longer`, () =>
      withRig(mode, 1, async (rig) => {
        const ts = await rig.overwritten();
        await rig.read(read, ts);
        assert.is(await rig.safePointAfter(23, ts), ts);
        assert.is(await rig.read(read, ts), "old");
        await rig.safePointAfter(2, ts + 1n);
      }));
  }
}

test("a read of our own client holds nothing: its barrier does", () =>
  withRig("V1", 1, async (rig) => {
    const ts = await rig.overwritten();
    for (const read of Object.values(READS)) await rig.read(read, ts, "rutile_client");
    assert.ok((await rig.safePointAfter(1, ts)) > ts);
  }));

for (const kind of ["full", "incremental"]) {
  test(`${kind} backup: GC stays behind the oldest timestamp that it needs`, () =>
    withRig("V1", 1, async (rig) => {
      const [start, end] = [await rig.overwritten(), await rig.overwritten()];
      const needed = kind === "full" ? end : start;
      const rpc = rig.connect(0);
      const backUp = async (): Promise<number> => {
        const call = backupCall(rpc, {
          storageBackend: { local: { path: tmpDir("backup") } },
          startVersion: fromBigInt(kind === "full" ? 0n : start),
          endVersion: fromBigInt(end),
        });
        return filesOf(await responsesOf(call)).length;
      };
      await backUp();
      assert.is(await rig.safePointAfter(1, needed), needed);
      assert.is(await backUp().finally(() => rpc.close()), 1);
    }));
}

test("three stores: a scan outlives a change of leader and a restart of PD", () =>
  withRig("V1", 3, async (rig) => {
    const { cluster } = rig;
    const regionId = (await cluster.regions())[0]?.id as number;
    const ts = await rig.overwritten();
    await cluster.transferLeader(regionId, 1);
    await rig.read(scan, ts);
    await cluster.transferLeader(regionId, 2);
    await cluster.killPd();
    await cluster.startPd();
    assert.is(await rig.safePointAfter(1, ts), ts);
    assert.is(await rig.read(scan, ts), "old");
  }));

test("GC waits for the readers that a store has forgotten in a restart, and then goes on", () =>
  withRig("V1", 3, async (rig) => {
    const { cluster, pd } = rig;
    // The barrier keeps GC a day behind, so that its next step shows what it makes of the restart.
    const first = await rig.overwritten();
    assert.ok((await pd.setGcBarrier("test", first, undefined)).ok);
    await rig.safePointAfter(25, first);
    await eventually("the new time", async () => tsPhysical(await rig.overwritten()) >= rig.clock.nowMs());
    const ts = await rig.overwritten();
    await rig.read(scan, ts);
    rig.clock.advance(HOUR_MS);
    for (const { index } of cluster.stores) await cluster.restart(index);
    assert.ok((await pd.deleteGcBarrier("test")).ok);
    assert.ok((await rig.safePointAfter(0, first + 1n)) < ts);
    assert.ok((await rig.safePointAfter(1, ts)) > ts);
  }));

test("a server without the service, as a store of an older version is, differs from a silent one", () =>
  withRig("V1", 1, async ({ cluster }) => {
    const { path } = methodInfo("rutilepb.Readers", "Oldest");
    const options = { tls: undefined, timeoutMs: HOUR_MS };
    assert.is(await callStore(cluster.pdEndpoints[0] as string, path, EMPTY_BYTES, options), "unimplemented");
  }));

test.run();
