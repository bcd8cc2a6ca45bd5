/**
 * Recovers etcd after the addresses of all voters have changed. Pure.
 *
 * etcd changes a member's address only by a vote, and one voter at its old address is enough to hold that. Without one,
 * no member can reach another. Then the voter with the highest revision bootstraps a new etcd. All voters must answer,
 * so that none can continue in the old one.
 */
import { type HostReport, type Roster, votersOf } from "./roster.js";

/** Old addresses may still lead to the hosts. Then etcd has elected a leader within this time. */
export const RELOCATION_WAIT_MS = 8000;

/** Returns the id of the host that is to bootstrap the new etcd. `reports` include that of the host that asks. */
export function relocatorOf(roster: Roster, reports: readonly HostReport[]): string | undefined {
  const voters = votersOf(roster);
  const stranded = reports.filter(
    (it) =>
      voters.some(({ id }) => id === it.host.id) &&
      it.roster.epoch === roster.epoch &&
      it.isMisplaced === true &&
      it.leader === "" &&
      !it.leadsEtcd,
  );
  if (voters.length < 2 || stranded.length < voters.length) return undefined;
  const [furthest] = stranded.sort((a, b) => (b.revision ?? 0) - (a.revision ?? 0) || (a.host.id < b.host.id ? -1 : 1));
  return furthest?.host.id;
}
