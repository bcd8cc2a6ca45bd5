/**
 * The coprocessor over gRPC, as TiDB calls it: pages, points, locks, errors in their places, the cache,
 * tasks for other Regions, lookups of rows, checksums. @variants REQUEST_BATCH=on,off
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { mock } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, EMPTY_BYTES, fromHex, nextKey, prefixNext, toHex } from "../../../../src/base/index.js";
import { crc64 } from "../../../../src/base/kernel/index.js";
import { API_VERSION, keyFromRaw, keyspacePrefix, LOCK_TYPE, newLock } from "../../../../src/format/codec/index.js";
import { coprocessor, fromBigInt, kvrpcpb, toBigInt } from "../../../../src/format/pb/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { PromMetrics } from "../../../../src/node/metrics/registry.js";
import { AccessRules } from "../../../../src/rpc/access/index.js";
import { STORAGE_DEFAULTS, spareThreads } from "../../../../src/store/storage/index.js";
import { ReadThreads } from "../../../../src/store/storage/threads/reads.js";
import {
  clusteredKey,
  indexEntry,
  indexScan,
  intDatum,
  intRow,
  type KvPair,
  lookUpPlan,
  rowKey,
  tableScan,
  WHOLE_INDEX,
} from "../../../support/copr/plans.js";
import { coldEngine } from "../../../support/engine/cached_engine.js";
import { bindingPresent, openDiskEngine } from "../../../support/engine/harness.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { concurrencyManagerOf, type Served, startServed, unary } from "../../../support/store/tikv_server.js";
import { REAL_CLOCK } from "../../../support/time/clocks.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { TickingClock } from "../../../support/time/ticking_clock.js";
import { tmpDir } from "../../../support/tmp.js";

const DAG = 103;
const ANALYZE = 104;
const CHECKSUM = 105;

function write(served: Served, startTs: bigint, rows: readonly (readonly [number, number])[]) {
  const pairs = rows.map(([handle, value]) => ({ key: rowKey(handle), value: intRow([value]) }));
  return writePairs(served, startTs, pairs);
}

/** Locks the pairs, and returns what commits them. */
async function writePairs(served: Served, startTs: bigint, pairs: readonly KvPair[], context = served.context) {
  const client = served.connect();
  const keys = pairs.map(({ key }) => key);
  const mutations = pairs.map((pair) => ({ op: kvrpcpb.Op.Put, ...pair }));
  const startVersion = fromBigInt(startTs);
  const primaryLock = keys[0] as Uint8Array;
  const lock = { context, mutations, primaryLock, startVersion, lockTtl: 3000 };
  assert.equal((await unary(client, "KvPrewrite", lock)).errors, []);
  return async () => {
    const commitVersion = fromBigInt(startTs + 1n);
    const done = await unary(client, "KvCommit", { context, keys, startVersion, commitVersion });
    assert.is(done.error, null);
  };
}

const dag = (executors: tipb.IExecutor[], outputOffsets = [1]): Uint8Array =>
  tipb.DAGRequest.encode({ executors, outputOffsets, flags: 482 }).finish();

const ALL = { start: rowKey(-10), end: rowKey(1_000_000) };

async function ask(served: Served, more: coprocessor.IRequest = {}): Promise<coprocessor.Response> {
  const request = { tp: DAG, data: dag([tableScan(1)]), startTs: 1000, ranges: [ALL] };
  return unary(served.connect(), "Coprocessor", { context: served.context, ...request, ...more });
}

/** The handles of a response: its only column. */
function handlesOf({ data }: coprocessor.Response): number[] {
  return handlesOfChunks(tipb.SelectResponse.decode(data).chunks);
}

function handlesOfChunks(chunks: readonly tipb.IChunk[] | null | undefined): number[] {
  return (chunks ?? []).flatMap(({ rowsData }) => handlesOfRows(rowsData ?? EMPTY_BYTES));
}

function handlesOfRows(rowsData: Uint8Array): number[] {
  const bytes = Buffer.from(rowsData);
  return Array.from({ length: bytes.length / 9 }, (_, i) => bytes.readUIntBE(i * 9 + 3, 6));
}

const hex = (key: Uint8Array | null | undefined): string => toHex(key ?? EMPTY_BYTES);

const numbers = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i);

