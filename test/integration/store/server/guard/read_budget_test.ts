/**
 * Every kind of read stays within the budget for bytes, in BatchCommands and as unary calls.
 * @variants REQUEST_BATCH=on,off
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB, MIB, utf8 } from "../../../../../src/base/index.js";
import { kvrpcpb, type tikvpb } from "../../../../../src/format/pb/index.js";
import { API_VERSION } from "../../../../../src/store/storage/index.js";
import { FLAG, FRAME, FrameClient, grpcMessage } from "../../../../support/client/h2_frames.js";
import { eventually } from "../../../../support/eventually.js";
import { MetricValues } from "../../../../support/metrics/values.js";
import { BatchClient, startServed, unary } from "../../../../support/store/tikv_server.js";

const VALUE = Buffer.alloc(128 * KIB, 7);
const READS = 160;
const [RAW, TXN] = [utf8("r\0\0\0key"), utf8("x\0\0\0key")];
const [RAW_END, TXN_END] = [utf8("r\0\0\0z"), utf8("x\0\0\0z")];
/** SETTINGS_INITIAL_WINDOW_SIZE = 0: the server may send no byte of a body. */
const NO_WINDOW = Buffer.from([0, 4, 0, 0, 0, 0]);

async function start(readBudgetBytes: number, apiVersion: 0 | 1 | 2 = API_VERSION.V1) {
  const metrics = new MetricValues();
  const served = await startServed({
    server: { readBudgetBytes, streamBufferedMaxBytes: 512 * KIB },
    serverDeps: { metrics: metrics.registry },
    storage: { apiVersion },
  });
  const { context } = served;
  const client = served.connect();
  await unary(client, "RawPut", { context, key: RAW, value: VALUE });
  if (apiVersion !== API_VERSION.V1TTL) {
    const mutations = [{ key: TXN, value: VALUE }];
    await unary(client, "KvPrewrite", { context, mutations, primaryLock: TXN, startVersion: 1 });
    await unary(client, "KvCommit", { context, keys: [TXN], startVersion: 1, commitVersion: 2 });
  }
  const metric = (name: string): number => metrics.scrape()[`rutile_read_budget_${name}`] as number;
  const emptied = () => eventually("an empty budget", () => metric("bytes held") + metric("bytes waiting") === 0);
  return { client, context, emptied, metric, served };
}

function readsOf(context: kvrpcpb.IContext): tikvpb.BatchCommandsRequest.IRequest[] {
  return [
    { RawGet: { context, key: RAW } },
    { RawBatchGet: { context, keys: [RAW] } },
    { RawScan: { context, startKey: RAW, endKey: RAW_END, limit: 1 } },
    { Get: { context, key: TXN, version: 3 } },
    { BatchGet: { context, keys: [TXN], version: 3 } },
    { Scan: { context, startKey: TXN, endKey: TXN_END, limit: 1, version: 3 } },
  ];
}

function hasValue(answer: tikvpb.BatchCommandsResponse.Response): boolean {
  const pairs = (answer.RawBatchGet ?? answer.BatchGet ?? answer.Scan)?.pairs ?? answer.RawScan?.kvs;
  const value = (answer.RawGet ?? answer.Get ?? pairs?.[0])?.value;
  return value !== undefined && VALUE.equals(value);
}

for (const mode of ["V1", "V1TTL", "V2"] as const) {
  test(`${mode}: of many large reads in one message most wait unread, and all get their values`, async () => {
    const { client, context, emptied, metric, served } = await start(256 * MIB, API_VERSION[mode]);
    // A store with TTL has no transactions.
    for (const read of readsOf(context).slice(0, mode === "V1TTL" ? 3 : undefined)) {
      const before = metric("reads_total delayed");
      const answers = await new BatchClient(client).call(...Array(READS).fill(read));
      const delayed = metric("reads_total delayed") - before;
      assert.ok(answers.every(hasValue), Object.keys(read).join());
      assert.ok(delayed >= READS / 2, `${Object.keys(read)}: ${delayed} waited`);
      await emptied();
    }
    await served.stop();
  });
}

test("gets that have waited are served in groups again, and count once", async () => {
  const { client, context, emptied, served } = await start(256 * MIB);
  const answers = await new BatchClient(client).call(...Array(READS).fill({ RawGet: { context, key: RAW } }));
  assert.ok(answers.every(hasValue));
  await emptied();
  const { gets, inflight, requests } = served.server.counters;
  assert.equal([inflight, requests], [0, READS]);
  if (process.env.REQUEST_BATCH !== "off") assert.ok(gets > 1.5 * READS, `${gets} were in groups`);
  await served.stop();
});

test("answers that get messages of their own keep their bytes apart", async () => {
  const { client, context, served } = await start(256 * MIB);
  const values = Array.from({ length: 12 }, (_, i) => Buffer.alloc(300 * KIB - i, i));
  const batch = new BatchClient(client);
  await batch.call(...values.map((value, i) => ({ RawPut: { context, key: utf8(`k${i}`), value } })));
  const answers = await batch.call(
    ...values.map((_, i) => ({ RawScan: { context, startKey: utf8(`k${i}`), limit: 1 } })),
  );
  assert.ok(values.every((value, i) => value.equals(answers[i]?.RawScan?.kvs[0]?.value as Uint8Array)));
  await served.stop();
});

test("beyond the budget reads get ServerIsBusy, and the stream goes on", async () => {
  const { client, context, emptied, metric, served } = await start(256 * KIB);
  const batch = new BatchClient(client);
  const get = { RawGet: { context, key: RAW } };
  const answers = await batch.call(...Array(1000).fill(get));
  const busy = answers.filter(({ RawGet }) => RawGet?.regionError?.serverIsBusy).length;
  assert.ok(busy > 800, `${busy} were refused`);
  assert.equal([answers.filter(hasValue).length, metric("reads_total refused")], [1000 - busy, busy]);
  await emptied();
  assert.ok((await batch.call(get)).every(hasValue));
  await served.stop();
});

test("a stream that is cancelled while its reads wait gives everything back", async () => {
  const { client, context, emptied, metric, served } = await start(256 * MIB);
  const batch = new BatchClient(client);
  batch.stream.pause();
  void batch.call(...Array(2000).fill({ RawGet: { context, key: RAW } }));
  await eventually("reads to wait", () => metric("bytes waiting") > 0);
  batch.stream.cancel();
  await emptied();
  await eventually("no request in flight", () => served.server.counters.inflight === 0);
  await served.stop();
});

test("unary reads wait for their own connection only", async () => {
  const { client, context, emptied, metric, served } = await start(256 * MIB);
  const get = { context, key: RAW };
  const message = grpcMessage(kvrpcpb.RawGetRequest.encode(get).finish());
  const deaf = await FrameClient.open(served.server.port, { settings: NO_WINDOW });
  for (let id = 1; id < 2 * READS; id += 2) {
    await deaf.request(id, "/tikvpb.Tikv/RawGet");
    await deaf.send(FRAME.DATA, FLAG.END_STREAM, id, message);
  }
  await eventually("all but nine to wait", () => metric("reads_total delayed") === READS - 9);
  assert.ok(metric("bytes held") < 10 * VALUE.length);
  const answers = await Promise.all(Array.from({ length: 40 }, () => unary(client, "RawGet", get)));
  assert.ok(answers.every(({ value }) => VALUE.equals(value)));
  deaf.destroy();
  await emptied();
  await served.stop();
});

test.run();
