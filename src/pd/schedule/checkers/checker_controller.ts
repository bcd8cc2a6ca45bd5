/**
 * All checkers on one region, in order: out of a joint state first, then a split where other
 * placement rules begin, then the replicas, by those rules or by `replication.*`, and last a merge.
 * The stores of one host, a store that shrinks the cluster, and a region that is held at one voter have
 * checkers of their own. A region that an operator works on is left alone. PURE.
 * Source: pd pkg/schedule/checker/{checker_controller,joint_state_checker,split_checker}.go.
 */
import { type Id, inJointState, type RegionInfo } from "../../core/index.js";
import { leaveJointOperator, splitRegionOperator } from "../create_operator.js";
import type { HotRegions } from "../hot_regions.js";
import { SplitTimes } from "../merge/split_times.js";
import type { ScheduleMetrics } from "../metrics.js";
import { isTooLarge } from "../open_regions.js";
import type { Operator } from "../operator.js";
import type { OperatorController } from "../operator_controller.js";
import { isHeldAtOneVoter } from "../replica_constraints.js";
import { type CheckContext, reported } from "./context.js";
import { checkHosts } from "./hosts.js";
import { checkMerge, type MergeContext } from "./merge.js";
import { type CheckReason, CheckReasons } from "./reasons.js";
import { checkRejoin } from "./rejoin.js";
import { checkRules } from "./rule.js";
import { checkShrink, shrinkingPeers } from "./shrink.js";
import { SingleVoterChecker } from "./single_voter.js";

/** What all reasons have that name a limit. */
const LIMIT = /\blimit\b/;
/** At a time. A store halves one region after the other. */
const HALVINGS_MAX = 4;

export class CheckerController {
  private readonly operators: OperatorController;
  private readonly context: CheckContext;
  private readonly merging: MergeContext;
  private readonly singleVoters: SingleVoterChecker;
  private readonly splitTimes: SplitTimes;
  /** Why regions are not repaired. */
  private readonly repairs = new CheckReasons();
  /** Why small regions stay: apart from the others, because that is never urgent. */
  private readonly merges = new CheckReasons();

  constructor(operators: OperatorController, metrics: ScheduleMetrics, hot: HotRegions) {
    this.operators = operators;
    const { context } = operators;
    const { cluster } = context;
    const into = (reasons: CheckReasons): CheckContext => ({
      ...context,
      metrics,
      explain: (region, checker, reason) => {
        reasons.note(region.meta.id, { checker, reason, atMs: cluster.nowMs() });
      },
    });
    this.splitTimes = new SplitTimes(cluster.nowMs());
    this.context = into(this.repairs);
    this.singleVoters = new SingleVoterChecker(this.context);
    this.merging = { ...into(this.merges), operators, hot, splitTimes: this.splitTimes };
  }

  /** Notes that a region came out of a split, or lost a part. */
  noteSplit(regionId: Id): void {
    const { cluster } = this.context;
    this.splitTimes.note(regionId, cluster.nowMs(), cluster.config.splitMergeIntervalMs);
  }

  /**
   * Returns why a region got no operator at its last check; undefined if it needed none or got one.
   */
  reasonFor(regionId: Id): CheckReason | undefined {
    return this.repairs.get(regionId) ?? this.merges.get(regionId);
  }

  /** As `reasonFor`, but only of regions that need a repair. */
  repairReasonFor(regionId: Id): CheckReason | undefined {
    return this.repairs.get(regionId);
  }

  /** Returns whether a limit kept a region from its operator at its last check. */
  isHeldUp(regionId: Id): boolean {
    return LIMIT.test(this.repairs.get(regionId)?.reason ?? "");
  }

  /** Checks one region and starts the operator that it needs, within the limits. */
  check(region: RegionInfo): void {
    if (region.leader === undefined || this.operators.get(region.meta.id) !== undefined) return;
    this.repairs.forget(region.meta.id);
    this.merges.forget(region.meta.id);
    const operator =
      checkJointState(this.context, region) ??
      checkBorders(this.context, region) ??
      this.repair(region) ??
      this.halve(region);
    if (operator === undefined) this.merge(region);
    else this.start(this.context, region, operator);
  }

  /** After the repairs, so that it delays none which another store can take. */
  private halve(region: RegionInfo): Operator | undefined {
    const { context } = this;
    if (!isTooLarge(context, region) || this.operators.count("split") >= HALVINGS_MAX) return undefined;
    const built = splitRegionOperator(context, region, [], { desc: "split-for-room", kind: "split" });
    return reported(context, region, "split_checker", built);
  }

  private merge(region: RegionInfo): void {
    const operator = checkRejoin(this.merging, region) ?? checkMerge(this.merging, region);
    if (operator !== undefined) this.start(this.merging, region, operator);
  }

  private start(context: CheckContext, region: RegionInfo, operator: Operator): void {
    const refused = this.operators.add(operator);
    if (refused !== undefined) context.explain(region, operator.desc, refused);
  }

  private repair(region: RegionInfo): Operator | undefined {
    const isHeld = isHeldAtOneVoter(this.context, region);
    if (!isHeld) this.singleVoters.forget(region.meta.id);
    if (this.operators.allows("replica")) {
      const withinHost = checkHosts(this.context, region);
      if (withinHost !== undefined) return withinHost;
      const leaving = shrinkingPeers(this.context, region);
      if (leaving.length > 0) return checkShrink(this.context, region, leaving);
      return isHeld ? this.singleVoters.check(region) : checkRules(this.context, region);
    }
    this.context.metrics.checker("replica_checker", "exceed-limit");
    this.context.explain(region, "replica_checker", "replica-schedule-limit is reached");
    return undefined;
  }
}

/** Returns the operator that leaves the joint state, if the region is in one. */
function checkJointState(context: CheckContext, region: RegionInfo): Operator | undefined {
  if (!inJointState(region.meta.peers)) return undefined;
  return reported(context, region, "joint_state_checker", leaveJointOperator(context, region));
}

/**
 * Returns the operator that splits the region where other placement rules or labels begin inside of
 * it, so that one set of rules applies to each part.
 */
function checkBorders(context: CheckContext, region: RegionInfo): Operator | undefined {
  const borders = context.cluster.placement.bordersIn(region.meta);
  if (borders.length === 0) return undefined;
  const info = { desc: "rule-split-region", kind: "split" } as const;
  const built = splitRegionOperator(context, region, borders, info);
  return reported(context, region, "split_checker", built);
}
