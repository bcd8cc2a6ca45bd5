/**
 * The step that merges a region into its neighbour. Both have an operator with it, so that nothing
 * else changes them meanwhile; the order goes to the source alone, and the heartbeat of the target
 * shows the end. PURE. Source: pd pkg/schedule/operator/step.go MergeRegion.
 */
import { coversRange, equalRange, type Region } from "../../../format/region/index.js";
import type { RegionInfo } from "../../core/index.js";

export interface MergeStep {
  readonly kind: "merge_region";
  /** Both regions as they were when the step was made. */
  readonly source: Region;
  readonly target: Region;
  /** The step of the target's operator. */
  readonly isPassive: boolean;
}

/** Returns whether the target shows the merge. The source is gone by then. */
export function mergeFinished({ isPassive, source }: MergeStep, { meta }: RegionInfo): boolean {
  return isPassive && coversRange(meta, source);
}

/** Returns why the step must not go on with the region as it is, or undefined. */
export function mergeProblem({ isPassive, source, target }: MergeStep, { meta }: RegionInfo): string | undefined {
  if (equalRange(meta, isPassive ? target : source)) return undefined;
  return `region ${meta.id} has another range than when the merge began`;
}

/**
 * Returns by how much the source raised its conf_ver: preparing a merge raises conf_ver and version,
 * taking that back raises the version alone. Source: tikv raftstore/store/util.rs
 * admin_cmd_epoch_lookup.
 */
export function mergeConfVer({ isPassive, source }: MergeStep, { meta }: RegionInfo): number {
  return isPassive ? 0 : Math.max(0, Math.ceil((meta.version - source.version) / 2));
}