test("pages go on where the last one ended, forwards and backwards", async () => {
  const served = await startServed();
  await (
    await write(
      served,
      10n,
      numbers(1, 501).map((i) => [i, i] as const),
    )
  )();
  for (const desc of [false, true]) {
    const data = dag([tableScan(1, { desc })]);
    const seen: number[] = [];
    let rest = { ...ALL };
    for (let pages = 1; ; pages++) {
      const page = await ask(served, { data, ranges: [rest], pagingSize: 100 });
      seen.push(...handlesOf(page));
      if (page.range === null) {
        assert.ok(pages > 2, `${pages} pages`);
        break;
      }
      rest = desc ? { ...rest, end: page.range.start } : { ...rest, start: page.range.end };
    }
    assert.equal(seen, desc ? numbers(1, 501).reverse() : numbers(1, 501));
  }
  await served.stop();
});

test("a budget of bytes or keys ends a page, but no batched task", async () => {
  const served = await startServed();
  await (
    await write(
      served,
      10n,
      numbers(1, 1501).map((i) => [i, i] as const),
    )
  )();
  const { peer, regionEpoch, regionId } = served.context;
  const tasks = [{ peer, regionEpoch, regionId, ranges: [ALL] }];
  for (const budget of [{ pagingSizeBytes: 1000 }, { maxKeysRead: 100 }]) {
    const first = await ask(served, { tasks, ...budget });
    const { length } = handlesOf(first);
    assert.ok(length > 100 && length < 1500, `${length} rows`);
    assert.is(hex(first.range?.end), hex(nextKey(rowKey(length))));
    const { chunks } = tipb.SelectResponse.decode(first.batchResponses[0]?.data ?? EMPTY_BYTES);
    assert.is(handlesOfChunks(chunks).length, 1500);
  }
  const data = dag([tableScan(1), { tp: tipb.ExecType.TypeLimit, limit: { limit: 2000 } }]);
  const whole = await ask(served, { data, maxKeysRead: 1500, pagingSizeBytes: 1000 });
  assert.equal([handlesOf(whole).length, whole.range], [1500, null]);
  await served.stop();
});

/** Resolves with all pieces of a stream. */
function pieces(served: Served, request: coprocessor.IRequest): Promise<coprocessor.Response[]> {
  const bytes = coprocessor.Request.encode({ context: served.context, tp: DAG, ...request });
  const stream = served.connect().makeServerStreamRequest(
    "/tikvpb.Tikv/CoprocessorStream",
    (request: Uint8Array) => Buffer.from(request),
    (response: Buffer) => coprocessor.Response.decode(response),
    bytes.finish(),
  );
  const all: coprocessor.Response[] = [];
  return new Promise((resolve, reject) => {
    stream.on("data", (piece: coprocessor.Response) => all.push(piece));
    stream.on("error", reject);
    stream.on("end", () => resolve(all));
  });
}

test("a stream answers in pieces, whose ranges join, and reports errors in its last one", async () => {
  const served = await startServed();
  const rows = numbers(1, 501).map((i) => [i, i] as const);
  await (await write(served, 10n, rows))();
  const middle = { start: rowKey(100), end: rowKey(200) };
  for (const desc of [false, true]) {
    const data = dag([tableScan(1, { desc })]);
    const later = { start: rowKey(300), end: rowKey(1000) };
    const all = await pieces(served, { data, startTs: 1000, ranges: [middle, later] });
    assert.ok(all.length > 1, `${all.length} pieces`);
    const seen = all.flatMap((piece) => {
      const { data: chunk, error } = tipb.StreamResponse.decode(piece.data);
      assert.is(error, null);
      return handlesOfRows(tipb.Chunk.decode(chunk).rowsData);
    });
    const expected = [...numbers(100, 200), ...numbers(300, 501)];
    assert.equal(seen, desc ? expected.reverse() : expected);
    const ranges = all.map(({ range }) => range as coprocessor.KeyRange);
    if (desc) ranges.reverse();
    assert.is(hex(ranges[0]?.start), hex(middle.start));
    assert.is(hex(ranges.at(-1)?.end), hex(later.end));
    for (const [i, { end }] of ranges.slice(0, -1).entries()) {
      const next = hex(ranges[i + 1]?.start);
      // Between the ranges of the request there may be a gap.
      const isGap = desc ? hex(end) === hex(middle.end) : next === hex(later.start);
      assert.ok(next === hex(end) || isGap, `${hex(end)} ${next}`);
    }
  }
  const unlock = await write(served, 500n, [[150, 0]]);
  const data = dag([tableScan(1)]);
  const locked = await pieces(served, { data, startTs: 1000, ranges: [middle] });
  assert.is(locked.length, 1);
  assert.ok(locked[0]?.locked);
  await unlock();
  const [bad] = await pieces(served, { data: Uint8Array.of(1), ranges: [middle] });
  assert.match(bad?.otherError ?? "", /cannot be decoded/);
  const [lookUp] = await pieces(served, { startTs: 1000, ...lookUpRequest() });
  assert.match(lookUp?.otherError ?? "", /no place for the entries that IndexLookUp/);
  await served.stop();
});

