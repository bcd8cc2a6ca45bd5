/**
 * Values that expire, as any client sees them on the wire: gets in a batch, scans, the coprocessor and
 * its cache, reads at the largest timestamp, and what a store refuses.
 * @variants REQUEST_BATCH=on,off
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8 } from "../../../../../src/base/index.js";
import { TS_MAX } from "../../../../../src/format/codec/index.js";
import { type coprocessor, fromBigInt, kvrpcpb, toBigInt } from "../../../../../src/format/pb/index.js";
import { tipb } from "../../../../../src/format/pb/tipb/index.js";
import { intRow, rowKey, tableScan } from "../../../../support/copr/plans.js";
import { bindingPresent, openDiskEngine } from "../../../../support/engine/harness.js";
import { BatchClient, type Served, startServed, unary } from "../../../../support/store/tikv_server.js";
import { REAL_CLOCK } from "../../../../support/time/clocks.js";
import { tmpDir } from "../../../../support/tmp.js";

const { Op } = kvrpcpb;
const EXPIRY = 5000n;
const CHECKSUM = 105;
const RANGE = { start: rowKey(0), end: rowKey(1_000_000) };
const DAG = tipb.DAGRequest.encode({
  executors: [tableScan(1)],
  outputOffsets: [1],
  flags: 482,
}).finish();

/** Writes the rows `[from, to)`; those that `expires` names expire at EXPIRY. */
async function write(served: Served, from: number, to: number, expires: (row: number) => boolean): Promise<void> {
  const mutations = Array.from({ length: to - from }, (_, i) => {
    const pair = { key: rowKey(from + i), value: intRow([7]) };
    return expires(from + i) ? { op: Op.PutExpiring, expiresTs: fromBigInt(EXPIRY), ...pair } : pair;
  });
  const at = { context: served.context, startVersion: 10 };
  const client = new BatchClient(served.connect());
  const [prewritten] = await client.call({
    Prewrite: { mutations, primaryLock: rowKey(from), ...at },
  });
  assert.equal([prewritten?.Prewrite?.regionError, prewritten?.Prewrite?.errors], [null, []]);
  const keys = mutations.map(({ key }) => key);
  const [committed] = await client.call({ Commit: { keys, commitVersion: 11, ...at } });
  assert.is(committed?.Commit?.error, null);
}

function query(served: Served, ts: bigint, more: coprocessor.IRequest = {}): Promise<coprocessor.Response> {
  const request = { tp: 103, data: DAG, startTs: fromBigInt(ts), ranges: [RANGE] };
  return unary(served.connect(), "Coprocessor", { context: served.context, ...request, ...more });
}

/** Each row of the query has nine bytes. */
function rowsOf({ data }: coprocessor.Response): number {
  const { chunks } = tipb.SelectResponse.decode(data);
  return chunks.reduce((sum, { rowsData }) => sum + (rowsData?.length ?? 0) / 9, 0);
}

/** Returns how many of the rows below `count` each kind of read finds. */
async function counts(served: Served, count: number, ts: bigint): Promise<Record<string, number>> {
  const client = served.connect();
  const at = { context: served.context, version: fromBigInt(ts) };
  const keys = Array.from({ length: count }, (_, i) => rowKey(i));
  const gets = await new BatchClient(client).call(...keys.map((key) => ({ Get: { key, ...at } })));
  const scan = async (bounds: kvrpcpb.IScanRequest): Promise<number> =>
    (await unary(client, "KvScan", { limit: count, ...bounds, ...at })).pairs.length;
  const points = keys.map((start, i) => ({ start, end: rowKey(i + 1) }));
  const sum = await query(served, ts, { tp: CHECKSUM, data: EMPTY_BYTES });
  return {
    gets: gets.filter(({ Get }) => (Get?.value.length ?? 0) > 0).length,
    batchGet: (await unary(client, "KvBatchGet", { keys, ...at })).pairs.length,
    scan: await scan({ startKey: RANGE.start }),
    reverseScan: await scan({ startKey: RANGE.end, reverse: true }),
    query: rowsOf(await query(served, ts)),
    points: rowsOf(await query(served, ts, { ranges: points })),
    checksum: Number(tipb.ChecksumResponse.decode(sum.data).totalKvs),
  };
}

async function allFind(served: Served, count: number, ts: bigint, expected: number): Promise<void> {
  for (const [how, found] of Object.entries(await counts(served, count, ts))) {
    assert.is(found, expected, `${how} at ${ts}`);
  }
}

async function withStore(
  work: (served: Served) => Promise<void>,
  ...how: Parameters<typeof startServed>
): Promise<void> {
  const served = await startServed(...how);
  await work(served).finally(() => served.stop());
}

test("all readers agree, and at the largest timestamp they take the time from PD alone", () =>
  withStore(async (served) => {
    await write(served, 0, 300, (row) => row >= 200 && row % 2 === 0);
    await allFind(served, 300, EXPIRY - 1n, 300);
    await allFind(served, 300, EXPIRY, 250);
    // That read has raised max_ts to the expiry, but PD has not come so far.
    await allFind(served, 300, TS_MAX, 300);
    served.fixture.pd.nextTs = EXPIRY;
    await allFind(served, 300, TS_MAX, 250);
    await allFind(served, 300, EXPIRY - 1n, 300);
  }));

