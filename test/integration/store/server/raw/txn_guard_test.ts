/** In API V1, raw calls neither show nor damage what Rutile's client has written in transactions. */
import { setTimeout } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DataDir } from "../../../../../src/cli/directory/data_dir.js";
import { type Client, type ClientError, connect } from "../../../../../src/client/index.js";
import { FOR_BACKUPS } from "../../../../../src/client/internal.js";
import { RAW_CLIENT_DEFAULTS } from "../../../../../src/client/options/client.js";
import { RawRequests } from "../../../../../src/client/raw/requests.js";
import { isEncodedKey, keyAppendTs, keyFromRaw } from "../../../../../src/format/codec/index.js";
import type { kvrpcpb } from "../../../../../src/format/pb/index.js";
import { open } from "../../../../../src/open/index.js";
import type { Cluster, ClusterOptions } from "../../../../../src/testing/index.js";
import { NO_DEADLINES, PATIENT } from "../../../../support/client/cluster.js";
import { connectParts } from "../../../../support/client/ports.js";
import { copyFixture } from "../../../../support/engine/fixture.js";
import { failure, startTxnCluster, text, Wire, wiredClient } from "../../../../support/txn/cluster.js";

const REFUSED = "RUTILE:Client:RawRefused";
const LONG = "x".repeat(300);
const LOOKALIKE = keyAppendTs(keyFromRaw(Buffer.from("user/1")), 7n);

async function withCluster(options: ClusterOptions, body: (cluster: Cluster) => Promise<void>): Promise<void> {
  const { cluster, stop } = await startTxnCluster(options);
  await body(cluster).finally(stop);
}

const rawOn = ({ pdEndpoints }: Pick<Cluster, "pdEndpoints">, config = {}): Promise<Client> =>
  connect({ pdEndpoints, ...NO_DEADLINES, ...config });

const openOn = ({ pdEndpoints }: Cluster) => open(`rutile://${pdEndpoints}`, { ...PATIENT, ...NO_DEADLINES });

async function assertRefused(call: Promise<unknown>): Promise<void> {
  const { attempts, code, message } = (await failure(call)) as ClientError;
  assert.is(code, REFUSED);
  assert.match(message, /Use open\(\).*--api-version 2/);
  assert.equal(attempts, []);
}

async function keysOf(raw: Client, options = {}): Promise<(string | undefined)[]> {
  return (await raw.scan(options).toArray()).map(({ key }) => text(key));
}

for (const batchCommands of [true, false]) {
  test(`a client from before the first transaction sees and deletes raw pairs only (batched: ${batchCommands})`, () =>
    withCluster({}, async (cluster) => {
      await using raw = await rawOn(cluster, { batchCommands });
      await using records = await rawOn(cluster, { batchCommands, cf: "write" });
      await raw.put("user/raw", "1");
      await raw.put(LOOKALIKE, "2");
      const sums = await raw.checksum({});
      await using db = await openOn(cluster);
      await db.text.batch().put("user/1", LONG).put("user/2", "short").write();
      // The long value of a lock has no write record yet.
      const wire = new Wire();
      for (const command of ["Commit", "CheckSecondaryLocks", "BatchRollback"] as const) wire.lost.add(command);
      await using txns = await wiredClient(cluster, wire, { onePc: false, asyncCommit: false });
      const ending = new AbortController();
      wire.before = (command) => {
        if (command === "Commit") ending.abort();
      };
      const locking = await txns.begin();
      await locking.put("v", LONG);
      await failure(locking.commit({ signal: ending.signal }));

      const both = [text(LOOKALIKE), "user/raw"];
      assert.equal(await keysOf(raw), both);
      assert.equal(await keysOf(raw, { keyOnly: true, pageSize: 1 }), both);
      assert.equal(await keysOf(raw, { reverse: true, pageSize: 1 }), both.toReversed());
      assert.is(await raw.count({}), 2);

      assert.equal(await raw.checksum({}), sums);
      await using stored = await rawOn(cluster, { [FOR_BACKUPS]: true });
      const all = (await stored.scan({}).toArray()).map(({ key }) => key);
      assert.is(all.length, 4);
      const absent = Array.from({ length: 300 }, (_, i) => keyAppendTs(keyFromRaw(LOOKALIKE), BigInt(i)));
      const gets = await Promise.all(all.map((key) => raw.get(key)));
      for (const values of [gets, await raw.batchGet(all), await raw.batchGet([...all, ...absent])]) {
        assert.equal(values.filter((value) => value !== undefined).map(text), ["2", "1"]);
      }

      for (const call of [
        () => raw.put(LOOKALIKE, "3"),
        () => raw.delete(LOOKALIKE),
        () => raw.compareAndSwap(LOOKALIKE, "2", "3"),
        () => keysOf(records),
        () => records.get("user/2"),
        () => records.put("user/2", "junk"),
        () => records.deleteRange({ prefix: "user/" }),
      ])
        await assertRefused(call());

      await raw.deleteRange({ start: "user/2", end: "w" });
      assert.equal(await keysOf(raw), [text(LOOKALIKE)]);
      assert.equal(await db.text.batchGet(["user/1", "user/2"]), [LONG, "short"]);
    }));
}

