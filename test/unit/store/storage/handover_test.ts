/** A store leaves its regions to the others: real stores with default ticks, in virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { MessageType } from "../../../../src/store/raft/index.js";
import { Handover, type HandoverOutcome } from "../../../../src/store/storage/region/handover.js";
import { type AskSuccessor, answerLeaver } from "../../../../src/store/storage/region/successors.js";
import { type ClusterOptions, outcomes, RaftCluster } from "../../../support/raft/cluster.js";

const LIMIT_MS = 10_000;
const STEP_MS = 10;

async function ledByFirst(options: ClusterOptions = {}): Promise<RaftCluster> {
  const cluster = await RaftCluster.open(options);
  await cluster.mustTransfer(2, 1);
  return cluster;
}

/** Begins the handover of a store. The stores in `frozen` never answer its questions. */
function leave(cluster: RaftCluster, id: number, frozen: readonly number[] = []) {
  const ask: AskSuccessor = async (storeId, regions) => {
    if (frozen.includes(storeId)) {
      return new Promise((resolve) => timers.after(1500, () => resolve("silent")));
    }
    const { store } = cluster.store(storeId);
    return store === undefined ? "away" : answerLeaver(regions, store);
  };
  const { live: store, timers } = cluster.store(id);
  let outcome: HandoverOutcome | undefined;
  void new Handover({ ask, clock: cluster.clock, store, timers }).run(LIMIT_MS).then((it) => {
    outcome = it;
  });
  return {
    async within(ms: number): Promise<HandoverOutcome | undefined> {
      await cluster.settle();
      for (let passed = 0; passed < ms && outcome === undefined; passed += STEP_MS) {
        cluster.clock.advance(STEP_MS);
        await cluster.settle();
      }
      return outcome;
    },
  };
}

/** Ends a store, and writes without letting any time pass. */
async function mustWriteWithout(cluster: RaftCluster, id: number): Promise<void> {
  cluster.store(id).crash();
  const leader = cluster.leaderOf(2);
  assert.ok(leader, "another store has the lease");
  const answers = cluster.put(leader, "z", "v");
  await cluster.settle();
  assert.is(outcomes(answers), "ok");
}

function transferTo(cluster: RaftCluster, storeId: number) {
  const peer = { id: 10 + storeId, storeId, role: 0 } as const;
  return cluster.admin(cluster.store(1), 2, { kind: "transferLeader", peer });
}

test("200 sleeping leaders go to both other stores, half each", async () => {
  const cluster = await ledByFirst({ options: { hibernateRegions: true } });
  const parts = Array.from({ length: 199 }, (_, at) => {
    const id = 1000 + 4 * at;
    return { splitKey: utf8(`k${id}`), newRegionId: id, newPeerIds: [id + 1, id + 2, id + 3] };
  });
  await cluster.mustAdmin(2, () => ({ kind: "split", parts, rightDerive: true }));
  const peersOf = (id: number) => cluster.store(id).live.delegates();
  await cluster.until("all sleep", () => peersOf(1).every((peer) => peer.isHibernating));
  assert.equal(await leave(cluster, 1).within(400), { ledBefore: 200, ledAfter: 0, unsettled: 0 });
  const serving = [2, 3].map((id) => peersOf(id).filter((peer) => peer.canReadLocally()).length);
  assert.equal(serving, [100, 100]);
  await mustWriteWithout(cluster, 1);
});

for (const [role, id] of [
  ["leader", 1],
  ["follower", 2],
] as const) {
  test(`a ${role} stays until the store that has come back has caught up`, async () => {
    const cluster = await ledByFirst();
    cluster.store(3).crash();
    for (let i = 0; i < 200; i++) {
      cluster.put(cluster.store(1), "k", `${i}`);
      await cluster.settle();
    }
    cluster.filter = (_, to, { message }) => to !== 3 || message?.type !== MessageType.Append;
    await cluster.restart(3);
    const leaving = leave(cluster, id);
    assert.is(await leaving.within(3000), undefined);
    cluster.heal();
    assert.is((await leaving.within(1100))?.unsettled, 0);
    assert.is(cluster.store(3).get("k"), "199");
    await mustWriteWithout(cluster, id);
  });
}

test("leaders refuse to transfer to a store that leaves, until it has restarted", async () => {
  const cluster = await ledByFirst();
  assert.ok(await leave(cluster, 2).within(100));
  const answers = transferTo(cluster, 2);
  await cluster.settle();
  assert.is(answers[0]?.ok, false);
  await mustWriteWithout(cluster, 2);
  await cluster.restart(2);
  await cluster.mustTransfer(2, 2);
});

test("a leadership that was on its way is passed on", async () => {
  const cluster = await ledByFirst();
  const answers = transferTo(cluster, 2);
  assert.is((await leave(cluster, 2).within(100))?.ledAfter, 0);
  assert.is(outcomes(answers), "ok");
  await mustWriteWithout(cluster, 2);
});

test("a frozen store gets no leader, and the others are enough", async () => {
  const cluster = await ledByFirst({ stores: 5 });
  cluster.partition([1, 3, 4, 5]);
  assert.is((await leave(cluster, 1, [2]).within(700))?.ledAfter, 0);
  await mustWriteWithout(cluster, 1);
});

test("nobody waits if no majority stays", async () => {
  const kept = { ledBefore: 1, ledAfter: 1, unsettled: 0 };
  for (const stores of [1, 2]) assert.equal(await leave(await ledByFirst({ stores }), 1).within(0), kept);
  const halved = await ledByFirst();
  halved.store(3).crash();
  assert.equal(await leave(halved, 1).within(STEP_MS), kept);
  const whole = await ledByFirst();
  for (const leaving of [1, 2, 3].map((id) => leave(whole, id))) {
    assert.is((await leaving.within(2 * STEP_MS))?.unsettled, 0);
  }
});

test("a silent store gets time to finish its start, but not the whole limit", async () => {
  const cluster = await ledByFirst();
  cluster.partition([1, 2]);
  await cluster.until("it is gone", () => cluster.store(1).live.liveness.isGone(3));
  const leaving = leave(cluster, 1, [3]);
  assert.is(await leaving.within(4000), undefined);
  assert.is((await leaving.within(1000))?.unsettled, 0);
});

test("a handover that has no effect ends at its limit", async () => {
  const cluster = await ledByFirst();
  cluster.filter = (_from, _to, { message }) => message?.type !== MessageType.TimeoutNow;
  assert.equal(await leave(cluster, 1).within(LIMIT_MS), {
    ledBefore: 1,
    ledAfter: 1,
    unsettled: 1,
  });
});

test.run();
