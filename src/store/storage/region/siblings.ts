/**
 * The regions next to one that was split: a client with an old epoch learns them from the error,
 * without asking PD. They need not come from this split: newer regions do no harm.
 * Source: tikv raftstore/store/fsm/peer.rs collect_sibling_region.
 */
import { toHex } from "../../../base/index.js";
import type { Region, RegionError } from "../../../format/region/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";

/** Regions that an error carries in addition to the requested one, at most. */
const SIBLINGS_MAX = 10;

export class SiblingRegions {
  /** The state of the router for which the index was built. */
  private seen: readonly ReadDelegate[] = [];
  /** Peers by the bound that they share with the neighbour, in hex. */
  private byBound = new Map<string, ReadDelegate>();

  /** `rightDerive`: the right-most part of a split keeps the id, so the others lie to its left. */
  constructor(
    private readonly router: RegionRouter,
    private readonly rightDerive: boolean,
  ) {}

  /**
   * Returns the error; an EpochNotMatch for a client with an older epoch gets the neighbours added.
   */
  addTo(error: RegionError, requestedVersion: number): RegionError {
    const [region] = error.kind === "epochNotMatch" ? error.currentRegions : [];
    if (error.kind !== "epochNotMatch" || region === undefined) return error;
    if (error.currentRegions.length > 1 || requestedVersion >= region.version) return error;
    return { ...error, currentRegions: [region, ...this.of(region, requestedVersion)] };
  }

  /**
   * A split raises the version by the number of regions it adds, so the difference says how many to
   * find.
   */
  private of(region: Region, requestedVersion: number): Region[] {
    this.refresh();
    const found: Region[] = [];
    let newest = region.version;
    let missing = newest - requestedVersion;
    let last = region;
    while (missing > 0 && found.length < SIBLINGS_MAX) {
      const bound = this.rightDerive ? last.startKey : last.endKey;
      const next = bound.length === 0 ? undefined : this.byBound.get(toHex(bound))?.region;
      if (next === undefined) break;
      missing--;
      if (next.version > newest) {
        missing += next.version - newest;
        newest = next.version;
      }
      found.push(next);
      last = next;
    }
    return found;
  }

  private refresh(): void {
    const peers = this.router.delegates();
    if (peers === this.seen) return;
    this.seen = peers;
    this.byBound = new Map(
      peers.map((peer) => {
        const { startKey, endKey } = peer.region;
        return [toHex(this.rightDerive ? endKey : startKey), peer];
      }),
    );
  }
}
