/**
 * Scatter: spreads the replicas and the leaders of a group of regions over the stores, whatever
 * else the stores hold; for regions that were just split and will be loaded. PURE.
 * Source: pd pkg/schedule/scatter/region_scatterer.go.
 */
import type { PeerInfo } from "../../../format/region/index.js";
import { distinctScore, isHealthy, learners, type RegionInfo, type StoreInfo } from "../../core/index.js";
import type { Built } from "../builder.js";
import { moveRegionOperator } from "../create_operator.js";
import { breaksIsolation, type FilterContext, leaderTarget, scatterTarget } from "../filters.js";
import { hostAdmitsMove } from "../hosts.js";
import type { OperatorController } from "../operator_controller.js";
import { constraintsBeside, isReplicated, leaderRank, type ReplicaConstraints } from "../replica_constraints.js";

/** Groups remembered; the one unused for longest goes first. */
const GROUPS_MAX = 128;
/**
 * BR and Lightning ask again, for up to an hour, if a refusal has these words, "has no leader" or "is not fully
 * replicated". So only an obstacle that passes may have them.
 * Source: tidb br/pkg/restore/split/client.go PdErrorCanRetry.
 */
const NOT_QUEUED = "cannot add an operator to the execute queue";

/** What became of one region. `scheduled`: false when it is well placed already. */
export type ScatterOutcome =
  { readonly ok: true; readonly scheduled: boolean } | { readonly ok: false; readonly reason: string };

interface Group {
  /** How many replicas and leaders of the group each store was given. */
  readonly peers: Map<number, number>;
  readonly leaders: Map<number, number>;
}

export class RegionScatterer {
  private readonly operators: OperatorController;
  private readonly groups = new Map<string, Group>();

  constructor(operators: OperatorController) {
    this.operators = operators;
  }

  /** Places one region of a group; "" is a group of its own. */
  scatter(region: RegionInfo, groupName: string): ScatterOutcome {
    const { context } = this.operators;
    const unfit = this.unfit(region);
    if (unfit !== undefined) return { ok: false, reason: unfit };
    const group = this.group(groupName);
    const chosen = choosePeers(context, region, group);
    const leader = chooseLeader(context, region, chosen, group);
    const built: Built = moveRegionOperator(context, region, chosen, leader, {
      desc: "scatter-region",
      kind: "admin",
    });
    const unchanged =
      (leader ?? region.leader?.storeId) === region.leader?.storeId &&
      region.meta.peers.every(({ storeId }) => chosen.includes(storeId));
    if (!unchanged && !built.ok) return { ok: false, reason: built.error };
    if (!unchanged && built.ok) {
      const refused = this.operators.add(built.value);
      if (refused !== undefined) return { ok: false, reason: `${NOT_QUEUED}: ${refused}` };
    }
    for (const storeId of chosen) grow(group.peers, storeId);
    if (leader !== undefined) grow(group.leaders, leader);
    return { ok: true, scheduled: !unchanged };
  }

  private unfit(region: RegionInfo): string | undefined {
    const { id } = region.meta;
    if (region.leader === undefined) return `region ${id} has no leader`;
    if (!isReplicated(this.operators.context, region)) return `region ${id} is not fully replicated`;
    if (learners(region.meta).length > 0) return `region ${id} has learners, and only regions of voters are scattered`;
    if (!isHealthy(region)) return `region ${id} is not healthy`;
    const running = this.operators.get(id);
    return running === undefined ? undefined : `${NOT_QUEUED}: region ${id} has an operator: ${running.desc}`;
  }

  private group(name: string): Group {
    const group = this.groups.get(name) ?? { peers: new Map(), leaders: new Map() };
    this.groups.delete(name);
    this.groups.set(name, group);
    if (this.groups.size > GROUPS_MAX) {
      for (const [oldest] of this.groups) {
        this.groups.delete(oldest);
        break;
      }
    }
    return group;
  }
}

function grow(counts: Map<number, number>, storeId: number): void {
  counts.set(storeId, (counts.get(storeId) ?? 0) + 1);
}

/** Returns a store for each peer: the least used of the group that is as isolated, or its own. */
function choosePeers(context: FilterContext, region: RegionInfo, group: Group): number[] {
  const { basic } = context.cluster;
  const usable = basic.getStores().filter((store) => scatterTarget(context, store) === undefined);
  const holders = new Map(region.meta.peers.map((peer) => [peer.id, peer.storeId]));
  for (const peer of region.meta.peers) {
    const found = constraintsBeside(context, region, peer.storeId);
    if (found === undefined) continue;
    const others = found.others.flatMap(({ id }) => basic.getStore(holders.get(id) as number) ?? []);
    const taken = [...holders.values()];
    const free = usable
      .filter((store) => !taken.includes(store.meta.id) && found.place.allows(store))
      .filter(({ meta }) => hostAdmitsMove(context.cluster, region.meta, taken, { from: peer.storeId, to: meta.id }));
    holders.set(peer.id, chooseStore(context, peer, { place: found.place, others, free }, group));
  }
  return [...holders.values()];
}

interface Choices {
  readonly place: ReplicaConstraints;
  /** Stores of the replicas beside it. */
  readonly others: readonly StoreInfo[];
  /** Stores that could take the replica. */
  readonly free: readonly StoreInfo[];
}

function chooseStore(
  { cluster }: FilterContext,
  peer: PeerInfo,
  { free, others, place }: Choices,
  group: Group,
): number {
  const own = cluster.basic.getStore(peer.storeId);
  const used = (storeId: number): number => group.peers.get(storeId) ?? 0;
  const labels = place.locationLabels;
  const isolation = own === undefined ? 0 : distinctScore(labels, others, own);
  let best = peer.storeId;
  for (const store of free) {
    const { id } = store.meta;
    if (used(id) >= used(best) || breaksIsolation(place, others, store)) continue;
    if (distinctScore(labels, others, store) >= isolation) best = id;
  }
  return best;
}

/** Returns the store with fewest leaders of the group, the present one among equals. */
function chooseLeader(
  context: FilterContext,
  region: RegionInfo,
  chosen: readonly number[],
  group: Group,
): number | undefined {
  const now = region.leader?.storeId;
  const led = (storeId: number): number => group.leaders.get(storeId) ?? 0;
  const fit = chosen.filter((storeId) => {
    const store = context.cluster.basic.getStore(storeId);
    if (store === undefined || leaderTarget(context, store) !== undefined) return false;
    return leaderRank(context, region, store) === 0;
  });
  const steady = fit.filter((storeId) => !context.probation.has(storeId));
  return (steady.length > 0 ? steady : fit).sort((a, b) => led(a) - led(b) || (a === now ? -1 : b === now ? 1 : 0))[0];
}
