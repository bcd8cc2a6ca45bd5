/**
 * random-merge: merges regions of any size at random, to test a cluster. PURE.
 * Source: pd schedulers/random_merge.go.
 */
import { MERGE_LABEL, neighboursOf } from "../merge/borders.js";
import { mergeRegionsOperator } from "../merge/create.js";
import type { Operator } from "../operator.js";
import { isReplicated } from "../replica_constraints.js";
import { isIdle, type ScheduleContext, type Scheduler } from "./scheduler.js";

export const RANDOM_MERGE: Scheduler = {
  name: "random-merge-scheduler",
  kind: "merge",
  schedule: (context: ScheduleContext): Operator[] => {
    const { cluster } = context;
    const { basic, prng } = cluster;
    const stores = basic.getStores();
    if (stores.length === 0) return [];
    const [source] = basic.sampleRegions(prng.pick(stores).meta.id, "leader", prng, 1);
    const near = source === undefined ? [] : neighboursOf(cluster, source);
    if (source === undefined || near.length === 0) return [];
    const target = prng.pick(near);
    const isFit = [source, target].every(
      (region) =>
        isIdle(context, region) &&
        isReplicated(context, region) &&
        cluster.placement.label(region.meta, MERGE_LABEL) !== "deny",
    );
    if (!isFit) return [];
    const info = { desc: "random-merge", kind: "merge" } as const;
    const built = mergeRegionsOperator(context, source, target, info);
    return built.ok ? [built.value] : [];
  },
};
