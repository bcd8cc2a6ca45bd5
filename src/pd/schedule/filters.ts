/**
 * Which stores may give or take regions and leaders. A filter returns why not, in PD's words, which
 * serve as metric labels and as reasons. PURE. Source: pd pkg/schedule/filter/filters.go.
 */
import {
  isDisconnected,
  isLowSpace,
  isRemoved,
  isRemoving,
  labelValue,
  type StoreInfo,
  silenceMs,
} from "../core/index.js";
import type { ScheduleCluster } from "./cluster.js";
import type { ScheduleConfig } from "./config.js";
import type { LeaderStops } from "./leader_stops.js";
import type { Probation } from "./probation.js";
import type { RecentSplits } from "./recent_splits.js";
import type { Arrivals } from "./room.js";
import type { StoreLimits } from "./store_limit.js";

/** Why a store is not chosen. */
export type Refusal =
  | "tombstone"
  | "down"
  | "offline"
  | "disconnected"
  | "busy"
  | "exceed-remove-limit"
  | "exceed-add-limit"
  | "too-many-snapshot"
  | "too-many-pending-peer"
  | "low-space"
  | "pause-leader-transfer"
  | "reject-leader"
  | "rule"
  | "same-host"
  | "isolation";

/** What filters need. */
export interface FilterContext {
  readonly cluster: ScheduleCluster;
  readonly arrivals: Arrivals;
  readonly limits: StoreLimits;
  readonly probation: Probation;
  readonly splits: RecentSplits;
  readonly stops: LeaderStops;
}

function isMissing({ cluster }: FilterContext, store: StoreInfo): Refusal | undefined {
  if (isRemoved(store.meta)) return "tombstone";
  const nowMs = cluster.nowMs();
  if (silenceMs(store, nowMs) > cluster.config.maxStoreDownTimeMs) return "down";
  return isDisconnected(store, nowMs) ? "disconnected" : undefined;
}

/** Returns why no leader should be moved off a store. */
export function leaderSource(context: FilterContext, store: StoreInfo): Refusal | undefined {
  return context.stops.isFilled(store.meta.id) ? "pause-leader-transfer" : isMissing(context, store);
}

/** Returns why a store cannot take a leader. */
export function leaderTarget(context: FilterContext, store: StoreInfo): Refusal | undefined {
  const missing = isMissing(context, store);
  if (missing !== undefined) return missing;
  if (isRemoving(store.meta)) return "offline";
  if (context.stops.isEmptied(store.meta.id)) return "pause-leader-transfer";
  if (store.stats?.isSteppingAside) return "reject-leader";
  return store.stats?.isBusy ? "busy" : undefined;
}

/** Returns whether a store is to get leaders that could as well stay where they are. */
export function welcomesLeaders(context: FilterContext, store: StoreInfo): boolean {
  return leaderTarget(context, store) === undefined && !context.probation.has(store.meta.id);
}

function hasSnapshots({ cluster }: FilterContext, { stats }: StoreInfo): boolean {
  const most = cluster.config.maxSnapshotCount;
  const { sendingSnapCount = 0, receivingSnapCount = 0 } = stats ?? {};
  return sendingSnapCount > most || receivingSnapCount > most;
}

/** Returns why no region should be moved off a store. */
export function regionSource(context: FilterContext, store: StoreInfo): Refusal | undefined {
  if (store.stats?.isBusy) return "busy";
  const { cluster, limits } = context;
  if (!limits.available(store.meta.id, "remove-peer", cluster.nowMs())) {
    return "exceed-remove-limit";
  }
  return hasSnapshots(context, store) ? "too-many-snapshot" : undefined;
}

/**
 * Returns why a store cannot take a region for good: it is removed or being removed, dead or full.
 * Obstacles that soon pass do not count, so that replicas need not move twice.
 */
export function regionTargetLasting({ cluster }: FilterContext, store: StoreInfo): Refusal | undefined {
  if (isRemoved(store.meta)) return "tombstone";
  if (isRemoving(store.meta)) return "offline";
  const { config, basic } = cluster;
  if (silenceMs(store, cluster.nowMs()) > config.maxStoreDownTimeMs) return "down";
  const { regionCount } = basic.storeLoad(store.meta.id);
  return isLowSpace(store.stats, regionCount, config.lowSpaceRatio) ? "low-space" : undefined;
}

/** Returns why a region cannot be scattered to a store: limits and snapshots do not count. */
export function scatterTarget(context: FilterContext, store: StoreInfo): Refusal | undefined {
  const lasting = regionTargetLasting(context, store);
  if (lasting !== undefined) return lasting;
  // A rebuilt PD knows a store by its id alone until that registers, so it may be on any host.
  if (store.meta.address === "" || isDisconnected(store, context.cluster.nowMs())) return "disconnected";
  return store.stats?.isBusy ? "busy" : undefined;
}

/** Returns why a store cannot take a region now. */
export function regionTarget(context: FilterContext, store: StoreInfo): Refusal | undefined {
  const unfit = scatterTarget(context, store);
  if (unfit !== undefined) return unfit;
  const { cluster, limits } = context;
  if (!limits.available(store.meta.id, "add-peer", cluster.nowMs())) return "exceed-add-limit";
  if (hasSnapshots(context, store)) return "too-many-snapshot";
  const { pendingCount } = cluster.basic.storeLoad(store.meta.id);
  return pendingCount > cluster.config.maxPendingPeerCount ? "too-many-pending-peer" : undefined;
}

/**
 * Returns whether a store shares its place, down to the isolation level, with one of `others`.
 * Without such a level nothing is shared.
 */
export function breaksIsolation(
  { isolationLevel, locationLabels }: Pick<ScheduleConfig, "isolationLevel" | "locationLabels">,
  others: readonly StoreInfo[],
  store: StoreInfo,
): boolean {
  const level = locationLabels.indexOf(isolationLevel);
  if (level < 0) return false;
  const place = locationLabels.slice(0, level + 1);
  return others.some((other) =>
    place.every((label) => {
      const [here, there] = [labelValue(store, label), labelValue(other, label)];
      return here !== "" && here.toLowerCase() === there.toLowerCase();
    }),
  );
}
