/** Metrics of the change feed, under TiKV's names where it has them. Source: cdc/src/metrics.rs. */
import {
  type Clock,
  exponentialBuckets,
  type Histogram,
  type MetricsRegistry,
  registerTotal,
  snakeCase,
} from "../../base/index.js";
import type { FeedEnd, FeedQuota } from "../../cdc/index.js";
import { tsPhysical } from "../../codec/index.js";
import type { WatchedRegion } from "./state.js";

/** The state of the feed, read at each scrape. */
export interface FeedGauges {
  readonly streams: number;
  readonly regions: readonly WatchedRegion[];
  readonly scans: { readonly waiting: number; readonly running: number };
  readonly quota: FeedQuota;
}

export class FeedMetrics {
  readonly scans = { finished: 0, aborted: 0 };
  readonly advanceFailures = { tso: 0, lease: 0 };
  scanReadBytes = 0;
  scanSentBytes = 0;
  abortedStreams = 0;
  lateCommits = 0;
  oldCheckpoints = 0;
  private readonly ends = new Map<string, number>();
  private readonly scanSeconds: Histogram;

  constructor(registry: MetricsRegistry, clock: Clock, gauges: () => FeedGauges) {
    this.scanSeconds = registry.histogram({
      name: "tikv_cdc_scan_duration_seconds",
      help: "Time from the start of an incremental scan to its end.",
      buckets: exponentialBuckets(0.005, 2, 20),
    });
    this.bindTotals(registry);
    this.bindGauges(registry, gauges);
    bindProgress(registry, clock, gauges);
  }

  onScanned(ms: number): void {
    this.scans.finished++;
    this.scanSeconds.observe(ms / 1000);
  }

  onEnded(end: FeedEnd): void {
    const reason = snakeCase(end.type === "region" ? end.error.kind : end.type);
    this.ends.set(reason, (this.ends.get(reason) ?? 0) + 1);
  }

  private bindTotals(registry: MetricsRegistry): void {
    const total = (name: string, help: string, read: () => number): void => {
      const set = registerTotal(registry, name, help);
      registry.onCollect(() => set(read()));
    };
    const byReason = (name: string, help: string, read: () => Iterable<[string, number]>): void => {
      const set = registerTotal(registry, name, help, ["reason"]);
      registry.onCollect(() => {
        for (const [reason, count] of read()) set(count, { reason });
      });
    };
    total(
      "tikv_cdc_scan_bytes_total",
      "Bytes of the rows that incremental scans have sent.",
      () => this.scanSentBytes,
    );
    total(
      "tikv_cdc_scan_disk_read_bytes_total",
      "Bytes of the entries that the scans of change feeds have read.",
      () => this.scanReadBytes,
    );
    total(
      "tikv_cdc_aborted_connections",
      "Streams of change feeds that were ended because their client did not read.",
      () => this.abortedStreams,
    );
    total(
      "rutile_cdc_late_commits_total",
      "Rows whose commit_ts was not above a resolved timestamp that had been sent.",
      () => this.lateCommits,
    );
    total(
      "rutile_cdc_old_checkpoints_total",
      "Subscriptions from a checkpoint above which changes may have been deleted.",
      () => this.oldCheckpoints,
    );
    byReason(
      "rutile_cdc_ended_subscriptions_total",
      "Subscriptions that the store has ended or refused.",
      () => this.ends,
    );
    byReason(
      "rutile_cdc_advance_failures_total",
      "Rounds without a timestamp of PD (tso), and watched regions without a lease.",
      () => Object.entries(this.advanceFailures),
    );
  }

  private bindGauges(registry: MetricsRegistry, read: () => FeedGauges): void {
    const gauge = (name: string, help: string, labelNames: string[] = []) =>
      registry.gauge({ name: `tikv_cdc_${name}`, help, labelNames });
    const streams = gauge("grpc_connection_count", "Open streams of change feeds.");
    const regions = gauge("captured_region_total", "Regions with a subscription.");
    const used = gauge("sink_memory_bytes", "Bytes of queued events and tracked locks.");
    const capacity = gauge("sink_memory_capacity", "The value of cdc.sink-memory-quota.");
    const locks = gauge("pending_bytes", "Bytes of the tracked locks of watched regions.");
    const tasks = gauge("scan_tasks", "Incremental scans by their state.", ["type"]);
    registry.onCollect(() => {
      const now = read();
      const { aborted, finished } = this.scans;
      const { running, waiting } = now.scans;
      streams.set(now.streams);
      regions.set(now.regions.length);
      used.set(now.quota.usedBytes);
      capacity.set(now.quota.capacityBytes);
      locks.set(
        now.regions.reduce((sum, { delegate }) => sum + (delegate?.locks.sizeBytes ?? 0), 0),
      );
      tasks.set(running, { type: "ongoing" });
      tasks.set(finished, { type: "finish" });
      tasks.set(aborted, { type: "abort" });
      tasks.set(waiting + running + finished + aborted, { type: "total" });
    });
  }
}

/** Registers the gauges of the subscription that is furthest behind. */
function bindProgress(registry: MetricsRegistry, clock: Clock, read: () => FeedGauges): void {
  const gauge = (name: string, help: string, labelNames: string[] = []) =>
    registry.gauge({ name: `tikv_cdc_${name}`, help, labelNames });
  const leastMs = gauge("min_resolved_ts", "The least resolved timestamp, in ms since 1970.");
  const leastRegion = gauge("min_resolved_ts_region", "The region that has it.");
  const lag = gauge("min_resolved_ts_lag", "How far it is behind this machine's clock, ms.");
  const status = gauge(
    "region_resolve_status",
    "Watched regions whose subscriptions all have a resolved timestamp, and the others.",
    ["status"],
  );
  registry.onCollect(() => {
    const { regions } = read();
    let least: { readonly ts: bigint; readonly regionId: number } | undefined;
    let unresolved = 0;
    for (const { feeds, peer } of regions) {
      const all = [...feeds].map(({ subscription }) => subscription.resolvedTs);
      if (all.includes(0n)) unresolved++;
      for (const ts of all) {
        if (ts > 0n && (least === undefined || ts < least.ts))
          least = { ts, regionId: peer.regionId };
      }
    }
    const ms = Number(tsPhysical(least?.ts ?? 0n));
    leastMs.set(ms);
    leastRegion.set(least?.regionId ?? 0);
    lag.set(least === undefined ? 0 : Math.max(0, clock.nowMs() - ms));
    status.set(regions.length - unresolved, { status: "resolved" });
    status.set(unresolved, { status: "unresolved" });
  });
}
