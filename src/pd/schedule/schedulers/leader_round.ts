/** One round of balance-leader: which stores take part, and which regions may be touched. PURE. */
import { PEER_ROLE } from "../../../format/region/index.js";
import type { RegionInfo, StoreInfo } from "../../core/index.js";
import { leaderRank } from "../replica_constraints.js";
import { isIdle, SAMPLE_REGIONS, type ScheduleContext } from "./scheduler.js";

/** The state of one round. */
export interface LeaderRound {
  readonly context: ScheduleContext;
  readonly sources: readonly StoreInfo[];
  readonly targets: ReadonlyMap<number, StoreInfo>;
  readonly tolerance: number;
  /** Regions that this round moves already. */
  readonly used: Set<number>;
  /** Leaders of a store with what is under way and planned. */
  score(storeId: number): number;
  /** The score of a store by its weight, with `delta` more leaders: what stores are compared by. */
  load(storeId: number, delta?: number): number;
}

/** Returns the stores that could lead `region` instead, fewest leaders first. */
export function followersOf(round: LeaderRound, region: RegionInfo): number[] {
  return region.meta.peers
    .filter((peer) => peer.role === PEER_ROLE.voter && peer.id !== region.leader?.id)
    .map((peer) => peer.storeId)
    .filter((storeId) => {
      const store = round.targets.get(storeId);
      return store !== undefined && leaderRank(round.context, region, store) === 0;
    })
    .sort((a, b) => round.load(a) - round.load(b) || (a < b ? -1 : 1));
}

/** Returns regions of a store in a role that may be touched in this round. */
export function idleRegions(
  round: LeaderRound,
  storeId: number,
  role: "leader" | "follower",
  count = SAMPLE_REGIONS,
): RegionInfo[] {
  const { cluster, stops } = round.context;
  return cluster.basic
    .sampleRegions(storeId, role, cluster.prng, count)
    .filter(({ leader }) => leader !== undefined && !stops.isFilled(leader.storeId))
    .filter((region) => !round.used.has(region.meta.id) && isIdle(round.context, region));
}
