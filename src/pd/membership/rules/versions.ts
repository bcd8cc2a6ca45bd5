/**
 * Which releases of etcd can run together. Pure.
 *
 * etcd's cluster has the minor version of its oldest member, and never goes back. A member must have that
 * version or the next. Source: etcd server/etcdserver/cluster_util.go, and its guides to upgrades.
 */
import { type EtcdMember, type HostFacts, present, type Roster } from "./roster.js";

/** The membership stored in a member's data directory. */
export interface StoredMembers {
  /** Undefined while the members have not agreed on one. */
  readonly clusterMinor: number | undefined;
  readonly members: readonly Omit<EtcdMember, "name">[];
  readonly revision: number;
}

/** Returns why etcd 3.`minor` cannot be a member of a cluster of 3.`clusterMinor`; undefined if it can. */
export function whyNotInCluster(minor: number, clusterMinor: number): string | undefined {
  if (minor === clusterMinor || minor === clusterMinor + 1) return undefined;
  return (
    `etcd 3.${minor} cannot run beside the cluster's etcd 3.${clusterMinor}; ` +
    `install etcd 3.${clusterMinor} on this host, and upgrade all hosts one minor version at a time`
  );
}

/** Returns why `host` cannot get a member beside those of `roster`. */
export function whyNotBeside({ etcdMinor, id }: HostFacts, roster: Roster): string | undefined {
  const others = present(roster).filter((it) => it.id !== id);
  // The initial member of an etcd learns the id of its member later.
  const withMember = others.filter(({ memberId }) => memberId !== "");
  const minors = (withMember.length > 0 ? withMember : others).flatMap((it) => it.etcdMinor ?? []);
  if (etcdMinor === undefined || minors.length === 0) return undefined;
  return whyNotInCluster(etcdMinor, Math.min(...minors));
}

/** Returns why etcd 3.`minor` must not start on the folder of a member. `voterIds` are the current voters. */
export function whyNotOnData(
  minor: number,
  { clusterMinor, members }: Omit<StoredMembers, "revision">,
  voterIds: readonly string[],
): string | undefined {
  if (clusterMinor === undefined) return undefined;
  // 3.5.1 to 3.5.19 do not note a promotion in the place that 3.6 reads, and all our members were promoted.
  const isOutdated = members.some(({ id, isLearner }) => isLearner && voterIds.includes(id));
  if (clusterMinor === 5 && minor === 6 && isOutdated) {
    return (
      "etcd 3.6 would mistake this member's voters for learners (etcd#19557); " +
      "run etcd 3.5.26 or a later 3.5 on all hosts first"
    );
  }
  return whyNotInCluster(minor, clusterMinor);
}
