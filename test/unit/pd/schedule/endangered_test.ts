/** Which regions are repaired first when limits hold up their repair; weights of stores. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EndangeredRegions } from "../../../../src/pd/schedule/endangered.js";
import { ScheduleFixture } from "../../../support/pd/schedule.js";

test("the region that can lose fewest voters comes first", () => {
  const fixture = new ScheduleFixture().stores(5);
  const regions = new EndangeredRegions();
  const note = (id: number, down: readonly number[]): void =>
    regions.note(fixture.region(id, { peers: "1 2 3 4 5", down }), 5);
  note(1, [5]);
  note(2, [4, 5]);
  note(3, []);
  note(4, [5]);
  assert.equal(regions.first(9).map(Number), [2, 1, 4]);
  note(2, []);
  note(4, [3, 4, 5]);
  assert.equal(regions.first(1).map(Number), [4]);
});

test("after many losses the most endangered region gets the first free slot", () => {
  const fixture = new ScheduleFixture({ maxReplicas: 5, replicaScheduleLimit: 1 }).stores(7);
  for (let id = 1; id <= 50; id++) {
    fixture.region(id, { peers: "1 2 3 4 5", down: id === 40 ? [4, 5] : [5] });
  }
  for (const id of [4, 5]) fixture.changeStore(id, (store) => ({ ...store, seenMs: -3_600_000 }));
  fixture.coordinator.tick();
  const [first] = fixture.operators.all();
  assert.is(first?.desc, "replace-down-replica");
  fixture.operators.cancel(first?.regionId as never, "test");
  fixture.now += 100;
  fixture.coordinator.tick();
  assert.is(Number(fixture.operators.all()[0]?.regionId), 40);
});

test("a store of twice the weight gets twice the leaders, one of weight 0 none", () => {
  const fixture = new ScheduleFixture().stores(3);
  for (let id = 1; id <= 60; id++) fixture.region(id, { peers: "1 2 3", leader: (id % 3) + 1 });
  const [store1, store2, store3] = fixture.basic.getStores().map(({ meta }) => meta.id);
  fixture.basic.setStoreWeight(store1 as never, { leader: 2, region: 1 });
  fixture.basic.setStoreWeight(store3 as never, { leader: 0, region: 1 });
  for (let turn = 0; turn < 60; turn++) {
    fixture.now += 1000;
    fixture.stores(3);
    fixture.coordinator.tick();
    for (const { regionId, transferLeader } of fixture.orders.splice(0)) {
      fixture.report(Number(regionId), {
        peers: "1 2 3",
        leader: Number(transferLeader?.[0]?.storeId),
      });
    }
  }
  const counts = [store1, store2, store3].map((id) => fixture.basic.storeLoad(id as never).leaderCount);
  assert.is(counts[2], 0, counts.join());
  const ratio = (counts[0] as number) / (counts[1] as number);
  assert.ok(ratio > 1.2 && ratio < 2.8, counts.join());
});

test.run();
