/** Stores with the default timers lose one of them. After each step, no lease may overlap a later term's leader. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../../../src/base/index.js";
import { GRANTED_LEASE_KEY, raftStateKey } from "../../../../../src/format/codec/index.js";
import { ConfChangeType, MessageType } from "../../../../../src/store/raft/index.js";
import { type Peer, REPLICATION_DEFAULTS } from "../../../../../src/store/raftstore/index.js";
import { encodeRaftLocalState } from "../../../../../src/store/raftstore/types/local_state.js";
import { outcomes, RaftCluster } from "../../../../support/raft/cluster.js";

const STEP_MS = 50;
/** The timeout, and one beat. */
const GAP_MS = 1800;
const QUICK = {
  raftBaseTickIntervalMs: 50,
  raftStoreMaxLeaderLeaseMs: 450,
  storeLivenessTimeoutMs: 500,
};

const peerOn = (cluster: RaftCluster, id: number) => cluster.store(id).peer(2) as Peer;
const terms = (cluster: RaftCluster) => cluster.stores.map((store) => store.peer(2)?.term);

/** Lets time pass until `isDone`, or `ms` at most. Returns how long that took. */
async function pass(cluster: RaftCluster, ms: number, isDone = () => false): Promise<number> {
  for (let passed = 0; passed < ms; passed += STEP_MS) {
    if (isDone()) return passed;
    cluster.clock.advance(STEP_MS);
    await cluster.settle();
    const peers = cluster.stores.flatMap((store) => store.peer(2) ?? []);
    for (const holder of peers.filter((peer) => peer.canReadLocally())) {
      assert.not.ok(
        peers.some((peer) => peer.isLeader && peer.term > holder.term),
        "a lease has outlived its term",
      );
    }
  }
  return ms;
}

/** Store 1 leads. */
async function led({ stores = 3, voters = 5, isAsleep = false } = {}): Promise<RaftCluster> {
  const { storeLivenessTimeoutMs } = REPLICATION_DEFAULTS;
  const options = { storeLivenessTimeoutMs, hibernateRegions: isAsleep };
  const cluster = await RaftCluster.open({ stores, voters: Math.min(voters, stores), options });
  await pass(cluster, 60_000, () => cluster.leaderOf(2) !== undefined);
  const leader = cluster.leaderOf(2) ?? cluster.store(1);
  cluster.admin(leader, 2, { kind: "transferLeader", peer: peerOn(cluster, 1).self });
  await pass(cluster, isAsleep ? 25_000 : 3000);
  assert.equal([peerOn(cluster, 1).isLeader, peerOn(cluster, 1).isHibernating], [true, isAsleep]);
  return cluster;
}

/** Returns how long it takes until a leader of a new term has committed. */
function gapOf(cluster: RaftCluster): Promise<number> {
  const { term } = peerOn(cluster, 2);
  const serves = (peer?: Peer) => peer?.isLeader && peer.storage.appliedTerm > term;
  return pass(cluster, 30_000, () => cluster.stores.some((store) => serves(store.peer(2))));
}

async function mustElectSoon(cluster: RaftCluster, withinMs = GAP_MS): Promise<void> {
  const gap = await gapOf(cluster);
  assert.ok(gap <= withinMs, `${gap} ms\n${cluster.show()}`);
}

for (const [fate, type, role] of [
  ["removal", ConfChangeType.RemoveNode, 0],
  ["demotion", ConfChangeType.AddLearnerNode, 1],
] as const) {
  test(`a successor that commits its own ${fate} hands over at once`, async () => {
    const cluster = await led({ stores: 4 });
    const { confVer } = peerOn(cluster, 3).region;
    // Only store 2 gets the entry, so only it can win.
    cluster.filter = (from, to) => from !== 1 || to === 2;
    const changes = [{ type, peer: { ...peerOn(cluster, 2).self, role } }];
    cluster.admin(cluster.store(1), 2, { kind: "changePeer", changes });
    await cluster.settle();
    cluster.store(1).crash();
    const leads = (id: number) => peerOn(cluster, id).isLeader;
    const gap = await pass(cluster, 30_000, () => leads(3) || leads(4));
    assert.ok(gap <= GAP_MS, `${gap} ms\n${cluster.show()}`);
    assert.is(peerOn(cluster, 3).region.confVer, confVer + 1);
  });
}

