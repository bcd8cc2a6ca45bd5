/** What a host can do for its cluster after others were lost for good. Pure. */
import { aliveText, err, isMajority, ok, type Result } from "../../../base/index.js";
import { type HostRecord, type HostReport, present, type Roster, type SeatKind } from "./roster.js";

export interface Loss {
  readonly lost: readonly HostRecord[];
  readonly survivors: readonly HostRecord[];
  /** Whether etcd has no majority, so that the copy on this host must found a new one. */
  readonly isForced: boolean;
}

export const NO_COPY =
  "this host has no copy of PD's data; no host that answers has one: start one that has, or fix the network; " +
  "if all are lost, rebuild it from the stores with `rutile ctl pd recover --data-dir DIR STORES`";

/**
 * `reports` are those of the hosts that answer, with `own` among them. `witnesses` has, by the id of a host,
 * the address of one that reaches it. Errs with advice.
 */
export function assessLoss(
  roster: Roster,
  own: HostReport,
  reports: readonly HostReport[],
  witnesses: ReadonlyMap<string, string> = new Map(),
): Result<Loss, string> {
  const hosts = present(roster);
  const answering = reports.filter((it) => hosts.some(({ id }) => id === it.host.id));
  const survivors = answering.map(({ host }) => host);
  const lost = hosts.filter((host) => !survivors.some(({ id }) => id === host.id));
  for (const { address, id } of lost) {
    const witness = witnesses.get(id);
    if (witness !== undefined) return err(aliveText(address, witness, own.host.address));
  }
  const voters = answering.filter(({ host }) => host.seat === "voter");
  const seats = hosts.filter(({ seat }) => seat === "voter");
  // Members that have all got new addresses cannot reach each other.
  const areLinked = seats.length === 1 || voters.some(({ isMisplaced }) => isMisplaced !== true);
  const votes = ({ id }: HostRecord): boolean => voters.some(({ host }) => host.id === id);
  // etcd may have removed the member of a host that leaves, with no leader left to tell of it.
  const staying = seats.filter(({ state }) => state !== "leaving");
  const canElect =
    areLinked && isMajority(seats, votes) && (staying.length === 0 || isMajority(staying, votes));
  const isForced = !canElect && answering.every(({ leader }) => leader === "");
  // A learner's copy may lag, or not have arrived.
  const withSeat = (kind: SeatKind): HostRecord | undefined =>
    [own.host, ...survivors].find(({ seat }) => seat === kind);
  const holder = withSeat("voter") ?? withSeat("learner");
  if (!isForced || holder === own.host) return ok({ lost, survivors, isForced });
  if (holder === undefined) return err(NO_COPY);
  const lack = own.host.seat === "none" ? "no copy of PD's data" : "a learner's copy of PD's data";
  return err(`this host has ${lack}; run the command on ${holder.address}`);
}
