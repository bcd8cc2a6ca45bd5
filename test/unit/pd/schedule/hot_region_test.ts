/** Hot regions: what counts as hot, and how their load is spread until it is even. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB, Prng } from "../../../../src/base/index.js";
import type { RegionInfo } from "../../../../src/pd/core/index.js";
import { HotRegions } from "../../../../src/pd/schedule/hot_regions.js";
import { ScheduleFixture } from "../../../support/pd/schedule.js";
import { seedsFrom } from "../../../support/seeds.js";

const MINUTE_MS = 60_000;

/** The region as its leader reports it after a minute of such a load. */
function loaded(region: RegionInfo, flow: "read" | "write", kibPerSecond: number): RegionInfo {
  type Count = typeof region.stats.bytesRead;
  const bytes = BigInt(Math.round(kibPerSecond * KIB * 60)) as unknown as Count;
  const change = flow === "read" ? { bytesRead: bytes } : { bytesWritten: bytes };
  return { ...region, stats: { ...region.stats, ...change } };
}

test("a region is hot after reports in a row; early reports change its rates in part", () => {
  const region = new ScheduleFixture().stores(3).region(1, { peers: "1 2 3" });
  const hot = new HotRegions();
  const { id } = region.meta;
  hot.observe(loaded(region, "write", 10), 60, 0);
  assert.not.ok(hot.isHot(id, 2, 0));
  hot.observe(loaded(region, "write", 10), 60, MINUTE_MS);
  assert.ok(hot.isHot(id, 2, MINUTE_MS));
  hot.observe(region, 6, MINUTE_MS + 6000);
  assert.is(Math.round((hot.list("write", MINUTE_MS)[0]?.bytes ?? 0) / KIB), 9, "a tenth less");
  assert.equal(hot.list("read", MINUTE_MS), []);
  assert.not.ok(hot.isHot(id, 2, 10 * MINUTE_MS), "silent for long");
  hot.observe(region, 60, 2 * MINUTE_MS);
  assert.equal(hot.list("write", 2 * MINUTE_MS), [], "it cooled down");
});

test("a region at the edge of being hot stays what it is", () => {
  const region = new ScheduleFixture().stores(3).region(1, { peers: "1 2 3" });
  const hot = new HotRegions();
  const isHotAt = (kibPerSecond: number): boolean => {
    hot.observe(loaded(region, "read", kibPerSecond), 60, 0);
    return hot.isHot(region.meta.id, 1, 0);
  };
  assert.equal([7, 9, 7, 5, 7].map(isHotAt), [false, true, true, false, false]);
});

test("a region keeps its heat when a new leader reports no load, and then follows that leader's reports", () => {
  const fixture = new ScheduleFixture().stores(3);
  const old = fixture.region(1, { peers: "1 2 3", leader: 1 });
  const next = fixture.region(1, { peers: "1 2 3", leader: 2 });
  const region = { ...next, stats: { ...next.stats, term: old.stats.term + 1n } };
  const hot = new HotRegions();
  for (let minute = 0; minute < 3; minute++) hot.observe(loaded(old, "read", 100), 60, minute * MINUTE_MS);
  const nowMs = 2.5 * MINUTE_MS;
  hot.observe(region, 3600, nowMs);
  assert.equal(hot.list("read", nowMs), [
    { region, bytes: 100 * KIB, keys: 0, weight: 12.5, weighedSeconds: 180, degree: 3, atMs: nowMs, ledSinceMs: nowMs },
  ]);
  hot.observe(region, 60, nowMs + MINUTE_MS);
  assert.equal(hot.list("read", nowMs + MINUTE_MS), []);
});

/** A cluster of six stores whose regions, all led by store 1, have these loads. */
class HotCluster {
  readonly fixture = new ScheduleFixture({
    storeLimitAddPerMinute: 1e9,
    storeLimitRemovePerMinute: 1e9,
  });
  readonly peers = new Map<number, { ids: number[]; leader: number }>();
  moves = 0;
  copies = 0;

  constructor(
    private readonly flow: "read" | "write",
    private readonly loads: readonly number[],
  ) {
    for (const at of loads.keys()) this.peers.set(at + 1, { ids: [1, 2, 3], leader: 1 });
    for (const name of ["balance-leader-scheduler", "balance-region-scheduler"])
      this.fixture.coordinator.schedulers.remove(name);
  }

  /** Lets minutes pass; each region reports once a minute, and whatever is ordered is done at once. */
  run(minutes: number): void {
    const { fixture } = this;
    for (let minute = 0; minute < minutes; minute++) {
      for (const id of this.peers.keys()) {
        fixture.coordinator.hot.observe(loaded(this.report(id), this.flow, this.loads[id - 1] ?? 0), 60, fixture.now);
      }
      for (let second = 0; second < 60; second += 5) {
        fixture.now += 5000;
        fixture.stores(6);
        fixture.coordinator.tick();
        this.carryOut();
      }
    }
  }

