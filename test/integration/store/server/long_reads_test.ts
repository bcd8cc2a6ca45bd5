/**
 * Long scans, checksums and queries go on in a thread where the binding lends its data, and in slices where
 * it does not. They give the same answers either way, read no row twice, and end when their client has gone.
 * @full
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../../src/base/index.js";
import { API_VERSION, keyspacePrefix } from "../../../../src/format/codec/index.js";
import { type coprocessor, kvrpcpb } from "../../../../src/format/pb/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { TYPE } from "../../../../src/store/copr/field_type.js";
import { REQUEST, type StorageOptions, spareThreads } from "../../../../src/store/storage/index.js";
import { ReadThreads } from "../../../../src/store/storage/threads/reads.js";
import { TYPES } from "../../../support/copr/calls.js";
import { columnExpr } from "../../../support/copr/expressions.js";
import { intRow, rowKey, tableScan } from "../../../support/copr/plans.js";
import { aggregate, descending, grouped, limitBy, topBy } from "../../../support/copr/typed_table.js";
import { bindingPresent, openDiskEngine } from "../../../support/engine/harness.js";
import { eventually } from "../../../support/eventually.js";
import { MetricValues } from "../../../support/metrics/values.js";
import { requires } from "../../../support/requires.js";
import { BatchClient, type Served, startServed, unary } from "../../../support/store/tikv_server.js";
import { TICK_MS, TickingClock } from "../../../support/time/ticking_clock.js";
import { tmpDir } from "../../../support/tmp.js";

const COUNT = 3000;
const AFTER_A_SLICE = { readThreadAfterMs: TICK_MS };
const NEVER = { readThreadAfterMs: Number.POSITIVE_INFINITY };
const binding = process.env.RUTILE_ENGINE === "rocksdb" ? "rocksdb" : "librocksdb";
const lends = binding === "librocksdb";
const onEither = bindingPresent(binding) && requires("a second core", () => spareThreads() > 0) ? test : test.skip;
/** What a thread does; only for a binding that has threads. */
const threaded = lends ? onEither : () => {};

const pairsOf = (prefix: string) =>
  Array.from({ length: COUNT }, (_, i) => ({
    key: utf8(`${prefix}${10_000 + i}`),
    value: utf8("v".repeat(1 + (i % 400))),
  }));

/** Runs `work` on a store whose thread, if it has one, is loaded. */
async function withStore<T>(
  storage: Partial<StorageOptions>,
  fill: (served: Served) => Promise<Uint8Array>,
  work: (served: Served, events: (name: string) => number) => Promise<T>,
): Promise<T> {
  const metrics = new MetricValues();
  const engine = await openDiskEngine(binding, join(tmpDir("long"), "db"));
  const deps = { metrics: metrics.registry };
  const served = await startServed({ engine, storage, deps, clock: new TickingClock() });
  try {
    const client = served.connect();
    const startKey = await fill(served);
    const context = {
      ...served.context,
      apiVersion: storage.apiVersion === API_VERSION.V2 ? V2 : 0,
    };
    const ranges = [{ startKey, endKey: Uint8Array.of(...startKey, 0xff) }];
    await eventually("a thread is ready", async () => {
      await unary(client, "RawChecksum", { context, ranges });
      const hasThread = lends && storage.readThreadAfterMs === TICK_MS;
      return !hasThread || metrics.byName.has("rutile_long_reads_total moved");
    });
    metrics.byName.clear();
    return await work(served, (name) => metrics.byName.get(`rutile_long_reads_total ${name}`) ?? 0);
  } finally {
    await served.stop();
  }
}

/** Raw pairs, the rows of a table, and committed pairs of which the last is still locked. */
async function fillAll(served: Served): Promise<Uint8Array> {
  const [client, { context }] = [served.connect(), served];
  const rows = Array.from({ length: COUNT }, (_, i) => ({
    key: rowKey(i + 1),
    value: intRow([i % 7, (i * 611) % 1000]),
  }));
  const mutations = [...rows, ...pairsOf("t")];
  const keys = mutations.slice(0, -1).map(({ key }) => key);
  await unary(client, "RawBatchPut", { context, pairs: pairsOf("r") });
  await unary(client, "KvPrewrite", { context, mutations, primaryLock: keys[0], startVersion: 5 });
  await unary(client, "KvCommit", { context, keys, startVersion: 5, commitVersion: 6 });
  return RAW.startKey;
}

const withData = <T>(storage: Partial<StorageOptions>, work: Parameters<typeof withStore<T>>[2]) =>
  withStore(storage, fillAll, work);

const { V2 } = kvrpcpb.APIVersion;
const RAW = { startKey: utf8("r"), endKey: utf8("s") };
/** Far more work than any test waits for. */
const ENDLESS = Array.from({ length: 100_000 }, () => RAW);

