/**
 * What PD knows, for the dashboard: read-only, with ids as numbers. The dashboard itself is `src/pd/dashboard`, because
 * it is also a client of the stores.
 */
import { type Clock, EMPTY_BYTES, utf8Decode } from "../../base/index.js";
import { storeNameKey } from "../../format/region/index.js";
import {
  type FlowKind,
  type HeatMap,
  isRemoved,
  isRemoving,
  type RegionInfo,
  silenceMs,
  storeStateName,
  voters,
} from "../core/index.js";
import type { EtcdStore } from "../storage/index.js";
import type { Verdict } from "../tolerance/index.js";
import type { RaftCluster } from "./cluster.js";
import type { GcManager } from "./gc_manager.js";
import type { Json } from "./http/json.js";
import { operatorJson } from "./http/operator_answers.js";
import { allRegions, REGION_CHECKS } from "./http/regions.js";
import type { Member } from "./member.js";
import type { TemporaryValue } from "./scheduling/temporary_config.js";
import type { SharedState } from "./shared_state.js";
import type { StoreRecord, Surveyed } from "./tolerance/store_survey.js";

/** Operators of each kind, and regions without one, that are listed; all are counted. */
const OPERATORS_SHOWN = 100;
const NAME_BYTES_MAX = 64;
/** What is shown as a problem of a region; the other checks are about its state. */
const PROBLEMS = ["miss-peer", "extra-peer", "down-peer", "pending-peer", "offline-peer"] as const;

export interface StoreView extends StoreRecord {
  /** What `rutile up` calls it; absent for other stores. */
  readonly name?: string;
  readonly address: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Bytes; 0 until the first heartbeat. */
  readonly capacity: number;
  readonly available: number;
  readonly used: number;
  readonly isBusy: boolean;
  readonly regions: number;
  readonly leaders: number;
}

/** What holds scheduling back for a time. A restore that fails can leave it behind. */
export interface HoldsView {
  readonly pauses: readonly { readonly scheduler: string; readonly leftMs: number }[];
  readonly temporary: readonly TemporaryValue[];
}

export interface PdView {
  readonly clusterId: string;
  member(): Member;
  stores(): readonly StoreView[];
  /** Asks the stores how they are now. */
  survey(): Promise<readonly Surveyed<StoreView>[]>;
  /** Returns whether any one host may fail now. */
  verdict(): Promise<Verdict>;
  /** Returns all regions in key order. */
  regions(): readonly RegionInfo[];
  /** Returns PD's names of what is wrong with a region. */
  problemsOf(region: RegionInfo): readonly string[];
  heatMap(kind: FlowKind): HeatMap;
  /** Returns the names of the keyspaces that clients can use. */
  keyspaces(): Promise<readonly string[]>;
  /** Returns running and finished operators, and why regions that need one have none. */
  operators(): Json;
  holds(): HoldsView;
  /** Returns the configuration in effect. */
  config(): Json;
  /** The timestamp below which old versions may be deleted. */
  readonly gcSafePoint: string;
}

export interface ViewDeps extends Pick<SharedState, "flowHistory" | "keyspaces">, Pick<PdView, "survey" | "verdict"> {
  readonly store: EtcdStore;
  readonly cluster: RaftCluster;
  readonly gc: GcManager;
  readonly member: () => Member;
  readonly config: () => Json;
  readonly clock: Clock;
}

function problemsOf(cluster: RaftCluster, region: RegionInfo): readonly string[] {
  const found = PROBLEMS.filter((name) => REGION_CHECKS[name]?.(region, cluster));
  if (!found.includes("miss-peer")) return found;
  // A cluster with few stores cannot have more replicas: nothing is wrong.
  const stores = cluster.basic.getStores().filter(({ meta }) => !isRemoving(meta) && !isRemoved(meta));
  return voters(region.meta).length < stores.length ? found : found.filter((name) => name !== "miss-peer");
}

