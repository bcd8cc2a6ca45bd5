/** The last fault of a run: in a cluster at rest, the store of a leader stops. A majority must serve again in time. */
import type { SimCluster } from "../cluster/cluster.js";
import { failoverMaxUs } from "../cluster/store_options.js";
import { allPeers, CheckFailed, type PeerView } from "../cluster/view.js";
import type { RunUntil } from "../workload/workload.js";

const STOPPED_US = 2_000_000;

export async function loseLeader(cluster: SimCluster, { storeId }: PeerView, runUntil: RunUntil): Promise<void> {
  const led = allPeers(cluster.view()).filter((peer) => peer.storeId === storeId && peer.isLeader);
  cluster.byId(storeId)?.host.pause(STOPPED_US);
  let waiting = led;
  const maxUs = failoverMaxUs(cluster.deps.options);
  const isServed = await runUntil(maxUs, () => {
    const others = allPeers(cluster.view()).filter((peer) => peer.storeId !== storeId);
    waiting = waiting.filter((old) =>
      waits(
        old,
        others.filter(({ regionId }) => regionId === old.regionId),
      ),
    );
    return waiting.length === 0;
  });
  if (!isServed) {
    const ids = waiting.map(({ regionId }) => regionId);
    throw new CheckFailed(
      "failover",
      `regions ${ids} have no leader ${maxUs / 1000} ms after store ${storeId} stopped`,
    );
  }
  await runUntil(STOPPED_US, () => false);
}

/** Whether the rest of a region still sleeps, or has no leader although it could have one. */
function waits(old: PeerView, rest: readonly PeerView[]): boolean {
  if (rest.some((peer) => peer.isLeader && peer.committedInTerm && peer.term > old.term)) return false;
  const hasMajority = ({ region }: PeerView): boolean =>
    (region?.members.filter(({ role }) => role === "voter").length ?? 0) >= 3;
  return rest.some((peer) => peer.isHibernating) || (rest.length >= 2 && rest.every(hasMajority));
}
