/** A host that has a replica of a region gets no further one, because both would fail together. PURE. */
import { EMPTY_BYTES } from "../../base/index.js";
import { groupOf, PEER_ROLE, type Region } from "../../format/region/index.js";
import { hostOfStore, type Id, isLeaving, type StoreInfo, storeIds, storePeer, voters } from "../core/index.js";
import type { ScheduleCluster } from "./cluster.js";

type HostOf = (store: StoreInfo) => string | Id;

/**
 * Returns what a host is for a region: the stores of one `rutile start`. Placement rules overrule that, because they
 * may want two replicas there.
 *
 * Addresses only suggest that further stores share a machine. So they count only where no labels say better, and
 * only while the region has one voter. Such a guess keeps a region from further copies, and never deletes one.
 */
function hostRule(cluster: ScheduleCluster, region: Region, mayGuess = true): HostOf {
  const { basic, config, hasMachinePerHost, placement } = cluster;
  if (placement.rulesOf(region) !== undefined) return ({ meta }) => meta.id;
  const isByAddress = hasMachinePerHost && config.locationLabels.length === 0 && voters(region).length === 1;
  if (!isByAddress || !mayGuess) return ({ meta }) => groupOf(meta);
  // After a move, the stores of one `rutile start` report their new addresses one by one.
  return (store) => hostOfStore(basic.getStore(groupOf(store.meta)) ?? store);
}

/** Returns whether one of `holders` is on the host of the store. */
export function sharesHost(
  cluster: ScheduleCluster,
  region: Region,
  holders: readonly Id[],
  storeId: Id,
  mayGuess = true,
): boolean {
  const rule = hostRule(cluster, region, mayGuess);
  const hostOf = (id: Id): string | Id => {
    const store = cluster.basic.getStore(id);
    return store === undefined ? id : rule(store);
  };
  const host = hostOf(storeId);
  return holders.some((id) => hostOf(id) === host);
}

/** Returns whether the host of the replica on a store has another replica of the region. */
export function isBesideAnother(cluster: ScheduleCluster, region: Region, storeId: Id, mayGuess = true): boolean {
  const others = storeIds(region).filter((id) => id !== storeId);
  return sharesHost(cluster, region, others, storeId, mayGuess);
}

/** Returns whether the replica on `from`, one of `holders`, may move to `to`. Within its host it always may. */
export function hostAdmitsMove(
  cluster: ScheduleCluster,
  region: Region,
  holders: readonly Id[],
  { from, to }: { readonly from: Id; readonly to: Id },
): boolean {
  return !sharesHost(cluster, region, holders, to) || sharesHost(cluster, region, [from], to);
}

/** Returns how many replicas of the region the stores can hold. */
export function countHosts(cluster: ScheduleCluster, region: Region, stores: readonly StoreInfo[]): number {
  return new Set(stores.map(hostRule(cluster, region))).size;
}

function stayingStores({ basic }: ScheduleCluster): StoreInfo[] {
  return basic.getStores().filter(({ meta }) => !isLeaving(meta));
}

/** Returns whether there are stores without a replica of the region, but the rule bars them all. */
export function isBarredFromRest(cluster: ScheduleCluster, region: Region): boolean {
  const holders = storeIds(region);
  const rest = stayingStores(cluster).filter(({ meta }) => !holders.includes(meta.id));
  return rest.length > 0 && rest.every(({ meta }) => sharesHost(cluster, region, holders, meta.id));
}

/** Returns whether for each of its regions, enough hosts stay without a store or another store of its host is free. */
export function isReplaceable(cluster: ScheduleCluster, { meta: store }: StoreInfo): boolean {
  const { maxReplicas } = cluster.config;
  const others = stayingStores(cluster).filter(({ meta }) => meta.id !== store.id);
  let hasPlace: boolean | undefined;
  cluster.basic.tree.scan(EMPTY_BYTES, EMPTY_BYTES, ({ meta: region }) => {
    if (!storeIds(region).includes(store.id)) return true;
    // A replica that is moving within its host is on two stores for a while, but at most one of them is a plain voter.
    const votes = (id: Id): boolean => storePeer(region, id)?.role === PEER_ROLE.voter;
    const free = others.map(({ meta }) => meta.id).filter((id) => !(votes(id) && votes(store.id)));
    hasPlace = countHosts(cluster, region, others) >= maxReplicas || sharesHost(cluster, region, free, store.id);
    return hasPlace;
  });
  return hasPlace ?? (others.length >= maxReplicas || others.some(({ meta }) => groupOf(meta) === groupOf(store)));
}
