/** What a host remembers in its file, and how that changes. Pure; ../host_file.ts reads and writes it. */
import { peerUrlOf, type Roster, type Seat } from "./roster.js";
import { OWN_MEMBER } from "./seats.js";

/** `move`: PD's data is on its way into etcd. `restore`: so is the copy in the folder of the former member. */
export const TASKS = ["move", "restore"] as const;

export interface HostFile {
  readonly id: string;
  /** The port on which its member of etcd listens if the configuration leaves it open. */
  readonly peerPort: number;
  readonly roster: Roster;
  readonly seat?: Seat | undefined;
  /** Set for a member that founds its etcd: all founders of one etcd have the same. */
  readonly token?: string | undefined;
  readonly droppedMemberId: string;
  /** What the next start must finish. */
  readonly task?: (typeof TASKS)[number] | undefined;
}

/** Tells the members apart that a host has in its life. */
export function memberKey({ roster, seat, token }: HostFile): string | undefined {
  return seat && `${roster.epoch}/${token ?? seat.memberId}`;
}

/** Returns the file of a host of `roster` that has no member. */
export function withoutSeat(
  { id, peerPort }: Pick<HostFile, "id" | "peerPort">,
  roster: Roster,
): HostFile {
  return { id, peerPort, roster, droppedMemberId: "" };
}

/** Returns `file` for the only member of a new etcd, which begins with `task`. */
export function founding(file: HostFile, peerAddress: string, task: HostFile["task"]): HostFile {
  const initialCluster = `${OWN_MEMBER}=${peerUrlOf(peerAddress)}`;
  const seat = { memberId: "", initialCluster, isVoter: true };
  return { ...file, seat, token: `${file.id}-${file.roster.epoch}`, droppedMemberId: "", task };
}

/** Returns `file` for one of the PDs of `initial-cluster`, which has their peer addresses by name. */
export function amongFounders(file: HostFile, founders: ReadonlyMap<string, string>): HostFile {
  const initialCluster = [...founders].map(([name, peer]) => `${name}=${peerUrlOf(peer)}`).join();
  const seat = { memberId: "", initialCluster, isVoter: true };
  return { ...file, roster: { ...file.roster, epoch: 1 }, seat, token: "founders" };
}

export function withMemberDropped(file: HostFile): HostFile {
  return { ...file, seat: undefined, token: undefined, droppedMemberId: file.seat?.memberId ?? "" };
}

/** Takes the seat that the leader gives, or gives up the member. A new member waits until the last has stopped. */
export function withSeat(file: HostFile, given: Seat | undefined, hasMember: boolean): HostFile {
  const own = file.seat;
  if (own === undefined) {
    const isFree = given !== undefined && given.memberId !== file.droppedMemberId && !hasMember;
    return isFree ? { ...file, seat: given, token: undefined } : file;
  }
  // A founder learns the id of its member from the leader.
  if (given === undefined || !["", given.memberId].includes(own.memberId))
    return withMemberDropped(file);
  return { ...file, seat: { ...given, initialCluster: own.initialCluster } };
}
