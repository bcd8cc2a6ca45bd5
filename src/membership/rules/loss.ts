/** What a host can do for its cluster after others were lost for good. Pure. */
import { err, ok, type Result } from "../../base/index.js";
import { type HostRecord, type HostReport, present, type Roster } from "./roster.js";

export interface Loss {
  readonly lost: readonly HostRecord[];
  readonly survivors: readonly HostRecord[];
  /** Whether etcd has no majority, so that the copy on this host must found a new one. */
  readonly isForced: boolean;
}

/** `reports` are those of the hosts that answer, with `own` among them. Errs with advice. */
export function assessLoss(
  roster: Roster,
  own: HostReport,
  reports: readonly HostReport[],
): Result<Loss, string> {
  const hosts = present(roster);
  const answering = reports.filter((it) => hosts.some(({ id }) => id === it.host.id));
  const survivors = answering.map(({ host }) => host);
  const lost = hosts.filter((host) => !survivors.some(({ id }) => id === host.id));
  const votersIn = (list: readonly HostRecord[]): number =>
    list.filter(({ seat }) => seat === "voter").length;
  const canElect = 2 * votersIn(survivors) > votersIn(hosts);
  const isForced = !canElect && answering.every(({ leader }) => leader === "");
  if (!isForced || own.host.seat !== "none") return ok({ lost, survivors, isForced });
  const holder = survivors.find(({ seat }) => seat !== "none");
  const advice =
    holder === undefined
      ? "no host that answers has one: rebuild it from the stores with `rutile ctl pd recover`"
      : `run the command on ${holder.address}`;
  return err(`this host has no copy of PD's data; ${advice}`);
}
