/** Every kind of read of a history's rows. Each checks its answer, and resolves with the number of rows. */
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { API_VERSION, dataKey } from "../../../src/format/codec/index.js";
import { enc, mustOk, newDetails, prewriteOf, put, type TxnSetup, txnContext } from "../txn/regions.js";
import type { History } from "./history.js";

export function readsOf(
  { regions, right, storage }: TxnSetup,
  history: History,
): Record<string, () => Promise<number>> {
  const { prefix, rows } = history;
  const [keys, end] = [[...rows.keys()], `${prefix}~`];
  const one = keys[keys.length >> 1] as string;
  const checked = (names: readonly string[], pairs: readonly object[]): number => {
    const firstBytes = pairs.map((pair) => (pair as { value?: Uint8Array }).value?.[0]);
    assert.equal(
      firstBytes,
      names.map((name) => rows.get(name)),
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
    const ctx = { ...regions.context(right), apiVersion: API_VERSION.V2 };
    const scan = async (reverse: boolean) => mustOk(await storage.raw.scan(ctx, "", range(reverse, utf8)));
    return {
      "raw get": async () => checked([one], [{ value: mustOk(await storage.raw.get(ctx, "", utf8(one))) }]),
      "raw batch": async () => checked(keys, mustOk(await storage.raw.batchGet(ctx, "", keys.map(utf8)))),
      "raw scan": async () => checked(keys, await scan(false)),
      "raw reverse scan": async () => checked(keys.toReversed(), await scan(true)),
    };
  }
  const [ctx, { txn }] = [txnContext(regions, right), storage];
  const scan = async (reverse: boolean, keyOnly = false) =>
    mustOk(await txn.scan(ctx, { ...range(reverse, enc), keyOnly, sampleStep: 0, version: history.now }, newDetails()));
  return {
    get: async () => checked([one], [mustOk(await txn.get(ctx, enc(one), history.now, newDetails()))]),
    batch: async () => checked(keys, mustOk(await txn.batchGet(ctx, keys.map(enc), history.now, newDetails()))),
    scan: async () => checked(keys, await scan(false)),
    "reverse scan": async () => checked(keys.toReversed(), await scan(true)),
    count: async () => counted((await scan(false, true)).length),
    query: async () => {
      const request = { ranges: [{ start: utf8(prefix), end: utf8(end) }], version: history.now };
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
