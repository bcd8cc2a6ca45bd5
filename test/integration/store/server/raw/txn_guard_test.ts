/** In API V1, raw calls neither show nor damage what Rutile's client has written in transactions. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DataDir } from "../../../../../src/cli/directory/data_dir.js";
import { connectParts } from "../../../../../src/client/connect.js";
import { type ClientError, connect, RawClient } from "../../../../../src/client/index.js";
import { RAW_CLIENT_DEFAULTS } from "../../../../../src/client/options/client.js";
import { RawRequests } from "../../../../../src/client/raw/requests.js";
import { isEncodedKey, keyAppendTs, keyFromRaw } from "../../../../../src/format/codec/index.js";
import type { kvrpcpb } from "../../../../../src/format/pb/index.js";
import { open } from "../../../../../src/open/index.js";
import type { Cluster, ClusterOptions } from "../../../../../src/testing/index.js";
import { NO_DEADLINES, PATIENT } from "../../../../support/client/cluster.js";
import { copyFixture } from "../../../../support/engine/fixture.js";
import { failure, startTxnCluster, text, Wire, wiredClient } from "../../../../support/txn/cluster.js";

const REFUSED = "RUTILE:Client:RawRefused";
const LONG = "x".repeat(300);
const LOOKALIKE = keyAppendTs(keyFromRaw(Buffer.from("user/1")), 7n);

async function withCluster(options: ClusterOptions, body: (cluster: Cluster) => Promise<void>): Promise<void> {
  const { cluster, stop } = await startTxnCluster(options);
  await body(cluster).finally(stop);
}

const rawOn = ({ pdEndpoints }: Pick<Cluster, "pdEndpoints">, config = {}): Promise<RawClient> =>
  RawClient.connect({ pdEndpoints, ...NO_DEADLINES, ...config });

const openOn = ({ pdEndpoints }: Cluster) => open(`rutile://${pdEndpoints}`, { ...PATIENT, ...NO_DEADLINES });

async function assertRefused(call: Promise<unknown>): Promise<void> {
  const { attempts, code, message } = (await failure(call)) as ClientError;
  assert.is(code, REFUSED);
  assert.match(message, /Use open\(\).*--api-version 2/);
  assert.equal(attempts, []);
}

async function keysOf(raw: RawClient, options = {}): Promise<(string | undefined)[]> {
  return (await raw.scan(options).toArray()).map(({ key }) => text(key));
}

for (const batchCommands of [true, false]) {
  test(`a client from before the first transaction sees and deletes raw pairs only (batched: ${batchCommands})`, () =>
    withCluster({}, async (cluster) => {
      await using raw = await rawOn(cluster, { batchCommands });
      await using records = await rawOn(cluster, { batchCommands, cf: "write" });
      await raw.put("user/raw", "1");
      await raw.put(LOOKALIKE, "2");
      await using db = await openOn(cluster);
      await db.text.batch().put("user/1", LONG).put("user/2", "short").write();
      // The long value of a lock has no write record yet.
      const wire = new Wire();
      wire.lost.add("Commit");
      await using txns = await wiredClient(cluster, wire, { onePc: false, asyncCommit: false, retryBudgetMs: 1 });
      await failure(txns.transaction((txn) => txn.put("v", LONG)));

      const both = [text(LOOKALIKE), "user/raw"];
      assert.equal(await keysOf(raw), both);
      assert.equal(await keysOf(raw, { keyOnly: true, pageSize: 1 }), both);
      assert.equal(await keysOf(raw, { reverse: true, pageSize: 1 }), both.toReversed());
      assert.is(await raw.count({}), 2);

      for (const call of [
        () => raw.checksum({}),
        () => raw.get(LOOKALIKE),
        () => raw.batchGet([LOOKALIKE]),
        () => raw.batchGet(Array.from({ length: 300 }, (_, i) => keyAppendTs(keyFromRaw(LOOKALIKE), BigInt(i)))),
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

test("the range calls of other clients are refused", () =>
  withCluster({}, async (cluster) => {
    await using db = await openOn(cluster);
    await db.put("k", LONG);
    const options = { ...RAW_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints: cluster.pdEndpoints };
    const parts = await connectParts(options, "raw");
    const requests = new RawRequests(parts, options, new AbortController().signal);
    const range = { startKey: Buffer.from("a"), endKey: Buffer.from("z") };
    try {
      await assertRefused(requests.point("RawDeleteRange", range.startKey, range, {}));
      const { kvs } = await requests.point("RawScan", range.startKey, { ...range, limit: 9 }, {});
      assert.match(kvs[0]?.error?.abort ?? "", "raw call refused");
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
      await assertRefused(raw.get(LOOKALIKE));
      await assertRefused(raw.checksum({}));
    };
    await refusesOn(follower);
    await cluster.stopStore(follower);
    await cluster.restart(follower);
    await refusesOn(follower);
    const added = await cluster.addStore();
    await cluster.removeStore(leader);
    await refusesOn(added.index);

    // It waits in vain for a boundary at this very key.
    await cluster.splitAt("a raw key that is long", { kind: "raw", limitMs: 1000 }).catch(() => {});
    const [, right] = await cluster.regions();
    assert.ok(right && isEncodedKey(right.startKey));
    assert.is(await db.text.get("k"), LONG);
  }));

// The first is from before the guard. The second has its records, so its data is not surveyed.
for (const fixture of ["open_0_3", "txn_guard"]) {
  test(`the directory ${fixture} is guarded before anything is written`, async () => {
    const dir = new DataDir(copyFixture(fixture), 60_000, {}, "write", () => {});
    try {
      await using raw = await connect(await dir.pdAddress());
      await assertRefused(raw.checksum({}));
    } finally {
      await dir.close();
    }
  });
}

test.run();
