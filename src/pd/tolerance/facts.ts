/** What the verdict is made from: the members of a cluster as they are at one point in time. */
import type { RegionInfo } from "../core/index.js";

export type DiskTrouble = "stalled" | "full" | "nearly full" | "slow";

export interface MemberFacts {
  /** Members with the same host fail together. */
  readonly host: string;
  /** Whether it does not answer. */
  readonly isDown: boolean;
  /** Why it cannot stand in for another although it answers. */
  readonly obstacle?: string | undefined;
  /** When the first certificate that it depends on ends; absent without TLS, or if unknown. */
  readonly certificateEndMs?: number | undefined;
}

export interface StoreFacts extends MemberFacts {
  readonly id: number;
  readonly isLeaving: boolean;
  readonly disk?: DiskTrouble | undefined;
  /** The Regions whose replica there knows no leader. */
  readonly leaderless: ReadonlySet<number>;
}

export interface PdFacts extends MemberFacts {
  readonly name: string;
  readonly isLeader: boolean;
}

export interface EtcdMemberFacts extends MemberFacts {
  readonly name: string;
  readonly isLearner: boolean;
}

export interface EtcdFacts {
  /** Whether the PDs run its members. */
  readonly isOwn: boolean;
  /** Empty if etcd has not named them. */
  readonly members: readonly EtcdMemberFacts[];
  /** Where the leading PD reaches an external etcd. */
  readonly endpoints: readonly MemberFacts[];
  readonly isNearQuota: boolean;
}

/** A member on another host, which a host tries to reach. */
export interface MemberEndpoint {
  readonly role: "PD" | "etcd" | "store";
  readonly host: string;
  readonly address: string;
}

/** What one of several hosts says about itself. */
export interface HostFacts {
  readonly host: string;
  /** How far its clock is ahead of the others', or behind if negative; 0 if it is near. */
  readonly clockGapMs: number;
  readonly unreached: readonly MemberEndpoint[];
  readonly hasPdCopy: boolean;
}

interface BackupLag {
  /** The age of the newest point in time that is safe in the continuous backup. */
  readonly lagMs: number;
  readonly reason: string;
}

export interface Facts {
  readonly nowMs: number;
  /** Without those that have left the cluster. */
  readonly stores: readonly StoreFacts[];
  readonly regions: readonly Pick<RegionInfo, "meta" | "leader" | "downPeers" | "pendingPeers">[];
  /** `replication.max-replicas`. */
  readonly replicasMax: number;
  /** A sentence on the bytes that have reached further replicas, while some are missing. */
  readonly copyProgress?: string | undefined;
  readonly pds: readonly PdFacts[];
  /** Undefined for a PD that keeps its data itself. */
  readonly etcd: EtcdFacts | undefined;
  /** "orphaned": another PD has run it, and the leader is not configured to. */
  readonly backup?: BackupLag | "orphaned" | undefined;
  /** Those that have answered, if the PDs run their own etcd. */
  readonly hosts?: readonly HostFacts[];
}

/** Returns whether a member does its part now. */
export function isWell({ isDown, obstacle }: MemberFacts): boolean {
  return !isDown && obstacle === undefined;
}

export function hostsOf(members: readonly Pick<MemberFacts, "host">[]): ReadonlySet<string> {
  return new Set(members.map(({ host }) => host));
}
