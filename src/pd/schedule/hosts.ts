/** A host that has a replica of a region gets no further one, because both would fail together. PURE. */
import { EMPTY_BYTES } from "../../base/index.js";
import { groupOf, PEER_ROLE, type Region } from "../../format/region/index.js";
import { hostOfStore, type Id, isLeaving, type StoreInfo, storeIds, storePeer, voters } from "../core/index.js";
import type { ScheduleCluster } from "./cluster.js";

type HostOf = (store: StoreInfo) => string | Id;

/** A host is the stores of one `rutile start`. Placement rules overrule that: they may want two replicas there. */
function hostRule({ placement }: ScheduleCluster, region: Region): HostOf {
  return placement.rulesOf(region) === undefined ? ({ meta }) => groupOf(meta) : ({ meta }) => meta.id;
}

/**
 * As `hostRule`, but stores at one address count as a host too, unless labels say better or the region has several
 * voters. This is a guess. So it only ever keeps a replica from a store, and is no reason to move or delete one.
 */
function machineRule(cluster: ScheduleCluster, region: Region): HostOf {
  const { basic, config, hasMachinePerHost, placement } = cluster;
  const hasSay = config.locationLabels.length > 0 || placement.rulesOf(region) !== undefined;
  if (!hasMachinePerHost || hasSay || voters(region).length > 1) return hostRule(cluster, region);
  // After a move, the stores of one `rutile start` report their new addresses one by one.
  return (store) => hostOfStore(basic.getStore(groupOf(store.meta)) ?? store);
}

const sharing =
  (ruleOf: typeof hostRule) =>
  (cluster: ScheduleCluster, region: Region, holders: readonly Id[], storeId: Id): boolean => {
    const rule = ruleOf(cluster, region);
    const hostOf = (id: Id): string | Id => {
      const store = cluster.basic.getStore(id);
      return store === undefined ? id : rule(store);
    };
    const host = hostOf(storeId);
    return holders.some((id) => hostOf(id) === host);
  };

/** Returns whether one of `holders` is on the host of the store. */
export const sharesHost = sharing(hostRule);

/** Returns whether one of `holders` is on the host of the store, or seems to be on its machine. */
export const sharesMachine = sharing(machineRule);

/** Returns whether the replica on `from`, one of `holders`, may move to `to`. Within its host it always may. */
export function hostAdmitsMove(
  cluster: ScheduleCluster,
  region: Region,
  holders: readonly Id[],
  { from, to }: { readonly from: Id; readonly to: Id },
): boolean {
  return !sharesMachine(cluster, region, holders, to) || sharesHost(cluster, region, [from], to);
}

/** Returns how many replicas of the region the stores can hold. */
export function countHosts(cluster: ScheduleCluster, region: Region, stores: readonly StoreInfo[]): number {
  return new Set(stores.map(machineRule(cluster, region))).size;
}

function stayingStores({ basic }: ScheduleCluster): StoreInfo[] {
  return basic.getStores().filter(({ meta }) => !isLeaving(meta));
}

/** Returns whether there are stores without a replica of the region, but the rule bars them all. */
export function isBarredFromRest(cluster: ScheduleCluster, region: Region): boolean {
  const holders = storeIds(region);
  const rest = stayingStores(cluster).filter(({ meta }) => !holders.includes(meta.id));
  return rest.length > 0 && rest.every(({ meta }) => sharesMachine(cluster, region, holders, meta.id));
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
