/** Metrics of the change feed, under TiKV's names where it has them. Source: cdc/src/metrics.rs. */
import { type Clock, exponentialBuckets, Meters, type MetricsRegistry, snakeCase } from "../../../base/index.js";
import { tsPhysical } from "../../../format/codec/index.js";
import type { FeedEnd, FeedQuota } from "../../cdc/index.js";
import { type Least, lagMsOf, leastOf } from "../resolved_ts/metrics.js";
import type { WatchedRegion } from "./state.js";

/** The state of the feed, read at each scrape. */
export interface FeedGauges {
  readonly streams: number;
  readonly regions: readonly WatchedRegion[];
  readonly scans: { readonly waiting: number; readonly running: number };
  readonly quota: FeedQuota;
}

/** Returns the subscription that is furthest behind, and how many regions have one without a resolved timestamp. */
function progressOf(regions: readonly WatchedRegion[]): {
  least: Least | undefined;
  unresolved: number;
} {
  let least: Least | undefined;
  let unresolved = 0;
  for (const { feeds, peer } of regions) {
    const all = [...feeds].map(({ subscription }) => subscription.resolvedTs);
    if (all.includes(0n)) unresolved++;
    for (const ts of all) if (ts > 0n) least = leastOf(least, { ts, regionId: peer.regionId });
  }
  return { least, unresolved };
}

export class FeedMetrics extends Meters {
  readonly scans = { finished: 0, aborted: 0 };
  readonly advanceFailures = this.counts(
    "rutile_cdc_advance_failures_total{reason}",
    "Rounds without a timestamp of PD (tso), and watched regions without a lease.",
    { tso: 0, lease: 0 },
  );
  readonly scanReadBytes = this.count(
    "tikv_cdc_scan_disk_read_bytes_total",
    "Bytes of the entries that the scans of change feeds have read.",
  );
  readonly scanSentBytes = this.count(
    "tikv_cdc_scan_bytes_total",
    "Bytes of the rows that incremental scans have sent.",
  );
  readonly abortedStreams = this.count(
    "tikv_cdc_aborted_connections",
    "Streams of change feeds that were ended because their client did not read.",
  );
  readonly lateCommits = this.count(
    "rutile_cdc_late_commits_total",
    "Rows whose commit_ts was not above a resolved timestamp that had been sent.",
  );
  readonly oldCheckpoints = this.count(
    "rutile_cdc_old_checkpoints_total",
    "Subscriptions from a checkpoint above which changes may have been deleted.",
  );
  private readonly ends = this.tally(
    "rutile_cdc_ended_subscriptions_total{reason}",
    "Subscriptions that the store has ended or refused.",
  );
  private readonly scanSeconds = this.histogram(
    "tikv_cdc_scan_duration_seconds",
    "Time from the start of an incremental scan to its end.",
    exponentialBuckets(0.005, 2, 20),
  );

  constructor(registry: MetricsRegistry, clock: Clock, gauges: () => FeedGauges) {
    super(registry);
    const state = () => {
      const now = gauges();
      return { ...now, ...progressOf(now.regions) };
    };
    this.scrape(state)
      .gauge("tikv_cdc_grpc_connection_count", "Open streams of change feeds.", (it) => it.streams)
      .gauge("tikv_cdc_captured_region_total", "Regions with a subscription.", (it) => it.regions.length)
      .gauge("tikv_cdc_sink_memory_bytes", "Bytes of queued events and tracked locks.", (it) => it.quota.usedBytes)
      .gauge("tikv_cdc_sink_memory_capacity", "The value of cdc.sink-memory-quota.", (it) => it.quota.capacityBytes)
      .gauge("tikv_cdc_pending_bytes", "Bytes of the tracked locks of watched regions.", (it) =>
        it.regions.reduce((sum, { delegate }) => sum + (delegate?.locks.sizeBytes ?? 0), 0),
      )
      .gauge("tikv_cdc_scan_tasks{type}", "Incremental scans by their state.", ({ scans: { running, waiting } }) => {
        const { aborted, finished } = this.scans;
        return {
          ongoing: running,
          finish: finished,
          abort: aborted,
          total: waiting + running + finished + aborted,
        };
      })
      .gauge("tikv_cdc_min_resolved_ts", "The least resolved timestamp, in ms since 1970.", (it) =>
        Number(tsPhysical(it.least?.ts ?? 0n)),
      )
      .gauge("tikv_cdc_min_resolved_ts_region", "The region that has it.", (it) => it.least?.regionId ?? 0)
      .gauge("tikv_cdc_min_resolved_ts_lag", "How far it is behind this machine's clock, ms.", (it) =>
        lagMsOf(it.least, clock),
      )
      .gauge(
        "tikv_cdc_region_resolve_status{status}",
        "Watched regions whose subscriptions all have a resolved timestamp, and the others.",
        ({ regions, unresolved }) => ({ resolved: regions.length - unresolved, unresolved }),
      );
  }

  onScanned(ms: number): void {
    this.scans.finished++;
    this.scanSeconds.observe(ms / 1000);
  }

  onEnded(end: FeedEnd): void {
    this.ends.add(snakeCase(end.type === "region" ? end.error.kind : end.type));
  }
}
