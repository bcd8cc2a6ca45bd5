/** PD's metrics under PD's names. */
import { type Counter, type Histogram, Meters, type MetricsRegistry } from "../../base/index.js";
import { type StoreStateName, storeStateName } from "../core/index.js";
import type { RaftCluster } from "./cluster.js";
import type { GcManager } from "./gc_manager.js";
import { PD_VERSION } from "./options.js";
import { bindScheduleMetrics } from "./scheduling/metrics.js";
import type { TsoService } from "./tso.js";

export interface PdMetrics {
  readonly grpcHandled: Counter;
  readonly grpcSeconds: Histogram;
  readonly regionHeartbeats: Counter;
  /** Orders to region leaders. */
  readonly orders: Counter;
}

const STATES: readonly StoreStateName[] = ["Up", "Disconnected", "Down", "Offline", "Tombstone"];

/** Registers the metrics of calls; those of state are bound by `bindStateMetrics`. */
export function pdMetrics(registry: MetricsRegistry): PdMetrics {
  const meters = new Meters(registry);
  const heartbeats = meters.counter(
    "pd_scheduler_region_heartbeat{type,status}",
    "Region heartbeats by outcome, and orders pushed in answer.",
  );
  return {
    grpcHandled: meters.counter(
      "grpc_server_handled_total{grpc_service,grpc_method,grpc_code}",
      "Calls completed, by service, method and status.",
    ),
    grpcSeconds: meters.histogram(
      "grpc_server_handling_seconds{grpc_service,grpc_method}",
      "Time from request to answer of unary calls.",
    ),
    regionHeartbeats: heartbeats,
    orders: heartbeats,
  };
}

export interface StateMetricsDeps {
  readonly cluster: RaftCluster;
  readonly gc: GcManager;
  readonly tso: TsoService;
  readonly monotonicMs: () => number;
}

/** Copies state into gauges at each scrape. */
export function bindStateMetrics(registry: MetricsRegistry, deps: StateMetricsDeps): void {
  const meters = new Meters(registry);
  const status = meters.gauge("pd_cluster_status{type}", "Stores by state, regions and leaders.");
  const tsoEvents = meters.counter("pd_tso_events{type}", "Events of the timestamp oracle.");
  meters
    .scrape(() => deps.gc)
    .gauge("pd_server_info{version}", "Version of this PD; the value is 1.", () => new Map([[PD_VERSION, 1]]))
    .gauge("pd_gc_gc_safepoint{type}", "Safe points, as timestamps.", ({ unsettled }) => ({
      gcSafepoint: Number(unsettled.gcSafePoint),
      txnSafepoint: Number(unsettled.txnSafePoint),
    }))
    .gauge("rutile_gc_leader{type}", "1 for who leads GC: builtin or external.", ({ isLedOutside }) => ({
      builtin: Number(!isLedOutside),
      external: Number(isLedOutside),
    }));
  const seen = new Map<string, number>();
  bindScheduleMetrics(registry, deps.cluster, deps.monotonicMs, (type, value) => {
    status.set(value, { type });
  });
  registry.onCollect(() => {
    for (const [type, total] of Object.entries(deps.tso.metrics) as [string, number][]) {
      tsoEvents.inc(total - (seen.get(type) ?? 0), { type });
      seen.set(type, total);
    }
    const counts = new Map<StoreStateName, number>(STATES.map((state) => [state, 0]));
    let leaders = 0;
    for (const store of deps.cluster.basic.getStores()) {
      const state = storeStateName(store, deps.monotonicMs(), deps.cluster.config.maxStoreDownTimeMs);
      counts.set(state, (counts.get(state) ?? 0) + 1);
      leaders += deps.cluster.basic.storeLoad(store.meta.id).leaderCount;
    }
    for (const [state, count] of counts) {
      status.set(count, { type: `store_${state.toLowerCase()}_count` });
    }
    status.set(deps.cluster.basic.regionCount, { type: "region_count" });
    status.set(leaders, { type: "leader_count" });
  });
}
