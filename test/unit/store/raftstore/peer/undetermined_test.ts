/**
 * Every way in which a write ends, and what its client hears: "ok", an error after which it may be
 * sent again, or "undetermined" where it may have happened. A write that is told to be repeatable
 * must not be there, then or later.
 * @quick SEED=1..5
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../../../src/base/index.js";
import { ConfChangeType, MessageType } from "../../../../../src/store/raft/index.js";
import { abandonedAnswer } from "../../../../../src/store/raftstore/apply/pending_commands.js";
import type { CommandResult, Peer } from "../../../../../src/store/raftstore/index.js";
import { outcomes, RaftCluster, type TestStore } from "../../../../support/raft/cluster.js";
import { IS_REPLAY, seedsFrom } from "../../../../support/seeds.js";

interface Scene {
  readonly cluster: RaftCluster;
  /** The leader that took the write "k" = "v". */
  readonly old: TestStore;
  readonly others: readonly TestStore[];
  readonly answers: CommandResult<unknown>[];
}

/**
 * A leader with a write in its log and no answer to it. `isReplicated`: the others have the entry,
 * and only what they say of it is lost; else the entry does not leave.
 */
async function withOpenWrite(isReplicated: boolean): Promise<Scene> {
  const cluster = await RaftCluster.open();
  await cluster.mustPut("a", "1");
  const old = await cluster.mustLead();
  const others = cluster.stores.filter((store) => store !== old);
  await cluster.until("all are equal", () => others.every((store) => store.get("a") === "1"));
  cluster.filter = (from, to) => from !== old.id && to !== old.id;
  if (isReplicated) cluster.filter = (from) => from === old.id;
  const answers = cluster.put(old, "k", "v");
  await cluster.settle();
  assert.is(outcomes(answers), "");
  return { cluster, old, others, answers };
}

/** The others go on without the old leader. */
async function newLeader({ cluster, old, others }: Scene): Promise<TestStore> {
  cluster.partition(
    [old.id],
    others.map(({ id }) => id),
  );
  const isLed = (): boolean => others.some((store) => store.peer(2)?.canReadLocally() === true);
  await cluster.until("another leader", isLed);
  return others.find((store) => store.peer(2)?.canReadLocally()) as TestStore;
}

test("the store stops: what is in the log is undetermined, and may be committed by others", async () => {
  const scene = await withOpenWrite(true);
  const { answers, old, others } = scene;
  old.live.shutdown();
  assert.is(outcomes(answers), "undetermined");
  const leader = await newLeader(scene);
  assert.is(leader.get("k"), "v");
  for (const store of others) store.live.shutdown();
});

test("the store stops: what no peer has seen may be sent again", async () => {
  const cluster = await RaftCluster.open();
  await cluster.mustPut("a", "1");
  const leader = await cluster.mustLead();
  const answers = cluster.put(leader, "k", "v");
  leader.live.shutdown();
  assert.is(outcomes(answers), "other");
  await cluster.restart(leader.id);
  await cluster.mustPut("a", "2");
  assert.ok(cluster.stores.every((store) => store.get("k") === undefined));
  cluster.shutdown();
});

test("another leader commits the entry: its proposer hears so", async () => {
  const scene = await withOpenWrite(true);
  const { answers, cluster, old } = scene;
  await newLeader(scene);
  cluster.heal();
  await cluster.until("the old leader applies it", () => old.get("k") === "v");
  assert.is(outcomes(answers), "ok");
  cluster.shutdown();
});

test("another leader's entry took the place: the write may be sent again", async () => {
  const scene = await withOpenWrite(false);
  const { answers, cluster, old } = scene;
  await newLeader(scene);
  cluster.heal();
  await cluster.until("the old leader follows", () => answers.length > 0);
  assert.is(outcomes(answers), "staleCommand");
  await cluster.tick(20);
  assert.is(old.get("k"), undefined);
  cluster.shutdown();
});

