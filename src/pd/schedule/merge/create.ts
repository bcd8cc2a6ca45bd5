/**
 * Builds the two operators of a merge: that of the source moves its replicas to the stores of the
 * target and then merges, that of the target holds it still. PURE.
 * Source: pd pkg/schedule/operator/create_operator.go CreateMergeRegionOperator.
 */
import { err, ok } from "../../../base/index.js";
import { onSameStores } from "../../../format/region/index.js";
import { inJointState, learners, type RegionInfo } from "../../core/index.js";
import type { Built } from "../builder.js";
import { moveRegionOperator } from "../create_operator.js";
import type { FilterContext } from "../filters.js";
import { Operator, type OperatorKind } from "../operator.js";
import { keptApart } from "./borders.js";

/** Returns the operator of the source; the target's is its partner, and starts and ends with it. */
export function mergeRegionsOperator(
  context: FilterContext,
  source: RegionInfo,
  target: RegionInfo,
  info: { readonly desc: string; readonly kind: "admin" | "merge" },
): Built {
  for (const { leader, meta } of [source, target]) {
    if (leader === undefined) return err(`region ${meta.id} has no leader`);
    if (inJointState(meta.peers)) return err(`region ${meta.id} is in a joint state`);
    if (meta.isInFlashback) return err(`region ${meta.id} goes back to an older version`);
  }
  const apart = keptApart(context.cluster, source.meta, target.meta);
  if (apart !== undefined) return err(`region ${target.meta.id} ${apart}`);
  const { desc, kind } = info;
  const pairKinds: readonly OperatorKind[] = [...new Set([kind, "merge"] as const)];
  const step = { kind: "merge_region", source: source.meta, target: target.meta } as const;
  const moved = onSameStores(source.meta, target.meta)
    ? undefined
    : moveRegionOperator(
        context,
        source,
        target.meta.peers.map(({ storeId }) => storeId),
        undefined,
        info,
        learners(target.meta).map(({ storeId }) => storeId),
      );
  if (moved !== undefined && !moved.ok) return moved;
  const kinds = [...new Set([...pairKinds, ...(moved?.value.kinds ?? [])])];
  const steps = [...(moved?.value.steps ?? []), { ...step, isPassive: false }];
  const brief = `merge: region ${source.meta.id} to ${target.meta.id}`;
  const nowMs = context.cluster.nowMs();
  const own = new Operator(source, { desc, brief, kinds, steps }, nowMs);
  const passive = { desc, brief, kinds: pairKinds, steps: [{ ...step, isPassive: true }] };
  own.pairWith(new Operator(target, passive, nowMs));
  return ok(own);
}
