/** Stores with the default timers fall sick, one or all. Store 1 leads at first. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { REPLICATION_DEFAULTS } from "../../../../../src/store/raftstore/index.js";
import { outcomes, RaftCluster, type TestStore } from "../../../../support/raft/cluster.js";

const STEP_MS = 100;
/** Eight beats to notice, ten to be sure, and one for the news to travel. */
const MOVE_MS = 5700;
const LONG_MS = 20_000;

const SICKNESSES = ["isDiskFull", "isCutFromPd"] as const;

const leaderId = ({ stores }: RaftCluster) => stores.find((store) => store.peer(2)?.isLeader)?.id;
const termOf = (cluster: RaftCluster) => cluster.store(2).peer(2)?.term ?? 0n;

async function pass(cluster: RaftCluster, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    cluster.clock.advance(STEP_MS);
    await cluster.settle();
  }
}

function transfer(cluster: RaftCluster, to: number) {
  const peer = { id: 10 + to, storeId: to, role: 0 } as const;
  return cluster.admin(cluster.store(leaderId(cluster) ?? 0), 2, { kind: "transferLeader", peer });
}

async function put(cluster: RaftCluster): Promise<string> {
  const answers = cluster.put(cluster.store(leaderId(cluster) ?? 0), "k", "v");
  await cluster.settle();
  return outcomes(answers);
}

/** The stores in `older` say nothing of their ailments, as those of version 0.7. */
async function led({ isAsleep = false, older = [] as number[] } = {}): Promise<RaftCluster> {
  const { storeLivenessTimeoutMs } = REPLICATION_DEFAULTS;
  const cluster = await RaftCluster.open({ options: { storeLivenessTimeoutMs, hibernateRegions: isAsleep }, older });
  while (leaderId(cluster) === undefined) await pass(cluster, 1000);
  transfer(cluster, 1);
  await pass(cluster, isAsleep ? 25_000 : 3000);
  assert.equal([leaderId(cluster), cluster.store(1).peer(2)?.isHibernating], [1, isAsleep]);
  return cluster;
}

for (const sickness of SICKNESSES) {
  for (const isAsleep of [false, true]) {
    test(`a sick leader steps aside until it is well: ${sickness}, asleep ${isAsleep}`, async () => {
      const cluster = await led({ isAsleep });
      const term = termOf(cluster);
      cluster.store(1)[sickness] = true;
      await pass(cluster, MOVE_MS);
      assert.is.not(leaderId(cluster), 1);
      assert.is(await put(cluster), "ok");
      const refused = transfer(cluster, 1);
      await pass(cluster, LONG_MS);
      assert.equal([refused[0]?.ok, termOf(cluster)], [false, term + 1n]);
      cluster.store(1)[sickness] = false;
      await pass(cluster, 2000);
      transfer(cluster, 1);
      await pass(cluster, LONG_MS);
      assert.is(leaderId(cluster), 1);
    });
  }

  test(`no leader moves if all stores fall sick and recover, two seconds apart: ${sickness}`, async () => {
    const cluster = await led();
    const term = termOf(cluster);
    for (const [isSick, order] of [[true, [1, 2, 3]] as const, [false, [3, 2, 1]] as const]) {
      for (const id of order) {
        cluster.store(id)[sickness] = isSick;
        await pass(cluster, 900);
      }
      await pass(cluster, LONG_MS);
    }
    assert.is(termOf(cluster), term);
  });

  test(`a store that says nothing of itself gets no leader from a sick one: ${sickness}`, async () => {
    for (const [older, leader] of [[[2], 3] as const, [[2, 3], 1] as const]) {
      const cluster = await led({ older: [...older] });
      cluster.store(1)[sickness] = true;
      await pass(cluster, LONG_MS);
      assert.is(leaderId(cluster), leader);
    }
  });
}

test("no leader moves to a store that notices the loss of PD later, because its timeout is longer", async () => {
  const cluster = await led();
  cluster.store(3).ownOptions = { storeLivenessTimeoutMs: 4 * REPLICATION_DEFAULTS.storeLivenessTimeoutMs };
  await cluster.restart(3);
  await pass(cluster, LONG_MS);
  const term = termOf(cluster);
  for (const store of cluster.stores) store.isCutFromPd = true;
  await pass(cluster, LONG_MS);
  assert.equal([leaderId(cluster), termOf(cluster)], [1, term]);
});

test("a leader moves only where it gains something and loses nothing", async () => {
  const cluster = await led();
  const term = termOf(cluster);
  cluster.store(2).isCutFromPd = cluster.store(3).isCutFromPd = true;
  await pass(cluster, MOVE_MS);
  cluster.store(1).isDiskFull = true;
  await pass(cluster, LONG_MS);
  assert.is(termOf(cluster), term);
  cluster.store(1).isCutFromPd = true;
  await pass(cluster, LONG_MS);
  assert.equal([termOf(cluster), await put(cluster)], [term + 1n, "ok"]);
});

test("a sick store that gets a Region from an older one passes it on", async () => {
  const cluster = await led({ older: [1] });
  cluster.store(2).isDiskFull = true;
  await pass(cluster, MOVE_MS);
  // This version refuses the command, so the order goes straight to Raft.
  cluster.store(1).peer(2)?.rawNode.transferLeader(12);
  await pass(cluster, 3000);
  assert.is(leaderId(cluster), 3);
});

const LOSSES: Record<string, (store: TestStore) => void> = {
  full: (store) => {
    store.isDiskFull = true;
  },
  gone: (store) => store.crash(),
};

for (const [name, lose] of Object.entries(LOSSES)) {
  test(`writes do not use up the reserve of a store that the majority needs, because another is ${name}`, async () => {
    const cluster = await led();
    cluster.store(2).isDiskFull = true;
    await pass(cluster, 3000);
    assert.is(await put(cluster), "ok");
    lose(cluster.store(3));
    await pass(cluster, 3000);
    assert.is(await put(cluster), "diskFull");
    cluster.store(2).isDiskFull = false;
    await pass(cluster, 3000);
    assert.is(await put(cluster), "ok");
  });
}

test.run();
