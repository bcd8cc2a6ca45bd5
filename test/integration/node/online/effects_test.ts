/**
 * Each key that can change while a store runs has its effect at once. A case starts with a value under
 * which the awaited thing would never happen.
 * @full
 */

import { Client, credentials } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GIB, KIB, LOGICAL_BITS, utf8 } from "../../../../src/base/index.js";
import { connect } from "../../../../src/client/index.js";
import { type EnginePressure, NO_PRESSURE } from "../../../../src/engine/index.js";
import { MemoryEngine } from "../../../../src/engine/memory/engine.js";
import { fromBigInt, kvrpcpb } from "../../../../src/format/pb/index.js";
import { backupCall, importCall, responsesOf } from "../../../support/backup/rig.js";
import { withS3Mock } from "../../../support/backup/s3_mock.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import { scrape } from "../../../support/metrics/page.js";
import { type LiveNode, withLiveNode } from "../../../support/store/live_node.js";

const TIKV = "tikvpb.Tikv";
const SHORT_TICK = { "raftstore.raft-base-tick-interval": "20ms" };

interface TxnPage {
  readonly lock_waits_total: number;
  readonly pessimistic_locks_in_memory: { readonly count: number };
  readonly gc: { readonly safe_point: string | null };
  readonly resolved_ts: { readonly min: string | null };
}

const txnPage = (node: LiveNode): Promise<TxnPage> => node.get("/txn");
const metric = async (node: LiveNode, name: string) => (await scrape(node.status)).get(name);

async function put(node: LiveNode, bytes = 1): Promise<kvrpcpb.RawPutResponse> {
  const request = { context: await node.context(), key: utf8("k"), value: new Uint8Array(bytes) };
  return node.store.callRaw(TIKV, "RawPut", request);
}

/** Locks a key for a new transaction, waiting for as long as the store allows. */
async function lock(node: LiveNode, name: string) {
  const [context, key] = [await node.context(), utf8(name)];
  const ts = fromBigInt(await node.pd.timestamp());
  const ofTxn = { context, startVersion: ts, forUpdateTs: ts };
  const mutations = [{ op: kvrpcpb.Op.PessimisticLock, key }];
  const request = { ...ofTxn, mutations, primaryLock: key, lockTtl: 3_600_000 };
  const { errors } = await eventually("a leader that takes locks", async () => {
    const answer = await node.store.callRaw(TIKV, "KvPessimisticLock", request);
    return answer.regionError === null && answer;
  });
  const release = () => node.store.callRaw(TIKV, "KVPessimisticRollback", { ...ofTxn, keys: [key] });
  return { isTaken: errors.length === 0, release };
}

test("slow-log-threshold", () =>
  withLiveNode({ "slow-log-threshold": "1d" }, async (node) => {
    const slow = () => node.logs.lines.filter(({ message }) => message === "slow command").length;
    await lock(node, "a");
    assert.is(slow(), 0);
    await node.set({ "slow-log-threshold": "0s" });
    await lock(node, "b");
    await eventually("a slow command", () => slow() > 0);
  }));

for (const [what, limits] of [
  ["size", { "coprocessor.region-split-size": "128KiB" }],
  ["keys", { "coprocessor.region-split-keys": 128 }],
] as const) {
  test(`a lower split ${what} splits a Region that nobody writes any more, one part at a time`, () =>
    withLiveNode({ ...SHORT_TICK, "raftstore.split-region-check-tick-interval": "1d" }, async (node) => {
      const client = await connect({ pdEndpoints: [node.pdAddress], ...NO_DEADLINES });
      const value = new Uint8Array(KIB);
      const fill = (prefix: string) =>
        client.batchPut(Array.from({ length: 512 }, (_, i) => ({ key: `${prefix}${i}`, value })));
      const regions = async () => (await node.get<number[]>("/region")).length;
      const splits = () =>
        node.logs.lines.filter(({ fields, message }) => message === "region split" && fields.region_ids);
      try {
        await fill("a");
        await node.set({ "raftstore.split-region-check-tick-interval": "20ms" });
        await eventually("the first check", async () => {
          const page = await scrape(node.status);
          return ["all", "ignored"].some((type) => page.get(`tikv_raftstore_check_split_total{type="${type}"}`) > 0);
        });
        assert.is(await regions(), 1);
        await node.set({ ...limits, "coprocessor.batch-split-limit": 1 });
        await eventually("three splits", () => splits().length >= 3);
        for (const { fields } of splits()) assert.match(`${fields.region_ids}`, /^\d+,\d+$/);
        await node.set({ "raftstore.region-split-check-diff": "1KiB" });
        await fill("b");
        await eventually("what grows is split too", async () => (await regions()) >= 7);
      } finally {
        await client.close();
      }
    }));
}

