/** Brings a new cluster into the layout of its plan, by the orders that an operator could give. */
import { movePeerOperator, splitRegionOperator, transferLeaderOperator } from "../../../src/pd/schedule/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { WaitsPlan } from "./draw.js";

const MAKING = { desc: "layout", kind: "admin", isUrgent: true, details: {} } as const;

/** Gives the next order if none is under way. Returns whether the layout is reached. */
export function arrange(cluster: SimCluster, { isSplit, layout }: WaitsPlan): boolean {
  const { pd, splitKeys } = cluster;
  const { regions, storeIds } = pd;
  if (storeIds.length < cluster.stores.length || cluster.restReasons().length > 0) return false;
  if (regions.some(({ leader }) => leader === undefined)) return false;
  const [whole] = regions;
  if (isSplit && whole !== undefined && regions.length === 1) {
    pd.operate((context) => splitRegionOperator(context, whole, splitKeys, MAKING));
    return false;
  }
  const isSpread = layout === "three stores" || layout === "replicas with three leaders";
  const misplaced = regions.filter((region, i) => {
    const [from, to] = [region.leader?.storeId as number, storeIds[isSpread ? i : 0] as number];
    if (from === to) return false;
    pd.operate((context) =>
      layout === "three stores"
        ? movePeerOperator(context, region, from, to, MAKING)
        : transferLeaderOperator(context, region, to, MAKING),
    );
    return true;
  });
  return misplaced.length === 0 && regions.length === (isSplit ? splitKeys.length + 1 : 1);
}