async function readAll(served: Served) {
  const [client, { context }, limit] = [served.connect(), served, 2 * COUNT];
  const backwards = { startKey: RAW.endKey, endKey: RAW.startKey, reverse: true };
  return [
    await unary(client, "RawScan", { context, ...RAW, limit }),
    await unary(client, "KvScan", { context, version: 9, limit }),
    await unary(client, "RawScan", { context, ...backwards, keyOnly: true, limit: 1000 }),
    await unary(client, "RawBatchScan", { context, ranges: [RAW, RAW], eachLimit: 700 }),
    await unary(client, "RawChecksum", { context, ranges: [RAW] }),
    await unary(client, "KvScan", {
      context,
      startKey: utf8("u"),
      reverse: true,
      sampleStep: 3,
      version: 9,
      limit,
    }),
  ] as const;
}

/** Runs `work`, and returns its result with what the threads were asked and what they found. */
async function withTasks<T>(work: () => Promise<T>) {
  const run = mock.method(ReadThreads.prototype, "run");
  try {
    const result = await work();
    const answers = await Promise.all(run.mock.calls.map((call) => call.result));
    return { result, answers, reads: run.mock.calls.map((call) => call.arguments[0].read) };
  } finally {
    run.mock.restore();
  }
}

/** Leaves out times and the moves of cursors, which depend on the slices. */
const textOf = (answers: unknown): string =>
  JSON.stringify(answers, (key, value) => (key === "execDetailsV2" ? value?.scanDetailV2?.processedVersions : value));

let answersOnLoop: ReturnType<typeof askBoth> | undefined;

function askBoth() {
  return withData(NEVER, async (served) => [await readAll(served), await askAll(served)] as const);
}

/** Returns the answers to the scans and to the queries of a store that never moves a read. */
function onTheLoop() {
  answersOnLoop ??= askBoth();
  return answersOnLoop;
}

onEither("scans that move give the answers of those that stay", async () => {
  const [inline] = await onTheLoop();
  assert.equal([inline[0].kvs.length, inline[1].pairs.length], [COUNT, 2 * COUNT]);
  assert.ok(inline[1].pairs.some(({ error }) => error?.locked != null));
  await withData(AFTER_A_SLICE, async (served, events) => {
    const { answers, reads, result } = await withTasks(() => readAll(served));
    assert.ok(textOf(result) === textOf(inline));
    assert.is(events("finished_in_thread"), lends ? inline.length : 0);
    const totals = inline.map((it) => ("kvs" in it ? it.kvs : "pairs" in it ? it.pairs : []).length);
    reads.forEach((read, i) => {
      if (read.kind === "rawChecksum") {
        assert.ok(read.from.sums.totalKvs > 0);
        return;
      }
      const { pairs, parts = [] } = answers[i]?.found ?? {};
      const encoded = kvrpcpb.ScanResponse.decode(Buffer.concat(parts as Uint8Array[]));
      const found = encoded.pairs.length + (pairs?.commitTs.length ?? 0);
      assert.ok(found > 0 && found < (totals[i] as number), `the thread reads the rest of scan ${i}`);
    });
  });
});

onEither("so do raw scans over the versions of API V2, in both directions", async () => {
  const prefix = keyspacePrefix("raw", 0);
  const keyOf = (i: number) => Uint8Array.of(...prefix, ...utf8(`k${1000 + i}`));
  const [startKey, endKey] = [keyOf(0), keyOf(1000)];
  const contextOf = (served: Served) => ({ ...served.context, apiVersion: V2 });
  // With three versions of each key, slices end among them.
  const fill = async (served: Served): Promise<Uint8Array> => {
    const [client, context] = [served.connect(), contextOf(served)];
    for (const version of ["a", "b", "c"]) {
      const pairs = Array.from({ length: 500 }, (_, i) => ({
        key: keyOf(i),
        value: utf8(version),
      }));
      assert.is((await unary(client, "RawBatchPut", { context, pairs })).error, "");
    }
    return prefix;
  };
  await withStore({ apiVersion: API_VERSION.V2, ...AFTER_A_SLICE }, fill, async (served, events) => {
    const [client, context] = [served.connect(), contextOf(served)];
    const want = Array.from({ length: 500 }, (_, i) => `${toHex(keyOf(i))} 63`);
    const scan = async (range: kvrpcpb.IRawScanRequest) =>
      (await unary(client, "RawScan", { context, limit: 400, ...range })).kvs.map(
        ({ key, value }) => `${toHex(key as Uint8Array)} ${toHex(value as Uint8Array)}`,
      );
    assert.equal(await scan({ startKey, endKey }), want.slice(0, 400));
    const backwards = await scan({ startKey: endKey, endKey: startKey, reverse: true });
    assert.equal(backwards, want.toReversed().slice(0, 400));
    assert.is(events("finished_in_thread"), lends ? 2 : 0);
  });
});

const [GROUP, NUMBER] = [columnExpr(0, TYPES.int), columnExpr(1, TYPES.int)];
const SUM = aggregate("Sum", NUMBER, { tp: TYPE.decimal });

function query(width: number, ...executors: tipb.IExecutor[]): coprocessor.IRequest {
  const outputOffsets = Array.from({ length: width }, (_, offset) => offset);
  return { tp: REQUEST.dag, data: tipb.DAGRequest.encode({ executors, outputOffsets }).finish() };
}

