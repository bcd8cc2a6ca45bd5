/**
 * Chooses where replicas go (the best isolation first, the lowest score among equals) and which
 * replica is the least useful. PURE. Source: pd pkg/schedule/checker/replica_strategy.go.
 */
import {
  balanceSize,
  differsAt,
  distinctScore,
  type Id,
  type RegionInfo,
  regionScore,
  type StoreInfo,
  storeIds,
} from "../../core/index.js";
import {
  breaksIsolation,
  type FilterContext,
  type Refusal,
  regionSource,
  regionTarget,
  regionTargetLasting,
} from "../filters.js";
import { sharesHost, sharesMachine } from "../hosts.js";
import { constraintsBeside, type ReplicaConstraints } from "../replica_constraints.js";
import { lacksRoom } from "../room.js";
import { checkHeard } from "../steps.js";

/** A store, or why none can be chosen. */
export type Choice =
  | { readonly storeId: number }
  | {
      readonly storeId: undefined;
      readonly reason: string;
      /** Whether there is a store, which only cannot take the replica right now. */
      readonly isPassing: boolean;
    };

/** Returns the score of a store as it is now, without what operators will change. */
function storeScore({ cluster }: FilterContext, store: StoreInfo): number {
  const { balanceSizeMiB } = cluster.basic.storeLoad(store.meta.id);
  const { region } = cluster.basic.storeWeight(store.meta.id);
  return regionScore(store.stats, balanceSizeMiB, 0, cluster.config.lowSpaceRatio, region);
}

function best<T>(items: readonly T[], score: (item: T) => number): T[] {
  let top = Number.NEGATIVE_INFINITY;
  let found: T[] = [];
  for (const item of items) {
    const value = score(item);
    if (value > top) [top, found] = [value, [item]];
    else if (value === top) found.push(item);
  }
  return found;
}

function reasonOf(refusals: ReadonlyMap<Refusal, number>): string {
  const parts = [...refusals].map(([refusal, stores]) => `${refusal} (${stores})`);
  return parts.length === 0 ? "no other store" : `no store to choose: ${parts.join(", ")}`;
}

/**
 * Returns the store for one more replica next to `others`. Isolation is compared among the stores
 * that can take it in the long run; if none of the best can take it right now, no store is chosen
 * rather than a worse one. A store for which `isAlive` fails is not waited for.
 */
export function storeToAdd(
  context: FilterContext,
  region: RegionInfo,
  others: readonly StoreInfo[],
  place: ReplicaConstraints,
  isAlive: (storeId: Id) => boolean = () => true,
): Choice {
  const [holders, staying] = [storeIds(region.meta), others.map(({ meta }) => meta.id)];
  return chooseStore(context, region, others, place, (id) => {
    if (sharesHost(context.cluster, region.meta, holders, id)) return "same-host";
    if (sharesMachine(context.cluster, region.meta, staying, id)) return "same-host";
    return isAlive(id) ? undefined : "disconnected";
  });
}

/** Returns another store of its host for the replica on `from`. */
export function storeOnSameHost(
  context: FilterContext,
  region: RegionInfo,
  from: Id,
  isAlive = (id: Id): boolean => checkHeard(context.cluster, id) === undefined,
): Choice {
  const place = constraintsBeside(context, region, from)?.place;
  if (place === undefined) return { storeId: undefined, reason: "no rule wants the replica", isPassing: false };
  // The replica stays as far from the others as it is.
  return chooseStore(context, region, [], place, (id) => {
    if (!sharesHost(context.cluster, region.meta, [from], id)) return "rule";
    return isAlive(id) ? undefined : "disconnected";
  });
}

function chooseStore(
  context: FilterContext,
  region: RegionInfo,
  others: readonly StoreInfo[],
  place: ReplicaConstraints,
  refusalOf: (storeId: Id) => Refusal | undefined,
): Choice {
  const { cluster } = context;
  const taken = new Set(storeIds(region.meta));
  const refusals = new Map<Refusal, number>();
  const refused = (refusal: Refusal | undefined): boolean => {
    if (refusal !== undefined) refusals.set(refusal, (refusals.get(refusal) ?? 0) + 1);
    return refusal !== undefined;
  };
  const lasting = cluster.basic.getStores().filter((store) => {
    if (taken.has(store.meta.id) || refused(regionTargetLasting(context, store))) return false;
    if (refused(lacksRoom(store, balanceSize(region)) ? "low-space" : refusalOf(store.meta.id))) return false;
    if (breaksIsolation(place, others, store)) return !refused("isolation");
    return place.allows(store) || !refused("rule");
  });
  const labels = place.locationLabels;
  const isolated = best(lasting, (store) => distinctScore(labels, others, store));
  const ready = isolated.filter(
    (store) => !refused(context.arrivals.leaveNoRoom(store, region) ? "low-space" : regionTarget(context, store)),
  );
  const [chosen] = best(ready, (store) => -storeScore(context, store));
  if (chosen !== undefined) return { storeId: chosen.meta.id };
  return { storeId: undefined, reason: reasonOf(refusals), isPassing: lasting.length > 0 };
}

/**
 * Returns the store whose replica adds least to isolation, of equals the one with the highest
 * score; undefined when none may lose a replica now. The leader's store is taken last.
 */
function storeToRemove(
  context: FilterContext,
  region: RegionInfo,
  stores: readonly StoreInfo[],
  labels: readonly string[],
): StoreInfo | undefined {
  const free = stores.filter((store) => regionSource(context, store) === undefined);
  const leastIsolated = best(free, (store) => -distinctScore(labels, stores, store));
  const leader = region.leader?.storeId;
  return best(leastIsolated, (store) => storeScore(context, store)).sort((a, b) =>
    a.meta.id === leader ? 1 : b.meta.id === leader ? -1 : 0,
  )[0];
}

/** Returns whether all stores differ in the broadest label, or else in their hosts: no place is better. */
function allApart(stores: readonly StoreInfo[], labels: readonly string[]): boolean {
  const broadest = labels.slice(0, 1);
  return stores.every((store, at) => stores.slice(at + 1).every((other) => differsAt(store, other, broadest) === 0));
}

/**
 * Returns the store whose replica adds least to the isolation of `stores`, and one that would add more;
 * undefined if there is none.
 */
export function betterStore(
  context: FilterContext,
  region: RegionInfo,
  stores: readonly StoreInfo[],
  place: ReplicaConstraints,
): { readonly from: Id; readonly to: Id } | undefined {
  const labels = place.locationLabels;
  if (allApart(stores, labels)) return undefined;
  const old = storeToRemove(context, region, stores, labels);
  if (old === undefined) return undefined;
  const others = stores.filter(({ meta }) => meta.id !== old.meta.id);
  const before = distinctScore(labels, others, old);
  const isBetter = (store: StoreInfo): boolean => distinctScore(labels, others, store) > before;
  const allows = (store: StoreInfo): boolean => place.allows(store) && isBetter(store);
  const { storeId } = storeToAdd(context, region, others, { ...place, allows });
  return storeId === undefined ? undefined : { from: old.meta.id, to: storeId };
}
