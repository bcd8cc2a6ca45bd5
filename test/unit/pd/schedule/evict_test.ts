/** Schedulers that empty, fill and shuffle stores, and the controller that runs them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NO_PLACEMENT, namedStore } from "../../../../src/pd/schedule/index.js";
import { ScheduleFixture } from "../../../support/pd/schedule.js";

const EVICT = "evict-leader-scheduler";

/** Nine regions on stores 1 to 3, three led by each. */
function cluster(): ScheduleFixture {
  const fixture = new ScheduleFixture().stores(3);
  for (let id = 1; id <= 9; id++) fixture.region(id, { peers: "1 2 3", leader: (id % 3) + 1 });
  return fixture;
}

/** Runs the schedulers once a second and carries out each transfer at once. */
function run(fixture: ScheduleFixture, turns: number): void {
  for (let turn = 0; turn < turns; turn++) {
    fixture.now += 1000;
    fixture.stores(3);
    fixture.coordinator.tick();
    for (const { regionId, transferLeader } of fixture.orders.splice(0)) {
      const leader = Number(transferLeader?.[0]?.storeId);
      fixture.report(Number(regionId), { peers: "1 2 3", leader });
    }
  }
}

function leaders(fixture: ScheduleFixture): number[] {
  return fixture.basic.getStores().map(({ meta }) => fixture.basic.storeLoad(meta.id).leaderCount);
}

test("evict-leader empties a store, and nothing brings a leader back until it ends", () => {
  const fixture = cluster();
  const { schedulers } = fixture.coordinator;
  assert.is(schedulers.add(EVICT, { store_id: 1 }), undefined);
  run(fixture, 20);
  const [first, ...others] = leaders(fixture);
  assert.is(first, 0);
  assert.ok(Math.abs((others[0] as number) - (others[1] as number)) <= 1, others.join());
  const [store] = fixture.basic.getStores();
  assert.is(schedulers.removeStore(EVICT, store?.meta.id as never), undefined);
  assert.is(schedulers.get(EVICT), undefined, "it ends with its last store");
  run(fixture, 30);
  assert.equal(leaders(fixture), [3, 3, 3]);
});

test("evict-leader passes over followers that lag, and takes unhealthy regions too", () => {
  const fixture = new ScheduleFixture().stores(3);
  fixture.region(1, { peers: "1 2 3", pending: [2] });
  fixture.region(2, { peers: "1 2 3", down: [3] });
  fixture.coordinator.schedulers.add(EVICT, { store_id: 1 });
  fixture.coordinator.tick();
  const moves = fixture.orders.map(({ regionId, transferLeader }) => {
    return `${regionId} to ${transferLeader?.[0]?.storeId}`;
  });
  assert.equal(moves.sort(), ["1 to 3", "2 to 2"]);
});

test("grant-leader gives a store all leaders that it can take", () => {
  const fixture = cluster();
  fixture.coordinator.schedulers.add("grant-leader-scheduler", { store_id: 2 });
  run(fixture, 20);
  assert.equal(leaders(fixture), [0, 9, 0]);
});

test("evict-slow-store empties the only slow store until it was well for long enough", () => {
  const fixture = cluster();
  const { schedulers } = fixture.coordinator;
  assert.is(schedulers.configure("evict-slow-store-scheduler", { "recovery-duration": 5 }), undefined);
  const slow = (id: number, slowScore: number): void =>
    fixture.changeStore(id, (store) => {
      const stats = store.stats as NonNullable<typeof store.stats>;
      const made = { ...stats, slowScore: slowScore as unknown as typeof stats.slowScore };
      return { ...store, stats: made };
    });
  const turns = (count: number, scores: readonly number[]): void => {
    for (let turn = 0; turn < count; turn++) {
      fixture.now += 1000;
      fixture.stores(3);
      for (const [at, score] of scores.entries()) slow(at + 1, score);
      fixture.coordinator.tick();
      for (const { regionId, transferLeader } of fixture.orders.splice(0)) {
        const leader = Number(transferLeader?.[0]?.storeId);
        fixture.report(Number(regionId), { peers: "1 2 3", leader });
      }
    }
  };
  turns(15, [100, 100, 1]);
  assert.equal(leaders(fixture), [3, 3, 3], "two slow stores: nothing is gained");
  turns(15, [100, 64, 32]);
  assert.equal(leaders(fixture), [3, 3, 3], "all become slow, and one is ahead");
  turns(20, [100, 1, 1]);
  assert.is(leaders(fixture)[0], 0);
  turns(3, [1, 1, 1]);
  assert.is(leaders(fixture)[0], 0, "not well for long enough");
  turns(30, [1, 1, 1]);
  assert.equal(leaders(fixture), [3, 3, 3]);
  turns(20, [100, 1, 1]);
  const evicted = [2, 3].map((id) => {
    fixture.changeStore(id, (store) => ({ ...store, meta: { ...store.meta, state: 1, nodeState: 2 } }));
    fixture.now += 5000;
    fixture.coordinator.tick();
    return schedulers.get("evict-slow-store-scheduler")?.settings?.()["evict-stores"];
  });
  assert.equal(evicted, [[1], []], "the last store that stays must take the leaders of those being removed");
});

