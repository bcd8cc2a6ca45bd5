/** Every kind of read of a history's rows. Each checks its answer, and resolves with the number of rows. */
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { API_VERSION, applyStateKey, dataKey } from "../../../src/format/codec/index.js";
import type { RegionRouter } from "../../../src/store/raftstore/peer/read_delegate.js";
import { encodeRaftApplyState, initialApplyState } from "../../../src/store/raftstore/types/local_state.js";
import type { FeedSink } from "../../../src/store/storage/feed/stream.js";
import { enc, mustOk, newDetails, prewriteOf, put, type TxnSetup, txnContext } from "../txn/regions.js";
import type { History, View } from "./history.js";

export function readsOf(
  { regions, right, storage }: TxnSetup,
  history: History,
  view: View = history,
): Record<string, () => Promise<number>> {
  const { prefix, shape } = history;
  const [keys, end] = [[...view.rows.keys()].map((name) => history.keyOf(name)), `${prefix}~`];
  const one = keys[keys.length >> 1] as string;
  const checked = (names: readonly string[], pairs: readonly object[]): number => {
    const firstBytes = pairs.map((pair) => (pair as { value?: Uint8Array }).value?.[0]);
    assert.equal(
      firstBytes,
      names.map((name) => view.rows.get(name.trimEnd())),
    );
    return names.length;
  };
  const counted = (count: number): number => {
    assert.is(count, keys.length);
    return count;
  };
  const range = (reverse: boolean, encode: (key: string) => Uint8Array) => ({
    startKey: encode(reverse ? end : prefix),
    endKey: encode(reverse ? prefix : end),
    limit: 256,
    keyOnly: false,
    reverse,
  });
  if (history.isRaw) {
    const ctx = { ...regions.context(right), apiVersion: shape.isV1 ? API_VERSION.V1 : API_VERSION.V2 };
    const get = async (key: string) => checked([key], [{ value: mustOk(await storage.raw.get(ctx, "", utf8(key))) }]);
    if (shape.isV1) {
      const some = keys.filter((_, i) => i % 20 === 0);
      return { "raw gets": () => some.reduce(async (sum, key) => (await sum) + (await get(key)), Promise.resolve(0)) };
    }
    const scan = async (reverse: boolean) => mustOk(await storage.raw.scan(ctx, "", range(reverse, utf8)));
    return {
      "raw get": () => get(one),
      "raw batch": async () => checked(keys, mustOk(await storage.raw.batchGet(ctx, "", keys.map(utf8)))),
      "raw scan": async () => checked(keys, await scan(false)),
      "raw reverse scan": async () => checked(keys.toReversed(), await scan(true)),
    };
  }
  const [ctx, { txn }] = [txnContext(regions, right), storage];
  const scan = async (reverse: boolean, keyOnly = false) =>
    mustOk(await txn.scan(ctx, { ...range(reverse, enc), keyOnly, sampleStep: 0, version: view.now }, newDetails()));
  return {
    get: async () => checked([one], [mustOk(await txn.get(ctx, enc(one), view.now, newDetails()))]),
    batch: async () => checked(keys, mustOk(await txn.batchGet(ctx, keys.map(enc), view.now, newDetails()))),
    scan: async () => checked(keys, await scan(false)),
    "reverse scan": async () => checked(keys.toReversed(), await scan(true)),
    count: async () => counted((await scan(false, true)).length),
    query: async () => {
      const request = { ranges: [{ start: utf8(prefix), end: utf8(end) }], version: view.now };
      const reply = await txn.readRanges(ctx, request, newDetails(), (open) => {
        const source = open({ desc: false, keyOnly: false });
        let count = 0;
        const step = (): boolean => {
          count += source.next(256).length;
          return source.isDrained;
        };
        return { bytes: 0, step, result: () => count };
      });
      return counted(mustOk(reply));
    },
    "conflict check": async () => {
      const startTs = history.now;
      history.now += 4n;
      const mutations = keys.map((key) => put(key, "v"));
      const reply = await txn.run<"prewrite">(ctx, prewriteOf(startTs, mutations), newDetails());
      assert.equal(mustOk(reply).locks, []);
      const batch = history.engine.newWriteBatch();
      for (const key of keys) batch.delete("lock", dataKey(enc(key)));
      await history.engine.write(batch, { sync: false });
      return keys.length;
    },
  };
}

/** Returns a read that opens a further watch of the rows, which have a TTL. No write may follow. */
export async function watchOf({ engine, regions, right, storage }: TxnSetup, history: History) {
  const { id: regionId, version } = right.region;
  const batch = engine.newWriteBatch();
  batch.put("raft", applyStateKey(regionId), encodeRaftApplyState(initialApplyState()));
  await engine.write(batch, { sync: false });
  const tapWrites: RegionRouter["tapWrites"] = (_regionId, _tap, done) => void setImmediate(done);
  Object.assign(regions, { tapWrites });
  const range = { start: utf8(history.prefix), end: utf8(`${history.prefix}~`) };
  const kind = { isRaw: false, isWatch: true, standing: "expiring", ignoredSources: 0n } as const;
  return async (): Promise<number> => {
    let rows = 0;
    await new Promise<void>((resolve, reject) => {
      const send: FeedSink["send"] = (events, done) => {
        for (const event of events) {
          if (event.type === "rows") rows += event.rows.length;
          if (event.type === "initialized") resolve();
          if (event.type === "end") reject(new Error(`the watch has ended: ${event.end.type}`));
        }
        done();
      };
      const stream = storage.feed.open({ send, abort: reject });
      stream.subscribe({ requestId: 0n, regionId, version, checkpointTs: history.now, range, ...kind });
    });
    assert.is(rows, history.rows.size);
    return rows;
  };
}
