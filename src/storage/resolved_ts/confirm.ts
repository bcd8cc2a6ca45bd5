/**
 * Confirms leaders that hibernate and so hold no lease. If a majority of a region's voters still follows
 * its leader, no other leader was elected before the question. Asking wakes nobody.
 * Source: tikv components/resolved_ts/src/advance.rs LeadershipResolver.
 */
import type { ReadDelegate } from "../../raftstore/index.js";
import { PEER_ROLE } from "../../region/index.js";
import { type CheckLeaderPort, LeaderInfos } from "./leaders.js";
import type { ReadState } from "./progress.js";

const NO_PROMISE: ReadState = { appliedIndex: 0, safeTs: 0n };

/** Asks the stores of the followers. Returns a test for a confirmed leader that is still the same. */
export async function confirmLeaders(
  leaders: readonly ReadDelegate[],
  port: CheckLeaderPort,
): Promise<(peer: ReadDelegate) => boolean> {
  const asked = new Map(leaders.map((peer) => [peer, { term: peer.term, region: peer.region }]));
  const questions = new LeaderInfos();
  for (const peer of leaders) questions.add(peer, NO_PROMISE);
  const following = new Map<number, ReadonlySet<number>>();
  await Promise.all(
    [...questions.byStore].map(async ([storeId, regions]) => {
      following.set(storeId, new Set(await port.ask(storeId, regions)));
    }),
  );
  return (peer) => {
    const { region, regionId, self, term } = peer;
    const then = asked.get(peer);
    if (then?.term !== term || then.region !== region) return false;
    // A leader that hibernates has applied its whole log, and is in no joint state, split or merge.
    if (!peer.isLeader || !peer.isHibernating) return false;
    const voters = region.peers.filter(({ role }) => role === PEER_ROLE.voter);
    const agreeing = voters.filter(
      ({ id, storeId }) => id === self.id || following.get(storeId)?.has(regionId),
    );
    return 2 * agreeing.length > voters.length;
  };
}