const { AddLearnerNode: DEMOTE, AddNode: PROMOTE } = ConfChangeType;

/** Store 1 changes the roles of the peers on these stores. No time passes, so no tick sends a heartbeat. */
async function setRoles(cluster: RaftCluster, types: Record<number, ConfChangeType>): Promise<void> {
  const changes = Object.entries(types).map(([store, type]) => {
    return { type, peer: { id: 10 + Number(store), storeId: Number(store), role: type === DEMOTE ? 1 : 0 } } as const;
  });
  const answers = cluster.admin(cluster.store(1), 2, { kind: "changePeer", changes });
  await cluster.settle();
  assert.is(outcomes(answers), "ok");
}

for (const [what, stores, voters, steps] of [
  ["one voter becomes three", 3, 1, [{ 2: PROMOTE }, { 3: PROMOTE }]],
  ["the follower that has answered is replaced", 4, 3, [{ 2: DEMOTE, 4: PROMOTE }, {}]],
] as const) {
  test(`a lease does not outlast the voters that gave it: ${what}`, async () => {
    const cluster = await led({ stores, voters });
    for (let id = voters + 1; id <= stores; id++) await setRoles(cluster, { [id]: DEMOTE });
    await pass(cluster, 5000);
    cluster.filter = (from, _to, { message }) => from !== 3 || message?.type !== MessageType.HeartbeatResponse;
    await pass(cluster, 2500);
    for (const step of steps) await setRoles(cluster, step);
    // The last two stores are a quorum. They give the leader up before it notices, because it pauses.
    cluster.partition([1, stores - 2], [stores - 1, stores]);
    const { term } = peerOn(cluster, 1);
    cluster.store(1).isPaused = true;
    await pass(cluster, 700);
    cluster.store(1).isPaused = false;
    await pass(cluster, 5000);
    assert.ok(peerOn(cluster, stores).term > term);
  });
}

test("a leader gets a new lease after a change of voters without waiting for a tick", async () => {
  const cluster = await led();
  await setRoles(cluster, { 3: DEMOTE });
  assert.ok(peerOn(cluster, 1).canReadLocally());
});

const FAULTS: Record<string, (cluster: RaftCluster) => unknown> = {
  dies: (cluster) => cluster.store(1).crash(),
  freezes: (cluster) => Object.assign(cluster.store(1), { isPaused: true }),
  restarts: (cluster) => cluster.restart(1),
  "is cut off": (cluster) => cluster.partition([1], [2, 3, 4, 5]),
  "hears nothing": (cluster) => {
    cluster.filter = (_from, to) => to !== 1;
  },
  "is not heard": (cluster) => {
    cluster.filter = (from) => from !== 1;
  },
};

for (const [fault, cause] of Object.entries(FAULTS)) {
  test(`a leader whose store ${fault} is replaced by one election, asleep or awake`, async () => {
    for (const [stores, isAsleep] of [
      [3, false],
      [3, true],
      [5, false],
    ] as const) {
      const cluster = await led({ stores, isAsleep });
      const { term } = peerOn(cluster, 2);
      await cause(cluster);
      // A deaf store's next beat still answers the last one that it has heard.
      await mustElectSoon(cluster, fault === "hears nothing" ? GAP_MS + 300 : GAP_MS);
      assert.is(peerOn(cluster, 2).term, term + 1n);
    }
  });
}

