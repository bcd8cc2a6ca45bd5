/**
 * What ordinary clients send is served in groups in every key mode, with its keys encoded by kernels.
 * request_batch_test.ts compares the answers with those of the slow path.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { U64_MAX, utf8, utf8Decode } from "../../../../../src/base/index.js";
import { loadKernels } from "../../../../../src/base/kernel/index.js";
import { API_VERSION, type ApiVersion } from "../../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, tikvpb } from "../../../../../src/format/pb/index.js";
import { BatchCommands } from "../../../../../src/store/server/batch/commands.js";
import { eventually } from "../../../../support/eventually.js";
import { dumpEngine } from "../../../../support/store/fixture.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";

type Request = tikvpb.BatchCommandsRequest.IRequest;

const ITEMS = Array.from({ length: 20 }, (_, i) => i);
const { Op } = kvrpcpb;

interface Stage {
  readonly served: Served;
  readonly batch: BatchClient;
  readonly context: kvrpcpb.IContext;
  rawKey(i: number): Uint8Array;
  txnKey(i: number): Uint8Array;
}

async function staged(apiVersion: ApiVersion, run: (stage: Stage) => Promise<void>): Promise<void> {
  const served = await startServed({ enableRequestBatch: true, storage: { apiVersion } });
  const isV2 = apiVersion === API_VERSION.V2;
  try {
    await run({
      served,
      batch: new BatchClient(served.connect()),
      context: { ...served.context, apiVersion: isV2 ? API_VERSION.V2 : API_VERSION.V1 },
      rawKey: (i) => utf8(`r\0\0\0key${i}`),
      txnKey: (i) => utf8(`x\0\0\0key${i}`),
    });
  } finally {
    await served.stop();
  }
}

/** Sends one message, and asserts that none of its requests takes the slow path. */
async function grouped({ batch, served }: Stage, requests: readonly Request[]) {
  const { cold } = served.server.counters;
  const answers = await batch.call(...requests);
  assert.is(served.server.counters.cold, cold, "no request is served alone");
  return answers;
}

const textOf = (answer: kvrpcpb.IRawGetResponse | kvrpcpb.IGetResponse | null | undefined) =>
  answer?.notFound ? undefined : utf8Decode(answer?.value as Uint8Array);

for (const [name, apiVersion] of Object.entries(API_VERSION)) {
  test(`raw commands are served in groups: ${name}`, () =>
    staged(apiVersion, async (stage) => {
      const { batch, context, rawKey, served } = stage;
      const put = (i: number): Request => ({
        RawPut: { context, key: rawKey(i), value: utf8(`${i}`) },
      });
      // In API V2 the first write of a leader asks PD for timestamps.
      await batch.call(put(99));
      await grouped(stage, [
        ...ITEMS.map(put),
        { RawDelete: { context, key: rawKey(3) } },
        { RawBatchDelete: { context, keys: [rawKey(4), rawKey(5)] } },
        { RawBatchPut: { context, pairs: [{ key: rawKey(5), value: utf8("5") }] } },
      ]);
      const keys = [...ITEMS, 20].map(rawKey);
      const [many, ...single] = await grouped(stage, [
        { RawBatchGet: { context, keys } },
        ...keys.map((key) => ({ RawGet: { context, key } })),
      ]);
      const kept = ITEMS.map((i) => (i === 3 || i === 4 ? undefined : `${i}`));
      assert.equal(
        single.map(({ RawGet }) => textOf(RawGet)),
        [...kept, undefined],
      );
      assert.equal(
        many?.RawBatchGet?.pairs?.map(({ key }) => utf8Decode(key as Uint8Array)),
        kept.flatMap((text) => (text === undefined ? [] : [`r\0\0\0key${text}`])),
      );
      assert.is(served.kernels.calls.keyAppendTs, apiVersion === API_VERSION.V2 ? 2 : 0);
    }));
}

test("API V2: each put of a key is a version, in order, also across batches of timestamps", () =>
  staged(API_VERSION.V2, async ({ batch, context, rawKey, served }) => {
    const key = rawKey(0);
    const values = Array.from({ length: 1500 }, (_, i) => `${i}`);
    for (let from = 0; from < values.length; from += 100) {
      const part = values.slice(from, from + 100);
      await batch.call(...part.map((value) => ({ RawPut: { context, key, value: utf8(value) } })));
    }
    const versions = dumpEngine(served.fixture.engine).filter((line) => line.startsWith("default 7a72"));
    const stored = versions.map((line) => Buffer.from(line.split(" ")[2] as string, "hex"));
    assert.equal(stored.map((value) => value.subarray(0, -1).toString()).reverse(), values);
    assert.ok(served.server.counters.writes >= 1000, "most puts were served in groups");
  }));

