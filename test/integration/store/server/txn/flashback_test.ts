/**
 * KvPrepareFlashbackToVersion and KvFlashbackToVersion with all of raftstore: old values come back, the
 * region refuses everything else meanwhile, and a restart in between changes nothing.
 * @variants REQUEST_BATCH=on,off
 */
import type { Client } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../../src/base/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../../../src/format/pb/index.js";
import { FakePd } from "../../../../support/pd/fake_pd.js";
import { memoryEngine } from "../../../../support/store/fixture.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";

const { Op } = kvrpcpb;
const RANGE = { version: 20, startTs: 100 };
const LONG = "x".repeat(3000);

async function commit(
  client: Client,
  context: kvrpcpb.IContext,
  startTs: number,
  values: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  const keys = Object.keys(values).map(utf8);
  const mutations = Object.entries(values).map(([key, value]) => ({
    op: value === undefined ? Op.Del : Op.Put,
    key: utf8(key),
    value: utf8(value ?? ""),
  }));
  const at = { context, startVersion: startTs };
  const primaryLock = keys[0] as Uint8Array;
  const prewritten = await unary(client, "KvPrewrite", { ...at, mutations, primaryLock });
  assert.equal([prewritten.regionError, prewritten.errors], [null, []]);
  const committed = await unary(client, "KvCommit", { ...at, keys, commitVersion: startTs + 1 });
  assert.equal([committed.regionError, committed.error], [null, null]);
}

async function contents(client: Client, context: kvrpcpb.IContext, version: number): Promise<string[]> {
  const answer = await unary(client, "KvScan", { context, limit: 100, version });
  assert.is(answer.regionError, null);
  return answer.pairs.map(({ error, key, value }) =>
    error === null ? `${utf8Decode(key)}=${utf8Decode(value)}` : "locked",
  );
}

async function prepare(client: Client, context: kvrpcpb.IContext): Promise<void> {
  const answer = await unary(client, "KvPrepareFlashbackToVersion", { context, ...RANGE });
  assert.equal([answer.regionError, answer.error], [null, ""]);
}

async function finish(client: Client, context: kvrpcpb.IContext): Promise<void> {
  const request = { context, ...RANGE, commitTs: 110 };
  const answer = await unary(client, "KvFlashbackToVersion", request);
  assert.equal([answer.regionError, answer.error], [null, ""]);
}

async function refusesOthers({ context }: Served, client: Client): Promise<void> {
  const batch = new BatchClient(client);
  const mutations = [{ op: Op.Put, key: utf8("a"), value: utf8("late") }];
  const at = { context, key: utf8("a"), version: 200, startVersion: 200, primaryLock: utf8("a") };
  const [get, prewrite, flush, rawGet, rawPut] = await batch.call(
    { Get: at },
    { Prewrite: { ...at, mutations } },
    { Flush: { context, mutations, primaryKey: utf8("a"), startTs: 200, generation: 1 } },
    { RawGet: at },
    { RawPut: { ...at, value: utf8("v") } },
  );
  const split = await unary(client, "SplitRegion", { context, splitKeys: [utf8("b")] });
  const commit = { context, keys: [utf8("lock")], startVersion: 50, commitVersion: 51 };
  const errors = [
    ...[get?.Get, prewrite?.Prewrite, flush?.Flush, rawGet?.RawGet, rawPut?.RawPut, split],
    ...[await unary(client, "KvCommit", commit), await unary(client, "KvGet", at)],
  ].map((answer) => answer?.regionError?.FlashbackInProgress);
  for (const error of errors) assert.is(toBigInt(error?.flashbackStartTs ?? 0), 100n);
}

test("old values come back; the region is closed from prepare to finish, over a restart too", async () => {
  const engine = await memoryEngine();
  const pd = new FakePd();
  const first = await startServed({ engine, pd });
  const client = first.connect();
  const { context } = first;
  await commit(client, context, 10, { a: "old", b: LONG, c: "old" });
  await commit(client, context, 30, { a: "new", b: "new", c: undefined, d: "new" });
  const mutations = [{ op: Op.PessimisticLock, key: utf8("lock") }];
  const lock = { context, mutations, primaryLock: utf8("lock"), lockTtl: 20_000 };
  const at = { startVersion: 50, forUpdateTs: 50 };
  assert.equal((await unary(client, "KvPessimisticLock", { ...lock, ...at })).errors, []);
  await prepare(client, context);
  await prepare(client, context);
  await refusesOthers(first, client);
  assert.equal(await contents(client, context, 90), ["a=new", "b=new", "d=new"]);
  await first.server.stop(100);
  await first.fixture.store.stop();

  const second = await startServed({ engine, pd, address: "127.0.0.1:20161" });
  const again = second.connect();
  await refusesOthers(second, again);
  await finish(again, context);
  await finish(again, context);
  assert.equal(await contents(again, context, 200), ["a=old", `b=${LONG}`, "c=old"]);
  assert.equal(await contents(again, context, 90), ["a=new", "b=new", "d=new"]);
  const late = [{ op: Op.Put, key: utf8("lock"), value: utf8("v") }];
  const prewrite = { ...lock, ...at, mutations: late, pessimisticActions: [1] };
  const lost = await unary(again, "KvPrewrite", prewrite);
  assert.match(lost.errors[0]?.abort ?? "", "PessimisticLockNotFound");
  await commit(again, context, 300, { a: "next" });
  await second.stop();
});

test("what cannot succeed does not close the region", async () => {
  const served = await startServed();
  const client = served.connect();
  const { context } = served;
  await commit(client, context, 30, { a: "new" });
  const unprepared = await unary(client, "KvFlashbackToVersion", {
    ...{ context, ...RANGE, commitTs: 110 },
  });
  assert.ok(unprepared.regionError?.FlashbackNotPrepared);
  const future = { context, version: 100, startTs: 100 };
  const refused = await unary(client, "KvPrepareFlashbackToVersion", future);
  assert.is(refused.error, "flashback to 100 is not before its start_ts 100");
  const { version, startTs } = RANGE;
  const [batched] = await new BatchClient(client).call({
    PrepareFlashbackToVersion: { context: { ...context, regionId: 99 }, version, startTs },
  });
  assert.is(toBigInt(batched?.PrepareFlashbackToVersion?.regionError?.regionNotFound?.regionId ?? 0), 99n);
  assert.equal(await contents(client, context, 200), ["a=new"]);
  const other = { context, ...RANGE, startTs: fromBigInt(100n), commitTs: 100 };
  await prepare(client, context);
  const early = await unary(client, "KvFlashbackToVersion", other);
  assert.match(early.error, "InvalidTxnTso");
  await finish(client, context);
  assert.equal(await contents(client, context, 200), []);
  await served.stop();
});

test.run();