test("requests, plans and executors are counted under TiKV's names", async () => {
  const metrics = new PromMetrics();
  const served = await startServed({ serverDeps: { metrics } });
  await (
    await write(served, 10n, [
      [1, 1],
      [2, 2],
    ])
  )();
  const limit = { tp: tipb.ExecType.TypeLimit, limit: { limit: 1 } };
  await ask(served);
  await ask(served, { data: dag([tableScan(1), limit]) });
  await ask(served, { data: Uint8Array.of(1) });
  const lines = (await metrics.scrape()).split("\n");
  for (const line of [
    'request_duration_seconds_count{req="select"} 3',
    'request_handler_build_seconds_count{req="select"} 3',
    'request_error{reason="other"} 1',
    'dag_request_count{vec_type="batch"} 2',
    'executor_count{type="batch_table_scan"} 2',
    'executor_count{type="batch_limit"} 1',
    'scan_keys_sum{req="select",kind="processed_keys"} 3',
  ]) {
    assert.ok(lines.includes(`tikv_coprocessor_${line}`), line);
  }
  await served.stop();
});

test("ranges of one key are points; missing ones are left out", async () => {
  const served = await startServed();
  await (
    await write(served, 10n, [
      [1, 1],
      [2, 2],
      [255, 3],
      [256, 4],
    ])
  )();
  const int = (handle: number) => ({ start: rowKey(handle), end: rowKey(handle + 1) });
  const ranges = [int(1), { start: rowKey(2), end: nextKey(rowKey(2)) }, int(7), int(255), int(256)];
  const answer = await ask(served, { ranges });
  assert.equal(handlesOf(answer), [1, 2, 255, 256]);
  const counts = tipb.SelectResponse.decode(answer.data).outputCounts.map(Number);
  assert.equal(counts, [1, 1, 0, 1, 1]);
  await served.stop();
});

test("the first column of a clustered key is no point, though it is as long as a handle", async () => {
  const served = await startServed();
  const decimal = (value: number): Uint8Array => concatBytes(fromHex("060a0080000000"), Uint8Array.of(value));
  const pairs = [4, 5, 5, 5, 6].map((a, b) => {
    return { key: clusteredKey(decimal(a), intDatum(b)), value: intRow([]) };
  });
  await (await writePairs(served, 10n, pairs))();
  const ranges = [{ start: clusteredKey(decimal(5)), end: clusteredKey(decimal(6)) }];
  assert.is(ranges[0]?.start.length, rowKey(0).length);
  const columns = [
    { columnId: 1, tp: 246 },
    { columnId: 2, tp: 8 },
  ];
  const data = dag([tableScan(0, { columns, primaryColumnIds: [1, 2] })]);
  assert.equal(handlesOf(await ask(served, { data, ranges })), [1, 2, 3]);
  const sum = await ask(served, { tp: CHECKSUM, data: EMPTY_BYTES, ranges });
  assert.is(Number(tipb.ChecksumResponse.decode(sum.data).totalKvs), 3);
  await served.stop();
});

test("each error has its place: locks, routing, ranges, plans, values", async () => {
  const served = await startServed();
  const commit = await write(served, 10n, [
    [1, 1],
    [2, 2],
  ]);
  const blocked = await ask(served);
  assert.is(toBigInt(blocked.locked?.lockVersion ?? 0), 10n);
  assert.is(blocked.data.length, 0);
  // A range beside the locked keys is read.
  const beside = await ask(served, { ranges: [{ start: rowKey(5), end: rowKey(9) }] });
  assert.is(beside.locked, null);
  await commit();
  const context = { ...served.context, regionEpoch: { confVer: 1, version: 99 } };
  assert.ok((await ask(served, { context })).regionError !== null);
  const wrong = await ask(served, { ranges: [{ start: rowKey(5), end: rowKey(5) }] });
  assert.match(wrong.otherError, /Invalid key range/);
  assert.match((await ask(served, { tp: 101 })).otherError, /unsupported tp 101/);
  assert.match((await ask(served, { data: Uint8Array.of(255) })).otherError, /cannot be decoded/);
  const unknown = dag([{ tp: tipb.ExecType.TypeSort }]);
  assert.match((await ask(served, { data: unknown })).otherError, /Unexpected first executor TypeSort/);
  const missing = tableScan(1, { columns: [{ columnId: 9, tp: 8, flag: 1 }] });
  const { data } = await ask(served, { data: dag([missing], [0]) });
  assert.match(tipb.SelectResponse.decode(data).error?.msg ?? "", /missing data for NOT NULL column/);
  await served.stop();
});