for (const behind of [2, 3]) {
  test(`the longer log wins at once, although store ${behind} lacks an entry and notices later`, async () => {
    const cluster = await led();
    cluster.filter = (_from, to, { extra }) => to !== behind || extra === "beat";
    cluster.put(cluster.store(1), "k", "v");
    await cluster.settle();
    cluster.filter = (from, to, { extra }) => from !== 1 || (to === behind && extra === "beat");
    await pass(cluster, 300);
    cluster.store(1).crash();
    await mustElectSoon(cluster);
    assert.is(cluster.leaderOf(2)?.get("k"), "v");
  });
}

test("a leader has no lease after a suspension, and a jump of its wall clock costs one renewal", async () => {
  const cluster = await led();
  const [leader, before] = [peerOn(cluster, 1), terms(cluster)];
  // The first outlasts only the support of the other stores.
  for (const stepMs of [2000, 30 * 86_400_000]) {
    assert.ok(leader.canReadLocally());
    cluster.clock.offsetMs += stepMs;
    assert.not(leader.canReadLocally());
    await pass(cluster, 2500, () => leader.canReadLocally());
  }
  cluster.clock.offsetMs = 0;
  assert.equal([leader.canReadLocally(), terms(cluster)], [true, before]);
});

test("a campaign whose messages are lost is repeated within four ticks", async () => {
  const cluster = await led();
  cluster.store(1).crash();
  cluster.filter = (_from, _to, { extra }) => extra === "beat";
  await pass(cluster, GAP_MS);
  cluster.heal();
  await mustElectSoon(cluster, 4000);
});

test("a leader that is cut off answers its writes when the others elect", async () => {
  const cluster = await led();
  cluster.partition([1], [2, 3]);
  const answers = cluster.put(cluster.store(1), "k", "v");
  await pass(cluster, GAP_MS);
  assert.match(outcomes(answers), /undetermined/i);
});

test("a leader that has stepped down frees the votes of followers that have noticed nothing", async () => {
  const cluster = await led();
  for (const id of [2, 3]) cluster.store(id).isPaused = true;
  await pass(cluster, 2500);
  assert.not.ok(peerOn(cluster, 1).isLeader);
  for (const id of [2, 3]) cluster.store(id).isPaused = false;
  await mustElectSoon(cluster, 600);
});

test("a leader whose disk hangs is replaced, but not if all disks hang", async () => {
  const cluster = await led();
  const hang = (...ids: number[]) => {
    for (const { id, live } of cluster.stores) live.watchdog.isStalled = ids.includes(id);
  };
  const leftOut = () => cluster.stores.filter(({ live }) => live.liveness.isLeftOut).map(({ id }) => id);
  const before = terms(cluster);
  hang(1, 2, 3);
  await pass(cluster, 10_000);
  assert.equal([terms(cluster), leftOut()], [before, []]);
  hang(1);
  cluster.store(1).holdWrites = true;
  await mustElectSoon(cluster);
  assert.equal([peerOn(cluster, 1).isLeader, leftOut()], [false, [1]]);
  hang();
  await pass(cluster, 600);
  assert.ok(cluster.store(2).live.liveness.isAlive(1));
});

test("a transfer to a store that goes is given up, and none begins", async () => {
  const cluster = await led();
  const transfer = { kind: "transferLeader", peer: peerOn(cluster, 3).self } as const;
  cluster.store(3).crash();
  cluster.admin(cluster.store(1), 2, transfer);
  await pass(cluster, GAP_MS);
  const refused = cluster.admin(cluster.store(1), 2, transfer);
  const answers = cluster.put(cluster.store(1), "k", "v");
  await cluster.settle();
  assert.equal([refused[0]?.ok, outcomes(answers)], [false, "ok"]);
});

