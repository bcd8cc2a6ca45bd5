/** Merges: which regions the checker merges and why not, and the life of a pair of operators. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS } from "../../../../src/base/index.js";
import type { StoreInfo } from "../../../../src/pd/core/index.js";
import {
  mergeRegionsOperator,
  NO_PLACEMENT,
  type Operator,
  type Placement,
  type ScheduleConfig,
} from "../../../../src/pd/schedule/index.js";
import { type RegionSpec, ScheduleFixture, stepsOf } from "../../../support/pd/schedule.js";
import { scheduleStats } from "../../../support/pd/stores.js";

const silent = (store: StoreInfo): StoreInfo => ({ ...store, seenMs: -30_000 });
const leaving = (store: StoreInfo): StoreInfo => ({
  ...store,
  meta: { ...store.meta, state: 1, nodeState: 2 },
});
const full = (store: StoreInfo): StoreInfo => ({ ...store, stats: scheduleStats(1000, 1) });

interface Case {
  readonly name: string;
  /** Regions 1, 2 and 3 lie side by side; the second is checked. "1 2 3" and 10 MiB by default. */
  readonly regions?: Readonly<Partial<Record<1 | 2 | 3, Partial<RegionSpec>>>>;
  readonly stores?: Readonly<Record<number, (store: StoreInfo) => StoreInfo>>;
  readonly config?: Partial<ScheduleConfig>;
  readonly placement?: Partial<Placement>;
  /** Ids of regions that are read much. */
  readonly hot?: readonly number[];
  /** The region to merge into, or undefined. */
  readonly into?: number;
  readonly reason?: RegExp;
}

const LARGE = { sizeMiB: 300 };
const deny =
  (label: string, ...ids: readonly number[]): Placement["label"] =>
  ({ id }, key) =>
    key === label && ids.includes(id) ? "deny" : undefined;

const CASES: readonly Case[] = [
  { name: "the smaller neighbour: before", regions: { 1: { sizeMiB: 9 } }, into: 1 },
  { name: "the smaller neighbour: after", regions: { 3: { sizeMiB: 9 } }, into: 3 },
  {
    name: "one way: only the one after",
    regions: { 1: { sizeMiB: 9 } },
    config: { enableOneWayMerge: true },
    into: 3,
  },
  { name: "54 MiB are small", regions: { 2: { sizeMiB: 54 } }, into: 3 },
  { name: "55 MiB are not", regions: { 2: { sizeMiB: 55 } } },
  { name: "540,000 keys are few", regions: { 2: { keys: 540_000 } }, into: 3 },
  { name: "more are not", regions: { 2: { keys: 540_001 } } },
  {
    name: "the limits as configured",
    regions: { 2: { sizeMiB: 20, keys: 1001 } },
    config: { maxMergeRegionSizeMiB: 20, maxMergeRegionKeys: 1000 },
  },
  { name: "off by the size", regions: { 2: { sizeMiB: 0 } }, config: { maxMergeRegionSizeMiB: 0 } },
  { name: "off by the limit", config: { mergeScheduleLimit: 0 } },
  {
    name: "a replica down",
    regions: { 2: { down: [3] } },
    reason: /^small, but it has replicas that are down or lag behind$/,
  },
  { name: "a replica behind", regions: { 2: { pending: [3] } }, reason: /lag behind$/ },
  { name: "a neighbour that is ill: the other", regions: { 1: { pending: [3] } }, into: 3 },
  {
    name: "both neighbours are ill",
    regions: { 1: { pending: [3] }, 3: { down: [2] } },
    reason: /^small, but region 3 has replicas that .*; region 1 has replicas that/,
  },
  { name: "hot", hot: [2], reason: /it is a read or write hotspot$/ },
  { name: "a hot neighbour: the other", hot: [3], into: 1 },
  { name: "merge_option=deny", placement: { label: deny("merge_option", 2) }, reason: /=deny$/ },
  { name: "schedule=deny", placement: { label: deny("schedule", 2) }, reason: /schedule=deny$/ },
  {
    name: "merge_option=deny next to it",
    placement: { label: deny("merge_option", 1, 3) },
    reason: /region 3 has the label merge_option=deny; region 1 has/,
  },
  {
    name: "a border of rules or labels on one side",
    placement: { bordersIn: ({ endKey }) => (endKey[1] === 4 ? [Uint8Array.of(0, 3)] : []) },
    into: 1,
  },
  {
    name: "another keyspace",
    placement: { spansKeyspaces: () => true },
    reason: /region 3 belongs to another keyspace/,
  },
  {
    name: "on other stores: they meet there first",
    regions: { 1: LARGE, 3: { peers: "2 3 4" } },
    into: 3,
  },
  {
    name: "a store that is being removed gets nothing more",
    regions: { 1: LARGE, 3: { peers: "2 3 4" } },
    stores: { 4: leaving },
    into: 1,
  },
  {
    name: "nor one that is silent or full",
    regions: { 1: { peers: "2 3 4" }, 3: { peers: "2 3 5" } },
    stores: { 4: silent, 5: full },
    reason: /region 3 is on store 5, .*: low-space; region 1 is on store 4, .*: disconnected$/,
  },
  {
    name: "what comes out would be split, and leave a small part",
    regions: { 1: { sizeMiB: 505 }, 3: { sizeMiB: 510 } },
    reason: /region 3 is so large that both would be split again/,
  },
  {
    name: "what comes out would be split in two that are not small",
    regions: { 1: { sizeMiB: 380 }, 3: { sizeMiB: 510 } },
    into: 1,
  },
  {
    name: "a giant",
    regions: { 1: { sizeMiB: 1600 }, 3: { sizeMiB: 1600 } },
    reason: /region 3 is too large/,
  },
];