test("the context says which locks a query, statistics and a checksum pass or read", async () => {
  const served = await startServed();
  await (
    await write(served, 10n, [
      [1, 10],
      [2, 20],
      [3, 30],
    ])
  )();
  await write(served, 20n, [[2, 21]]);
  await write(served, 30n, [[3, 31]]);
  const columnsInfo = tableScan(1).tblScan?.columns ?? [];
  const sampling = { tp: tipb.AnalyzeType.TypeFullSampling, colReq: { columnsInfo } };
  const others = [
    { tp: ANALYZE, data: tipb.AnalyzeReq.encode(sampling).finish() },
    { tp: CHECKSUM, data: EMPTY_BYTES },
  ];
  const points = [1, 2, 3].map((handle) => ({ start: rowKey(handle), end: rowKey(handle + 1) }));
  const cases: readonly (readonly [kvrpcpb.IContext, values: number[] | undefined])[] = [
    [{ resolvedLocks: [20] }, undefined],
    [{ resolvedLocks: [20], committedLocks: [30] }, [10, 20, 31]],
    [{ isolationLevel: kvrpcpb.IsolationLevel.RC }, [10, 20, 30]],
  ];
  for (const [more, values] of cases) {
    for (const ranges of [[ALL], points]) {
      const request = { context: { ...served.context, ...more }, ranges };
      const query = await ask(served, { data: dag([tableScan(1)], [0]), ...request });
      assert.equal(query.locked === null ? handlesOf(query) : undefined, values);
      for (const other of others) {
        const { data, locked } = await ask(served, { ...other, ...request });
        assert.equal([locked === null, data.length > 0], new Array(2).fill(values !== undefined));
      }
    }
  }
  await served.stop();
});

test("an answer counts the keys that it has read, and a row has its commit timestamp", async () => {
  const served = await startServed({ clock: new TickingClock() });
  for (const [startTs, from, to] of [
    [10n, 1, 41],
    [20n, 40, 42],
  ] as const) {
    await (
      await write(
        served,
        startTs,
        numbers(from, to).map((i) => [i, i] as const),
      )
    )();
  }
  const ranges = [
    { start: rowKey(1), end: rowKey(31) },
    { start: rowKey(39), end: rowKey(40) },
    { start: rowKey(40), end: rowKey(99) },
  ];
  // TiDB charges these keys to the budget of its statement, which may be as large as 64 bits hold.
  const most = fromBigInt(2n ** 64n - 1n);
  const budgets = { maxKeysRead: most, pagingSize: most, pagingSizeBytes: most };
  for (const more of [{}, budgets]) {
    const { data, execDetailsV2, otherError } = await ask(served, { ranges, ...more });
    assert.is(otherError, "");
    assert.equal(tipb.SelectResponse.decode(data).outputCounts.map(Number), [30, 1, 2]);
    assert.is(Number(execDetailsV2?.scanDetailV2?.processedVersions), 33);
    assert.ok(Number(execDetailsV2?.scanDetailV2?.processedVersionsSize) > 0);
    // Without this time, TiDB keeps no answer in its cache.
    assert.ok(Number(execDetailsV2?.timeDetailV2?.processWallTimeNs) > 0);
  }
  const commits = dag([tableScan(0, { columns: [{ columnId: -5, tp: 8 }] })], [0]);
  const stamps = handlesOf(await ask(served, { data: commits, ranges }));
  assert.equal(stamps, [...new Array(31).fill(11), 21, 21]);
  await served.stop();
});