  load(as: "leader" | "peer"): number[] {
    const sums = Array<number>(6).fill(0);
    for (const [id, { ids, leader }] of this.peers) {
      for (const store of as === "leader" ? [leader] : ids)
        sums[store - 1] = (sums[store - 1] ?? 0) + (this.loads[id - 1] ?? 0);
    }
    return sums;
  }

  private report(id: number): RegionInfo {
    const { ids, leader } = this.peers.get(id) as { ids: number[]; leader: number };
    return this.fixture.region(id, { peers: ids.join(" "), leader });
  }

  /** Takes each operator for done: the region is where its steps lead. */
  private carryOut(): void {
    for (const operator of this.fixture.operators.all()) {
      const id = Number(operator.regionId);
      const held = this.peers.get(id) as { ids: number[]; leader: number };
      for (const step of operator.steps) {
        if (step.kind === "transfer_leader") held.leader = Number(step.to);
        if (step.kind === "add_learner") held.ids.push(Number(step.storeId));
        if (step.kind === "remove_peer") held.ids.splice(held.ids.indexOf(Number(step.storeId)), 1);
      }
      this.moves++;
      if (operator.desc.startsWith("move-hot")) this.copies++;
      this.fixture.operators.cancel(operator.regionId, "done");
      this.report(id);
    }
  }
}

for (const seed of seedsFrom(1, 4)) {
  test(`seed ${seed}: reads of hot regions spread over all stores, and then nothing moves`, () => {
    const prng = new Prng(BigInt(seed));
    const loads = Array.from({ length: 24 }, () => 50 + prng.below(200));
    const cluster = new HotCluster("read", loads);
    cluster.run(120);
    const shares = cluster.load("leader");
    const mean = loads.reduce((sum, load) => sum + load, 0) / 6;
    assert.ok(Math.max(...shares) < mean * 1.35, `${shares} around ${mean}`);
    const before = cluster.moves;
    cluster.run(60);
    assert.is(cluster.moves, before, "it rests");
    assert.ok(before <= 60, `${before} moves for 24 regions`);
  });
}

test("writes spread over the stores that apply them", () => {
  const cluster = new HotCluster("write", Array<number>(12).fill(100));
  cluster.run(150);
  const held = cluster.load("peer");
  assert.ok(Math.max(...held) <= 800, `${held} around 600`);
  assert.ok(Math.max(...cluster.load("leader")) <= 400, `${cluster.load("leader")} around 200`);
});

test("a load that wanders for ever has each region copied once at most", () => {
  const loads = Array<number>(12).fill(0);
  const cluster = new HotCluster("write", loads);
  for (let round = 0; round < 20; round++) {
    // The load goes wherever a store can be overloaded.
    for (const [id, { ids }] of cluster.peers) loads[id - 1] = ids.includes(1 + (round % 6)) ? 100 : 0;
    cluster.run(10);
  }
  assert.ok(cluster.copies > 0 && cluster.copies <= 12, `${cluster.copies} copies`);
});

test("moves go by the mean load of ten minutes, which a split begins anew", () => {
  const region = new ScheduleFixture().stores(3).region(1, { peers: "1 2 3" });
  const hot = new HotRegions();
  const weightAfter = (reporting: RegionInfo, kibPerSecond: number): number | undefined => {
    hot.observe(loaded(reporting, "write", kibPerSecond), 60, 0);
    return hot.list("write", 0)[0]?.weight;
  };
  for (let minute = 0; minute < 20; minute++) weightAfter(region, 100);
  assert.is(weightAfter(region, 200), 110);
  assert.is(weightAfter({ ...region, meta: { ...region.meta, version: region.meta.version + 1 } }, 50), 50);
});

test("one region that makes most of the load stays where it is", () => {
  const cluster = new HotCluster("read", [1000]);
  cluster.run(30);
  assert.is(cluster.moves, 0);
});

test("settings: what can be set, and what is refused", () => {
  const { schedulers } = new ScheduleFixture().coordinator;
  const name = "balance-hot-region-scheduler";
  assert.is(schedulers.configure(name, { "great-dec-ratio": 0.9, "forbid-rw-type": "read" }), undefined);
  assert.equal(schedulers.get(name)?.settings?.(), {
    "great-dec-ratio": 0.9,
    "src-tolerance-ratio": 1.05,
    "forbid-rw-type": "read",
  });
  for (const bad of [{ "great-dec-ratio": 2 }, { "forbid-rw-type": "x" }, { other: 1 }])
    assert.is(schedulers.configure(name, bad)?.kind, "invalid");
});

test.run();
