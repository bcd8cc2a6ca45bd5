/** The hosts of a cluster, as its leading PD keeps them in etcd and sends them to each host. Pure. */
import { hostOf } from "../../../base/index.js";

/** PERSISTED. A lost host may never return, but keeps its address until its store is removed too. */
export const HOST_STATES = ["up", "leaving", "lost", "removed"] as const;
export type HostState = (typeof HOST_STATES)[number];

/** A host's role in etcd. Only a voter runs a PD that can lead. */
export const ETCD_ROLES = ["none", "learner", "voter"] as const;
export type EtcdRole = (typeof ETCD_ROLES)[number];

/** What a host says about itself. */
export interface HostFacts {
  /** Generated once for a data directory, so an empty disk at an old address is another host. */
  readonly id: string;
  /** Of its PD and of its etcd member. */
  readonly name: string;
  /** host:port of its PD. */
  readonly address: string;
  /** host:port on which its etcd member talks to the others. */
  readonly peerAddress: string;
  /** False for `rutile pd`. */
  readonly hasStore: boolean;
  /** Both are empty until its store has started once. */
  readonly storeAddress: string;
  readonly keyMode: string;
  /** Whether it would bootstrap a cluster if it came back empty. */
  readonly founds: boolean;
  /** Of its etcd member, in hex; empty if it has none or does not know it yet. */
  readonly memberId: string;
  /** The 6 of its etcd 3.6.1. Absent if it has no etcd, or is of a version that does not say. */
  readonly etcdMinor?: number | undefined;
}

export interface HostRecord extends HostFacts {
  readonly state: HostState;
  readonly seat: EtcdRole;
}

/** The recovery or relocation that has begun an epoch. It distinguishes two that began the same one. */
export interface Origin {
  readonly founderId: string;
  /** By that host's wall clock. */
  readonly atMs: number;
}

/** A recovery's report on lost writes. It is stored because a repeated run could not compute it again. */
export interface LossVerdict {
  readonly lostIds: readonly string[];
  readonly lines: readonly string[];
}

export interface Roster {
  /** In decimal; empty for a host that belongs to no cluster yet. */
  readonly clusterId: string;
  /** Grows whenever the cluster gets a new etcd. Members of an earlier one are obsolete. */
  readonly epoch: number;
  readonly hosts: readonly HostRecord[];
  readonly origin?: Origin | undefined;
  readonly verdict?: LossVerdict | undefined;
  /** The hosts that the leader does not hear from. Stored by hosts, not in etcd. */
  readonly silentIds?: readonly string[] | undefined;
  /** In decimal; see format/region/history.ts. PD has it in its data, and hosts store it. */
  readonly lineage?: readonly string[] | undefined;
}

export interface EtcdMember {
  /** In hex. */
  readonly id: string;
  /** Empty until it has started. */
  readonly name: string;
  readonly peerUrl: string;
  readonly isLearner: boolean;
}

/** A host's etcd member, as the leader assigns it. */
export interface MemberAssignment {
  readonly memberId: string;
  /** For etcd's flag of that name. */
  readonly initialCluster: string;
  readonly isVoter: boolean;
}

/** The status that hosts exchange in a Meet call. */
export interface HostReport {
  readonly host: HostRecord;
  readonly roster: Roster;
  /** The address of the leading PD; empty if this host knows none. */
  readonly leader: string;
  /** A member whose data this host no longer has. It must never start again, because it would vote twice. */
  readonly droppedMemberId: string;
  readonly leadsEtcd: boolean;
  readonly wallMs?: number | undefined;
  /** Of an empty host whose --join names itself: that list, sorted. */
  readonly foundingList?: readonly string[] | undefined;
  /** Of a host that has data and that nobody has joined: its --join. Until it serves, it names no cluster. */
  readonly soleList?: readonly string[] | undefined;
  /** Of a host without a leader: the addresses at which it hears other hosts. */
  readonly seen?: readonly string[] | undefined;
  /** The revision of its etcd member. */
  readonly revision?: number | undefined;
  /** Whether etcd knows its member under an address that it no longer has. */
  readonly isMisplaced?: boolean | undefined;
  /** The lease that its PD needs while the cluster is slow. */
  readonly stretchedMs?: number | undefined;
}

export interface Obstacle {
  readonly text: string;
  /** Otherwise the host waits, because the refusal may be temporary. */
  readonly isFinal: boolean;
}

/** The leader's answer to a host. */
export type JoinVerdict =
  | { readonly isAdmitted: true; readonly seat: MemberAssignment | undefined }
  | { readonly isAdmitted: false; readonly obstacle?: Obstacle | undefined };

/** The result of a host's connectivity probes. */
export interface Links {
  readonly reachedIds: readonly string[];
  /** Addresses of PDs, etcd members and stores. */
  readonly unreached: readonly string[];
}

/** The answer to a call of another host. */
export interface Meeting {
  readonly report: HostReport;
  readonly admission: JoinVerdict;
  readonly links?: Links | undefined;
}

