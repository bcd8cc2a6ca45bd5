/** At a mark in the log, all replicas hold the same data, however their writes are batched. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../../../src/base/index.js";
import { RaftCluster, type TestStore } from "../../../../support/raft/cluster.js";
import { seedsFrom } from "../../../../support/seeds.js";

const MARKS = 20;

for (const seed of seedsFrom(1, 3)) {
  test(`seed ${seed}: also one that lags, or applies its log again after a crash`, async () => {
    const prng = new Prng(BigInt(seed));
    const cluster = await RaftCluster.open({ seed });
    await cluster.mustTransfer(2, 1);
    const [leader, slow] = [cluster.store(1), cluster.store(3)];
    const seen = new Set<string>();
    const watch = (store: TestStore): void =>
      store.live.watchMarks((_id, _index, [mark]) => seen.add(`${store.id} ${mark} ${store.get("k")}`));
    cluster.stores.forEach(watch);
    const expected: string[] = [];
    for (let mark = 0; mark < MARKS; mark++) {
      if (prng.ratio(2, 3)) cluster.partition([1, 2]);
      else cluster.heal();
      cluster.put(leader, "k", `${mark}`);
      await cluster.tick();
      leader.live.send(2, { kind: "mark", note: Uint8Array.of(mark) });
      cluster.put(leader, "k", "later");
      await cluster.settle();
      expected.push(...cluster.stores.map(({ id }) => `${id} ${mark} ${mark}`));
      if (prng.ratio(3, 4)) continue;
      slow.crash(0);
      slow.open();
      slow.start();
      watch(slow);
    }
    cluster.heal();
    await cluster.until("all have applied", () => slow.peer(2)?.applied === leader.peer(2)?.applied);
    assert.equal([...seen].sort(), expected.sort());
    cluster.shutdown();
  });
}

test.run();