function threeRegions(
  { hot = [], placement, regions = {}, stores = {} }: Omit<Case, "name">,
  config: Partial<ScheduleConfig> = {},
): ScheduleFixture {
  const fixture = new ScheduleFixture({ splitMergeIntervalMs: 0, ...config }).stores(5);
  fixture.placement = { ...NO_PLACEMENT, ...placement };
  for (const [id, change] of Object.entries(stores)) fixture.changeStore(Number(id), change);
  for (const id of [1, 2, 3] as const) {
    const region = fixture.region(id, { peers: "1 2 3", ...regions[id] });
    const stats = { ...region.stats, bytesRead: 10n ** 9n };
    for (let i = 0; hot.includes(id) && i < 3; i++) {
      fixture.coordinator.hot.observe({ ...region, stats }, 60, 0);
    }
  }
  return fixture;
}

function check(fixture: ScheduleFixture, id: number): Operator | undefined {
  fixture.coordinator.checkers.check(fixture.basic.getRegion(id) as never);
  return fixture.operators.get(id);
}

for (const { config, into, name, reason, ...parts } of CASES) {
  test(name, () => {
    const fixture = threeRegions(parts, config);
    const operator = check(fixture, 2);
    const why = fixture.coordinator.checkers.reasonFor(2)?.reason;
    assert.is(operator?.brief, into && `merge: region 2 to ${into}`, why);
    assert.is(fixture.operators.get(into ?? 1), operator?.partner);
    if (reason === undefined) assert.is(why, undefined);
    else assert.match(why ?? "", reason);
    assert.is(fixture.coordinator.checkers.repairReasonFor(2), undefined);
  });
}

test("tables stay apart while enable-cross-table-merge is off", () => {
  const fixture = threeRegions({}, { enableCrossTableMerge: false });
  const table = (id: number) => Uint8Array.of(0x74, 0x80, 0, 0, 0, 0, 0, 0, 0xff, id, 0, 0, 0, 0, 0, 0, 0, 0xf8);
  const put = (id: number, from: Uint8Array, to: Uint8Array): void => {
    const region = fixture.region(id, { peers: "1 2 3" });
    fixture.basic.putRegion({ ...region, meta: { ...region.meta, startKey: from, endKey: to } });
  };
  put(1, table(7), table(8));
  put(2, table(8), table(9));
  put(3, table(9), new Uint8Array(0));
  assert.is(check(fixture, 2), undefined);
  const why = fixture.coordinator.checkers.reasonFor(2)?.reason ?? "";
  assert.match(why, /region 3 belongs to another table, and enable-cross-table-merge is off/);
  fixture.config = { ...fixture.config, enableCrossTableMerge: true };
  assert.is(check(fixture, 2)?.brief, "merge: region 2 to 3");
});