test("a fault of the program is an error that TiDB shows, and a line of the log", async () => {
  const logger = new LogLines();
  const served = await startServed({ logger });
  const { engine } = served.fixture;
  const { snapshot } = engine;
  engine.snapshot = () => {
    throw new TypeError("a bug");
  };
  const answer = await ask(served);
  engine.snapshot = snapshot;
  assert.is(answer.otherError, "internal error in the coprocessor, see the log of the store");
  const errors = logger.lines.filter(({ level }) => level === "error");
  const fields = { req: "select", region_id: served.context.regionId, start_ts: "1000" };
  assert.equal(errors, [{ level: "error", message: "a request of the coprocessor failed", fields }]);
  assert.is((await ask(served)).otherError, "");
  await served.stop();
});

/** Asks for column 1 of the rows; the entries that come back have the handle. */
function lookUpRequest(executors = lookUpPlan()): coprocessor.IRequest {
  const data = tipb.DAGRequest.encode({
    executors,
    outputOffsets: [0],
    intermediateOutputChannels: [{ executorIdx: 2, outputOffsets: [1] }],
    collectExecutionSummaries: true,
  });
  return { tp: DAG, startTs: 1000, data: data.finish(), ranges: [WHOLE_INDEX] };
}

/** Returns the values that were found, and the handles that are left to the client; both sorted. */
function lookedUp(answer: coprocessor.Response): [found: number[], left: number[]] {
  assert.equal([answer.otherError, answer.regionError, answer.locked], ["", null, null]);
  const { chunks, intermediateOutputs } = tipb.SelectResponse.decode(answer.data);
  const sorted = (values: number[]) => values.sort((a, b) => a - b);
  return [sorted(handlesOfChunks(chunks)), sorted(handlesOfChunks(intermediateOutputs[0]?.chunks))];
}

test("a lookup reads the rows of Regions that are led here, and leaves the others to the client", async () => {
  const clock = new FakeClock();
  const served = await startServed({ clock });
  const handles = numbers(1, 601);
  const values = numbers(1001, 1601);
  await (
    await write(
      served,
      10n,
      handles.map((i) => [i, 1000 + i] as const),
    )
  )();
  // The last entry has no row.
  await (
    await writePairs(
      served,
      20n,
      [...handles, 777].map((i) => indexEntry(i % 7, i)),
    )
  )();
  const splitKeys = [rowKey(0), rowKey(301)];
  const { regions } = await unary(served.connect(), "SplitRegion", {
    context: served.context,
    splitKeys,
  });
  const [index, low, high] = regions.map(({ id, peers, regionEpoch }) => {
    return { regionId: id, regionEpoch, peer: peers?.[0] } as kvrpcpb.IContext;
  }) as [kvrpcpb.IContext, kvrpcpb.IContext, kvrpcpb.IContext];
  const lookUp = (more: coprocessor.IRequest = {}) => ask(served, { ...lookUpRequest(), context: index, ...more });
  /** A read renews the lease of its Region. */
  const touch = (context: kvrpcpb.IContext, key: Uint8Array) =>
    eventually("a leader", async () => {
      const { regionError } = await unary(served.connect(), "KvGet", { context, key, version: 1 });
      return regionError === null;
    });
  await Promise.all([touch(index, WHOLE_INDEX.start), touch(low, rowKey(1)), touch(high, rowKey(301))]);

  const whole = await lookUp({ isCacheEnabled: true });
  assert.equal(lookedUp(whole), [values, [777]]);
  assert.is(whole.canBeCached, false);
  const { executionSummaries } = tipb.SelectResponse.decode(whole.data);
  assert.equal(
    executionSummaries.map(({ numProducedRows }) => Number(numProducedRows)),
    [601, 600, 600],
  );
  const limit = { tp: tipb.ExecType.TypeLimit, limit: { limit: 5 } };
  assert.is(lookedUp(await lookUp(lookUpRequest([...lookUpPlan(), limit])))[0].length, 5);

  const clustered = lookUpPlan(tableScan(1, { primaryColumnIds: [1] }));
  for (const more of [
    { pagingSize: 5000 },
    { context: { ...index, isolationLevel: kvrpcpb.IsolationLevel.RC } },
    { context: { ...index, replicaRead: true } },
    lookUpRequest(clustered),
  ]) {
    assert.equal(lookedUp(await lookUp(more)), [[], [...handles, 777]]);
  }
  assert.ok((await lookUp({ pagingSize: 100 })).range, "entries fill a page");

  const commit = await writePairs(served, 2000n, [{ key: rowKey(600), value: intRow([9999]) }], high);
  assert.equal(lookedUp(await lookUp())[0], values, "a later lock does not block");
  assert.is(hex((await lookUp({ startTs: 3000 })).locked?.key), hex(rowKey(600)));
  const passing = { startTs: 3000, context: { ...index, resolvedLocks: [2000] } };
  assert.equal(lookedUp(await lookUp(passing))[0], values);
  await commit();
  assert.equal(lookedUp(await lookUp())[0], values);
  assert.is(lookedUp(await lookUp({ startTs: 3000 }))[0].at(-1), 9999);

  const guard = concurrencyManagerOf(served).lockKey(keyFromRaw(rowKey(5)));
  guard.publish(newLock({ type: LOCK_TYPE.put, primary: rowKey(5), startTs: 2500n, ttl: 9n }));
  assert.is(hex((await lookUp({ startTs: 3000 })).locked?.key), hex(rowKey(5)), "a lock in memory");
  guard.release();

  clock.advance(60_000);
  await touch(low, rowKey(1));
  assert.equal(lookedUp(await lookUp()), [values.slice(0, 300), [...handles.slice(300), 777]]);
  await served.stop();
});

