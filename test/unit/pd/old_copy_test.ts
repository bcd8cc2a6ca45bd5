/** A PD on an old copy of its data: which ids and timestamps it hands out, and what it makes of stores. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, Prng, toHex } from "../../../src/base/index.js";
import {
  type MarksAnswer,
  mergeMarks,
  NO_MEMORY,
  type Region,
  type StoreMemory,
} from "../../../src/format/region/index.js";
import { isRemoved, regionFromMeta, type StoreInfo } from "../../../src/pd/core/index.js";
import { afterCollected, NO_GC_STATE } from "../../../src/pd/gc/index.js";
import { ID_ALLOC_STEP } from "../../../src/pd/id/index.js";
import { SCHEDULE_DEFAULTS } from "../../../src/pd/schedule/index.js";
import { RaftCluster } from "../../../src/pd/server/cluster.js";
import { IdService } from "../../../src/pd/server/id.js";
import type { MeetHosts, SilentHost } from "../../../src/pd/server/marks/removals.js";
import type { Kv, KvChange } from "../../../src/pd/storage/index.js";
import { TsoAllocator } from "../../../src/pd/tso/index.js";
import { LogLines } from "../../support/log_lines.js";
import { memoryKv } from "../../support/pd/fake_cluster.js";
import { scheduleStore } from "../../support/pd/stores.js";
import { seedOf } from "../../support/seeds.js";

const CLUSTER_ID = 7n;

async function copyOf(kv: Kv): Promise<Kv> {
  const changes: KvChange[] = [];
  kv.loadPrefix("", (key, value) => changes.push({ key, value }));
  const copy = memoryKv();
  await copy.save(changes);
  return copy;
}

function regionOf(id: number, peerId: number, storeId: number): Region {
  const peers = [{ id: peerId, storeId, role: 0 as const }];
  return { id, startKey: EMPTY_BYTES, endKey: EMPTY_BYTES, confVer: 1, version: 1, peers };
}

/** PD's cluster and ids on a disk that can be swapped, and stores that only remember. */
class World {
  readonly logs = new LogLines();
  kv = memoryKv();
  nowMs = 1_700_000_000_000;
  monotonicMs = 0;
  pd!: RaftCluster;
  readonly stores = new Map<number, StoreMemory>();
  meetHosts: MeetHosts | undefined;
  private ids!: IdService;

  static async open(storeCount: number): Promise<World> {
    const world = new World();
    await world.start();
    const [storeId, regionId, peerId] = [await world.id(), await world.id(), await world.id()];
    await world.pd.bootstrap(scheduleStore(storeId, {}).meta, regionOf(regionId, peerId, storeId));
    await world.register(storeId);
    for (let i = 1; i < storeCount; i++) await world.register(await world.id());
    return world;
  }

  /** Starts PD, on its own data or on a copy of `from`. */
  async start(from = this.kv): Promise<void> {
    this.kv = await copyOf(from);
    this.ids = new IdService(this.kv, CLUSTER_ID);
    this.pd = new RaftCluster(
      CLUSTER_ID,
      { schedule: SCHEDULE_DEFAULTS, probeTimeoutMs: 1 },
      {
        kv: this.kv,
        clock: {
          nowMs: () => this.nowMs,
          monotonicMs: () => this.monotonicMs,
          turnMs: () => this.monotonicMs,
        },
        logger: this.logs,
        ids: this.ids,
        prng: new Prng(1n),
        probe: async () => "gone",
        onFatal: (error) => assert.unreachable(error.message),
        sendOrder: () => {},
        meetHosts: this.meetHosts,
      },
    );
    await this.ids.reserve();
  }

  async id(count = 1): Promise<number> {
    return (await this.ids.alloc(count)) as number;
  }

  async report(storeId: number, address = scheduleStore(storeId, {}).meta.address) {
    const memory = this.stores.get(storeId) ?? NO_MEMORY;
    const answer = (await this.pd.exchangeMarks({ storeId, address, memory })) as MarksAnswer;
    if ("marks" in answer) this.stores.set(storeId, { ...memory, marks: mergeMarks(memory.marks, answer.marks) });
    return answer;
  }

  async reportAll(): Promise<void> {
    for (const id of this.stores.keys()) await this.report(id);
  }

  /** Does what a store does at its start; returns the refusal, if any. */
  async register(id: number, address = scheduleStore(id, {}).meta.address) {
    await this.report(id, address);
    const refusal = await this.pd.putStore({ ...scheduleStore(id, {}).meta, address });
    if (refusal !== undefined) return refusal.message;
    const memory = this.stores.get(id) as StoreMemory;
    this.stores.set(id, { ...memory, generation: memory.generation + 1 });
    await this.report(id, address);
    return undefined;
  }
}