test("shuffle schedulers keep moving, and keep every region on three stores", () => {
  const fixture = new ScheduleFixture().stores(4);
  for (let id = 1; id <= 20; id++) fixture.region(id, { peers: "1 2 3" });
  const { schedulers } = fixture.coordinator;
  for (const name of ["balance-leader-scheduler", "balance-region-scheduler"])
    assert.is(schedulers.remove(name), undefined);
  schedulers.add("shuffle-leader-scheduler", {});
  schedulers.add("shuffle-region-scheduler", {});
  assert.is(schedulers.configure("shuffle-region-scheduler", { roles: ["follower"] }), undefined);
  for (let turn = 0; turn < 20; turn++) {
    fixture.now += 1000;
    fixture.stores(4);
    fixture.coordinator.tick();
  }
  const made = fixture.operators.all();
  const moved = made.filter(({ desc }) => desc === "shuffle-region");
  assert.ok(made.some(({ desc }) => desc === "shuffle-leader"));
  assert.ok(moved.length > 0);
  for (const { brief } of moved) assert.match(brief, /^mv peer: store \[[23]\] to \[4\]$/);
});

/** Runs only this scheduler for 20 turns. */
function runAlone(fixture: ScheduleFixture, name: string, settings: object = {}): void {
  const { schedulers } = fixture.coordinator;
  for (const { name: other } of schedulers.states()) schedulers.remove(other);
  assert.is(schedulers.add(name, settings as never), undefined);
  for (let turn = 0; turn < 20; turn++) {
    fixture.now += 1000;
    fixture.stores(5);
    fixture.coordinator.tick();
  }
}

test("random-merge merges regions of any size that people do not keep apart", () => {
  const fixture = new ScheduleFixture().stores(5);
  const held = 5;
  fixture.placement = {
    ...NO_PLACEMENT,
    label: ({ id }, key) => (key === "merge_option" && id === held ? "deny" : undefined),
  };
  for (let id = 1; id <= 20; id++) fixture.region(id, { peers: "1 2 3", sizeMiB: 200 });
  runAlone(fixture, "random-merge-scheduler");
  const made = fixture.operators.all();
  assert.ok(made.length >= 2, `${made.length} operators`);
  assert.ok(made.every(({ desc, partner }) => desc === "random-merge" && made.includes(partner as never)));
  assert.is(fixture.operators.get(held), undefined);
});

test("shuffle-hot-region moves hot regions with their leaders, as many at once as it may", () => {
  for (const limit of [1, 3]) {
    const fixture = new ScheduleFixture().stores(5);
    for (let id = 1; id <= 20; id++) {
      const region = fixture.region(id, { peers: "1 2 3" });
      const stats = { ...region.stats, bytesRead: 10n ** 9n, bytesWritten: 10n ** 9n };
      if (id <= 6) fixture.coordinator.hot.observe({ ...region, stats }, 60, 0);
    }
    runAlone(fixture, "shuffle-hot-region-scheduler", limit === 1 ? {} : { limit });
    const made = fixture.operators.all();
    assert.is(made.length, limit);
    for (const { brief, regionId, steps } of made) {
      assert.ok(regionId <= 6, "only hot ones");
      assert.match(brief, /^mv peer: store \[1\] to \[[45]\]$/);
      assert.ok(steps.some((step) => step.kind === "transfer_leader" && step.to > 3));
    }
  }
});

test("what a scheduler cannot do is refused, and nothing changes", () => {
  const { schedulers } = new ScheduleFixture().coordinator;
  const refused: readonly [string, object, string][] = [
    ["no-scheduler", {}, "unknown"],
    ["constructor", {}, "unknown"],
    ["balance-region-scheduler", {}, "exists"],
    [EVICT, {}, "invalid"],
    [EVICT, { store_id: -1 }, "invalid"],
    [EVICT, { store_id: 1, batch: 11 }, "invalid"],
    [EVICT, { store_id: 1, other: 1 }, "invalid"],
    ["shuffle-leader-scheduler", { roles: [] }, "invalid"],
    ["shuffle-region-scheduler", { roles: ["king"] }, "invalid"],
    ["shuffle-hot-region-scheduler", { limit: -1 }, "invalid"],
    ["random-merge-scheduler", { limit: 1 }, "invalid"],
  ];
  const before = schedulers.states().map(({ name }) => name);
  for (const [name, settings, kind] of refused)
    assert.is(schedulers.add(name, settings as never)?.kind, kind, `${name} ${JSON.stringify(settings)}`);
  assert.equal(
    schedulers.states().map(({ name }) => name),
    before,
  );
  assert.is(schedulers.configure("balance-leader-scheduler", { batch: 0 })?.kind, "invalid");
  assert.is(schedulers.configure("balance-region-scheduler", { batch: 1 })?.kind, "invalid");
  assert.is(schedulers.remove(EVICT)?.kind, "missing");
});

test("older versions of pd-ctl name the store after the scheduler", () => {
  assert.is(namedStore(`${EVICT}-12`)?.name, EVICT);
  assert.is(namedStore(EVICT), undefined);
  assert.is(namedStore("balance-leader-scheduler-1"), undefined);
});

test.run();
