/**
 * Checks all regions in rounds, batch after batch; regions that lack replicas, then those that just
 * changed, come first. A round
 * takes at least a second, and a quarter of a millisecond per region, so that an idle cluster costs
 * next to nothing: a region that changed has been checked already, and a round only finds changes
 * around regions (stores that die, leave or join). PURE.
 * Source: pd pkg/schedule/checker/checker_controller.go PatrolRegions.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import type { Id, RegionInfo } from "../core/index.js";
import type { CheckerController } from "./checkers/checker_controller.js";
import type { ScheduleCluster } from "./cluster.js";
import { EndangeredRegions } from "./endangered.js";
import type { ScheduleMetrics } from "./metrics.js";

/** Regions of a batch. Source: pd patrolScanRegionMinLimit, MaxPatrolScanRegionLimit. */
const BATCH_MIN = 128;
const BATCH_MAX = 8192;
/** A batch is a share of all regions. Source: pd patrolRegionPartition. */
const BATCHES_PER_ROUND = 1024;
const ROUND_MIN_MS = 1000;
const ROUND_MS_PER_REGION = 0.25;
/** After so long without an operator, rounds are so many times rarer, up to a limit. */
const QUIET_AFTER_MS = 60_000;
const QUIET_FACTOR = 8;
const QUIET_ROUND_MAX_MS = 20_000;
/** Regions that lack replicas and wait for a limit: checked in each tick, before all others. */
const URGENT_BATCH = 64;
/** Changed regions that wait for their check; the round finds those beyond. */
const SUSPECTS_MAX = 10_000;

export class Patrol {
  private readonly cluster: ScheduleCluster;
  private readonly checkers: CheckerController;
  private readonly metrics: ScheduleMetrics;
  private readonly suspects = new Set<number>();
  private readonly endangered = new EndangeredRegions();
  private cursor: Uint8Array = EMPTY_BYTES;
  private roundStartedMs = Number.NEGATIVE_INFINITY;
  private lastBatchMs = Number.NEGATIVE_INFINITY;
  private busyMs = Number.NEGATIVE_INFINITY;
  private inRound = false;

  constructor(cluster: ScheduleCluster, checkers: CheckerController, metrics: ScheduleMetrics) {
    this.cluster = cluster;
    this.checkers = checkers;
    this.metrics = metrics;
  }

  /** Marks a region to be checked soon. */
  suspect(regionId: number): void {
    if (this.suspects.size < SUSPECTS_MAX) this.suspects.add(regionId);
  }

  /**
   * Checks what is due at `nowMs`: changed regions, and one batch for each interval that has
   * passed.
   */
  tick(nowMs: number, hasOperators: boolean): void {
    if (hasOperators) this.busyMs = nowMs;
    this.checkIds(this.endangered.first(URGENT_BATCH));
    const suspects = [...this.suspects];
    this.suspects.clear();
    this.checkIds(suspects);
    if (!this.inRound && nowMs - this.roundStartedMs < this.roundMs(nowMs)) return;
    if (!this.inRound) {
      this.inRound = true;
      this.roundStartedMs = nowMs;
      this.lastBatchMs = nowMs - this.cluster.config.patrolRegionIntervalMs;
    }
    const interval = Math.max(1, this.cluster.config.patrolRegionIntervalMs);
    for (; this.inRound && nowMs - this.lastBatchMs >= interval; this.lastBatchMs += interval) {
      this.batch(nowMs);
    }
  }

  private roundMs(nowMs: number): number {
    const ms = this.cluster.basic.regionCount * ROUND_MS_PER_REGION;
    const quietMs = nowMs - this.busyMs > QUIET_AFTER_MS ? Math.min(QUIET_ROUND_MAX_MS, QUIET_FACTOR * ms) : 0;
    return Math.max(ROUND_MIN_MS, ms, quietMs);
  }

  private checkIds(ids: readonly Id[]): void {
    for (const id of ids) {
      const region = this.cluster.basic.getRegion(id);
      if (region === undefined) this.endangered.forget(id);
      else this.check(region);
    }
  }

  private check(region: RegionInfo): void {
    this.checkers.check(region);
    if (this.checkers.isHeldUp(region.meta.id)) {
      this.endangered.note(region, this.cluster.config.maxReplicas);
    } else this.endangered.forget(region.meta.id);
  }

  private batch(nowMs: number): void {
    const { basic } = this.cluster;
    const share = Math.ceil(basic.regionCount / BATCHES_PER_ROUND);
    const size = Math.min(BATCH_MAX, Math.max(BATCH_MIN, share));
    const regions = basic.scanRegions(this.cursor, EMPTY_BYTES, size) as RegionInfo[];
    for (const region of regions) this.check(region);
    const last = regions.at(-1);
    const isOver = last === undefined || regions.length < size || last.meta.endKey.length === 0;
    this.cursor = isOver ? EMPTY_BYTES : last.meta.endKey;
    if (!isOver) return;
    this.inRound = false;
    this.metrics.patrolMs = nowMs - this.roundStartedMs;
  }
}