test("ids do not leap at a restart after which all stores have reported", async () => {
  const world = await World.open(3);
  for (let starts = 1; starts <= 3; starts++) {
    await world.start();
    await world.reportAll();
    assert.is(await world.id(), starts * ID_ALLOC_STEP + 1);
    assert.not.ok(world.pd.marks.rollCall.isOldCopy);
  }
});

test("one store that has heard of a later window keeps PD from ids that no store has used", async () => {
  const world = await World.open(1);
  const copy = await copyOf(world.kv);
  await world.id(50_000_000);
  await world.reportAll();
  const untold = await world.id(5000);
  await world.start(copy);
  await world.reportAll();
  assert.ok((await world.id()) > untold);
});

test("ids leap while the only store that knows is down, further at each start on one copy", async () => {
  const world = await World.open(3);
  const [knowing, ...others] = [...world.stores.keys()] as [number, ...number[]];
  const copy = await copyOf(world.kv);
  let last = await world.id(3000);
  for (let life = 0; life < 3; life++) {
    await world.report(knowing);
    world.nowMs += 5000;
    await world.start(copy);
    for (const id of others) world.stores.set(id, NO_MEMORY);
    for (const id of others) await world.report(id);
    assert.ok((await world.id()) > last, `life ${life}`);
    last = await world.id(100);
  }
});

test("ids leap beyond what a store of an older version shows, but not to their end", async () => {
  const world = await World.open(1);
  await world.start();
  await world.reportAll();
  world.pd.regionHeartbeat(regionFromMeta(regionOf(2, 70_000_000, 1)));
  assert.ok((await world.id()) > 70_000_000);
  await world.pd.putStore(scheduleStore(90_000_000, {}).meta);
  assert.ok((await world.id()) > 90_000_000);
  world.pd.regionHeartbeat(regionFromMeta(regionOf(2, Number.MAX_SAFE_INTEGER, 1)));
  assert.ok((await world.id()) < 100_000_000);
});

test("no id is handed out twice, whichever copies PD starts on, if one store hears each PD", async () => {
  const seed = seedOf(1);
  const prng = new Prng(BigInt(seed));
  const world = await World.open(3);
  const copies = [await copyOf(world.kv)];
  const given = new Set<number>(world.stores.keys());
  const ids = [...world.stores.keys()];
  for (let step = 0; step < 300; step++) {
    world.nowMs += 1000;
    await world.start(prng.below(2) === 0 ? prng.pick(copies) : world.kv);
    for (const id of ids) if (id === ids[0] || prng.below(2) === 0) await world.report(id);
    for (let i = prng.below(4); i >= 0; i--) {
      const count = 1 + prng.below(800);
      const last = await world.id(count);
      for (let id = last - count + 1; id <= last; id++) {
        if (given.has(id)) assert.unreachable(`SEED=${seed}: ${id} twice`);
        given.add(id);
      }
      await world.report(ids[0] as number);
      if (prng.below(4) === 0) copies.push(await copyOf(world.kv));
    }
  }
});

test("a store that took over the address of a removed one registers with the old copy", async () => {
  const world = await World.open(2);
  const removed = [...world.stores.keys()][1] as number;
  const { address } = scheduleStore(removed, {}).meta;
  const copy = await copyOf(world.kv);
  await world.start();
  await world.reportAll();
  await world.pd.removeStore(removed, { physicallyDestroyed: true });
  const successor = await world.id();
  assert.is(await world.register(successor, address), undefined);
  await world.start(copy);
  await world.report(1);
  const stranger = await world.id();
  assert.match((await world.register(stranger, address)) ?? "", "duplicated store address");
  assert.is(await world.register(successor, address), undefined);
  assert.is(world.pd.basic.getStore(removed)?.meta.address, "");
});

test("a store that became a tombstone after the copy was made stays out", async () => {
  const world = await World.open(2);
  const removed = [...world.stores.keys()][1] as number;
  const copy = await copyOf(world.kv);
  await world.start();
  await world.pd.removeStore(removed, { physicallyDestroyed: true });
  world.pd.tick();
  await world.report(1);
  await world.start(copy);
  await world.report(1);
  await world.start();
  assert.is(await world.register(removed), "store is tombstone");
});

/** Returns a world whose PD has given up the second store, and PD's data as that store's side has it. */
async function forked() {
  const world = await World.open(2);
  const lost = [...world.stores.keys()][1] as number;
  const ofLost = await copyOf(world.kv);
  await world.start();
  await world.pd.removeStore(lost, { physicallyDestroyed: true });
  world.pd.tick();
  await world.report(1);
  const isBuried = (id: number) => isRemoved((world.pd.basic.getStore(id) as StoreInfo).meta);
  return { isBuried, lost, ofLost, world };
}

