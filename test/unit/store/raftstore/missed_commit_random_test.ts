/**
 * Random changes of peers on five stores, under power cuts and a network that often loses the news of a
 * commit. All peers commit the same entries, and the region has a leader once the network is whole.
 * @quick SEED=1..4
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../../src/base/index.js";
import type { PeerChange, Region } from "../../../../src/format/region/index.js";
import { ConfChangeType, MessageType } from "../../../../src/store/raft/index.js";
import { isJoint } from "../../../../src/store/raftstore/region/conf_state.js";
import { RaftCluster } from "../../../support/raft/cluster.js";
import { seedsFrom } from "../../../support/seeds.js";

const STEPS = 60;
const { AddLearnerNode, AddNode, RemoveNode } = ConfChangeType;

function changesOf(prng: Prng, { peers }: Region, step: number): PeerChange[] {
  if (peers.some(isJoint)) return [];
  return Array.from({ length: prng.pick([1, 1, 2]) }, () => {
    const storeId = prng.range(1, 6);
    const known = peers.find((peer) => peer.storeId === storeId);
    const other = known?.role === 1 ? AddNode : AddLearnerNode;
    const type = known !== undefined && prng.ratio(1, known.role === 1 ? 8 : 2) ? RemoveNode : other;
    const id = known?.id ?? 100 + 10 * step + storeId;
    return { type, peer: { id, storeId, role: type === AddNode ? 0 : 1 } };
  });
}

function faultOf(prng: Prng, { confVer }: Region, leader: number): RaftCluster["filter"] {
  const hidesCommit: RaftCluster["filter"] = (_from, _to, { epoch, message }) =>
    epoch.confVer <= confVer || (message?.type !== MessageType.Append && message?.type !== MessageType.Heartbeat);
  return prng.pick<RaftCluster["filter"]>([
    () => true,
    () => prng.ratio(1, 2),
    (from) => from !== leader,
    hidesCommit,
    (from, to, sent) =>
      (to !== leader || sent.message?.type !== MessageType.AppendResponse) &&
      (to !== leader || sent.message?.type !== MessageType.HeartbeatResponse) &&
      hidesCommit(from, to, sent),
  ]);
}

function checkCommitted(cluster: RaftCluster, terms: Map<number, number>): void {
  for (const store of cluster.stores) {
    const node = store.peer(2)?.rawNode;
    for (let index = node?.committed ?? 0; index > 0; index--) {
      const term = node?.termAt(index);
      if (term === undefined) break;
      assert.is(term, terms.get(index) ?? term, `entry ${index} on store ${store.id}`);
      terms.set(index, term);
    }
  }
}

for (const seed of seedsFrom(1, 24)) {
  test(`seed ${seed}`, async () => {
    const prng = new Prng(BigInt(seed));
    const cluster = await RaftCluster.open({ seed, stores: 5, voters: 2 + (seed % 4) });
    const terms = new Map<number, number>();
    for (let step = 0; step < STEPS; step++) {
      if (cluster.leaderOf(2) === undefined) cluster.heal();
      const leader = await cluster.mustLead();
      const region = leader.peer(2)?.region as Region;
      cluster.filter = faultOf(prng, region, leader.id);
      cluster.admin(leader, 2, { kind: "changePeer", changes: changesOf(prng, region, step) });
      cluster.put(leader, "key", `${step}`);
      await cluster.tick(prng.pick([1, 30, 70]));
      checkCommitted(cluster, terms);
      if (prng.ratio(1, 4)) await cluster.restart(prng.range(1, 6), 0);
    }
    cluster.heal();
    await cluster.mustPut("key", "last");
    checkCommitted(cluster, terms);
    cluster.shutdown();
  });
}

test.run();