test("without PD, only a read at the largest timestamp that meets an expiry is told to wait", () =>
  withStore(async (served) => {
    await write(served, 0, 2, (row) => row === 1);
    served.fixture.pd.answers.set("getTimestamps", { kind: "unavailable", message: "down" });
    const get = (row: number, ts: bigint) =>
      unary(served.connect(), "KvGet", {
        context: served.context,
        key: rowKey(row),
        version: fromBigInt(ts),
      });
    assert.ok((await get(0, TS_MAX)).value.length > 0);
    assert.ok((await get(1, 20n)).value.length > 0);
    assert.ok((await get(1, TS_MAX)).regionError?.serverIsBusy);
    assert.ok((await query(served, TS_MAX)).regionError?.serverIsBusy);
  }));

test("an answer that holds a value with an expiry is not cached", () =>
  withStore(async (served) => {
    await write(served, 0, 3, (row) => row === 2);
    const lasting = { isCacheEnabled: true, ranges: [{ start: rowKey(0), end: rowKey(2) }] };
    assert.is((await query(served, 20n, lasting)).canBeCached, process.env.REQUEST_BATCH !== "off");
    for (const ts of [20n, EXPIRY, TS_MAX]) {
      assert.is((await query(served, ts, { isCacheEnabled: true })).canBeCached, false, `at ${ts}`);
    }
  }));

test("reads tell expiries on request, and MvccGetByKey always", () =>
  withStore(async (served) => {
    await write(served, 0, 2, (row) => row === 1);
    const client = served.connect();
    const { context } = served;
    const keys = [rowKey(0), rowKey(1)];
    for (const needExpiry of [false, true]) {
      const at = { context, version: 20, needExpiry };
      const gets = await new BatchClient(client).call(...keys.map((key) => ({ Get: { key, ...at } })));
      const answers = [
        gets.map(({ Get }) => Get as kvrpcpb.GetResponse),
        (await unary(client, "KvBatchGet", { keys, ...at })).pairs,
        (await unary(client, "KvScan", { limit: 5, ...at })).pairs,
        (await unary(client, "KvScan", { limit: 5, keyOnly: true, ...at })).pairs,
      ];
      for (const pairs of answers) {
        assert.equal(
          pairs.map(({ expiresTs }) => toBigInt(expiresTs)),
          [0n, needExpiry ? EXPIRY : 0n],
        );
      }
      assert.is(gets[0]?.Get?.keepsExpiry, needExpiry);
    }
    const { info } = await unary(client, "MvccGetByKey", { context, key: rowKey(1) });
    assert.equal(
      info?.writes.map(({ expiresTs, type }) => [type, toBigInt(expiresTs)]),
      [[Op.Put, EXPIRY]],
    );
  }));

test("long reads, which threads take over, agree too", async () => {
  if (!bindingPresent("librocksdb")) return;
  const engine = await openDiskEngine("librocksdb", join(tmpDir("expiry"), "db"));
  const rows = 12_000;
  const work = async (served: Served): Promise<void> => {
    for (let from = 0; from < rows; from += 2000) await write(served, from, from + 2000, (row) => row >= rows - 10);
    const scan = {
      context: served.context,
      limit: rows,
      version: fromBigInt(TS_MAX),
      needExpiry: true,
    };
    const { pairs } = await unary(served.connect(), "KvScan", scan);
    assert.equal([pairs.length, toBigInt(pairs.at(-1)?.expiresTs ?? 0)], [rows, EXPIRY]);
    assert.is(rowsOf(await query(served, TS_MAX)), rows);
    served.fixture.pd.nextTs = EXPIRY;
    assert.is((await unary(served.connect(), "KvScan", scan)).pairs.length, rows - 10);
    assert.is(rowsOf(await query(served, TS_MAX)), rows - 10);
  };
  await withStore(work, { engine, clock: REAL_CLOCK });
});

test("an expiry is refused without its op; nothing is written", () =>
  withStore(async (served) => {
    const { context } = served;
    const client = served.connect();
    const key = utf8("k");
    const refusals = async (mutation: kvrpcpb.IMutation): Promise<string[]> => {
      const mutations = [{ key, ...mutation }];
      const prewrite = { context, mutations, primaryLock: key, startVersion: 10 };
      const flush = { context, mutations, primaryKey: key, startTs: 10, generation: 1 };
      const [batched] = await new BatchClient(client).call({ Prewrite: prewrite });
      const answers = [
        batched?.Prewrite,
        await unary(client, "KvPrewrite", prewrite),
        await unary(client, "KvFlush", flush),
      ];
      return answers.map((answer) => answer?.errors[0]?.abort ?? "");
    };
    const cases = [
      [{ op: Op.PutExpiring }, /Op PutExpiring with expires_ts 0; .* need an expires_ts/],
      [{ op: Op.Put, expiresTs: 50 }, /Op Put with expires_ts 50; .* no other Op has one/],
      [{ op: Op.Del, expiresTs: 50 }, /Op Del with expires_ts 50/],
    ] as const;
    for (const [mutation, text] of cases) {
      for (const refusal of await refusals(mutation)) assert.match(refusal, text);
    }
    assert.equal((await unary(client, "KvScanLock", { context, maxVersion: 99 })).locks, []);
  }));

test.run();
