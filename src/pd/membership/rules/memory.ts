/** The contents of the host file, and its transitions. Pure; ../host_file.ts reads and writes it. */
import { type MemberAssignment, peerUrlOf, type Roster } from "./roster.js";
import { OWN_MEMBER } from "./voters.js";

/** `move`: PD's data is being migrated to etcd. `restore`: so is the copy in the folder of the former member. */
export const TASKS = ["move", "restore"] as const;

export interface HostFile {
  readonly id: string;
  /** The port on which its etcd member listens if the configuration leaves it open. */
  readonly peerPort: number;
  readonly roster: Roster;
  readonly seat?: MemberAssignment | undefined;
  /** Set for a member that bootstraps its etcd: all initial members of one etcd have the same. */
  readonly token?: string | undefined;
  readonly droppedMemberId: string;
  /** What the next start must finish. */
  readonly task?: (typeof TASKS)[number] | undefined;
}

/** Identifies each of the successive etcd members of a host. */
export function memberKey({ roster, seat, token }: HostFile): string | undefined {
  return seat && `${roster.epoch}/${token ?? seat.memberId}`;
}

/** Returns the file of a host of `roster` that has no member. */
export function withoutAssignment({ id, peerPort }: Pick<HostFile, "id" | "peerPort">, roster: Roster): HostFile {
  return { id, peerPort, roster, droppedMemberId: "" };
}

/** Returns `file` for the only member of a new etcd, which begins with `task`. */
export function bootstrapping(file: HostFile, peerAddress: string, task: HostFile["task"]): HostFile {
  const initialCluster = `${OWN_MEMBER}=${peerUrlOf(peerAddress)}`;
  const seat = { memberId: "", initialCluster, isVoter: true };
  return { ...file, seat, token: `${file.id}-${file.roster.epoch}`, droppedMemberId: "", task };
}

/** Returns `file` for one of the PDs of `initial-cluster`, which has their peer addresses by name. */
export function asInitialMember(file: HostFile, initialMembers: ReadonlyMap<string, string>): HostFile {
  const initialCluster = [...initialMembers].map(([name, peer]) => `${name}=${peerUrlOf(peer)}`).join();
  const seat = { memberId: "", initialCluster, isVoter: true };
  return { ...file, roster: { ...file.roster, epoch: 1 }, seat, token: "initialMembers" };
}

export function withMemberDropped(file: HostFile): HostFile {
  return { ...file, seat: undefined, token: undefined, droppedMemberId: file.seat?.memberId ?? "" };
}

/** Adopts the member that the leader assigns, or drops its own. A new one waits until the old has stopped. */
export function withAssignment(file: HostFile, given: MemberAssignment | undefined, hasMember: boolean): HostFile {
  const own = file.seat;
  if (own === undefined) {
    const isFree = given !== undefined && given.memberId !== file.droppedMemberId && !hasMember;
    return isFree ? { ...file, seat: given, token: undefined } : file;
  }
  // An initial member learns the id of its member from the leader.
  if (given === undefined || !["", given.memberId].includes(own.memberId)) return withMemberDropped(file);
  return { ...file, seat: { ...given, initialCluster: own.initialCluster } };
}
