/**
 * What checkers share: the cluster, limits, counters, and a place for reasons why nothing is done.
 */
import type { RegionInfo } from "../../core/index.js";
import type { Built } from "../builder.js";
import type { FilterContext } from "../filters.js";
import type { ScheduleMetrics } from "../metrics.js";
import type { Operator } from "../operator.js";

export interface CheckContext extends FilterContext {
  readonly metrics: ScheduleMetrics;
  /** Notes why a region that needs an operator gets none; `rutile ctl operator why` shows it. */
  explain(region: RegionInfo, checker: string, reason: string): void;
}

/** Counts what a checker has built, and notes the reason if that is no operator. */
export function reported(
  context: CheckContext,
  region: RegionInfo,
  checker: string,
  built: Built,
): Operator | undefined {
  context.metrics.checker(checker, built.ok ? "new-operator" : "create-operator-fail");
  if (!built.ok) context.explain(region, checker, built.error);
  return built.ok ? built.value : undefined;
}

/** Counts `event`, and notes why the region gets no operator. */
export function stuck(
  context: CheckContext,
  region: RegionInfo,
  checker: string,
  event: string,
  reason: string,
): undefined {
  context.metrics.checker(checker, event);
  context.explain(region, checker, reason);
}
