/**
 * Long scans and checksums move to a thread, give the answers of the event loop there, and end when
 * their client has gone.
 * @full
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { kvrpcpb } from "../../../src/pb/index.js";
import { type StorageOptions, spareThreads } from "../../../src/storage/index.js";
import { bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { eventually } from "../../support/eventually.js";
import { MetricValues } from "../../support/metrics/values.js";
import { requires } from "../../support/requires.js";
import { BatchClient, type Served, startServed, unary } from "../../support/store/tikv_server.js";
import { tmpDir } from "../../support/tmp.js";

const COUNT = 3000;
const AT_ONCE = { readThreadAfterMs: 0 };
const NEVER = { readThreadAfterMs: Number.POSITIVE_INFINITY };
const threaded =
  bindingPresent("librocksdb") && requires("a second core", () => spareThreads() > 0)
    ? test
    : test.skip;

const pairsOf = (prefix: string) =>
  Array.from({ length: COUNT }, (_, i) => ({
    key: utf8(`${prefix}${10_000 + i}`),
    value: utf8("v".repeat(1 + (i % 400))),
  }));

/** Raw pairs, and committed ones of which the last is still locked. */
async function withData<T>(
  storage: Partial<StorageOptions>,
  work: (served: Served, events: (name: string) => number) => Promise<T>,
): Promise<T> {
  const metrics = new MetricValues();
  const engine = await openDiskEngine("librocksdb", join(tmpDir("long"), "db"));
  const served = await startServed({ engine, storage, deps: { metrics: metrics.registry } });
  try {
    const [client, { context }] = [served.connect(), served];
    const mutations = pairsOf("t");
    const keys = mutations.slice(0, -1).map(({ key }) => key);
    await unary(client, "RawBatchPut", { context, pairs: pairsOf("r") });
    await unary(client, "KvPrewrite", {
      context,
      mutations,
      primaryLock: utf8("t10000"),
      startVersion: 5,
    });
    await unary(client, "KvCommit", { context, keys, startVersion: 5, commitVersion: 6 });
    await eventually("a thread is ready", async () => {
      await unary(client, "RawChecksum", { context, ranges: [RAW] });
      return storage === NEVER || metrics.byName.has("rutile_long_reads_total moved");
    });
    metrics.byName.clear();
    return await work(served, (name) => metrics.byName.get(`rutile_long_reads_total ${name}`) ?? 0);
  } finally {
    await served.stop();
  }
}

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

threaded("a thread answers as the event loop does", async () => {
  const inline = await withData(NEVER, readAll);
  assert.equal([inline[0].kvs.length, inline[1].pairs.length], [COUNT, COUNT]);
  assert.ok(inline[1].pairs.at(-1)?.error?.locked);
  await withData(AT_ONCE, async (served, events) => {
    assert.ok(JSON.stringify(await readAll(served)) === JSON.stringify(inline));
    assert.is(events("finished_in_thread"), inline.length);
  });
});

threaded("the bound of a result holds in a thread", () =>
  withData({ ...AT_ONCE, scanResponseMaxBytes: 100_000 }, async (served, events) => {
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

for (const [where, options] of Object.entries({ "on the loop": NEVER, "in a thread": AT_ONCE })) {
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
        eventually(
          `${count} snapshots`,
          () => served.fixture.engine.stats().snapshotsOpen === count,
        );
      await holds(1);
      call.cancel();
      await holds(0);
      const batch = new BatchClient(client);
      void batch.call({
        RawBatchScan: { context, ranges: ENDLESS, eachLimit: COUNT, keyOnly: true },
      });
      await holds(1);
      batch.stream.cancel();
      await holds(0);
      assert.is(events("cancelled"), 2);
      assert.is(events("moved"), options === NEVER ? 0 : 2);
    }),
  );
}

test.run();
