/** Metrics of scheduling under PD's names, copied from plain counters and state at each scrape. */
import { Meters, type MetricsRegistry, Tally, type Values } from "../../../base/index.js";
import {
  isDisconnected,
  isLowSpace,
  leaderScore,
  regionScore,
  STORE_UNHEALTHY_MS,
  type StoreInfo,
  silenceMs,
} from "../../core/index.js";
import type { RaftCluster } from "../cluster.js";
import { allRegions, REGION_CHECKS } from "../http/regions.js";

/** Returns totals whose keys are "value of the first label/value of the second" by their labels. */
function byTwoLabels(...all: readonly ReadonlyMap<string, number>[]): Values {
  const nested = new Map<string, Tally>();
  for (const [key, total] of all.flatMap((totals) => [...totals])) {
    const at = key.lastIndexOf("/");
    const inner = nested.get(key.slice(0, at)) ?? new Tally();
    inner.add(key.slice(at + 1), total);
    nested.set(key.slice(0, at), inner);
  }
  return nested;
}

type SetStatus = (type: string, value: number) => void;

function storeStatus({ basic, config }: RaftCluster, { meta, stats }: StoreInfo, set: SetStatus) {
  const load = basic.storeLoad(meta.id);
  set("leader_count", load.leaderCount);
  set("leader_size", load.leaderSizeMiB);
  const weight = basic.storeWeight(meta.id);
  set("leader_score", leaderScore(load.leaderCount, 0, weight.leader));
  set("region_count", load.regionCount);
  set("region_size", load.regionSizeMiB);
  set("region_score", regionScore(stats, load.balanceSizeMiB, 0, config.lowSpaceRatio, weight.region));
  set("learner_count", load.learnerCount);
  set("store_capacity", Number(stats?.capacity ?? 0n));
  set("store_available", Number(stats?.available ?? 0n));
  set("store_used", Number(stats?.usedSize ?? 0n));
}

/** How many stores that are up are silent, unhealthy or full. */
function storeHealth({ basic, config }: RaftCluster, nowMs: number): Record<string, number> {
  const up = basic.getStores().filter(({ meta }) => meta.state === 0);
  const count = (is: (store: StoreInfo) => boolean): number => up.filter(is).length;
  const sum = (of: (store: StoreInfo) => bigint | undefined): number =>
    up.reduce((total, store) => total + Number(of(store) ?? 0n), 0);
  return {
    store_unhealth_count: count((store) => silenceMs(store, nowMs) > STORE_UNHEALTHY_MS),
    store_silent_count: count((store) => isDisconnected(store, nowMs)),
    store_low_space_count: count(({ meta, stats }) => {
      return isLowSpace(stats, basic.storeLoad(meta.id).regionCount, config.lowSpaceRatio);
    }),
    storage_capacity: sum(({ stats }) => stats?.capacity),
    storage_size: sum(({ stats }) => stats?.usedSize),
  };
}

/** Registers the metrics; `setCluster` sets a value of pd_cluster_status. */
export function bindScheduleMetrics(
  registry: MetricsRegistry,
  cluster: RaftCluster,
  monotonicMs: () => number,
  setCluster: SetStatus,
): void {
  const meters = new Meters(registry);
  const stores = meters.gauge("pd_scheduler_store_status{address,store,type}", "What stores hold, and their scores.");
  const regions = meters.gauge("pd_regions_status{type}", "Regions that lack something.");
  const durations = meters.histogram(
    "pd_schedule_finish_operators_duration_seconds{type}",
    "Time from start to end of operators.",
  );
  meters
    .scrape(() => cluster.coordinator.metrics)
    .gauge("pd_checker_patrol_regions_time", "Seconds of the last round.", (it) => it.patrolMs / 1000)
    .total("pd_schedule_operators_count{type,event}", "Operators, by what became of them.", (it) =>
      byTwoLabels(it.operators, it.finishedOperators),
    )
    .total("pd_checker_event_count{type,name}", "Events of checkers.", (it) => byTwoLabels(it.checkers))
    .total("pd_scheduler_event_count{type,name}", "Events of schedulers.", (it) => byTwoLabels(it.schedulers));
  registry.onCollect(() => {
    for (const { desc, ms } of cluster.coordinator.metrics.takeDurations()) {
      durations.observe(ms / 1000, { type: desc });
    }
    for (const store of cluster.basic.getStores()) {
      const { address, id } = store.meta;
      storeStatus(cluster, store, (type, value) => {
        stores.set(value, { address, store: id.toString(), type });
      });
    }
    const all = allRegions(cluster);
    for (const [name, check] of Object.entries(REGION_CHECKS)) {
      const type = name === "empty-region" ? "empty-region-count" : `${name}-region-count`;
      regions.set(all.filter((region) => check(region, cluster)).length, { type });
    }
    for (const [type, value] of Object.entries(storeHealth(cluster, monotonicMs()))) {
      setCluster(type, value);
    }
  });
}
