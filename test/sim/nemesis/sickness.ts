/**
 * The faults that leave a store alive, but unable to do a leader's work, and the check of progress under them:
 * in a cluster at rest, its leaders must move in time and stay away, and none may move while all stores are alike.
 */
import type { SimCluster } from "../cluster/cluster.js";
import { stepAsideMaxUs } from "../cluster/store_options.js";
import { allPeers, CheckFailed, type PeerView } from "../cluster/view.js";
import { SICKNESSES, type Sickness } from "../options.js";
import type { RunUntil } from "../workload/workload.js";
import type { FaultStore, FaultTarget } from "./target.js";

/** Each makes the stores sick, and returns a function that cures them. */
export const SICKEN: Readonly<Record<Sickness, (target: FaultTarget, stores: readonly FaultStore[]) => () => void>> = {
  lowDisk: (_, stores) => {
    for (const { disk } of stores) disk.isLow = true;
    return () => {
      for (const { disk } of stores) disk.isLow = false;
    };
  },
  cutFromPd: ({ network, pds }, stores) => {
    const links = stores.flatMap(({ host }) => pds.map((pd) => [host.name, pd.host.name] as const));
    const both = links.flatMap(([store, pd]) => [[store, pd] as const, [pd, store] as const]);
    for (const [from, to] of both) network.cut(from, to);
    return () => {
      for (const [from, to] of both) network.uncut(from, to);
    };
  },
};

function leadersOf(cluster: SimCluster): PeerView[] {
  return allPeers(cluster.view()).filter(({ isLeader }) => isLeader);
}

function hasOtherVoter({ region, storeId }: PeerView): boolean {
  return region?.members.some((member) => member.role === "voter" && member.storeId !== storeId) === true;
}

/** The seed chooses the sickness. */
export async function checkSickness(cluster: SimCluster, runUntil: RunUntil): Promise<void> {
  const { options } = cluster.deps;
  const maxUs = stepAsideMaxUs(options);
  const sickness = SICKNESSES[Number((options.seed / 2n) % 2n)] as Sickness;
  const storeId = leadersOf(cluster).find(hasOtherVoter)?.storeId;
  const store = cluster.stores.find((each) => each.storeId === storeId);
  if (store === undefined) return;
  const kept = (): number[] =>
    leadersOf(cluster)
      .filter((peer) => peer.storeId === storeId && hasOtherVoter(peer))
      .map(({ regionId }) => regionId);
  const fail = (what: string): never => {
    throw new CheckFailed("sick leader", `${sickness}: ${what}`);
  };

  const cure = SICKEN[sickness](cluster, [store]);
  const hasMoved = (): boolean => kept().length === 0 && leadersOf(cluster).every((peer) => peer.committedInTerm);
  if (!(await runUntil(maxUs, hasMoved))) fail(`store ${storeId} leads regions ${kept()} after ${maxUs / 1000} ms`);
  if (await runUntil(maxUs, () => kept().length > 0)) fail(`regions ${kept()} have returned to store ${storeId}`);
  cure();

  // Without PD nobody orders a transfer, once the orders on their way have arrived.
  await runUntil(maxUs, () => false);
  const cureAll = SICKEN.cutFromPd(cluster, cluster.stores);
  await runUntil(maxUs / 4, () => false);
  const before = new Map(leadersOf(cluster).map(({ regionId, peerId }) => [regionId, peerId]));
  const moved = (): PeerView | undefined =>
    leadersOf(cluster).find(({ regionId, peerId }) => (before.get(regionId) ?? peerId) !== peerId);
  if (await runUntil(maxUs, () => moved() !== undefined)) {
    throw new CheckFailed("sick leader", `region ${moved()?.regionId} has changed its leader although no store has PD`);
  }
  cureAll();
}
