/**
 * Regions that lack replicas and get none because a limit is reached, those nearest to losing their
 * majority first: they are checked before others, so that they get what the limits allow next. PURE. Source: pd
 * pkg/schedule/checker/priority_inspector.go.
 */
import { majorityOf } from "../../base/index.js";
import { type Id, isDown, isPending, type RegionInfo, voters } from "../core/index.js";

/** Regions remembered; further ones wait until the patrol reaches them. */
const REGIONS_MAX = 10_000;

export class EndangeredRegions {
  /** By how many more voters the region can lose. */
  private readonly byMargin = new Map<number, Set<Id>>();
  private count = 0;

  /** Notes how a region is, among `wanted` voters. */
  note(region: RegionInfo, wanted: number): void {
    const { id } = region.meta;
    this.forget(id);
    const known = voters(region.meta);
    const well = known.filter((peer) => !isDown(region, peer.id) && !isPending(region, peer.id));
    if (well.length >= wanted || this.count >= REGIONS_MAX) return;
    const margin = well.length - majorityOf(known.length);
    const same = this.byMargin.get(margin) ?? new Set();
    this.byMargin.set(margin, same.add(id));
    this.count++;
  }

  forget(id: Id): void {
    for (const ids of this.byMargin.values()) if (ids.delete(id)) this.count--;
  }

  /** Returns up to `count` regions, the one that can lose fewest voters first. */
  first(count: number): Id[] {
    const found: Id[] = [];
    for (const margin of [...this.byMargin.keys()].sort((a, b) => a - b)) {
      for (const id of this.byMargin.get(margin) ?? []) {
        if (found.length >= count) return found;
        found.push(id);
      }
    }
    return found;
  }
}
