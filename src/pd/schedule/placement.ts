/**
 * What placement rules and region labels say about regions, as the driver provides it, and how a
 * region's replicas fit its rules. PURE. Source: pd pkg/schedule/placement/fit.go.
 */
import type { PeerInfo, Region } from "../../format/region/index.js";
import {
  type BasicCluster,
  distance,
  isDown,
  isLearner,
  isLeaving,
  isPending,
  type RegionInfo,
  type StoreInfo,
} from "../core/index.js";
import { DEFAULT_RULE, matchesStore, type Rule, type RuleRole } from "../placement/index.js";
import type { ScheduleConfig } from "./config.js";

export interface Placement {
  /** Returns the rules of a region; undefined where `replication.*` alone decides. */
  rulesOf(meta: Region): readonly Rule[] | undefined;
  /** Returns the keys inside of a region at which other rules or labels begin, in any order. */
  bordersIn(meta: Region): readonly Uint8Array[];
  /** Returns whether a range holds keys of several keyspaces. */
  spansKeyspaces(range: Pick<Region, "startKey" | "endKey">): boolean;
  /** Returns the value of a label of a region; undefined for none. */
  label(meta: Region, key: string): string | undefined;
}

/** A cluster without rules and labels. */
export const NO_PLACEMENT: Placement = {
  rulesOf: () => undefined,
  bordersIn: () => [],
  spansKeyspaces: () => false,
  label: () => undefined,
};

/** A placement rule, or `replication.*` in that form. */
export interface ReplicaRule
  extends Pick<Rule, "groupId" | "id" | "role" | "count" | "locationLabels" | "isolationLevel"> {
  /** Undefined for `replication.*`, which even allows stores with reserved labels. */
  readonly constraints?: Rule["constraints"];
}

export function rulesFor(
  cluster: { readonly config: ScheduleConfig; readonly placement: Placement },
  meta: Region,
): readonly ReplicaRule[] {
  const { isolationLevel, locationLabels, maxReplicas: count } = cluster.config;
  const { groupId, id } = DEFAULT_RULE;
  const given = cluster.placement.rulesOf(meta);
  return given ?? [{ groupId, id, role: "voter", count, locationLabels, isolationLevel }];
}

export function ruleAllows({ constraints }: ReplicaRule, store: StoreInfo | undefined): boolean {
  return constraints === undefined || matchesStore({ constraints }, store?.meta.labels ?? []);
}

/** Replicas of a region that are shared out; it has never so many. */
const PEERS_MAX = 12;

/** The replicas that a rule gets. */
export interface RuleFit {
  readonly rule: ReplicaRule;
  readonly peers: readonly PeerInfo[];
  /** Those of them that have another role than the rule wants. */
  readonly misplaced: readonly PeerInfo[];
  /** How far their stores are apart. */
  readonly isolation: number;
}

export interface RegionFit {
  readonly fits: readonly RuleFit[];
  /** Replicas that no rule wants. */
  readonly orphans: readonly PeerInfo[];
}

function hasRole(region: RegionInfo, peer: PeerInfo, role: RuleRole): boolean {
  const isLeader = peer.id === region.leader?.id;
  return {
    voter: !isLearner(peer),
    leader: isLeader,
    follower: !isLearner(peer) && !isLeader,
    learner: isLearner(peer),
  }[role];
}

/** Returns all ways to choose `count` of `items`, the first items first. */
function choices<T>(items: readonly T[], count: number): T[][] {
  if (count === 0) return [[]];
  if (count >= items.length) return count === items.length ? [[...items]] : [];
  return items.flatMap((item, at) => choices(items.slice(at + 1), count - 1).map((rest) => [item, ...rest]));
}

function compareFits(a: RuleFit, b: RuleFit): number {
  return a.peers.length - b.peers.length || b.misplaced.length - a.misplaced.length || a.isolation - b.isolation;
}

function compareAll(a: readonly RuleFit[], b: readonly RuleFit[]): number {
  for (const [at, fit] of a.entries()) {
    const order = compareFits(fit, b[at] as RuleFit);
    if (order !== 0) return order;
  }
  return 0;
}

/**
 * Shares out the replicas of a region over its rules: an earlier rule gets the best that it can have,
 * then the next one. Replicas that are well come first, and among them those whose stores stay, then the
 * leader, then those on the emptiest stores.
 */
export function fitRegion(
  { cluster }: { readonly cluster: { readonly basic: BasicCluster } },
  region: RegionInfo,
  rules: readonly ReplicaRule[],
): RegionFit {
  const storeOf = (peer: PeerInfo): StoreInfo | undefined => cluster.basic.getStore(peer.storeId);
  const illness = ({ id }: PeerInfo): number => (isDown(region, id) ? 2 : isPending(region, id) ? 1 : 0);
  const leaves = (peer: PeerInfo): number => {
    const store = storeOf(peer);
    return store !== undefined && isLeaving(store.meta) ? 1 : 0;
  };
  const size = ({ id, storeId }: PeerInfo): number =>
    id === region.leader?.id ? -1 : cluster.basic.storeLoad(storeId).balanceSizeMiB;
  const all = region.meta.peers.toSorted(
    (a, b) => illness(a) - illness(b) || leaves(a) - leaves(b) || size(a) - size(b) || a.id - b.id,
  );
  const fitOf = (rule: ReplicaRule, peers: readonly PeerInfo[]): RuleFit => {
    const misplaced = peers.filter((peer) => !hasRole(region, peer, rule.role));
    const stores = peers.flatMap((peer) => storeOf(peer) ?? []);
    return { rule, peers, misplaced, isolation: isolationOf(stores, rule.locationLabels) };
  };
  const share = (at: number, left: readonly PeerInfo[]): readonly RuleFit[] => {
    const rule = rules[at];
    if (rule === undefined) return [];
    const fit = left.filter((peer) => ruleAllows(rule, storeOf(peer)));
    const made = choices(fit, Math.min(rule.count, fit.length)).map((peers) => fitOf(rule, peers));
    const top = made.reduce((best, one) => (compareFits(one, best) > 0 ? one : best));
    let best: readonly RuleFit[] | undefined;
    for (const one of made) {
      if (compareFits(one, top) < 0) continue;
      const rest = share(
        at + 1,
        left.filter((peer) => !one.peers.includes(peer)),
      );
      const whole = [one, ...rest];
      if (best === undefined || compareAll(whole, best) > 0) best = whole;
      if (rest.length === 0) break;
    }
    return best ?? [];
  };
  const fits = share(0, all.slice(0, PEERS_MAX));
  const taken = new Set(fits.flatMap(({ peers }) => peers));
  return { fits, orphans: all.filter((peer) => !taken.has(peer)) };
}

function isolationOf(stores: readonly StoreInfo[], labels: readonly string[]): number {
  let score = 0;
  for (const [at, store] of stores.entries()) {
    for (const other of stores.slice(at + 1)) score += distance(store, other, labels);
  }
  return score;
}

/** Returns whether a rule has as many replicas as it wants, in its role. */
export function isSatisfied({ misplaced, peers, rule }: RuleFit): boolean {
  return peers.length === rule.count && misplaced.length === 0;
}

/** Returns whether every rule has what it wants and no replica is left over. */
export function isPlaced({ fits, orphans }: RegionFit): boolean {
  return orphans.length === 0 && fits.length > 0 && fits.every(isSatisfied);
}