for (const name of ["V1", "V2"] as const) {
  test(`one-phase commits and gets of the newest value are served in groups: ${name}`, () =>
    staged(API_VERSION[name], async (stage) => {
      const { batch, served, txnKey } = stage;
      // As TiDB does, each request names its statement.
      const contextOf = (i: number): kvrpcpb.IContext => ({ taskId: i, ...stage.context });
      const prewrite = (i: number, tryOnePc: boolean): Request => {
        const mutations = [{ op: Op.Put, key: txnKey(i), value: utf8(`${i}`) }];
        const fields = { mutations, primaryLock: txnKey(i), startVersion: 400, tryOnePc };
        return { Prewrite: { context: contextOf(i), ...fields } };
      };
      await eventually("the leader has asked PD for max_ts", async () => {
        const [answer] = await batch.call(prewrite(99, true));
        return answer?.Prewrite?.regionError == null;
      });
      const { calls } = served.kernels;
      const before = { ...calls };
      await grouped(
        stage,
        ITEMS.map((i) => prewrite(i, i % 2 === 0)),
      );
      const commit = (i: number): Request => ({
        Commit: { context: contextOf(i), keys: [txnKey(i)], startVersion: 400, commitVersion: 401 },
      });
      await grouped(stage, ITEMS.filter((i) => i % 2 === 1).map(commit));
      assert.is(calls.memcomparableEncode - before.memcomparableEncode, 1.5 * ITEMS.length, "each request is packed");
      const version = fromBigInt(U64_MAX);
      const gets = ITEMS.map((i) => ({ Get: { context: contextOf(i), key: txnKey(i), version } }));
      const answers = await grouped(stage, gets);
      assert.equal(
        answers.map(({ Get }) => textOf(Get)),
        ITEMS.map(String),
      );
      assert.is(calls.keyAppendTs, 1);
      const times = answers.map(({ Get }) => String(Get?.execDetailsV2?.timeDetailV2?.totalRpcWallTimeNs));
      assert.is(new Set(times).size, 1, "the gets were one group");
    }));
}

test("a frame that follows a refused one on its stream does not disturb the store", () =>
  staged(API_VERSION.V1, async ({ batch, context, rawKey, served }) => {
    const get = { RawGet: { context, key: rawKey(0) } };
    await batch.call(get);
    // Both frames wait for the same turn: turns are held until the second has arrived.
    const { wake } = BatchCommands.prototype;
    let held: (() => void) | undefined;
    BatchCommands.prototype.wake = function (stream) {
      if (stream.peek(1) !== undefined) held = () => wake.call(this, stream);
    };
    try {
      batch.sendBytes(Uint8Array.of(0x0e));
      batch.sendBytes(tikvpb.BatchCommandsRequest.encode({ requests: [get], requestIds: [9] }).finish());
      await eventually("both frames wait", () => held !== undefined);
    } finally {
      BatchCommands.prototype.wake = wake;
    }
    held?.();
    assert.ok((await batch.ended) !== undefined, "the stream ends with a status");
    const [answer] = await new BatchClient(served.connect()).call(get);
    assert.is(answer?.RawGet?.notFound, true);
    assert.is(served.server.counters.inflight, 0);
  }));

test("the kernels run prewrites and commits in frames of any size, and in unary calls", async () => {
  const deps = { kernels: loadKernels({ poison: true, memoryBytes: 24 << 20 }) };
  const served = await startServed({ enableRequestBatch: true, deps, serverDeps: deps });
  try {
    const client = served.connect();
    const batch = new BatchClient(client);
    const common = { context: served.context, startVersion: 400 };
    const keys = ["a", "b", "c"].map(utf8);
    const [small, large, single] = keys.map((key, i) => ({
      mutations: [{ key, value: new Uint8Array(i === 1 ? 4 << 20 : 1) }],
      primaryLock: key,
      ...common,
    }));
    await batch.call({ Prewrite: { ...small } });
    await batch.call({ Prewrite: { ...large } });
    await unary(client, "KvPrewrite", { ...single });
    const [answer] = await batch.call({ Commit: { keys, commitVersion: 401, ...common } });
    assert.is(answer?.Commit?.error, null);
    const { txnCommit, txnPrewrite } = deps.kernels.calls;
    assert.equal([served.server.counters.oversizeFrames, txnPrewrite, txnCommit], [1, 3, 1]);
  } finally {
    await served.stop();
  }
});

test.run();
