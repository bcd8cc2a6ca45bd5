/** Whether a store has room for more replicas. PURE. */
import { MIB } from "../../base/index.js";
import { type BasicCluster, balanceSize, type Id, type RegionInfo, type StoreInfo } from "../core/index.js";
import type { Influence } from "./influence.js";
import type { Operator } from "./operator.js";

/** The default of coprocessor.region-max-size. PD splits no smaller region for its size. */
export const USUAL_REGION_MAX_MIB = 384;

/**
 * Returns whether a store lacks the space for a snapshot's file and its data. What `isLowSpace` leaves free is enough
 * only for one region of the usual size.
 */
export function lacksRoom({ stats }: StoreInfo, sizeMiB: number, arrivingMiB = 0): boolean {
  const sumMiB = sizeMiB + arrivingMiB;
  return sumMiB > USUAL_REGION_MAX_MIB && Number(stats?.available ?? Infinity) < 2 * sumMiB * MIB;
}

/** The replicas that a store's last report of its free space may not include. */
export class Arrivals {
  private readonly claims = new Map<Id, { readonly operator: Operator; readonly sizeMiB: number }[]>();

  /** `influence` is that of all the operator's steps. */
  note(operator: Operator, influence: Influence, basic: BasicCluster): void {
    for (const id of influence.storeIds()) {
      const [store, sizeMiB] = [basic.getStore(id), influence.of(id).regionSizeMiB];
      if (store && sizeMiB > 0) this.claims.set(id, [...this.open(store), { operator, sizeMiB }]);
    }
  }

  /** As `lacksRoom`, with those replicas. */
  leaveNoRoom(store: StoreInfo, region: RegionInfo): boolean {
    const arrivingMiB = this.open(store).reduce((sum, { sizeMiB }) => sum + sizeMiB, 0);
    return lacksRoom(store, balanceSize(region), arrivingMiB);
  }

  private open({ meta, seenMs }: StoreInfo) {
    const claims = this.claims.get(meta.id) ?? [];
    return claims.filter(({ operator }) => operator.status === "started" || operator.finishedMs >= seenMs);
  }
}
