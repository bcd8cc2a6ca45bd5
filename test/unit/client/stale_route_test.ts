/** Calls that are too short to try all peers still lead the client to a region's new place. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, err, ok, utf8 } from "../../../src/base/index.js";
import { keyModeOf } from "../../../src/client/key_mode.js";
import { CLIENT_DEFAULTS } from "../../../src/client/options/client.js";
import type { ClientTime, PdPort, StoreRpc } from "../../../src/client/ports.js";
import { Backoffer } from "../../../src/client/region/backoff.js";
import { RegionLocator } from "../../../src/client/region/locator.js";
import { RegionSender } from "../../../src/client/region/request.js";
import { StoreCache } from "../../../src/client/region/store_cache.js";
import { kvrpcpb } from "../../../src/format/pb/index.js";

const KEY = utf8("key");

/** Only the addresses of `world.storeIds` on `world.host` answer. The others refuse, or stay silent. */
function setUp(storeIds: number[], kind: "unreachable" | "timeout") {
  const world = { storeIds, host: "old", confVer: 1, hasPd: true, questions: 0 };
  let nowMs = 0;
  const time = {
    nowMs: () => nowMs,
    random: () => 0.5,
    sleep: () => new Promise<void>((resolve) => setImmediate(resolve)),
  } as unknown as ClientTime;
  const answer = <T>(value: T) => (world.hasPd ? ok(value) : err({ kind: "unavailable", message: "down" }));
  const pd = {
    async getRegion() {
      world.questions++;
      const peers = world.storeIds.map((id) => ({ id, storeId: id }));
      const range = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES };
      return answer({ ...range, id: 1, version: 1, confVer: world.confVer, peers });
    },
    getStore: async (id: number) => answer({ address: `${world.host}:${id}`, gitHash: "" }),
  } as unknown as PdPort;
  const rpc: StoreRpc = {
    // As in production; with one peer there is no search.
    noticesSilence: storeIds.length === 1,
    async send(address, _command, _request, timeoutMs) {
      if (world.storeIds.some((id) => address === `${world.host}:${id}`)) return ok(new kvrpcpb.RawGetResponse());
      if (kind === "timeout") nowMs += timeoutMs;
      return err({ kind, message: kind, sent: false });
    },
    close() {},
  };
  const mode = keyModeOf("V1", "raw", 0);
  const locator = new RegionLocator(pd, mode, CLIENT_DEFAULTS, time.nowMs);
  const stores = new StoreCache(pd, time.nowMs);
  const sender = new RegionSender({
    locator,
    stores,
    rpc,
    time,
    mode,
    clusterId: 1n,
    requestTimeoutMs: 1000,
  });
  /** Makes a call every 200 ms, and returns whether one of them was served. */
  const isServed = async (calls: number): Promise<boolean> => {
    for (let left = calls; left > 0; left--) {
      const op = new Backoffer({ budgetMs: 100, timeoutMs: 200 }, time);
      if (await sender.sendTo(KEY, "RawGet", { key: KEY }, op).catch(() => false)) return true;
      nowMs = op.deadlineMs;
    }
    return false;
  };
  return { world, isServed, rpc, sender, time };
}

for (const [storeIds, kind] of [
  [[1, 2, 3], "unreachable"],
  [[1, 2, 3], "timeout"],
  [[1], "timeout"],
] as const) {
  test(`short calls find a region that has left the stores ${storeIds}: ${kind}`, async () => {
    const { isServed, world } = setUp([...storeIds], kind);
    assert.ok(await isServed(1));
    Object.assign(world, { storeIds: [4], confVer: 2 });
    assert.ok(await isServed(20));
  });
}

test("short calls find a store whose old address is silent", async () => {
  const { isServed, world } = setUp([1], "timeout");
  assert.ok(await isServed(1));
  world.host = "new";
  assert.ok(await isServed(20));
});

test("short calls ask PD seldom, and keep their route while it is down", async () => {
  const { isServed, world } = setUp([1], "timeout");
  assert.ok(await isServed(1));
  Object.assign(world, { storeIds: [], hasPd: false, questions: 0 });
  assert.not.ok(await isServed(40));
  assert.is(world.questions, 2);
  world.storeIds = [1];
  assert.ok(await isServed(1));
});

test("without a budget, a put that has left for a silent store is not sent again", async () => {
  for (const [budgetMs, sent, sends] of [
    [0, true, 1],
    [0, false, 2],
    [100, true, 2],
  ] as const) {
    const { rpc, sender, time } = setUp([1, 2, 3], "unreachable");
    let count = 0;
    rpc.send = async () =>
      count++ === 0
        ? err({ kind: "unreachable", message: "silent", sent, isMoved: true })
        : ok(new kvrpcpb.RawPutResponse());
    const op = new Backoffer({ budgetMs, timeoutMs: 200 }, time);
    await sender.sendTo(KEY, "RawPut", { key: KEY }, op).catch(() => {});
    assert.is(count, sends, `budget ${budgetMs}, sent ${sent}`);
  }
});

test.run();