test("regions rest after a split, all of them after PD's start; a merge is no split", () => {
  const fixture = threeRegions({}, { splitMergeIntervalMs: HOUR_MS });
  const wait = (ms: number): void => {
    fixture.now += ms;
    fixture.stores(5);
  };
  const why = (): string | undefined => fixture.coordinator.checkers.reasonFor(2)?.reason;
  wait(HOUR_MS / 2);
  assert.is(check(fixture, 2), undefined);
  assert.is(why(), "small, but it rests for 30 min after a split or PD's start (split-merge-interval)");
  const half = fixture.region(3, { peers: "1 2 3" });
  fixture.coordinator.heartbeat(half, true, true);
  wait(HOUR_MS / 2);
  assert.is(check(fixture, 2)?.brief, "merge: region 2 to 1", "region 3 rests");
  const merged = fixture.region(1, { peers: "1 2 3" });
  const meta = { ...merged.meta, endKey: Uint8Array.of(0, 3), version: 2 };
  const outcome = fixture.basic.putRegion({ ...merged, meta });
  assert.is(outcome.kind === "ok" && outcome.isSplit, false);
});

function started(config: Partial<ScheduleConfig> = {}, target = "2 3 4") {
  const fixture = threeRegions({ regions: { 1: LARGE, 3: { peers: target } } }, config);
  const source = check(fixture, 2) as Operator;
  return { fixture, source, target: source.partner as Operator };
}

test("the replicas move to the stores of the target, then the order to merge goes out", () => {
  const { fixture, source, target } = started({}, "1 2 3");
  assert.equal(stepsOf(source), ["merge region 2 into region 3"]);
  assert.equal(stepsOf(target), ["merge region 2 into region 3"]);
  assert.equal(
    fixture.orders.map(({ merge, regionId }) => [regionId, merge?.target.id]),
    [[2, 3]],
  );
  const moving = started();
  assert.match(stepsOf(moving.source).join(), /^add learner peer \d+ on store 4,.*remove peer on store 1,merge/);
  assert.equal(moving.source.kinds, ["merge", "region", "leader"]);
  assert.is(
    moving.fixture.orders.some(({ merge }) => merge !== undefined),
    false,
  );
});

test("both operators end with the heartbeat of the target, and count as merges until then", () => {
  const { fixture, source, target } = started({}, "1 2 3");
  assert.is(fixture.operators.count("merge"), 2);
  const before = [1, 2, 3].map((id) => fixture.basic.storeLoad(id).regionCount);
  const region = fixture.region(3, { peers: "1 2 3", sizeMiB: 20 });
  const meta = { ...region.meta, startKey: Uint8Array.of(0, 2), version: 3 };
  const outcome = fixture.basic.putRegion({ ...region, meta });
  assert.equal(outcome.kind === "ok" && outcome.evicted.map((old) => old.meta.id), [2]);
  fixture.coordinator.heartbeat({ ...region, meta }, true);
  assert.equal([source.status, target.status], ["success", "success"]);
  assert.is(source.currentStep, 1);
  assert.is(fixture.operators.count("merge"), 0);
  assert.equal(
    [1, 2, 3].map((id) => fixture.basic.storeLoad(id).regionCount),
    before.map((count) => count - 1),
  );
  const { metrics } = fixture.coordinator;
  assert.is(metrics.finishedOperators.get("merge-region/success"), 2);
  assert.is(metrics.checkers.get("merge_checker/new-operator"), 1);
  assert.is(fixture.operators.records.since(0).length, 2);
});

