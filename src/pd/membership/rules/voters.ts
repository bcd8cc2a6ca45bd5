/**
 * Decides which hosts have an etcd member, and the next step towards that. Pure.
 *
 * Voters are added in pairs, because two survive no more losses than one and fail twice as often. A spare host waits as
 * a learner, which holds a copy and counts for no majority. etcd up to 3.5 has one learner at a time, so a pair is:
 * promote, add, promote. An even number that a removal leaves is not reduced further, since every write is then on more
 * disks.
 *
 * The steps preserve etcd's quorum, as far as the hosts' reports show:
 * - A member joins as a learner, and is promoted only while all voters report.
 * - A working voter is removed only if a majority of the remaining ones works. Silence alone removes no voter.
 *
 * No plan is stored. ../keeper.ts applies one step, reads etcd again and asks for the next, so a new leader continues
 * where the old one stopped. It asks only after every host has had time to report. Reports can be seconds old, which
 * can cost availability but not consistency: etcd commits each change of members through its own log.
 */
import { isMajority } from "../../../base/index.js";
import {
  type EtcdMember,
  type EtcdRole,
  type HostRecord,
  type HostReport,
  type MemberAssignment,
  peerUrlOf,
  present,
  type Roster,
  votersOf,
} from "./roster.js";
import { whyNotBeside } from "./versions.js";

/** A host that reports to the leader. */
export interface Presence extends Pick<HostReport, "droppedMemberId" | "leadsEtcd"> {
  /** For how long this leader has had uninterrupted reports with the host's current member id. */
  readonly memberAgeMs: number;
}

export interface Topology {
  readonly roster: Roster;
  readonly members: readonly EtcdMember[];
  /** By the ids of hosts. A host without an entry is silent. */
  readonly heard: ReadonlyMap<string, Presence>;
  /** The id of the host whose PD leads. */
  readonly leaderId: string;
}

export type MembershipStep =
  /** With `resign`, the leading PD hands over to `host`. */
  | { readonly kind: "add" | "retire" | "resign"; readonly host: HostRecord }
  | { readonly kind: "promote" | "remove"; readonly member: EtcdMember }
  | { readonly kind: "move"; readonly member: EtcdMember; readonly host: HostRecord };

/** Voters among hosts with a store. Each `rutile pd` is there to vote, so those count beyond it. */
const VOTERS = 3;
/** etcd adds a member only after all voters have been connected for 5 s. */
export const SETTLED_MS = 6000;

interface Place {
  readonly host: HostRecord;
  readonly member: EtcdMember | undefined;
  readonly presence: Presence | undefined;
}

/**
 * Returns the member of a host: by the id that it reports, or by its peer URL while it knows none.
 *
 * A member that a host has dropped (it will never run it again) stays that host's until `repair` removes it. The URL
 * matches no member that a host has claimed or dropped. Otherwise, when B takes over A's address, B would start A's
 * member without its log and votes, and that member could vote twice in one term.
 */
function memberOf(host: HostRecord, { heard, members, roster }: Topology): EtcdMember | undefined {
  if (host.state === "removed") return undefined;
  if (host.memberId !== "") return members.find(({ id }) => id === host.memberId);
  const isClaimed = (id: string): boolean => present(roster).some((it) => it.memberId === id);
  const isDroppedBy = (by: HostRecord, id: string): boolean => heard.get(by.id)?.droppedMemberId === id;
  const isFree = (id: string): boolean => !isClaimed(id) && !present(roster).some((it) => isDroppedBy(it, id));
  return (
    members.find(({ id }) => isDroppedBy(host, id) && !isClaimed(id)) ??
    members.find(({ id, peerUrl }) => peerUrl === peerUrlOf(host.peerAddress) && isFree(id))
  );
}

function kindOf(member: EtcdMember | undefined): EtcdRole {
  if (member === undefined) return "none";
  return member.isLearner ? "learner" : "voter";
}

