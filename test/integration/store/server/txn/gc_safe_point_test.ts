/**
 * Requests from below the GC safe point, as clients send them: each is an error that clients show, by
 * unary call and by BatchCommands, alone and among others, before and after a restart of the store.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { ok, utf8, utf8Decode } from "../../../../../src/base/index.js";
import { fromBigInt, kvrpcpb, type tikvpb } from "../../../../../src/format/pb/index.js";
import { tipb } from "../../../../../src/format/pb/tipb/index.js";
import type { PdReply } from "../../../../../src/format/region/index.js";
import { indexScan, WHOLE_INDEX } from "../../../../support/copr/plans.js";
import { eventually } from "../../../../support/eventually.js";
import { FakePd } from "../../../../support/pd/fake_pd.js";
import { memoryEngine } from "../../../../support/store/fixture.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";

const SAFE_POINT = 35n;
const POLL_MS = 10;
const TEXT = /^GC life time is shorter than transaction duration, transaction starts at 25, GC safe point is 35$/;

class GcPd extends FakePd {
  safePoint = 0n;

  async getGcSafePoint(): Promise<PdReply<bigint>> {
    return ok(this.safePoint);
  }
}

async function write(served: Served, startTs: bigint, value: string): Promise<void> {
  const { context } = served;
  const client = served.connect();
  const startVersion = fromBigInt(startTs);
  const keys = ["a", "b", "c"].map(utf8);
  const mutations = keys.map((key) => ({ op: kvrpcpb.Op.Put, key, value: utf8(value) }));
  const lock = { mutations, primaryLock: utf8("a"), startVersion, lockTtl: 3000 };
  assert.equal((await unary(client, "KvPrewrite", { context, ...lock })).errors, []);
  const commitVersion = fromBigInt(startTs + 1n);
  const commit = { context, keys, startVersion, commitVersion };
  assert.is((await unary(client, "KvCommit", commit)).error, null);
}

/** What a read or the begin of a transaction at `ts` asks, by the name of its field in a batch. */
function requestsAt(context: kvrpcpb.IContext, ts: bigint) {
  const version = fromBigInt(ts);
  const begin = { context, primaryLock: utf8("n"), startVersion: version, lockTtl: 3000 };
  const put = { op: kvrpcpb.Op.Put, key: utf8("n"), value: utf8("1") };
  const lock = { op: kvrpcpb.Op.PessimisticLock, key: utf8("o") };
  return {
    Get: { context, key: utf8("a"), version },
    BatchGet: { context, keys: [utf8("a"), utf8("b")], version },
    Scan: { context, startKey: utf8("a"), limit: 10, version },
    Prewrite: { ...begin, mutations: [put] },
    PessimisticLock: { ...begin, mutations: [lock], forUpdateTs: fromBigInt(ts + 50n) },
  };
}

type Answer = Partial<{
  error: kvrpcpb.IKeyError | null;
  errors: kvrpcpb.IKeyError[];
  pairs: kvrpcpb.IKvPair[];
  regionError: unknown;
}>;

/** Older clients look for errors of several keys in the pairs alone. */
function mustRefuse(answer: Answer | null | undefined, name: string): void {
  assert.ok(answer, name);
  assert.is(answer.regionError, null, name);
  const errors = [...(answer.errors ?? []), ...(answer.pairs ?? []).map(({ error }) => error)];
  if (answer.error != null) errors.push(answer.error);
  assert.ok(errors.length > 0, `${name} has an error`);
  for (const error of errors) assert.match(error?.abort ?? "", TEXT, name);
  if (answer.pairs !== undefined) assert.is(answer.pairs.length, 1, name);
}

async function refusesAll(served: Served, freshTs: bigint): Promise<void> {
  const { context } = served;
  const client = served.connect();
  const old = requestsAt(context, 25n);
  const reverse = { ...old.Scan, startKey: utf8("z"), endKey: utf8("a"), reverse: true };
  const alone: Readonly<Record<string, Answer>> = {
    KvGet: await unary(client, "KvGet", old.Get),
    KvBatchGet: await unary(client, "KvBatchGet", old.BatchGet),
    KvScan: await unary(client, "KvScan", old.Scan),
    "KvScan reverse": await unary(client, "KvScan", reverse),
    KvPrewrite: await unary(client, "KvPrewrite", old.Prewrite),
    KvPessimisticLock: await unary(client, "KvPessimisticLock", old.PessimisticLock),
  };
  for (const [name, answer] of Object.entries(alone)) mustRefuse(answer, name);
  const data = tipb.DAGRequest.encode({ executors: [indexScan()] }).finish();
  const query = { context, tp: 103, data, startTs: 25, ranges: [WHOLE_INDEX] };
  assert.match((await unary(client, "Coprocessor", query)).otherError, TEXT);
  const batch = new BatchClient(client);
  const fresh = requestsAt(context, freshTs);
  const requests: tikvpb.BatchCommandsRequest.IRequest[] = [
    { Get: old.Get },
    { Get: fresh.Get },
    { Get: old.Get },
    { BatchGet: old.BatchGet },
    { Scan: old.Scan },
    { Prewrite: old.Prewrite },
    { Prewrite: fresh.Prewrite },
    { PessimisticLock: old.PessimisticLock },
  ];
  const answers = await batch.call(...requests);
  for (const [i, request] of requests.entries()) {
    const [name] = Object.keys(request) as [keyof typeof old];
    const answer = answers[i]?.[name] as Answer & { value?: Uint8Array };
    if (request[name] === old[name]) mustRefuse(answer, `${name} in a batch`);
    else if (name === "Get") assert.is(utf8Decode(answer.value as Uint8Array), "new");
    else assert.equal(answer.errors, []);
  }
  const rollback = { context, keys: [utf8("n")], startVersion: fromBigInt(freshTs) };
  assert.is((await unary(client, "KvBatchRollback", rollback)).error, null);
}

test("reads, prewrites and locks are refused, also when the store has started again", async () => {
  const engine = await memoryEngine();
  const { close } = engine;
  engine.close = async () => {};
  const pd = new GcPd();
  const options = { engine, pd, storage: { gcPollIntervalMs: POLL_MS } };
  let served = await startServed(options);
  await write(served, 10n, "old");
  await write(served, 30n, "new");
  const read = requestsAt(served.context, 25n).Get;
  const { value } = await unary(served.connect(), "KvGet", read);
  assert.is(utf8Decode(value), "old");
  pd.safePoint = SAFE_POINT;
  const isRefused = async (): Promise<boolean> => (await unary(served.connect(), "KvGet", read)).error !== null;
  await eventually("the store learns of it", isRefused);
  await refusesAll(served, 60n);
  await served.stop();
  // PD is not heard before the first request.
  served = await startServed({ ...options, storage: { gcPollIntervalMs: 3_600_000 } });
  await refusesAll(served, 70n);
  await served.stop();
  await close.call(engine);
});

test("data of a version that kept no safe point is served from where PD is", async () => {
  const engine = await memoryEngine();
  const { close } = engine;
  engine.close = async () => {};
  const pd = new GcPd();
  const options = { engine, pd, storage: { gcPollIntervalMs: 3_600_000 } };
  let served = await startServed(options);
  await write(served, 30n, "new");
  await served.stop();
  const batch = engine.newWriteBatch();
  batch.delete("raft", Uint8Array.of(1, 4));
  await engine.write(batch, { sync: true });
  pd.safePoint = SAFE_POINT;
  served = await startServed(options);
  await refusesAll(served, 60n);
  await served.stop();
  await close.call(engine);
});

test.run();