for (const isHeard of [true, false]) {
  const title = isHeard ? "hears nobody" : "is heard by nobody";
  test(`a leader that ${title} gives its writes up without waiting for the end of the cut`, async () => {
    const { answers, cluster, old, others } = await withOpenWrite(isHeard);
    cluster.filter = (from, to) => (isHeard ? to : from) !== old.id;
    await cluster.until("the write is answered", () => answers.length > 0, 50);
    const told = outcomes(answers);
    assert.ok(told === "undetermined" || (told === "staleCommand" && !isHeard), told);
    await cluster.until("another leader", () => cluster.leaderOf(2) !== undefined);
    cluster.heal();
    await cluster.mustPut("a", "2");
    await cluster.until("the old leader follows", () => old.get("a") === "2");
    for (const store of [old, ...others]) assert.is(store.get("k"), isHeard ? "v" : undefined);
    assert.is(answers.length, 1);
    cluster.shutdown();
  });
}

for (const isReplicated of [true, false]) {
  const title = isReplicated ? "with the write in it" : "without the write";
  test(`a snapshot comes in place of the log, ${title}: undetermined`, async () => {
    const scene = await withOpenWrite(isReplicated);
    const { answers, cluster, old } = scene;
    const leader = await newLeader(scene);
    // The write may stand at any index that the snapshot covers.
    for (let i = 0; i < 5; i++) {
      const written = cluster.put(leader, `b${i}`, "2");
      await cluster.until(`b${i}`, () => written[0]?.ok === true);
    }
    const peer = leader.peer(2) as Peer;
    const { applied: index, rawNode } = peer;
    const term = rawNode.termAt(index) as number;
    const cut = cluster.admin(leader, 2, { kind: "compactLog", index, term });
    await cluster.until("the log is cut", () => cut[0]?.ok === true);
    let snapshots = 0;
    cluster.filter = (_from, to, { message }) => {
      if (to === old.id && message?.type === MessageType.Snapshot) snapshots++;
      return true;
    };
    await cluster.until("the old leader has the data", () => old.get("b4") === "2");
    await cluster.settle();
    assert.ok(snapshots > 0, "by a snapshot");
    assert.is(old.get("k"), isReplicated ? "v" : undefined);
    assert.is(outcomes(answers), "undetermined", "at once, not with the next entry");
    cluster.shutdown();
  });
}

test("the peer is removed while it is away: undetermined", async () => {
  const scene = await withOpenWrite(true);
  const { answers, cluster, old } = scene;
  const leader = await newLeader(scene);
  const { self } = old.peer(2) as Peer;
  const removal = [{ type: ConfChangeType.RemoveNode, peer: self }];
  const removed = cluster.admin(leader, 2, { kind: "changePeer", changes: removal });
  await cluster.until("the old leader is no member", () => removed[0]?.ok === true);
  cluster.heal();
  await cluster.until("it has left", () => old.peer(2) === undefined, 3000);
  await cluster.settle();
  assert.is(outcomes(answers), "undetermined");
  assert.is(leader.get("k"), "v");
  cluster.shutdown();
});

test("what a committed entry means for a proposal that its own entry will not answer", () => {
  const committed = { index: 10, term: 5 };
  const rows: readonly (readonly [index: number, term: number, kind: string])[] = [
    [9, 4, "undetermined"],
    [10, 5, "undetermined"],
    [11, 5, "undetermined"],
    [11, 6, "undetermined"],
    [11, 4, "staleCommand"],
  ];
  for (const [index, term, kind] of rows) {
    const answer = abandonedAnswer({ index, term }, committed, "why");
    assert.is(answer.ok ? "ok" : answer.error.kind, kind, `${index} of term ${term}`);
  }
});

interface Write {
  readonly key: string;
  readonly answers: CommandResult<unknown>[];
}

/** Cuts the log of whoever leads, so that who is away gets a snapshot. */
function compact(cluster: RaftCluster): void {
  const leader = cluster.leaderOf(2);
  const peer = leader?.peer(2);
  if (leader === undefined || peer === undefined) return;
  const { applied: index, rawNode } = peer;
  const term = rawNode.termAt(index);
  if (term !== undefined) cluster.admin(leader, 2, { kind: "compactLog", index, term });
}

