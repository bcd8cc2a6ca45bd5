/** Which neighbours can be one region at all, whoever asks for it. PURE. */
import { areSiblings, isNextRange, type Region } from "../../../format/region/index.js";
import type { RegionInfo } from "../../core/index.js";
import type { ScheduleCluster } from "../cluster.js";

/** Returns the regions into which one could merge: the next one, then the one before. */
export function neighboursOf(
  { basic: { tree }, config }: Pick<ScheduleCluster, "basic" | "config">,
  { meta }: RegionInfo,
): RegionInfo[] {
  const next = meta.endKey.length === 0 ? undefined : tree.search(meta.endKey);
  const before = config.enableOneWayMerge ? undefined : tree.searchPrev(meta.startKey);
  return [next, before].filter((region) => region !== undefined);
}

/** The label of regions that do not merge by themselves has the value "deny". */
export const MERGE_LABEL = "merge_option";

/** Returns what keeps `other` apart from `one`, to follow its name; undefined for nothing. */
export function keptApart(
  { placement }: Pick<ScheduleCluster, "placement">,
  one: Region,
  other: Region,
): string | undefined {
  if (!areSiblings(one, other)) return "is not a neighbour";
  const [left, right] = isNextRange(one, other) ? [one, other] : [other, one];
  const whole = { ...left, endKey: right.endKey };
  if (placement.bordersIn(whole).length > 0) return "has other placement rules or labels";
  return placement.spansKeyspaces(whole) ? "belongs to another keyspace" : undefined;
}
