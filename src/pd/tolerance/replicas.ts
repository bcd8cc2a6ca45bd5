/** Which hosts the Regions cannot do without. Regions that are alike are judged once. */
import { hasMajority, PEER_ROLE, type PeerInfo } from "../../format/region/index.js";
import { isDown, isPending, storePeer } from "../core/index.js";
import { type Facts, hostsOf, isWell, type StoreFacts } from "./facts.js";

type RegionFacts = Facts["regions"][number];
type Counts = (peer: PeerInfo, region: RegionFacts) => boolean;

/** Numbers of Regions. */
export interface ReplicaCount {
  /** By host: those that have no majority of sound voters without it. */
  readonly needing: Map<string, number>;
  /** Those that would not outlast the failure of every single host. The others are among them. */
  atRisk: number;
  /** Too few of their voters run. */
  lost: number;
  /** They would be at risk even if all their voters were sound. */
  crowded: number;
  /** A voter on a sound store is behind, or the leader has not said whether one is. */
  behind: number;
  /** Fewer than two hosts have a sound replica, with or without a vote. */
  uncopied: number;
}

/** Regions that get the same judgement. */
interface Group {
  readonly region: RegionFacts;
  size: number;
}

/** A tree with a level for each peer, so that finding a Region's group allocates nothing. */
interface Branch {
  readonly next: Map<number, Branch>;
  group?: Group;
}

const ROLES = Object.keys(PEER_ROLE).length;

/** Groups the Regions by the stores and roles of their peers, and by which of these are sound. */
function groupsOf(regions: Facts["regions"], isSound: Counts): Group[] {
  const root: Branch = { next: new Map() };
  const groups: Group[] = [];
  for (const region of regions) {
    let branch = root;
    for (const peer of region.meta.peers) {
      const key = (peer.storeId * ROLES + peer.role) * 2 + (isSound(peer, region) ? 1 : 0);
      const known = branch.next.get(key);
      const next = known ?? { next: new Map() };
      if (known === undefined) branch.next.set(key, next);
      branch = next;
    }
    if (branch.group === undefined) {
      branch.group = { region, size: 0 };
      groups.push(branch.group);
    }
    branch.group.size++;
  }
  return groups;
}

export function countReplicas({ regions, stores }: Facts): ReplicaCount {
  const byId = new Map(stores.map((store) => [store.id, store]));
  const running = new Set(stores.filter((store) => !store.isDown).map(({ id }) => id));
  const sound = new Map(stores.filter(takesWrites).map((store) => [store.id, store]));
  const isSound: Counts = ({ id, storeId }, region) =>
    sound.get(storeId)?.leaderless.has(region.meta.id) === false &&
    region.leader !== undefined &&
    !isPending(region, id) &&
    !isDown(region, id);
  const isKnown: Counts = ({ storeId }) => byId.has(storeId);

  /** Returns whether the peers that count are a majority without those on the host `failed`. */
  const outlasts = (region: RegionFacts, counts: Counts, failed: string | undefined): boolean => {
    const has = (storeId: number): boolean =>
      byId.get(storeId)?.host !== failed && counts(storePeer(region.meta, storeId) as PeerInfo, region);
    return hasMajority(region.meta, { has });
  };
  const outlastsEach = (region: RegionFacts, counts: Counts): boolean =>
    region.meta.peers.every(({ storeId }) => outlasts(region, counts, byId.get(storeId)?.host));

  const count: ReplicaCount = {
    needing: new Map(),
    atRisk: 0,
    lost: 0,
    crowded: 0,
    behind: 0,
    uncopied: 0,
  };
  for (const { region, size } of groupsOf(regions, isSound)) {
    if (outlastsEach(region, isSound)) continue;
    count.atRisk += size;
    const voters = region.meta.peers.filter(({ role }) => role !== PEER_ROLE.learner);
    if (!hasMajority(region.meta, running)) count.lost += size;
    else if (voters.some((peer) => sound.has(peer.storeId) && !isSound(peer, region))) count.behind += size;
    if (!outlastsEach(region, isKnown)) count.crowded += size;
    const copies = region.meta.peers.filter((peer) => isSound(peer, region));
    if (hostsOf(copies.flatMap(({ storeId }) => byId.get(storeId) ?? [])).size < 2) count.uncopied += size;
    const present = voters.filter(({ storeId }) => running.has(storeId));
    for (const host of new Set(present.map(({ storeId }) => byId.get(storeId)?.host))) {
      if (host !== undefined && !outlasts(region, isSound, host))
        count.needing.set(host, (count.needing.get(host) ?? 0) + size);
    }
  }
  return count;
}

function takesWrites(store: StoreFacts): boolean {
  return isWell(store) && store.disk !== "stalled" && store.disk !== "full";
}