test("a store that was given up and reports once more still serves the PD of its own side", async () => {
  const { lost, ofLost, world } = await forked();
  const answer = await world.report(lost);
  await world.start(ofLost);
  assert.is(await world.register(lost), undefined);
  assert.equal(answer, { kind: "tombstone", message: "store is tombstone" });
});

test("a store that was given up brings neither the removals nor the numbers of its side", async () => {
  const { isBuried, lost, world } = await forked();
  const marks = { ...NO_MEMORY.marks, idEnd: 5_000_000_000, removedStoreIds: [1] };
  await world.start();
  world.stores.set(lost, { ...NO_MEMORY, marks });
  await world.report(lost);
  assert.equal([isBuried(1), world.pd.marks.rollCall.isOldCopy], [false, false]);
});

test("a store that remembers itself as removed, by the word of an older PD, buries nobody", async () => {
  const { isBuried, lost, ofLost, world } = await forked();
  const marks = { ...NO_MEMORY.marks, removedStoreIds: [1, lost] };
  world.stores.set(lost, { ...NO_MEMORY, marks });
  await world.start(ofLost);
  assert.is(await world.register(lost), undefined);
  assert.equal([isBuried(1), isBuried(lost)], [false, false]);
});

const hostOf = (storeId: number) => ({
  address: `host-${storeId}:2379`,
  storeAddress: scheduleStore(storeId, {}).meta.address,
});

for (const [when, silentOf, buries] of [
  ["all hosts answer", () => [], true],
  ["only the host of that store is silent", (lost: number) => [hostOf(lost)], true],
  ["another host is silent", (lost: number) => [hostOf(1), hostOf(lost)], false],
  ["a host without a store is silent", () => [{ ...hostOf(9), storeAddress: "" }], false],
  ["its host stops", () => undefined, false],
] as const) {
  test(`on a store's word a host's PD buries ${buries ? "a store" : "nothing"} if ${when}`, async () => {
    const { isBuried, lost, ofLost, world } = await forked();
    let answer = () => {};
    world.meetHosts = () => new Promise((resolve) => (answer = () => resolve(silentOf(lost))));
    await world.start(ofLost);
    await world.report(1);
    assert.not.ok(isBuried(lost));
    answer();
    await nextTurn();
    await world.start();
    assert.is(isBuried(lost), buries);
  });
}

test("later reports ask a silent host again, one meeting at a time, until it answers", async () => {
  const { isBuried, lost, ofLost, world } = await forked();
  const meetings: ((silent: SilentHost[]) => void)[] = [];
  world.meetHosts = () => new Promise((resolve) => meetings.push(resolve));
  await world.start(ofLost);
  for (const [at, silent] of [[hostOf(1)], [hostOf(1)], []].entries()) {
    await world.reportAll();
    assert.equal([meetings.length, isBuried(lost)], [at + 1, false]);
    meetings[at]?.(silent);
    await nextTurn();
  }
  await world.report(1);
  assert.equal([meetings.length, isBuried(lost)], [3, true]);
});

test("a burial that a restart has cut off is made up for", async () => {
  const { isBuried, lost, ofLost, world } = await forked();
  world.meetHosts = () => new Promise(() => {});
  await world.start(ofLost);
  await world.report(1);
  await world.id();
  world.meetHosts = async () => [];
  await world.start();
  await world.report(1);
  await nextTurn();
  assert.ok(isBuried(lost));
});

test("a copy from before the first store does not let a new store found the cluster again", async () => {
  const world = await World.open(1);
  await world.start(memoryKv());
  await world.reportAll();
  const id = await world.id();
  const outcome = await world.pd.bootstrap(scheduleStore(id, {}).meta, regionOf(id + 1, id + 2, id));
  assert.match(outcome.kind === "invalid" ? outcome.message : "", "pd recover");
});

test("PD keeps the highest generation of a store across restarts, in a fixed format", async () => {
  const world = await World.open(1);
  world.stores.set(1, { ...NO_MEMORY, generation: 258 });
  await world.report(1);
  assert.is(toHex(world.kv.load("/pd/7/raft/generation/1") as Uint8Array), "0000000000000102");
  await world.start();
  world.stores.set(1, { ...NO_MEMORY, generation: 257 });
  assert.is((await world.report(1)).generation, 258);
});

