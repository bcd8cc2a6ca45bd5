/**
 * Metrics of resolved timestamps under TiKV's names: how far the stale reads that replicas here may
 * answer lag behind the clock, and why rounds failed.
 * Source: tikv components/resolved_ts/src/metrics.rs, endpoint.rs collect_stats.
 */
import { type Clock, exponentialBuckets, Meters, type MetricsRegistry } from "../../../base/index.js";
import { tsPhysical } from "../../../format/codec/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { ReadProgress } from "./progress.js";

/** Why a round or a region did not advance: PD did not answer, or the lease was over. */
export type FailReason = "tso" | "lease";

/** The region that is furthest behind. */
export interface Least {
  readonly ts: bigint;
  readonly regionId: number;
}

export interface ResolvedTsDeps {
  readonly progress: Pick<ReadProgress, "safeTs">;
  readonly clock: Clock;
  peers(): readonly ReadDelegate[];
}

/** How far the replicas here may answer now. */
export interface ResolvedTsView {
  /**
   * The smallest timestamp of all replicas, of the leaders and of the followers; undefined: none
   * has one.
   */
  readonly all: Least | undefined;
  readonly leaders: Least | undefined;
  readonly followers: Least | undefined;
  readonly resolved: number;
  readonly unresolved: number;
}

/** Returns the view of all replicas on this store. */
export function resolvedTsView({ peers, progress }: Pick<ResolvedTsDeps, "peers" | "progress">): ResolvedTsView {
  let leaders: Least | undefined;
  let followers: Least | undefined;
  let [resolved, unresolved] = [0, 0];
  for (const peer of peers()) {
    const ts = progress.safeTs(peer);
    if (ts === 0n) {
      unresolved++;
      continue;
    }
    resolved++;
    const { regionId } = peer;
    if (peer.isLeader) leaders = leastOf(leaders, { ts, regionId });
    else followers = leastOf(followers, { ts, regionId });
  }
  const all = leaders === undefined ? followers : leastOf(followers, leaders);
  return { all, leaders, followers, resolved, unresolved };
}

export function leastOf(known: Least | undefined, other: Least): Least {
  return known === undefined || other.ts < known.ts ? other : known;
}

export function lagMsOf(least: Least | undefined, clock: Clock): number {
  return least === undefined ? 0 : Math.max(0, clock.nowMs() - Number(tsPhysical(least.ts)));
}

const SCOPES = [
  ["all", "min_resolved_ts", "all replicas here"],
  ["leaders", "min_leader_resolved_ts", "the leaders here"],
  ["followers", "min_follower_safe_ts", "the followers here"],
] as const;

export class ResolvedTsMetrics extends Meters {
  private readonly failures = this.tally<FailReason>(
    "tikv_resolved_ts_fail_advance_count{reason}",
    "Rounds without a timestamp of PD (tso), and regions without a lease.",
  );
  private readonly scan = this.histogram(
    "tikv_resolved_ts_scan_duration_seconds",
    "Time to scan the locks of the regions that share a snapshot.",
    exponentialBuckets(0.0001, 2, 20),
  );
  private readonly itemCount = this.histogram(
    "tikv_check_leader_request_item_count",
    "Regions in the message to one store in a round.",
    exponentialBuckets(1, 2, 20),
  );

  constructor(registry: MetricsRegistry, deps: ResolvedTsDeps) {
    super(registry);
    const scrape = this.scrape(() => resolvedTsView(deps))
      .gauge(
        "tikv_resolved_ts_region_resolve_status{type}",
        "Replicas here that answer stale reads up to some timestamp, and the others.",
        ({ resolved, unresolved }) => ({ resolved, unresolved }),
      )
      .gauge("tikv_resolved_ts_zero_resolved_ts", "Replicas here without a timestamp yet.", (it) => it.unresolved);
    for (const [scope, stem, whose] of SCOPES) {
      const name = `tikv_resolved_ts_${stem}`;
      scrape
        .gauge(name, `Smallest timestamp below which everything is known of ${whose}.`, (it) =>
          Number(it[scope]?.ts ?? 0n),
        )
        .gauge(
          `${name}_region`,
          `Region with the smallest such timestamp of ${whose}.`,
          (it) => it[scope]?.regionId ?? 0,
        )
        .gauge(`${name}_gap_millis`, `How far that timestamp is behind this machine's clock of ${whose}.`, (it) =>
          lagMsOf(it[scope], deps.clock),
        );
    }
  }

  onFail(reason: FailReason): void {
    this.failures.add(reason);
  }

  onScan(ms: number): void {
    this.scan.observe(ms / 1000);
  }

  onSent(regions: number): void {
    this.itemCount.observe(regions);
  }
}