export function storeViews({
  clock,
  cluster,
  store: etcd,
}: Pick<ViewDeps, "clock" | "cluster" | "store">): StoreView[] {
  const nowMs = clock.monotonicMs();
  return cluster.basic.getStores().map((store): StoreView => {
    const { meta, stats } = store;
    const { leaderCount, regionCount } = cluster.basic.storeLoad(meta.id);
    const [named] = etcd.range(storeNameKey(cluster.id, meta.id), EMPTY_BYTES);
    return {
      id: meta.id,
      ...(named && { name: utf8Decode(named.value.subarray(0, NAME_BYTES_MAX)) }),
      address: meta.address,
      statusAddress: meta.statusAddress,
      state: storeStateName(store, nowMs, cluster.config.maxStoreDownTimeMs),
      labels: Object.fromEntries(meta.labels.map(({ key, value }) => [key, value])),
      silenceMs: Math.round(silenceMs(store, nowMs) + (store.silentBeforeMs ?? 0)),
      startedMs: Number(meta.startTimestamp) * 1000,
      capacity: Number(stats?.capacity ?? 0),
      available: Number(stats?.available ?? 0),
      used: Number(stats?.usedSize ?? 0),
      isBusy: stats?.isBusy ?? false,
      regions: regionCount,
      leaders: leaderCount,
    };
  });
}

function operatorsJson({ clock, cluster }: ViewDeps): Json {
  const times = { nowMs: () => clock.nowMs(), monotonicMs: () => clock.monotonicMs() };
  const { checkers, operators } = cluster.coordinator;
  const running = operators.all();
  const finished = [...operators.records.since(0)];
  const waiting = allRegions(cluster).flatMap((region) => {
    const why = checkers.repairReasonFor(region.meta.id);
    if (why === undefined) return [];
    // The checkers also explain a replica that is missing only because there are no more stores.
    const isComplete = REGION_CHECKS["miss-peer"]?.(region, cluster) && problemsOf(cluster, region).length === 0;
    return isComplete ? [] : [{ region_id: region.meta.id, reason: why.reason }];
  });
  return {
    running_total: running.length,
    running: running.slice(0, OPERATORS_SHOWN).map((operator) => operatorJson(times, operator)),
    finished: finished
      .sort((a, b) => b.finishedMs - a.finishedMs)
      .slice(0, OPERATORS_SHOWN)
      .map((operator) => operatorJson(times, operator)),
    waiting_total: waiting.length,
    waiting: waiting.slice(0, OPERATORS_SHOWN),
  };
}

function holds({ clock, cluster }: ViewDeps): HoldsView {
  const nowMs = clock.monotonicMs();
  const pauses = cluster.coordinator.schedulers
    .states()
    .filter(({ pausedUntilMs }) => pausedUntilMs > nowMs)
    .map(({ name, pausedUntilMs }) => ({
      scheduler: name,
      leftMs: Math.ceil(pausedUntilMs - nowMs),
    }));
  return { pauses, temporary: cluster.settings.temporaryValues() };
}

export function pdView(deps: ViewDeps): PdView {
  const { clock, cluster, config, flowHistory, gc, member, survey, verdict } = deps;
  return {
    clusterId: cluster.id.toString(),
    get gcSafePoint() {
      return gc.unsettled.gcSafePoint.toString();
    },
    member,
    config,
    survey,
    verdict,
    stores: () => storeViews(deps),
    regions: () => allRegions(cluster),
    problemsOf: (region) => problemsOf(cluster, region),
    heatMap: (kind) => flowHistory.heatMap(kind, clock.nowMs(), allRegions(cluster)),
    keyspaces: async () =>
      (await deps.keyspaces.list()).flatMap(({ name, state }) => (state === "ENABLED" ? [name] : [])),
    operators: () => operatorsJson(deps),
    holds: () => holds(deps),
  };
}