test("other clients scan only raw pairs, in full pages, and cannot delete ranges", () =>
  withCluster({}, async (cluster) => {
    await using db = await openOn(cluster);
    await using raw = await rawOn(cluster);
    // More bytes than the store reads for a page, and more values than it judges at once in reverse.
    await db.batchPut(Array.from({ length: 100 }, (_, i) => ({ key: `k${i}`, value: LONG.repeat(100) })));
    await raw.batchPut(["b", "k5", "x", "y"].map((key) => ({ key, value: key })));
    const options = { ...RAW_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints: cluster.pdEndpoints };
    const parts = await connectParts(options, "raw");
    const requests = new RawRequests(parts, options, new AbortController().signal);
    const range = { startKey: Buffer.from("a"), endKey: Buffer.from("z") };
    try {
      await assertRefused(requests.point("RawDeleteRange", range.startKey, range, {}));
      const back = { startKey: range.endKey, endKey: range.startKey, reverse: true };
      const shown = ({ kvs }: { kvs: kvrpcpb.KvPair[] }) => kvs.map(({ key }) => text(key)).join();
      const scan = async (body: object) => shown(await requests.point("RawScan", range.startKey, body, {}));
      assert.is(await scan({ ...range, limit: 9 }), "b,k5,x,y");
      assert.is(await scan({ ...range, limit: 3 }), "b,k5,x");
      assert.is(await scan({ ...back, limit: 9 }), "y,x,k5,b");
      assert.is(await scan({ ...back, limit: 3 }), "y,x,k5");
      assert.is(await scan({ ...back, limit: 0 }), "");
    } finally {
      parts.rpc.close();
      parts.pd.close();
    }
  }));

test("beside the transactions of other clients, raw calls behave as on TiKV, also after a restart", () =>
  withCluster({ memory: false }, async (cluster) => {
    const wire = new Wire();
    wire.before = (_, request) => {
      const named = request as kvrpcpb.IPrewriteRequest;
      named.context = { ...named.context, requestSource: "" };
    };
    await using txns = await wiredClient(cluster, wire, NO_DEADLINES);
    await txns.transaction((txn) => txn.put("k", LONG));
    await cluster.stopStore(0);
    await cluster.restart(0);
    await using raw = await rawOn(cluster);
    assert.is((await raw.checksum({})).totalKvs, 1n);
  }));

test("followers, new stores and restarted ones refuse too, and Regions split where open() can follow", () =>
  withCluster({ stores: 3, memory: false }, async (cluster) => {
    await using raw = await rawOn(cluster);
    await using db = await openOn(cluster);
    await db.put("k", LONG);
    const leader = await cluster.leaderOf("k");
    const follower = (leader + 1) % 3;
    const refusesOn = async (store: number): Promise<void> => {
      for (const { id } of await cluster.regions()) await cluster.transferLeader(id, store);
      await assertRefused(raw.delete(LOOKALIKE));
    };
    await refusesOn(follower);
    await cluster.stopStore(follower);
    await cluster.restart(follower);
    await refusesOn(follower);
    const added = await cluster.addStore();
    await cluster.removeStore(leader);
    await refusesOn(added.index);

    await cluster.splitAt(LOOKALIKE, { kind: "raw" });
    const [, right] = await cluster.regions();
    assert.ok(right && isEncodedKey(right.startKey));
    const belowAll = [1, 2].map((last) => Uint8Array.of(...new Uint8Array(15), last));
    for (const key of ["session:1", "session:2", ...belowAll]) await cluster.splitAt(key, { kind: "raw" });
    for (const reverse of [false, true])
      assert.equal(await db.text.scan({ reverse }).toArray(), [{ key: "k", value: LONG }]);
  }));

test("raw pairs from before the first transaction split their Region where open() can follow", () => {
  const config = {
    "coprocessor.region-split-size": "16KiB",
    "raftstore.region-split-check-diff": "1KiB",
    "raftstore.split-region-check-tick-interval": "50ms",
  };
  return withCluster({ config }, async (cluster) => {
    const names = ["a", "b", "c"];
    const keysBelow = (name: string) =>
      Array.from({ length: 100 }, (_, i) => Uint8Array.of(...keyFromRaw(Buffer.from(name)), i));
    await using raw = await connect(`rutile://${cluster.pdEndpoints}`, NO_DEADLINES);
    await raw.batchPut(names.flatMap(keysBelow).map((key) => ({ key, value: LONG })));
    while ((await cluster.regions()).length < 2) await setTimeout(20);
    await using db = await openOn(cluster);
    const pairs = names.map((key) => ({ key, value: LONG }));
    await db.batchPut(pairs);
    assert.equal(await db.text.scan({}).toArray(), pairs);
    assert.equal(await db.text.scan({ reverse: true }).toArray(), pairs.toReversed());
    assert.is(await raw.count({}), 300);
  });
});

// The first is from before the guard. The second has its records, so its data is not surveyed.
for (const fixture of ["open_0_3", "txn_guard"]) {
  test(`the directory ${fixture} is guarded before anything is written`, async () => {
    const dir = new DataDir(copyFixture(fixture), 60_000, {}, "write", () => {});
    try {
      await using raw = await connect(await dir.pdAddress());
      await assertRefused(raw.delete(LOOKALIKE));
    } finally {
      await dir.close();
    }
  });
}

test.run();