test("region-max-size and region-max-keys", async () => {
  for (const [split, max, low] of [
    [{ "coprocessor.region-split-size": "16KiB" }, { "coprocessor.region-max-size": "1GiB" }, "24KiB"],
    [{ "coprocessor.region-split-keys": 16 }, { "coprocessor.region-max-keys": 1_000_000 }, 24],
  ] as const) {
    const keys = {
      ...SHORT_TICK,
      "raftstore.split-region-check-tick-interval": "20ms",
      ...split,
      ...max,
    };
    await withLiveNode(keys, async (node) => {
      const pairs = Array.from({ length: 64 }, (_, i) => ({
        key: utf8(`k${i}`),
        value: new Uint8Array(KIB),
      }));
      await node.store.callRaw(TIKV, "RawBatchPut", { context: await node.context(), pairs });
      await node.set({ [Object.keys(max).join()]: low });
      await eventually("a split", async () => (await node.get<number[]>("/region")).length > 1);
    });
  }
});

test("the truncation of Raft logs: its interval and each of its limits", () => {
  const never = {
    "raftstore.raft-log-gc-threshold": 1_000_000_000,
    "raftstore.raft-log-gc-count-limit": 1_000_000_000,
    "raftstore.raft-log-gc-size-limit": "1TiB",
  };
  const rest = {
    "raftstore.raft-log-gc-tick-interval": "1d",
    "raftstore.raft-log-reserve-max-ticks": 1e9,
    // Otherwise a sole replica compacts its log with each write.
    "raftstore.max-apply-unpersisted-log-limit": 0,
  };
  return withLiveNode({ ...SHORT_TICK, ...never, ...rest }, async (node) => {
    type Meta = { raft_apply: { truncated_state: { index: number } } };
    const path = `/region/${(await node.context()).regionId}`;
    const truncated = async () => (await node.get<Meta>(path)).raft_apply.truncated_state.index;
    await node.set({ "raftstore.raft-log-gc-tick-interval": "20ms" });
    for (const key of Object.keys(never)) {
      for (let i = 0; i < 12; i++) await put(node);
      const before = await truncated();
      await node.set({ [key]: 8 });
      await eventually(key, async () => (await truncated()) > before);
      await node.set({ [key]: null });
    }
  });
});

test("gc.poll-interval and resolved-ts.advance-ts-interval do not wait out the old interval", () =>
  withLiveNode({ "gc.poll-interval": "365d", "resolved-ts.advance-ts-interval": "1d" }, async (node) => {
    await node.context();
    const safePoint = await node.pd.timestamp();
    await node.pd.call("UpdateGCSafePoint", { safePoint: fromBigInt(safePoint) });
    assert.is((await txnPage(node)).resolved_ts.min, null);
    await node.set({ "gc.poll-interval": "10ms", "resolved-ts.advance-ts-interval": "10ms" });
    await eventually("a pass of GC", async () => (await metric(node, "tikv_gcworker_autogc_safe_point")) > 0);
    await eventually("a resolved timestamp", async () => (await txnPage(node)).resolved_ts.min);
  }));

test("storage.ttl-check-poll-interval", () =>
  withLiveNode({ "storage.enable-ttl": true }, async (node) => {
    await node.set({ "storage.ttl-check-poll-interval": "1s" });
    await eventually("a pass", async () => (await metric(node, "tikv_ttl_checker_processed_regions")) > 0);
  }));

test("the waits for pessimistic locks", () => {
  const keys = {
    "pessimistic-txn.wait-for-lock-timeout": "1h",
    "pessimistic-txn.wake-up-delay-duration": "1h",
  };
  return withLiveNode(keys, async (node) => {
    await node.set({ "pessimistic-txn.wake-up-delay-duration": "0s" });
    const holder = await lock(node, "a");
    const waiters = [lock(node, "a"), lock(node, "a")];
    await eventually("both wait", async () => (await txnPage(node)).lock_waits_total === 2);
    await holder.release();
    await Promise.all(waiters);
    assert.ok((await lock(node, "b")).isTaken);
    await node.set({ "pessimistic-txn.wait-for-lock-timeout": "1ms" });
    assert.not.ok((await lock(node, "b")).isTaken);
  });
});

test("locks in memory: the switch and both limits; those that are there still count", () =>
  withLiveNode({ "pessimistic-txn.wait-for-lock-timeout": "1ms" }, async (node) => {
    const inMemory = async () => (await txnPage(node)).pessimistic_locks_in_memory.count;
    for (const [name, off] of [
      ["in-memory", false],
      ["in-memory-peer-size-limit", "0B"],
      ["in-memory-instance-size-limit", 0],
    ] as const) {
      const kept = await lock(node, "kept");
      await node.set({ [`pessimistic-txn.${name}`]: off });
      assert.ok((await lock(node, name)).isTaken);
      assert.not.ok((await lock(node, "kept")).isTaken);
      assert.is(await inMemory(), 1, name);
      await kept.release();
      assert.is(await inMemory(), 0, name);
      await node.set({ [`pessimistic-txn.${name}`]: null });
    }
  }));

