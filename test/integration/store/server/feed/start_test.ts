/** What the start of a watch reads, and what it waits for. These tests count work, not time. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../../src/base/index.js";
import { API_VERSION } from "../../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, rutilepb, toNumber } from "../../../../../src/format/pb/index.js";
import type { RegionRouter } from "../../../../../src/store/raftstore/index.js";
import { TxnSnapshot } from "../../../../../src/store/storage/txn/snapshot.js";
import { eventually } from "../../../../support/eventually.js";
import { WatchCall } from "../../../../support/feed/calls.js";
import { type FeedRig, withRig } from "../../../../support/feed/rig.js";
import { unary } from "../../../../support/store/tikv_server.js";

const OPTIONS = { storage: { apiVersion: API_VERSION.V2 }, feed: { scanConcurrency: 1 } };
const KEYS = 5000;
const ALL = Array.from({ length: KEYS }, (_, i) => i);
const READ_BYTES = "tikv_cdc_scan_disk_read_bytes_total";

for (const isRaw of [false, true]) {
  const kind = isRaw ? "raw" : "txn";
  const keyOf = (i: number): string => `${isRaw ? "r" : "x"}000${10_000 + i}`;

  const write = async (rig: FeedRig, numbers: readonly number[], expires = false): Promise<void> => {
    const pairs = numbers.map((i) => ({ key: utf8(keyOf(i)), value: utf8("v") }));
    if (isRaw) {
      const request = { context: rig.contextOf(), pairs, ttls: [expires ? 3600 : 0] };
      assert.is((await unary(rig.client, "RawBatchPut", request)).regionError, null);
      return;
    }
    const how = expires && { op: kvrpcpb.Op.PutExpiring, expiresTs: fromBigInt(1n << 62n) };
    await rig.put({ [keyOf(numbers[0] ?? 0)]: "" }, { mutations: pairs.map((pair) => ({ ...pair, ...how })) });
  };

  /** Starts a watch of the keys `[first, end)` for each range, on one stream. */
  const watch = (rig: FeedRig, ts: bigint, ranges: [number, number][] = [[0, KEYS]]): WatchCall => {
    const call = new WatchCall(rig.client, rig.clusterId);
    const fields = { ...rig.watchOf(ts), isRaw, standing: rutilepb.WatchRequest.Standing.EXPIRING };
    for (const [id, [first, end]] of ranges.entries())
      call.subscribe(id, { ...fields, startKey: utf8(keyOf(first)), endKey: utf8(keyOf(end)) });
    return call;
  };

  const keysOf = async (call: WatchCall): Promise<string[]> => {
    await call.scanned();
    return call.events.flatMap(({ changes }) => changes.map(({ key }) => utf8Decode(key)));
  };

  const startOrder = (call: WatchCall, count: number): Promise<number[]> =>
    eventually("all watches begin", () => {
      const ids = call.events.filter((it) => it.isInitialized).map((it) => toNumber(it.watchId));
      return ids.length === count && ids;
    });

  test(`${kind}: watches share one pass, and further ones read only what expires or has changed`, () =>
    withRig(OPTIONS, async (rig) => {
      await write(rig, ALL);
      await write(rig, [7, 3000], true);
      const ranges = Array.from({ length: 10 }, (_, i): [number, number] => [0, KEYS + (i % 2)]);
      const order = await startOrder(watch(rig, rig.ts(), [...ranges, [KEYS - 5, KEYS]]), 11);
      assert.is(order[0], 10, "the small range is first");
      const passBytes = rig.metric(READ_BYTES);
      assert.ok(passBytes < 50 * KEYS, `${passBytes} bytes are one pass`);

      await write(rig, [2000], true);
      await write(rig, [7]);
      await write(rig, [1500]);
      const ts = rig.ts();
      const further = watch(rig, ts);
      assert.equal(await keysOf(further), [2000, 3000].map(keyOf));
      const witness = further.events.find((it) => it.isInitialized)?.witness;
      assert.is(witness && utf8Decode(witness.key), keyOf(1500));
      await write(rig, [4000]);
      assert.equal(await keysOf(watch(rig, ts)), [2000, 3000, 4000].map(keyOf));
      assert.ok(rig.metric(READ_BYTES) - passBytes < passBytes / 100);
    }));

  test(`${kind}: a further watch seeks none of the values that will expire, and misses no later change`, () =>
    withRig(OPTIONS, async (rig) => {
      const expiring = ALL.filter((i) => i % 20 === 0);
      await write(rig, ALL);
      await write(rig, expiring, true);
      await keysOf(watch(rig, rig.ts()));
      await write(rig, [0]);
      await write(rig, [1], true);
      const ts = rig.ts();
      // A store stamps raw writes from a batch of timestamps. Only the start of a watch moves that batch above `ts`.
      await keysOf(watch(rig, ts, [[0, 1]]));
      await write(rig, [20]);
      const cursors = mock.method(TxnSnapshot.prototype, "cursor");
      const keys = await keysOf(watch(rig, ts)).finally(() => cursors.mock.restore());
      assert.equal(keys, [1, 20, ...expiring.slice(1)].map(keyOf));
      assert.ok(cursors.mock.callCount() < expiring.length / 10, `${cursors.mock.callCount()} cursors`);
    }));

  test(`${kind}: a small range does not wait for one that has much to send`, () =>
    withRig(OPTIONS, async (rig) => {
      await write(rig, ALL, true);
      assert.is((await keysOf(watch(rig, rig.ts()))).length, KEYS);
      assert.equal(
        await startOrder(
          watch(rig, rig.ts(), [
            [0, KEYS],
            [0, 5],
          ]),
          2,
        ),
        [1, 0],
      );
    }));

  test(`${kind}: a write that is in the engine but has not reached the feed is not skipped`, () =>
    withRig(OPTIONS, async (rig) => {
      const { storage } = rig.served.fixture.store;
      const { router } = (storage as unknown as { deps: { router: Required<RegionRouter> } }).deps;
      const tapWrites = router.tapWrites.bind(router);
      const held: (() => void)[] = [];
      const late: typeof tapWrites = (regionId, tap, done) =>
        tapWrites(regionId, tap && ((...write) => void held.push(() => tap(...write))), () => {
          for (const pass of held.splice(0)) pass();
          done();
        });
      mock.method(router, "tapWrites", late);
      assert.equal(await keysOf(watch(rig, rig.ts())), []);
      await write(rig, [1], true);
      assert.equal(await keysOf(watch(rig, rig.ts())), [keyOf(1)]);
    }));
}

test.run();