const QUERIES: readonly coprocessor.IRequest[] = [
  query(3, tableScan(2)),
  query(3, tableScan(2, { desc: true }), limitBy({ limit: 2500 })),
  { pagingSize: 1200, ...query(3, tableScan(2)) },
  { pagingSizeBytes: 100_000, ...query(3, tableScan(2)) },
  { isCacheEnabled: true, ...query(1, tableScan(2), grouped([SUM])) },
  query(3, tableScan(2), grouped([SUM, aggregate("Max", NUMBER)], [GROUP])),
  query(3, tableScan(2), topBy({ limit: 50, orderBy: [descending(NUMBER)] })),
  { tp: REQUEST.checksum },
];

async function askAll(served: Served) {
  const [client, { context }] = [served.connect(), served];
  const cuts = [0, 10, 20, 21, 30, COUNT + 1].map((handle) => rowKey(handle));
  const ranges = [0, 2, 4].map((at) => ({ start: cuts[at], end: cuts[at + 1] }));
  const answers = [];
  for (const each of QUERIES) {
    const answer = await unary(client, "Coprocessor", { context, ranges, startTs: 9, ...each });
    const { canBeCached, data, execDetailsV2, otherError, range } = answer;
    assert.is(otherError, "");
    const isDag = each.tp === REQUEST.dag;
    const { chunks = [], outputCounts = [] } = isDag ? tipb.SelectResponse.decode(data) : {};
    const rows = isDag ? chunks.map(({ rowsData }) => toHex(rowsData)).join("") : toHex(data);
    assert.not.equal(rows, "");
    answers.push({ rows, outputCounts, range, canBeCached, execDetailsV2 });
  }
  return answers;
}

onEither("queries that move give the answers of those that stay, from as many rows", async () => {
  const [, inline] = await onTheLoop();
  await withData(AFTER_A_SLICE, async (served, events) => {
    const { answers, reads, result } = await withTasks(() => askAll(served));
    for (const [i, answer] of result.entries()) {
      assert.ok(textOf(answer) === textOf(inline[i]), `query ${i}`);
    }
    assert.is(events("finished_in_thread"), lends ? QUERIES.length : 0);
    reads.forEach((read, i) => {
      const before = read.kind === "query" ? read.from.counts.reduce((a, b) => a + b) : 0;
      const inThread = answers[i]?.found?.costs?.write.processedKeys ?? 0;
      assert.is(before > 0, QUERIES[i]?.tp === REQUEST.dag, "only a checksum begins in the thread");
      assert.is(before + inThread, Number(inline[i]?.execDetailsV2?.scanDetailV2?.processedVersions));
    });
  });
});

threaded("a read goes on on the event loop when its thread ends without an answer", async () => {
  const [, inline] = await onTheLoop();
  await withData(AFTER_A_SLICE, async (served, events) => {
    const run = mock.method(ReadThreads.prototype, "run", async () => ({ bytes: 0 }));
    const answers = await askAll(served).finally(() => run.mock.restore());
    assert.ok(textOf(answers) === textOf(inline));
    assert.equal([events("moved"), events("finished_in_thread")], [QUERIES.length, 0]);
  });
});

threaded("the bound of a result holds in a thread", () =>
  withData({ ...AFTER_A_SLICE, scanResponseMaxBytes: 100_000 }, async (served, events) => {
    const { raw } = served.fixture.store.storage;
    const reply = await raw.scan(served.fixture.ctx, "", {
      ...RAW,
      limit: COUNT,
      keyOnly: false,
      reverse: false,
    });
    assert.match(JSON.stringify(reply), "scan result exceeds 100000 bytes");
    assert.is(events("moved"), 1);
  }),
);

for (const [where, options] of Object.entries({
  "on the loop": NEVER,
  "in a thread": AFTER_A_SLICE,
})) {
  threaded(`a read ${where} ends with its call or stream`, () =>
    withData(options, async (served, events) => {
      const { context } = served;
      const bytes = kvrpcpb.RawChecksumRequest.encode({ context, ranges: ENDLESS }).finish();
      const client = served.connect();
      const call = client.makeUnaryRequest(
        "/tikvpb.Tikv/RawChecksum",
        () => Buffer.from(bytes),
        String,
        0,
        () => {},
      );
      const holds = (count: number) =>
        eventually(`${count} snapshots`, () => served.fixture.engine.stats().snapshotsOpen === count);
      const runs = async (nth: number) => {
        await holds(1);
        if (options !== NEVER) await eventually("the read moves", () => events("moved") === nth);
      };
      await runs(1);
      call.cancel();
      await holds(0);
      const batch = new BatchClient(client);
      void batch.call({
        RawBatchScan: { context, ranges: ENDLESS, eachLimit: COUNT, keyOnly: true },
      });
      await runs(2);
      batch.stream.cancel();
      await holds(0);
      assert.is(events("cancelled"), 2);
      assert.is(events("moved"), options === NEVER ? 0 : 2);
    }),
  );
}

test.run();