/** Hosts report once a second. One that was not heard for this long is silent. */
export const SILENT_MS = 3000;

export const NO_ROSTER: Roster = { clusterId: "", epoch: 0, hosts: [] };

/** This many removed hosts are remembered, to tell them if they come back. */
const REMOVED_MAX = 32;

/** Returns the hosts that hold their address. */
export function present({ hosts }: Roster): HostRecord[] {
  return hosts.filter(({ state }) => state !== "removed");
}

/**
 * Returns whether the cluster has hosts of `rutile start`, each on a machine of its own. Several on one machine, as in
 * a trial on a laptop, are meant to copy each other.
 */
export function hasMachinePerHost(roster: Roster): boolean {
  const addresses = new Set(present(roster).flatMap(({ address, hasStore }) => (hasStore ? [address] : [])));
  return addresses.size > 0 && new Set([...addresses].map(hostOf)).size === addresses.size;
}

export function votersOf(roster: Roster): HostRecord[] {
  return present(roster).filter(({ seat }) => seat === "voter");
}

export function recordOf({ hosts }: Roster, id: string): HostRecord | undefined {
  return hosts.find((host) => host.id === id);
}

/** Returns whether two plain values are equal, whatever the order of their keys. Undefined is as absent. */
export function isSame(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (typeof one !== "object" || typeof other !== "object" || one === null || other === null) return false;
  const [left, right] = [one as Record<string, unknown>, other as Record<string, unknown>];
  for (const key in left) if (!isSame(left[key], right[key])) return false;
  for (const key in right) if (!(key in left) && right[key] !== undefined) return false;
  return true;
}

/** Returns whether the cluster has permanently expelled this host. */
export function isBanned({ hosts }: Roster, id: string): boolean {
  return hosts.some((host) => host.id === id && ["lost", "removed"].includes(host.state));
}

/** Returns the key mode of the cluster's stores; empty while no host has started one. */
export function keyModeOf({ hosts }: Roster): string {
  return hosts.find(({ keyMode }) => keyMode !== "")?.keyMode ?? "";
}

/** Returns the roster with `host` in place of its earlier record. */
export function withHost(roster: Roster, host: HostRecord): Roster {
  const isKnown = roster.hosts.some(({ id }) => id === host.id);
  const hosts = roster.hosts.map((known) => (known.id === host.id ? host : known));
  return { ...roster, hosts: isKnown ? hosts : [...hosts, host] };
}

/** Returns the roster in which the present hosts among `ids` have `state`. */
export function withState(roster: Roster, ids: readonly string[], state: HostState): Roster {
  const changed = present(roster).filter(({ id }) => ids.includes(id));
  const rest = roster.hosts.filter((host) => !changed.includes(host));
  // The latest change comes last, so the oldest removals are forgotten first.
  const hosts = [...rest, ...changed.map((host) => ({ ...host, state }))];
  const forgotten = hosts.filter((host) => host.state === "removed").slice(0, -REMOVED_MAX);
  return { ...roster, hosts: hosts.filter((host) => !forgotten.includes(host)) };
}

/** Returns `roster` with the hosts that have joined or were removed according to `stored`, of the same etcd. */
export function withNewsOf(roster: Roster, stored: Roster): Roster {
  const isNews = ({ id, state }: HostRecord): boolean => (recordOf(roster, id) === undefined) !== (state === "removed");
  return stored.hosts.filter(isNews).reduce(withHost, roster);
}

/** Returns the roster of a new etcd whose only member is on the host `id`. */
export function rebootstrapped(roster: Roster, id: string, lost: readonly HostRecord[], atMs = 0): Roster {
  const idsOf = (hasStore: boolean): string[] =>
    lost.filter((host) => host.hasStore === hasStore).map((host) => host.id);
  const marked = withState(withState(roster, idsOf(true), "lost"), idsOf(false), "removed");
  const hosts = marked.hosts.map(
    (host): HostRecord => ({ ...host, memberId: "", seat: host.id === id ? "voter" : "none" }),
  );
  const { clusterId, epoch, lineage, verdict } = roster;
  return { clusterId, epoch: epoch + 1, hosts, origin: { founderId: id, atMs }, verdict, lineage };
}

/** Returns the field `lineage` of a roster. */
export function lineageField(ids: readonly bigint[] = []): Pick<Roster, "lineage"> {
  return ids.length === 0 ? {} : { lineage: ids.map(String) };
}

/** Returns the URL of an etcd member. Members always use TLS, so that certificates can be added later. */
export function peerUrlOf(peerAddress: string): string {
  return `https://${peerAddress}`;
}

/** Returns the command that retires `host`. */
export function removeCommand(host: HostRecord, roster: Roster): string {
  const hostPart = ({ address }: HostRecord): string => address.replace(/:\d+$/, "");
  const isShared = present(roster).some((it) => it.id !== host.id && hostPart(it) === hostPart(host));
  return `rutile ctl host remove ${isShared ? host.address : hostPart(host)}`;
}
