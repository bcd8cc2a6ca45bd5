/**
 * The operators under way, at most one per region: admits them within the limits, sends their
 * steps, advances them by heartbeats and ends them. PURE: orders go to the sink, time comes from
 * the cluster.
 * Source: pd pkg/schedule/operator/operator_controller.go.
 */
import { assert } from "../../base/index.js";
import type { RegionInfo } from "../core/index.js";
import type { ScheduleCluster } from "./cluster.js";
import { LEAVE_JOINT_STATE } from "./create_operator.js";
import type { FilterContext } from "./filters.js";
import { Influence } from "./influence.js";
import { LeaderStops } from "./leader_stops.js";
import type { ScheduleMetrics } from "./metrics.js";
import type { Operator, OperatorKind, OperatorStatus } from "./operator.js";
import { OperatorRecords } from "./operator_records.js";
import { type OrderSink, orderFor } from "./order.js";
import { Probation } from "./probation.js";
import { RecentSplits } from "./recent_splits.js";
import { Arrivals } from "./room.js";
import { type OpStep, stepOrder, stepProblem } from "./steps.js";
import { StoreLimits } from "./store_limit.js";

/** A step is sent again after this long. Source: pd fastNotifyInterval, slowNotifyInterval. */
const FAST_NOTIFY_MS = 2000;
const SLOW_NOTIFY_MS = 5000;
/** Operators under way; more are refused. */
const OPERATORS_MAX = 10_000;

const FAST_STEPS: ReadonlySet<OpStep["kind"]> = new Set([
  "transfer_leader",
  "promote_learner",
  "change_peer_v2_enter",
  "change_peer_v2_leave",
]);

type Final = Exclude<OperatorStatus, "created" | "started">;

export class OperatorController {
  readonly limits: StoreLimits;
  /** For filters and builders. */
  readonly context: FilterContext;
  readonly records = new OperatorRecords();
  private readonly operators = new Map<number, Operator>();
  /** Invariant: how many of `operators` there are of each kind. */
  private readonly counts = new Map<OperatorKind, number>();
  private readonly cluster: ScheduleCluster;
  private readonly send: OrderSink;
  private readonly metrics: ScheduleMetrics;

  constructor(cluster: ScheduleCluster, send: OrderSink, metrics: ScheduleMetrics) {
    this.cluster = cluster;
    this.send = send;
    this.metrics = metrics;
    this.limits = new StoreLimits(() => cluster.config);
    this.context = {
      cluster,
      arrivals: new Arrivals(),
      limits: this.limits,
      probation: new Probation(cluster),
      splits: new RecentSplits(),
      stops: new LeaderStops(),
    };
  }

  /** Returns the operator under way on a region. */
  get(regionId: number): Operator | undefined {
    return this.operators.get(regionId);
  }

  /** Returns the operator of a region that ended last, if not long ago. */
  finished(regionId: number): Operator | undefined {
    return this.records.get(regionId, this.cluster.nowMs());
  }

  /** Returns all operators under way, oldest first. */
  all(): Operator[] {
    return [...this.operators.values()];
  }

  /** Returns how many operators of a kind are under way. */
  count(kind: OperatorKind): number {
    return this.counts.get(kind) ?? 0;
  }

  /** Returns whether one more operator of a kind may start. */
  allows(kind: OperatorKind): boolean {
    const { config } = this.cluster;
    switch (kind) {
      case "leader":
        return this.count(kind) < config.leaderScheduleLimit;
      case "region":
        return this.count(kind) < config.regionScheduleLimit;
      case "hot-region":
        return this.count(kind) < config.hotRegionScheduleLimit;
      case "replica":
        return this.count(kind) < config.replicaScheduleLimit;
      case "merge":
        return this.count(kind) < config.mergeScheduleLimit;
      default:
        return true;
    }
  }

  /** Returns what all operators under way have yet to change. */
  influence(): Influence {
    const influence = new Influence();
    for (const operator of this.operators.values()) {
      const region = this.cluster.basic.getRegion(operator.regionId);
      if (region !== undefined) influence.add(operator, region);
    }
    return influence;
  }

  /**
   * Starts an operator, and its partner, and sends the first step. Returns why not: the region is
   * gone or changed, another operator works on it, a limit is reached. The limits do not apply to
   * operators that people request.
   */
  add(operator: Operator): string | undefined {
    const nowMs = this.cluster.nowMs();
    const { partner } = operator;
    const influence = new Influence();
    const all = partner === undefined ? [operator] : [operator, partner];
    const regions: RegionInfo[] = [];
    for (const one of all) {
      const region = this.cluster.basic.getRegion(one.regionId);
      const where = one === operator ? "" : `region ${one.regionId}: `;
      if (region === undefined) return where + this.refuse(one, "not-found", "the region is gone");
      const problem = this.refusal(one, region, nowMs);
      if (problem !== undefined) return where + problem;
      influence.add(one, region, true);
      regions.push(region);
    }
    if (operator.kind !== "admin") {
      const full = this.limits.exceeded(influence, nowMs);
      if (full !== undefined) {
        return this.refuse(operator, "exceed-limit", `store limit reached: ${full}`);
      }
    }
    for (const one of all) {
      if (!one.start(nowMs)) return this.refuse(one, "expired", one.reason);
    }
    this.limits.take(influence, nowMs);
    this.context.arrivals.note(operator, influence, this.cluster.basic);
    for (const one of all) this.begin(one);
    for (const region of regions) this.dispatch(region);
    return undefined;
  }