/** Changes the role of the peer on a store by one step, or adds one with a new id. */
function changeMember(cluster: RaftCluster, storeId: number, newId: number, prng: Prng): void {
  const leader = cluster.leaderOf(2);
  const peers = leader?.peer(2)?.region.peers;
  if (leader === undefined || peers === undefined) return;
  const { AddLearnerNode, AddNode, RemoveNode } = ConfChangeType;
  const found = peers.find((peer) => peer.storeId === storeId);
  const peer = found ?? { id: newId, storeId, role: LEARNER };
  const isLearner = peer.role === LEARNER;
  const joins = found === undefined || (isLearner && prng.ratio(2, 3));
  const type = found === undefined ? AddLearnerNode : joins ? AddNode : RemoveNode;
  const role = type === AddNode ? VOTER : peer.role;
  // Two voters are left: the region outlives the loss of messages, not of a replica.
  if (type === RemoveNode && !isLearner && peers.length < 4) return;
  cluster.admin(leader, 2, { kind: "changePeer", changes: [{ type, peer: { ...peer, role } }] });
}

const VOTER = 0;
const LEARNER = 1;

/** Writes, partitions, compactions, changes of members and stops in any order; returns all writes. */
async function storm(cluster: RaftCluster, prng: Prng): Promise<readonly Write[]> {
  const writes: Write[] = [];
  const ids = cluster.stores.map(({ id }) => id);
  for (let step = 0; step < STEPS; step++) {
    const dice = prng.below(20);
    const picked = prng.pick(ids);
    if (dice < 10) {
      for (const store of cluster.stores) {
        if (store.peer(2)?.isLeader !== true) continue;
        const key = `w${writes.length}`;
        writes.push({ key, answers: cluster.put(store, key, "v") });
      }
      if (prng.ratio(1, 2)) await cluster.settle();
    } else if (dice < 13) {
      const cut = prng.ratio(2, 3) ? (cluster.leaderOf(2)?.id ?? picked) : picked;
      cluster.filter = (from) => from !== cut;
      if (prng.ratio(1, 2)) cluster.filter = (_from, to) => to !== cut;
    } else if (dice < 15) cluster.heal();
    else if (dice < 16) compact(cluster);
    else if (dice < 17) changeMember(cluster, picked, 100 + step, prng);
    else if (dice < 18) {
      cluster.store(picked).live.shutdown();
      await cluster.restart(picked);
    } else await cluster.tick(prng.range(1, 30));
  }
  return writes;
}

const STEPS = 120;
const SEEDS = 12;

test("whatever happens: acknowledged writes are there, and those that may be repeated are not", async () => {
  const ends = new Map<string, number>();
  for (const seed of seedsFrom(1, SEEDS)) {
    const cluster = await RaftCluster.open({ seed, stores: 4, voters: 3 });
    const writes = await storm(cluster, new Prng(BigInt(seed)));
    cluster.heal();
    await cluster.mustPut("last", `${seed}`);
    const leader = await cluster.mustLead();
    const isEqual = ({ storeId }: { readonly storeId: number }): boolean =>
      cluster.store(Number(storeId)).get("last") === `${seed}`;
    await cluster.until("all members are equal", () => leader.peer(2)?.region.peers.every(isEqual) === true);
    for (const { key, answers } of writes) {
      const end = outcomes(answers);
      ends.set(end, (ends.get(end) ?? 0) + 1);
      if (end === "undetermined") continue;
      const expected = end === "ok" ? "v" : undefined;
      assert.is(leader.get(key), expected, `${key}: ${end}`);
    }
    cluster.shutdown();
  }
  if (IS_REPLAY) return;
  const told = JSON.stringify([...ends]);
  for (const end of ["ok", "undetermined"]) assert.ok(ends.has(end), told);
});

test.run();