test("no timestamp is given below a leap, also while an earlier window is being saved", () => {
  const allocator = new TsoAllocator<string>(0, { pendingMax: 10, saveIntervalMs: 100 });
  allocator.saved(allocator.start(1000).save as number, 1000);
  const earlier = allocator.tick(1100).save as number;
  allocator.skipTo(9000);
  assert.equal(allocator.request("waits", 1, 9000, 0).answers, []);
  const { answers, save } = allocator.saved(earlier, 9000);
  assert.equal(answers, []);
  const [served] = allocator.saved(save as number, 9001).answers;
  assert.equal(served?.answer, { kind: "ok", timestamp: { physical: 9001, logical: 1 } });
});

test("barriers below what stores have collected end, and the others stay", () => {
  const barriers = [4n, 5n].map((ts) => ({ id: `at ${ts}`, ts, expiresAt: undefined }));
  const state = afterCollected({ ...NO_GC_STATE, barriers, globalBarriers: barriers }, 5n);
  const kept = barriers.slice(1);
  assert.equal(state, { txnSafePoint: 5n, gcSafePoint: 5n, barriers: kept, globalBarriers: kept });
});

/** Returns a PD on a copy in which a store that leaves holds nothing, and a way to let a second pass. */
async function removalOnCopy(isForced: boolean) {
  const world = await World.open(4);
  const [first, leaving] = [...world.stores.keys()] as [number, number];
  await world.start();
  assert.is(await world.pd.removeStore(leaving, { physicallyDestroyed: isForced }), undefined);
  const report = (region: Region): void => {
    world.pd.regionHeartbeat({ ...regionFromMeta(region), leader: region.peers[0] });
  };
  const isBuried = (): boolean => {
    world.monotonicMs += 1000;
    world.pd.tick();
    return isRemoved((world.pd.basic.getStore(leaving) as StoreInfo).meta);
  };
  return { first, leaving, report, isBuried };
}

test("a store that the copy shows as empty is no tombstone until all regions have reported", async () => {
  const { first, isBuried, leaving, report } = await removalOnCopy(false);
  const middle = Uint8Array.of(5);
  assert.not.ok(isBuried(), "the only region is known from the copy");
  report({ ...regionOf(20, 21, first), endKey: middle, version: 2 });
  assert.not.ok(isBuried(), "no region is known for the upper keys");
  report({ ...regionOf(22, 23, leaving), startKey: middle, version: 2 });
  assert.not.ok(isBuried(), "the store holds their only replica");
  report({ ...regionOf(22, 24, first), startKey: middle, version: 2, confVer: 5 });
  assert.ok(isBuried());
});

test("a store that is declared destroyed does not wait for the regions", async () => {
  assert.ok((await removalOnCopy(true)).isBuried());
});

test("an old copy does not deny that raw history is kept while a store is silent, and learns it again", async () => {
  const world = await World.open(2);
  const [first, second] = [...world.stores.keys()] as [number, number];
  await world.start();
  const state = async () => {
    const found = await world.pd.rawHistory.agree(false);
    return found.isUncertain ? "uncertain" : found.keepsRawHistory;
  };
  assert.is(await state(), false, "after an ordinary start");
  world.pd.marks.hear(first, { ...NO_MEMORY, marks: { ...NO_MEMORY.marks, idEnd: 1e6 } });
  assert.is(await state(), "uncertain");
  world.pd.marks.hear(second, { ...NO_MEMORY, keepsRawHistory: true });
  assert.is(await state(), true);
  await world.start();
  assert.is(await state(), true);
});

test("a loss of raw history counts until the first feed, and an old copy learns it again", async () => {
  const world = await World.open(2);
  const [first, second] = [...world.stores.keys()] as [number, number];
  await world.start();
  const lostAfter = async (lossTs: bigint) => (await world.pd.rawHistory.agree(false, lossTs)).rawLostTs;
  assert.equal([await lostAfter(0n), await lostAfter(20n), await lostAfter(10n)], [0n, 20n, 20n]);
  await world.start();
  world.pd.marks.hear(first, { ...NO_MEMORY, marks: { ...NO_MEMORY.marks, idEnd: 1e6 } });
  assert.is(await lostAfter(50n), 20n, "an uncertain PD lets nothing be removed");
  world.pd.marks.hear(second, { ...NO_MEMORY, keepsRawHistory: true, rawLostTs: 30n });
  assert.is(await lostAfter(50n), 30n);
});

test("a report that comes late gets the newest generation, and causes no warning", async () => {
  const world = await World.open(1);
  const [storeId = 0] = world.stores.keys();
  const { address } = scheduleStore(storeId, {}).meta;
  const report = (generation: number) =>
    world.pd.exchangeMarks({ storeId, address, memory: { ...NO_MEMORY, generation } });
  const newest = await report(9);
  const logged = world.logs.lines.length;
  assert.equal([await report(8), world.logs.lines.slice(logged)], [newest, []]);
});

test.run();