test("in a keyspace, queries, lookups, statistics and checksums read its keys alone", async () => {
  // On a disk that misses, so that each kind of request also has to run again.
  const served = await startServed({
    engine: coldEngine(),
    storage: { apiVersion: API_VERSION.V2 },
  });
  const context = { ...served.context, apiVersion: kvrpcpb.APIVersion.V2 };
  const within7 = (key: Uint8Array): Uint8Array => concatBytes(keyspacePrefix("txn", 7), key);
  const handles = numbers(1, 201);
  const rowsOf = (id: number): KvPair[] =>
    handles
      .flatMap((i) => [{ key: rowKey(i), value: intRow([1000 * id + i]) }, indexEntry(i % 5, i)])
      .map(({ key, value }) => ({ key: concatBytes(keyspacePrefix("txn", id), key), value }));
  await (await writePairs(served, 10n, [...rowsOf(7), ...rowsOf(8)], context))();
  const askFor = ({ start, end }: typeof ALL, more: coprocessor.IRequest = {}) =>
    ask(served, { context, ranges: [{ start: within7(start), end: within7(end) }], ...more });

  assert.equal(handlesOf(await askFor(ALL)), handles);
  assert.equal(handlesOf(await askFor({ start: rowKey(9), end: rowKey(10) })), [9]);
  assert.equal(handlesOf(await askFor(WHOLE_INDEX, { data: dag([indexScan()]) })).length, 200);
  const page = await askFor(ALL, { pagingSize: 50 });
  const last = within7(rowKey(handlesOf(page).length));
  assert.is(hex(page.range?.end), hex(nextKey(last)));
  await eventually("a lookup under the lease", async () => {
    return lookedUp(await askFor(WHOLE_INDEX, { data: lookUpRequest().data }))[0][0] === 7001;
  });

  const idxReq = { bucketSize: 8, numColumns: 1, sketchSize: 100 };
  const data = tipb.AnalyzeReq.encode({ tp: tipb.AnalyzeType.TypeIndex, idxReq }).finish();
  const analyzed = await askFor(WHOLE_INDEX, { tp: ANALYZE, data });
  const { hist } = tipb.AnalyzeIndexResp.decode(analyzed.data);
  assert.equal([Number(hist?.ndv), hex(hist?.buckets[0]?.lowerBound)], [5, hex(intDatum(0))]);

  const one = { start: rowKey(1), end: rowKey(2) };
  const sum = await askFor(one, { tp: CHECKSUM, data: EMPTY_BYTES });
  const { checksum } = tipb.ChecksumResponse.decode(sum.data);
  assert.is(toBigInt(checksum), crc64(within7(rowKey(1)), intRow([7001])), "with the keyspace");

  assert.match((await ask(served, { context })).otherError, /not a table key in a keyspace/);
  assert.match(
    (await askFor(ALL, { context: { ...context, apiVersion: kvrpcpb.APIVersion.V1 } })).otherError,
    /not a table key/,
  );
  await served.stop();
});