test("short pauses, a long pause of a follower and one broken link cause no election", async () => {
  const cluster = await led();
  const before = terms(cluster);
  for (let i = 0; i < 30; i++) {
    const store = cluster.store(1 + (i % 3));
    store.isPaused = true;
    await pass(cluster, i === 10 ? 5000 : 900);
    store.isPaused = false;
    await pass(cluster, 350 + STEP_MS * i);
  }
  cluster.clock.advance(60_000);
  await pass(cluster, 3000);
  cluster.partition([1, 2], [2, 3]);
  await pass(cluster, 30_000);
  assert.equal([terms(cluster), cluster.leaderOf(2)?.id], [before, 1]);
});

test("a lease does not come back with the support of its followers", async () => {
  const cluster = await led();
  cluster.partition([1], [2, 3]);
  cluster.store(1).isPaused = true;
  await mustElectSoon(cluster);
  cluster.filter = (from, to, { extra }) => (from !== 1 && to !== 1) || extra === "beat";
  cluster.store(1).isPaused = false;
  await pass(cluster, 3000);
  assert.ok(peerOn(cluster, 1).isLeader && cluster.store(2).live.liveness.isAlive(1));
});

test("nobody votes early against a leader whose lease needs no support", async () => {
  const cluster = await led();
  cluster.filter = (from, _to, { message }) => {
    if (from === 1 && message?.type === MessageType.Heartbeat) message.rejectHint = 0;
    return true;
  };
  await pass(cluster, 2000);
  cluster.store(1).crash();
  assert.ok((await gapOf(cluster)) >= 8000);
});

test("followers with shorter timers shorten the lease", async () => {
  const cluster = await led();
  for (const id of [2, 3]) {
    cluster.store(id).ownOptions = QUICK;
    await cluster.restart(id);
  }
  for (let i = 0; i < 60; i++) {
    await pass(cluster, 200);
    cluster.read(cluster.store(2));
  }
  await cluster.settle();
  assert.is(cluster.leaderOf(2)?.id, 1);
  cluster.filter = (from, to, { extra }) => (from !== 1 && to !== 1) || extra === "beat";
  await mustElectSoon(cluster, 3000);
});

test("a restart with shorter timers honours the lease that the store has granted", async () => {
  const cluster = await led();
  const record = () => toHex(cluster.store(2).engine.get("raft", GRANTED_LEASE_KEY) as Uint8Array);
  cluster.filter = (from, to, { extra }) => (from !== 1 && to !== 1) || extra === "beat";
  for (const id of [2, 3, 2, 3]) {
    cluster.store(id).ownOptions = QUICK;
    await cluster.restart(id);
  }
  assert.is(record(), "00002328");
  await mustElectSoon(cluster, 12_000);
  assert.is(record().toLowerCase(), "000001c2");
});

test("a new peer of a split keeps the promise that one without data has made before a restart", async () => {
  const cluster = await led();
  const { engine } = cluster.store(3);
  const batch = engine.newWriteBatch();
  batch.put("raft", raftStateKey(100), encodeRaftLocalState({ term: 6, vote: 0, commit: 0, lastIndex: 0 }));
  await engine.write(batch, { sync: true });
  cluster.filter = (_from, _to, { regionId }) => regionId !== 100;
  const parts = [{ splitKey: utf8("m"), newRegionId: 100, newPeerIds: [101, 102, 103] }];
  cluster.admin(cluster.store(1), 2, { kind: "split", rightDerive: true, parts });
  await cluster.settle();
  const refuses = (id: number) => cluster.store(id).peer(100)?.rawNode.refusesFirstVotes;
  assert.equal([refuses(2), refuses(3)], [false, true]);
});

test("a store that stops before it has met its neighbours sends no beats afterwards", async () => {
  const cluster = await led();
  const store = cluster.store(3);
  store.crash();
  store.open();
  store.start();
  store.live.shutdown();
  await cluster.settle();
  const senders = new Set<number>();
  cluster.filter = (from) => senders.add(from).size > 0;
  await pass(cluster, 1000);
  assert.equal([...senders].sort(), [1, 2]);
});

test.run();
