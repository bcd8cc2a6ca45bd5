/** Decides how a surviving host can recover its cluster after the permanent loss of others. Pure. */
import { aliveText, err, isMajority, ok, type Result } from "../../../base/index.js";
import { type EtcdRole, type HostRecord, type HostReport, present, type Roster } from "./roster.js";

export interface Loss {
  readonly lost: readonly HostRecord[];
  readonly survivors: readonly HostRecord[];
  /** Whether etcd has no majority, so that the copy on this host must bootstrap a new one. */
  readonly isForced: boolean;
}

export const NO_COPY =
  "this host has no copy of PD's data; no host that answers has one: start one that has, or fix the network; " +
  "if all are lost, rebuild it from the stores with `rutile ctl pd recover --data-dir DIR STORES`";

/**
 * `reports` are those of the hosts that answer, with `own` among them. `reachedBy` has, by the id of a host, the
 * address of one that reaches it. An error includes advice.
 */
export function assessLoss(
  roster: Roster,
  own: HostReport,
  reports: readonly HostReport[],
  reachedBy: ReadonlyMap<string, string> = new Map(),
): Result<Loss, string> {
  const hosts = present(roster);
  const answering = reports.filter((it) => hosts.some(({ id }) => id === it.host.id));
  const survivors = answering.map(({ host }) => host);
  const lost = hosts.filter((host) => !survivors.some(({ id }) => id === host.id));
  for (const { address, id } of lost) {
    const observer = reachedBy.get(id);
    if (observer !== undefined) return err(aliveText(address, observer, own.host.address));
  }
  const voters = answering.filter(({ host }) => host.seat === "voter");
  const allVoters = hosts.filter(({ seat }) => seat === "voter");
  // Members that have all got new addresses cannot reach each other.
  const areLinked = allVoters.length === 1 || voters.some(({ isMisplaced }) => isMisplaced !== true);
  const votes = ({ id }: HostRecord): boolean => voters.some(({ host }) => host.id === id);
  // etcd may have removed the member of a host that leaves, with no leader left to report it.
  const staying = allVoters.filter(({ state }) => state !== "leaving");
  const canElect = areLinked && isMajority(allVoters, votes) && (staying.length === 0 || isMajority(staying, votes));
  const isForced = !canElect && answering.every(({ leader }) => leader === "");
  // A learner's copy may lag, or not have arrived.
  const withRole = (kind: EtcdRole): HostRecord | undefined =>
    [own.host, ...survivors].find(({ seat }) => seat === kind);
  const holder = withRole("voter") ?? withRole("learner");
  if (!isForced || holder === own.host) return ok({ lost, survivors, isForced });
  if (holder === undefined) return err(NO_COPY);
  const lack = own.host.seat === "none" ? "no copy of PD's data" : "a learner's copy of PD's data";
  return err(`this host has ${lack}; run the command on ${holder.address}`);
}