test("under access rules a lookup reads no rows: the rules see only the ranges", async () => {
  const tokenHash = createHash("sha256").update("secret").digest("hex");
  const prefix = WHOLE_INDEX.start.subarray(0, -1);
  const access = new AccessRules([{ name: "", tokenHash, prefix, allow: "read" }], []);
  const served = await startServed();
  await (await writePairs(served, 10n, [indexEntry(5, 1), { key: rowKey(1), value: intRow([5]) }]))();
  assert.equal(lookedUp(await ask(served, lookUpRequest())), [[5], []]);
  const guarded = await startServed({
    serverDeps: { access, storage: served.fixture.store.storage },
  });
  const metadata = new Metadata();
  metadata.set("authorization", "Bearer secret");
  const request = { context: served.context, ...lookUpRequest() };
  assert.equal(lookedUp(await unary(guarded.connect(), "Coprocessor", request, metadata)), [[], [1]]);
  await guarded.stop();
  await served.stop();
});

test("an answer may be kept until something is written", async () => {
  const served = await startServed();
  await (
    await write(served, 10n, [
      [1, 1],
      [2, 2],
    ])
  )();
  const first = await ask(served, { isCacheEnabled: true });
  const version = Number(first.cacheLastVersion);
  assert.ok(version > 0);
  // Only the kernel knows that it saw nothing newer.
  assert.is(first.canBeCached, process.env.REQUEST_BATCH !== "off");
  assert.is(first.isCacheHit, false);
  const again = await ask(served, {
    isCacheEnabled: true,
    cacheIfMatchVersion: version,
    startTs: 2000,
  });
  assert.is(again.isCacheHit, true);
  assert.is(again.data.length, 0);
  // A reader from before the write must not leave its answer to later ones.
  await (await write(served, 1500n, [[2, 3]]))();
  const old = await ask(served, { isCacheEnabled: true, cacheIfMatchVersion: version });
  assert.equal([old.isCacheHit, old.canBeCached], [false, false]);
  assert.ok(Number(old.cacheLastVersion) > version);
  await served.stop();
});

test("tasks for other Regions of the store come with the answer", async () => {
  const served = await startServed();
  await (
    await write(served, 10n, [
      [1, 1],
      [2, 2],
    ])
  )();
  const { peer, regionEpoch, regionId } = served.context;
  const range = { start: rowKey(2), end: rowKey(3) };
  const task = {
    regionId,
    regionEpoch,
    peer,
    ranges: [range],
    taskId: 7,
  } as coprocessor.IStoreBatchTask;
  const stale = { ...task, regionEpoch: { confVer: 1, version: 99 }, taskId: 8 };
  const answer = await ask(served, {
    tasks: [task, stale],
    ranges: [{ start: rowKey(1), end: rowKey(2) }],
  });
  assert.equal(handlesOf(answer), [1]);
  const [first, second] = answer.batchResponses;
  assert.equal(
    [first, second].map((each) => Number(each?.taskId)),
    [7, 8],
  );
  assert.equal(handlesOf(first as never), [2]);
  assert.ok(second?.regionError !== null);
  // A lock or a wrong range stops its own task only, even if that is the first.
  await write(served, 20n, [[1, 5]]);
  const tasks = [task, { ...task, ranges: [ALL] }, { ...task, ranges: [{ ...range, end: range.start }] }];
  const { batchResponses, locked } = await ask(served, { tasks });
  assert.is(toBigInt(locked?.lockVersion ?? 0), 20n);
  assert.equal(handlesOf(batchResponses[0] as never), [2]);
  assert.is(toBigInt(batchResponses[1]?.locked?.lockVersion ?? 0), 20n);
  assert.match(batchResponses[2]?.otherError ?? "", /Invalid key range/);
  await served.stop();
});

test("a checksum counts all pairs of a range", async () => {
  const served = await startServed();
  await (
    await write(served, 10n, [
      [1, 1],
      [2, 2],
      [3, 3],
    ])
  )();
  const data = tipb.ChecksumRequest.encode({ algorithm: 0 }).finish();
  const sum = async (start: Uint8Array, end: Uint8Array) => {
    const answer = await ask(served, { tp: CHECKSUM, data, ranges: [{ start, end }] });
    return tipb.ChecksumResponse.decode(answer.data);
  };
  const whole = await sum(rowKey(0), rowKey(9));
  const parts = [await sum(rowKey(0), rowKey(2)), await sum(rowKey(2), prefixNext(rowKey(8)))];
  assert.is(Number(whole.totalKvs), 3);
  const joined = parts.reduce((all, { checksum }) => all ^ toBigInt(checksum), 0n);
  assert.is(toBigInt(whole.checksum), joined);
  await served.stop();
});