test("pessimistic-txn.pipelined answers a lock before the engine has it", () =>
  withLiveNode({ "pessimistic-txn.pipelined": false, "pessimistic-txn.in-memory": false }, async (node) => {
    await lock(node, "a");
    await node.set({ "pessimistic-txn.pipelined": true });
    const { write, writeBytes } = MemoryEngine.prototype;
    const held: (() => void)[] = [];
    let stalled: MemoryEngine | undefined;
    MemoryEngine.prototype.write = function (batch, options) {
      return this.writeBytes(batch.bytes(), options);
    };
    MemoryEngine.prototype.writeBytes = async function (view, options) {
      const bytes = Buffer.from(view);
      // PD has an engine of the same kind, and must go on giving timestamps.
      if (bytes.includes("stalls")) stalled = this;
      if (this === stalled) await new Promise<void>((resolve) => held.push(resolve));
      return writeBytes.call(this, bytes, options);
    };
    try {
      assert.ok((await lock(node, "stalls")).isTaken);
      await eventually("its write is held", () => held.length > 0);
    } finally {
      Object.assign(MemoryEngine.prototype, { write, writeBytes });
      for (const go of held) go();
    }
  }));

test("storage.max-ts.max-drift", () =>
  withLiveNode({}, async (node) => {
    const version = fromBigInt((await node.pd.timestamp()) + (3_600_000n << LOGICAL_BITS));
    const request = { context: await node.context(), key: utf8("k"), version };
    const refusal = async () => (await node.store.callRaw(TIKV, "KvGet", request)).regionError?.message ?? "";
    await lock(node, "a");
    assert.match(await refusal(), "invalid max_ts update");
    await node.set({ "storage.max-ts.max-drift": "2h" });
    assert.not.match(await refusal(), "invalid max_ts update");
  }));

test("storage.scheduler-pending-write-threshold", () =>
  withLiveNode({}, async (node) => {
    const request = {
      context: await node.context(),
      key: utf8("k"),
      value: new Uint8Array(2 * KIB),
    };
    const isSomeBusy = async () => {
      const puts = Array.from({ length: 32 }, () => node.store.callRaw(TIKV, "RawPut", request));
      return (await Promise.all(puts)).some(({ regionError }) => regionError?.serverIsBusy);
    };
    assert.not.ok(await isSomeBusy());
    await node.set({ "storage.scheduler-pending-write-threshold": "1KiB" });
    await eventually("a write is refused", isSomeBusy);
  }));

/** Runs `use` while engines in memory report `pressure`. */
async function underPressure(pressure: Partial<EnginePressure>, use: () => Promise<void>): Promise<void> {
  const { stats } = MemoryEngine.prototype;
  MemoryEngine.prototype.stats = function () {
    return { ...stats.call(this), pressure: { ...NO_PRESSURE, ...pressure } };
  };
  await use().finally(() => Object.assign(MemoryEngine.prototype, { stats }));
}

const FLOW = "storage.flow-control.";

test("flow control: the switch, and the limits of pending compactions", () =>
  underPressure({ pendingCompactionBytes: 10 * GIB }, () =>
    withLiveNode({ [`${FLOW}enable`]: false }, async (node) => {
      const isRefused = async () => Boolean((await put(node)).regionError?.serverIsBusy);
      await node.set({
        [`${FLOW}soft-pending-compaction-bytes-limit`]: "1GiB",
        [`${FLOW}hard-pending-compaction-bytes-limit`]: "2GiB",
      });
      assert.not.ok(await isRefused());
      await node.set({ [`${FLOW}enable`]: "true" });
      assert.ok(await isRefused());
      await node.set({ [`${FLOW}enable`]: false });
      assert.not.ok(await isRefused());
      await eventually("the metric ends too", async () => (await metric(node, "tikv_scheduler_discard_ratio")) === 0);
    }),
  ));

for (const key of ["memtables-threshold", "l0-files-threshold"]) {
  test(`flow control: ${key}`, () =>
    underPressure({ immutableMemtables: 2, level0Files: 10 }, () =>
      withLiveNode({}, async (node) => {
        const limit = () => metric(node, "tikv_scheduler_throttle_flow");
        assert.is(await limit(), 0);
        await node.set({ [`${FLOW}${key}`]: 1 });
        await eventually("writes are slowed down", async () => (await limit()) > 0);
      }),
    ));
}

for (const key of ["backup.num-threads", "import.num-threads"]) {
  test(key, () =>
    // The storage never answers, so each request to it stands for a thread.
    withS3Mock(
      () => {},
      ({ location: s3, requests }) =>
        withLiveNode({ [key]: 1 }, async (node) => {
          await eventually("a pair", async () => (await put(node)).regionError === null);
          const client = new Client(node.address, credentials.createInsecure());
          const sst = { uuid: new Uint8Array(16) };
          const begin = () =>
            key === "import.num-threads"
              ? importCall(client, "Download", { storageBackend: { s3 }, name: "f", sst })
              : responsesOf(backupCall(client, { storageBackend: { s3 }, isRawKv: true }));
          await node.set({ [key]: 2 });
          void Promise.allSettled([begin(), begin()]);
          await eventually("two threads", () => requests.length === 2).finally(() => client.close());
        }),
    ),
  );
}

test.run();
