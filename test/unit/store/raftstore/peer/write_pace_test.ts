/** When the writes of a leader with followers wait for its previous entry. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Peer } from "../../../../../src/store/raftstore/index.js";
import { WritePace } from "../../../../../src/store/raftstore/peer/write_pace.js";
import { outcomes, RaftCluster, type TestStore } from "../../../../support/raft/cluster.js";

const WRITE_MS = 2;

/** Lets the pace see entries whose commits take these times. */
function paceAfter(...commitsMs: number[]): WritePace {
  const pace = new WritePace();
  for (const [i, commitMs] of commitsMs.entries()) {
    pace.onProposed(i + 1, 100 * i);
    pace.observe({ persisted: i + 1, committed: i }, 100 * i + WRITE_MS);
    pace.observe({ persisted: i + 1, committed: i + 1 }, 100 * i + commitMs);
  }
  return pace;
}

/** Returns whether writes wait for an entry that is proposed, written, and applied. */
function waits(pace: WritePace, ageMs = 1): boolean[] {
  pace.onProposed(100, 10_000);
  const at = (persisted: number, applied: number): boolean =>
    pace.holds({ persisted, committed: applied }, applied, 10_000 + ageMs);
  return [at(99, 99), at(100, 99), at(100, 100)];
}

test("writes wait for near followers, but not for far ones", () => {
  assert.equal(waits(paceAfter(3)), [true, true, false]);
  assert.equal(waits(paceAfter(50)), [true, false, false]);
});

test("the pace follows a quorum that moves away, and one that comes back", () => {
  assert.equal(waits(paceAfter(3, 3, 50)), [true, false, false]);
  assert.equal(waits(paceAfter(50, ...Array<number>(30).fill(3))), [true, true, false]);
});

test("nothing waits for a first entry, or for one that is overdue", () => {
  assert.equal(waits(paceAfter()), [false, false, false]);
  assert.equal(waits(paceAfter(3), 11), [false, false, false]);
});

async function withNearFollowers() {
  const cluster = await RaftCluster.open();
  const store = await cluster.mustLead();
  const peer = store.peer(2) as Peer;
  peer.pace = paceAfter(3);
  const { lastIndex } = peer.rawNode;
  const putThree = async () => {
    const answers = [];
    for (const value of ["1", "2", "3"]) {
      answers.push(cluster.put(store, "k", value));
      await cluster.settle();
    }
    return answers;
  };
  return { cluster, store, putThree, entries: () => peer.rawNode.lastIndex - lastIndex };
}

test("writes that have waited share an entry, which all replicas apply without a tick", async () => {
  const { cluster, entries, putThree, store } = await withNearFollowers();
  const follower = cluster.stores.find((each) => each !== store) as TestStore;
  const { writes } = follower;
  store.holdWrites = true;
  const answers = await putThree();
  store.holdWrites = false;
  for (const done of store.held.splice(0)) done();
  await cluster.settle();
  assert.equal([entries(), ...answers.map(outcomes)], [2, "ok", "ok", "ok"]);
  assert.is(follower.writes - writes, 3, "the first entry is applied with the log of the second");
  assert.equal(
    cluster.stores.map((each) => each.get("k")),
    ["3", "3", "3"],
  );
});

test("a tick ends the wait for an entry whose messages are lost", async () => {
  const { cluster, entries, putThree } = await withNearFollowers();
  cluster.filter = () => false;
  await putThree();
  assert.is(entries(), 1);
  await cluster.tick(1);
  assert.is(entries(), 2);
});

test.run();