test("what ends one of them ends the other, which says why", () => {
  const both = (change: (fixture: ScheduleFixture) => void): string[] => {
    const { fixture, source, target } = started({}, "1 2 3");
    change(fixture);
    assert.equal(fixture.operators.all(), []);
    return [source, target].map(({ reason, status }) => `${status}: ${reason}`);
  };
  assert.equal(
    both(({ operators }) => operators.cancel(3, "because")),
    ["cancelled: with region 3: because", "cancelled: because"],
  );
  assert.equal(
    both((fixture) => fixture.report(3, { peers: "1 2", confVer: 2 })),
    [
      "cancelled: with region 3: stale: conf_ver moved by 1, the steps explain 0",
      "cancelled: stale: conf_ver moved by 1, the steps explain 0",
    ],
  );
  const late = both((fixture) => {
    fixture.now = 600_001;
    fixture.operators.push();
  });
  assert.match(late[0] as string, /^timeout: step 0 took too long: merge region 2 into region 3$/);
  assert.match(late[1] as string, /^cancelled: with region 2: step 0 took too long/);
});

test("merge-schedule-limit counts both operators of a merge", () => {
  const fixture = threeRegions({}, { mergeScheduleLimit: 2 });
  for (let id = 4; id <= 6; id++) fixture.region(id, { peers: "1 2 3" });
  assert.ok(check(fixture, 2));
  assert.is(check(fixture, 5), undefined);
  const why = fixture.coordinator.checkers.reasonFor(5)?.reason;
  assert.is(why, "merge-schedule-limit is reached");
  assert.not.ok(fixture.coordinator.checkers.isHeldUp(5), "a merge is never urgent");
  fixture.config = { ...fixture.config, mergeScheduleLimit: 4 };
  assert.ok(check(fixture, 5));
});

test("the way to the target obeys the store limits; a merge leaves one region and leader less", () => {
  const { fixture } = started();
  const influence = fixture.operators.influence();
  assert.equal(
    [1, 2, 3, 4].map((id) => influence.of(id).regionCount),
    [-1, -1, -1, 0],
  );
  const leaders = [1, 2, 3, 4].reduce((sum, id) => sum + influence.of(id).leaderCount, 0);
  assert.is(leaders, -1);
  const small = { peers: "1 2 3", sizeMiB: 50 };
  const full = threeRegions({ regions: { 1: LARGE, 2: small, 3: { peers: "2 3 4" } } });
  full.region(4, { ...LARGE, peers: "1 2 3" });
  full.region(5, small);
  full.region(6, { peers: "2 3 5" });
  assert.ok(check(full, 2));
  assert.is(check(full, 5), undefined);
  const why = full.coordinator.checkers.reasonFor(5)?.reason;
  assert.is(why, "store limit reached: remove-peer of store 1");
  assert.is(full.operators.get(6), undefined, "nor does the other operator start");
});

test("people merge what the checker would not, but only neighbours that may be one region", () => {
  const fixture = threeRegions({ regions: { 2: { sizeMiB: 90 } } });
  const info = { desc: "admin-merge-region", kind: "admin" } as const;
  const regions = [1, 2, 3].map((id) => fixture.basic.getRegion(id) as never);
  const [region1, region2, region3] = regions as [never, never, never];
  const build = (from: never, to: never) => mergeRegionsOperator(fixture.context, from, to, info);
  assert.equal(stepsOf(build(region1, region3)), ["region 3 is not a neighbour"]);
  assert.equal(stepsOf(build(region1, region1)), ["region 1 is not a neighbour"]);
  fixture.placement = { ...NO_PLACEMENT, spansKeyspaces: () => true };
  assert.equal(stepsOf(build(region2, region3)), ["region 3 belongs to another keyspace"]);
  fixture.placement = NO_PLACEMENT;
  const built = build(region2, region3);
  assert.ok(built.ok && fixture.operators.add(built.value) === undefined);
  assert.is(fixture.operators.get(3)?.kind, "admin");
  const second = build(region1, region2);
  assert.match((second.ok && fixture.operators.add(second.value)) || "", /^region 2: the region has/);
});

test.run();
