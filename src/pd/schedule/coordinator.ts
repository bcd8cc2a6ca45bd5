/**
 * Drives scheduling: patrol and checkers, schedulers at their intervals, operators under way. PURE:
 * the driver calls `tick` every few milliseconds of real or virtual time, and `heartbeat` with each
 * region report that was accepted. Source: pd pkg/schedule/coordinator.go.
 */
import type { RegionInfo } from "../core/index.js";
import { CheckerController } from "./checkers/checker_controller.js";
import type { ScheduleCluster } from "./cluster.js";
import { HotRegions } from "./hot_regions.js";
import { ScheduleMetrics } from "./metrics.js";
import { OperatorController } from "./operator_controller.js";
import type { OrderSink } from "./order.js";
import { Patrol } from "./patrol.js";
import type { Probation } from "./probation.js";
import { SchedulerController } from "./scheduler_controller.js";
import { RegionScatterer } from "./schedulers/scatter.js";
import type { ScheduleContext } from "./schedulers/scheduler.js";
import { RegionSplitter } from "./splitter.js";

/** How often operators under way are checked. Source: pd PushOperatorTickInterval. */
const PUSH_INTERVAL_MS = 500;
/** After a start PD waits until this share of the regions has reported, but at most so long. */
const PREPARED_SHARE = 0.8;
const PREPARE_MAX_MS = 5 * 60_000;

export class Coordinator {
  readonly metrics = new ScheduleMetrics();
  readonly hot = new HotRegions();
  readonly operators: OperatorController;
  readonly checkers: CheckerController;
  readonly scatterer: RegionScatterer;
  readonly splitter: RegionSplitter;
  readonly schedulers: SchedulerController;
  private readonly cluster: ScheduleCluster;
  private readonly patrol: Patrol;
  private readonly context: ScheduleContext;
  private readonly createdMs: number;
  private isRecovering = false;
  private prepared = false;
  private nextPushMs = 0;

  /** Orders go to `send`, from inside `tick`, `heartbeat` and what adds operators. */
  constructor(cluster: ScheduleCluster, send: OrderSink) {
    this.cluster = cluster;
    this.operators = new OperatorController(cluster, send, this.metrics);
    this.checkers = new CheckerController(this.operators, this.metrics, this.hot);
    this.scatterer = new RegionScatterer(this.operators);
    this.splitter = new RegionSplitter(this.operators);
    this.patrol = new Patrol(cluster, this.checkers, this.metrics);
    this.context = {
      ...this.operators.context,
      operators: this.operators,
      metrics: this.metrics,
      hot: this.hot,
    };
    this.createdMs = cluster.nowMs();
    this.schedulers = new SchedulerController(this.context);
  }

  /**
   * Handles a region report. `changed`: its metadata or health changed, so it is checked soon;
   * `isSplit`: it came out of a split, or lost a part.
   */
  heartbeat(region: RegionInfo, changed: boolean, isSplit = false): void {
    if (isSplit) {
      this.context.splits.note(region.meta.id, this.cluster.nowMs());
      this.checkers.noteSplit(region.meta.id);
    }
    this.operators.dispatch(region);
    if (changed) this.patrol.suspect(region.meta.id);
  }

  get probation(): Probation {
    return this.context.probation;
  }

  /** Looks for a change of leader that PD has not ordered; call it before `heartbeat`. */
  compareLeaders(before: RegionInfo, region: RegionInfo): void {
    const [from, to] = [before.leader?.storeId, region.leader?.storeId];
    // Without a term, the leader was only expected after a split.
    if (from === undefined || from === to || before.stats.term === 0n) return;
    const operator = this.operators.get(region.meta.id);
    const isOrdered = operator?.steps.some((step) => step.kind === "transfer_leader" && step.to === to);
    if (isOrdered !== true) this.probation.noteLoss(from);
  }

  /** Checks a region at the next tick, without waiting for the patrol to reach it. */
  accelerate(regionId: number): void {
    this.patrol.suspect(regionId);
  }

  get isHalted(): boolean {
    return this.isRecovering || this.cluster.config.haltScheduling;
  }

  /** Halts for an unsafe recovery, whatever the configuration says, and cancels all operators. */
  halt(isRecovering: boolean): void {
    this.isRecovering = isRecovering;
    if (!isRecovering) return;
    for (const { regionId } of this.operators.all()) this.operators.cancel(regionId, "unsafe recovery");
  }

  /** Does what is due. */
  tick(): void {
    const nowMs = this.cluster.nowMs();
    if (nowMs >= this.nextPushMs) {
      this.nextPushMs = nowMs + PUSH_INTERVAL_MS;
      this.operators.push();
    }
    if (this.isHalted || !this.isPrepared(nowMs)) return;
    this.patrol.tick(nowMs, this.operators.all().length > 0);
    this.schedulers.tick(nowMs);
  }

  /** Returns whether enough regions have reported since the start to judge the cluster. */
  private isPrepared(nowMs: number): boolean {
    if (this.prepared) return true;
    const { regionCount, leaderlessCount } = this.cluster.basic;
    const reported = regionCount - leaderlessCount;
    this.prepared = nowMs - this.createdMs >= PREPARE_MAX_MS || reported >= regionCount * PREPARED_SHARE;
    return this.prepared;
  }
}