/** Returns the roster with current etcd roles. An initial host that never reported is listed by its member. */
export function rosterWithRoles(topology: Topology): Roster {
  const { members, roster } = topology;
  const own = roster.hosts.map((host) => memberOf(host, topology));
  const hosts = roster.hosts.map((host, at) => ({ ...host, seat: kindOf(own[at]) }));
  const strangers = members
    .filter((member) => !own.includes(member))
    .map((member): HostRecord => {
      const address = member.peerUrl.replace(/^https?:\/\//, "");
      const store = { hasStore: false, storeAddress: "", keyMode: "" };
      const { id, name } = member;
      const place = { address, peerAddress: address, memberId: id, seat: kindOf(member) };
      return {
        id: `member-${id}`,
        name: name || id,
        ...place,
        ...store,
        founds: false,
        state: "up",
      };
    });
  return { ...roster, hosts: [...hosts, ...strangers] };
}

/** Returns the member that `host` is to run. */
export function assignmentOf(host: HostRecord, topology: Topology): MemberAssignment | undefined {
  const own = memberOf(host, topology);
  if (own === undefined) return undefined;
  const nameOf = (member: EtcdMember): string => (member === own ? OWN_MEMBER : `m${member.id}`);
  const initialCluster = topology.members.map((it) => `${nameOf(it)}=${it.peerUrl}`).join();
  return { memberId: own.id, initialCluster, isVoter: !own.isLearner };
}

/** A placeholder for a host's own name in its `initialCluster`, because the name may change. */
export const OWN_MEMBER = "self";

function placesOf(topology: Topology): Place[] {
  const whole = { ...topology, roster: rosterWithRoles(topology) };
  return present(whole.roster).map((host) => ({
    host,
    member: memberOf(host, whole),
    presence: topology.heard.get(host.id),
  }));
}

const isVoter = ({ member }: Place): boolean => member?.isLearner === false;
const stays = ({ host }: Place): boolean => host.state === "up";
const hasDropped = ({ member, presence }: Place): boolean =>
  member !== undefined && presence?.droppedMemberId === member.id;
/** Whether the host reports, and has not dropped the member that etcd lists for it. */
const isWell = (place: Place): boolean => place.presence !== undefined && !hasDropped(place);

/** Returns why the hosts `ids` cannot leave; undefined if they can. */
export function whyNotRemovable(ids: readonly string[], topology: Topology): string | undefined {
  const rest = placesOf(topology).filter((place) => stays(place) && !ids.includes(place.host.id));
  if (rest.length === 0) return "it is the last host; stop it instead";
  const voters = rest.filter(isVoter);
  // If all voters leave, one working host is enough: `nextStep` promotes it before it removes a working voter.
  if (voters.length === 0 ? rest.some(isWell) : isMajority(voters, isWell)) return undefined;
  const silent = rest.filter((place) => !isWell(place)).map(({ host }) => host.address);
  return `PD would have no majority without it; start or remove ${silent.join(" and ")} first`;
}

/** Removes the members that can never serve again, and updates the addresses of the others. */
function repair(places: readonly Place[]): MembershipStep | undefined {
  for (const place of places) {
    const { host, member, presence } = place;
    if (member === undefined) {
      // A retired host stops for good, so its member goes first. Otherwise etcd would keep a dead voter.
      if (host.state === "leaving") return { kind: "retire", host };
    } else if (hasDropped(place) || (!stays(place) && (member.isLearner || !presence))) {
      // No check of the majority is needed: this member casts no vote now, and the quorum does not grow without it.
      return { kind: "remove", member };
    } else if (presence !== undefined && member.peerUrl !== peerUrlOf(host.peerAddress)) {
      // Some releases of etcd promote a learner when its address changes (etcd#21694).
      if (member.isLearner) return { kind: "remove", member };
      const holder = places.find((it) => it.member?.peerUrl === peerUrlOf(host.peerAddress));
      if (holder === undefined) return { kind: "move", member, host };
      // Two members cannot share a URL even briefly, so after an address swap one of them rejoins.
      const rest = places.filter((it) => it !== place && isVoter(it));
      if (holder.presence !== undefined && !presence.leadsEtcd && isMajority(rest, isWell))
        return { kind: "remove", member };
    }
  }
  return undefined;
}

/**
 * Returns the next step in removing the voter of a running host; `voters` are those that stay. If C leaves A, B and C
 * while B is down, A alone is no majority of the remaining two, so the removal waits.
 *
 * The host first hands over its leaderships, to avoid an election timeout: that of PD by the step `resign`, and that of
 * etcd by itself, once it sees that it is leaving (../agent.ts).
 */
function removeVoter(place: Place, voters: readonly Place[], leaderId: string): MembershipStep | undefined {
  const successor = voters.find(isWell)?.host;
  if (successor === undefined || place.member === undefined || !isMajority(voters, isWell)) return undefined;
  if (place.host.id === leaderId) return { kind: "resign", host: successor };
  return place.presence?.leadsEtcd === true ? undefined : { kind: "remove", member: place.member };
}

/** Returns the next change; undefined if there is none, or none can be made yet. */
export function nextStep(topology: Topology): MembershipStep | undefined {
  const places = placesOf(topology);
  // Repairs come first: a dropped voter counts towards the size of the quorum, and blocks growth until it is gone.
  const repaired = repair(places);
  if (repaired !== undefined) return repaired;
  const staying = places.filter(stays);
  const voters = staying.filter(isVoter);
  const learner = staying.find(({ member }) => member?.isLearner === true);
  const fits = ({ host }: Place): boolean => whyNotBeside(host, topology.roster) === undefined;
  const spares = staying.filter((it) => it.member === undefined && isWell(it) && fits(it));
  const votersWanted = Math.max(VOTERS, staying.filter(({ host }) => !host.hasStore).length);
  const hasRoom = voters.length < votersWanted;
  // There is only one learner, so a silent one would keep every spare host from becoming a voter.
  const isReplaced = learner?.presence === undefined && spares.length > 0;
  if (learner?.member !== undefined && (!hasRoom || isReplaced)) return { kind: "remove", member: learner.member };

  // The goal is the largest odd number within reach. So the first of a pair is promoted only if the second reports.
  const able = voters.length + spares.length + (learner !== undefined && isWell(learner) ? 1 : 0);
  const most = Math.min(votersWanted, able);
  const wanted = most % 2 === 1 ? most : most - 1;
  // etcd adds no member while a voter is silent, so a pair that began now could not be completed.
  const canGrow = places.filter(isVoter).every(isWell);
  const leaver = places.find((place) => isVoter(place) && !stays(place));
  // If possible, the replacement is promoted first: three voters go through four, which survive a loss, and not through
  // two, which do not.
  if (leaver !== undefined && voters.length > 0 && (voters.length >= wanted || !canGrow))
    return removeVoter(leaver, voters, topology.leaderId);
  if (!canGrow) return undefined;
  if (learner?.member === undefined)
    return hasRoom && spares[0] !== undefined ? { kind: "add", host: spares[0].host } : undefined;
  // A host reports its member's id once it has saved the assignment. If it never started the member, a promotion would
  // add a dead voter. etcd itself refuses a learner that has not caught up.
  if (voters.length >= wanted || learner.host.memberId === "") return undefined;
  // Between the promotions of a pair, the quorum is larger and no more losses are survived. etcd would refuse to add
  // the second member until all voters have been connected for 5 s, so that time is spent before the first promotion.
  const isFirstOfPair = voters.length % 2 === 1;
  const isSettled = ({ presence }: Place): boolean => (presence?.memberAgeMs ?? 0) >= SETTLED_MS;
  const isDue = !isFirstOfPair || [learner, ...voters].every(isSettled);
  return isDue ? { kind: "promote", member: learner.member } : undefined;
}

/** Returns whether a pair of voters is due or half made, so that hosts should report often. */
export function isSettling(roster: Roster): boolean {
  return votersOf(roster).length < VOTERS && present(roster).length >= VOTERS;
}