  private begin(operator: Operator): void {
    const old = this.operators.get(operator.regionId);
    if (old !== undefined) this.end(old, "replaced", `replaced by ${operator.desc}`);
    assert(!this.operators.has(operator.regionId), "a region has at most one operator");
    this.operators.set(operator.regionId, operator);
    this.counts.set(operator.kind, this.count(operator.kind) + 1);
    this.metrics.operator(operator.desc, "create");
  }

  /** Handles a heartbeat: the region's operator advances, or ends if it no longer fits. */
  dispatch(region: RegionInfo): void {
    const operator = this.operators.get(region.meta.id);
    if (operator !== undefined) this.advance(operator, region);
  }

  /** Sends the steps again that are due, and ends operators that are over; call it often. */
  push(): void {
    const nowMs = this.cluster.nowMs();
    for (const operator of [...this.operators.values()]) {
      // It may have ended with its partner in this round.
      if (this.operators.get(operator.regionId) !== operator) continue;
      const region = this.cluster.basic.getRegion(operator.regionId);
      if (region === undefined) this.end(operator, "cancelled", "the region disappeared");
      else if (nowMs >= operator.notifyMs) this.advance(operator, region);
    }
    this.records.expire(nowMs);
  }

  /** Ends the operator of a region; returns whether there was one. */
  cancel(regionId: number, reason: string): boolean {
    const operator = this.operators.get(regionId);
    if (operator === undefined) return false;
    this.end(operator, "cancelled", reason);
    return true;
  }

  private refusal(operator: Operator, region: RegionInfo, nowMs: number): string | undefined {
    const { meta } = region;
    if (meta.confVer !== operator.confVer || meta.version !== operator.version) {
      return this.refuse(operator, "epoch-not-match", "the region changed meanwhile");
    }
    const old = this.operators.get(operator.regionId);
    if (old !== undefined && !(operator.isUrgent && !old.isUrgent && old.kind !== "admin")) {
      return this.refuse(operator, "already-have", `the region has an operator: ${old.desc}`);
    }
    if (this.operators.size >= OPERATORS_MAX) {
      return this.refuse(operator, "exceed-limit", `${OPERATORS_MAX} operators are in progress`);
    }
    const isDenied = this.cluster.placement.label(region.meta, "schedule") === "deny";
    if (isDenied && operator.kind !== "admin" && operator.desc !== LEAVE_JOINT_STATE) {
      return this.refuse(operator, "schedule-disabled", "the region has the label schedule=deny");
    }
    if (operator.status !== "created" || nowMs < operator.createdMs) {
      return this.refuse(operator, "unexpected-status", `the operator is ${operator.status}`);
    }
    return undefined;
  }

  private refuse(operator: Operator, event: string, reason: string): string {
    this.metrics.operator(operator.desc, event);
    operator.finish("cancelled", this.cluster.nowMs(), reason);
    return reason;
  }

  /** Advances an operator by what the region shows, then ends it or sends the step to do. */
  private advance(operator: Operator, region: RegionInfo): void {
    const nowMs = this.cluster.nowMs();
    const step = operator.check(region, nowMs);
    if (step === undefined) {
      this.bury(operator);
      return;
    }
    const unsafe = stepProblem(step, this.cluster, region) ?? this.failedTarget(operator, step);
    if (unsafe !== undefined) {
      this.end(operator, "cancelled", `stale: ${unsafe}`);
      return;
    }
    const moved = region.meta.confVer - operator.confVer;
    const explained = operator.confVerChanged(region);
    if (moved > explained) {
      const reason = `stale: conf_ver moved by ${moved}, the steps explain ${explained}`;
      this.end(operator, "cancelled", reason);
      return;
    }
    operator.notifyMs = nowMs + (FAST_STEPS.has(step.kind) ? FAST_NOTIFY_MS : SLOW_NOTIFY_MS);
    const body = stepOrder(step, region);
    if (body === undefined || region.leader === undefined) return;
    this.metrics.step(step.kind);
    this.send(orderFor(region, region.leader, body));
  }

  /** An order of balancing that is repeated would reach a store just when it is back. */
  private failedTarget({ isUrgent, kind, steps }: Operator, step: OpStep): string | undefined {
    const isBalancing = !isUrgent && steps.length === 1 && (kind === "leader" || kind === "hot-region");
    const hasFailed = step.kind === "transfer_leader" && this.context.probation.has(step.to);
    return isBalancing && hasFailed ? `target store ${step.to} has just failed` : undefined;
  }

  private end(operator: Operator, status: Final, reason: string): void {
    operator.finish(status, this.cluster.nowMs(), reason);
    this.bury(operator);
  }

  private bury(operator: Operator): void {
    assert(this.operators.get(operator.regionId) === operator, "an operator ends once");
    assert(operator.status !== "started", "an operator has its outcome before it is buried");
    assert(this.count(operator.kind) > 0, "each operator under way is counted");
    this.operators.delete(operator.regionId);
    this.counts.set(operator.kind, this.count(operator.kind) - 1);
    const tookMs = operator.finishedMs - operator.startedMs;
    this.metrics.finished(operator.desc, operator.status, tookMs);
    this.records.put(operator);
    const { partner } = operator;
    if (partner === undefined || this.operators.get(partner.regionId) !== partner) return;
    if (operator.status === "success") this.end(partner, "success", "");
    else this.end(partner, "cancelled", `with region ${operator.regionId}: ${operator.reason}`);
  }
}
