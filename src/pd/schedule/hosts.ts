/**
 * The rule of clusters whose replicas count by host (`ScheduleCluster.countsHosts`): a host that has a
 * replica of a region gets no further one, because both would fail together. PURE.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import { hostOfStore, type Id, isLeaving, type RegionInfo, type StoreInfo, storeIds } from "../core/index.js";
import type { ScheduleCluster } from "./cluster.js";

/** Returns whether the rule applies, and one of `holders` is on the host of the store. */
export function hostHasReplica({ basic, countsHosts }: ScheduleCluster, holders: readonly Id[], storeId: Id): boolean {
  if (!countsHosts) return false;
  const hostOf = (id: Id): string | undefined => {
    const store = basic.getStore(id);
    return store && hostOfStore(store);
  };
  const host = hostOf(storeId);
  return holders.some((id) => hostOf(id) === host);
}

/** Returns whether the replica on `from`, one of `holders`, may move to `to`. Within its host it always may. */
export function hostAdmitsMove(cluster: ScheduleCluster, holders: readonly Id[], from: Id, to: Id): boolean {
  return !hostHasReplica(cluster, holders, to) || hostHasReplica(cluster, [from], to);
}

function stayingStores({ basic }: ScheduleCluster): StoreInfo[] {
  return basic.getStores().filter(({ meta }) => !isLeaving(meta));
}

/** Returns whether the rule leaves no store for a further replica of the region. */
export function isOnEveryHost(cluster: ScheduleCluster, { meta }: RegionInfo): boolean {
  if (!cluster.countsHosts) return false;
  const holders = storeIds(meta);
  return stayingStores(cluster).every((store) => hostHasReplica(cluster, holders, store.meta.id));
}

/** Returns whether enough hosts stay without a store, or else each of its replicas can move within its host. */
export function isReplaceable(cluster: ScheduleCluster, storeId: Id): boolean {
  const others = stayingStores(cluster).filter(({ meta }) => meta.id !== storeId);
  if (new Set(others.map(hostOfStore)).size >= cluster.config.maxReplicas) return true;
  const near = others.map(({ meta }) => meta.id).filter((id) => hostHasReplica(cluster, [storeId], id));
  let hasPlace = true;
  cluster.basic.tree.scan(EMPTY_BYTES, EMPTY_BYTES, ({ meta }) => {
    const holders = storeIds(meta);
    hasPlace = !holders.includes(storeId) || near.some((id) => !holders.includes(id));
    return hasPlace;
  });
  return hasPlace;
}