test("a long request runs in a thread, and sees the same as a short one", async () => {
  if (!bindingPresent("librocksdb")) return;
  const engine = await openDiskEngine("librocksdb", join(tmpDir("copr"), "db"));
  const logger = new LogLines();
  const storage = {
    scanResponseMaxBytes: 200_000,
    txn: { ...STORAGE_DEFAULTS.txn, slowLogThresholdMs: 1 },
  };
  // By a clock that stands still, no request is long.
  const served = await startServed({ engine, logger, storage, clock: REAL_CLOCK });
  const rows = numbers(1, 20_001).map((i) => [i, i % 9] as const);
  for (let from = 0; from < rows.length; from += 2000) {
    await (await write(served, 10n + BigInt(from), rows.slice(from, from + 2000)))();
  }
  const startTs = 1_000_000;
  const whole = await ask(served, { startTs });
  assert.equal(handlesOf(whole), numbers(1, 20_001));
  assert.is(Number(whole.execDetailsV2?.scanDetailV2?.processedVersions), 20_000);
  const slow = logger.lines.findLast(({ fields }) => fields.command === "coprocessor");
  assert.ok(Number(slow?.fields.processed_versions) >= 20_000, "the slow log has all of the work");
  const wide = await ask(served, { startTs, data: dag([tableScan(1)], [0, 1]) });
  assert.match(wide.otherError, /scan result exceeds 200000 bytes/);
  const commit = await write(served, 50_000n, [[20_000, 1]]);
  const blocked = await ask(served, { startTs });
  assert.is(toBigInt(blocked.locked?.lockVersion ?? 0), 50_000n);
  await commit();
  const paged = await ask(served, { startTs, pagingSize: 15_000 });
  const seen = handlesOf(paged);
  assert.ok(seen.length >= 15_000 && seen.length < 20_000);
  const after = nextKey(rowKey(seen.at(-1) as number));
  assert.is(toHex(paged.range?.end ?? EMPTY_BYTES), toHex(after));
  await served.stop();
});

test("a long request in a keyspace runs in a thread, and reads the keys of that keyspace alone", async () => {
  if (!bindingPresent("librocksdb") || spareThreads() === 0) return;
  const engine = await openDiskEngine("librocksdb", join(tmpDir("copr"), "db"));
  const storage = { apiVersion: API_VERSION.V2, readThreadAfterMs: 0 };
  const served = await startServed({ engine, storage, clock: REAL_CLOCK });
  const context = { ...served.context, apiVersion: kvrpcpb.APIVersion.V2 };
  const keyIn = (id: number, key: Uint8Array): Uint8Array => concatBytes(keyspacePrefix("txn", id), key);
  const rowsOf = (id: number, handles: readonly number[]): KvPair[] =>
    handles.map((i) => ({ key: keyIn(id, rowKey(i)), value: intRow([id]) }));
  const handles = numbers(1, 6001);
  for (let from = 0; from < handles.length; from += 2000) {
    const rows = rowsOf(7, handles.slice(from, from + 2000));
    await (await writePairs(served, 10n + BigInt(from), rows, context))();
  }
  await (await writePairs(served, 30_000n, [...rowsOf(6, [0]), ...rowsOf(8, [0])], context))();
  const ranges = [{ start: keyIn(7, ALL.start), end: keyIn(7, ALL.end) }];
  const askAll = async (more: coprocessor.IRequest = {}): Promise<coprocessor.Response> => {
    const run = mock.method(ReadThreads.prototype, "run");
    try {
      const response = await ask(served, { context, ranges, startTs: 1_000_000, ...more });
      assert.is(run.mock.callCount(), 1, "a thread got the request");
      return response;
    } finally {
      run.mock.restore();
    }
  };

  assert.equal(handlesOf(await askAll()), handles);
  const page = await askAll({ pagingSize: 4500 });
  const last = keyIn(7, rowKey(handlesOf(page).length));
  assert.is(hex(page.range?.end), hex(nextKey(last)));
  const sum = tipb.ChecksumResponse.decode((await askAll({ tp: CHECKSUM, data: EMPTY_BYTES })).data);
  const expected = rowsOf(7, handles).reduce((all, { key, value }) => all ^ crc64(key, value), 0n);
  assert.is(toBigInt(sum.checksum), expected);
  await writePairs(served, 50_000n, rowsOf(7, [6000]), context);
  assert.is(hex((await askAll()).locked?.key), hex(keyIn(7, rowKey(6000))));
  await served.stop();
});

test.run();
