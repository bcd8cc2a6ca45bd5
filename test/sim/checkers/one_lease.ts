/**
 * A region has at most one lease holder, and no peer commits in a later term while the lease is
 * valid: otherwise a read under the lease could miss committed data. And no key has two lease holders
 * in different regions, while one is split from or merged into the other.
 */
import {
  allPeers,
  type Checker,
  CheckFailed,
  type ClusterView,
  describeRegion,
  type PeerView,
  type RegionView,
} from "../cluster/view.js";

const NAME = "one lease holder";

export class OneLease implements Checker {
  readonly name = NAME;

  /**
   * Uses glance(), which is called often: a lease that lasts too long does so only for a short
   * time.
   */
  glance(view: ClusterView): void {
    const peers = allPeers(view);
    for (const holder of peers) {
      if (!holder.holdsLease) continue;
      for (const other of peers) {
        if (other.regionId !== holder.regionId) compareRanges(holder, other);
        else if (other.peerId !== holder.peerId) compare(holder, other);
      }
    }
  }
}

function compareRanges(a: PeerView, b: PeerView): void {
  if (a.region === undefined || b.region === undefined) return;
  const isApart = (left: RegionView, right: RegionView): boolean => left.end !== "" && left.end <= right.start;
  if (isApart(a.region, b.region) || isApart(b.region, a.region) || !b.holdsLease) return;
  const both = `${describeRegion(a.region)} and ${describeRegion(b.region)}`;
  throw new CheckFailed(NAME, `peers ${a.peerId} and ${b.peerId} hold leases of ${both}`);
}

function compare(holder: PeerView, other: PeerView): void {
  const where = `region ${holder.regionId}: peer ${holder.peerId} holds the lease of term ${holder.term}`;
  if (other.holdsLease) {
    throw new CheckFailed(NAME, `${where}, peer ${other.peerId} that of term ${other.term}`);
  }
  if (other.isLeader && other.term > holder.term && other.committedInTerm) {
    throw new CheckFailed(NAME, `${where}, peer ${other.peerId} commits in term ${other.term}`);
  }
}
