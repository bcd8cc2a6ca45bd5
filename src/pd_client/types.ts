/** PD's answers as values, apart from those that it shares with the stores (region/pd_messages.ts). */
import type { PeerInfo, Region, StoreInfo } from "../format/region/index.js";

/** A region with what PD knows about its leader; undefined while there is none. */
export interface LocatedRegion extends Region {
  readonly leader: PeerInfo | undefined;
  readonly downPeerIds: readonly number[];
  readonly pendingPeerIds: readonly number[];
}

/** metapb.StoreState in words. */
export type StoreStateName = "Up" | "Offline" | "Tombstone";

/** A store with what PD adds. */
export interface StoreRecord extends StoreInfo {
  readonly state: StoreStateName;
  /** Whether the store has left the cluster for good (tombstone, or node state Removed). */
  readonly removed: boolean;
  /** Nanoseconds since the Unix epoch; 0n before the first heartbeat. */
  readonly lastHeartbeat: bigint;
}

/** A placement driver. */
export interface MemberInfo {
  readonly id: bigint;
  readonly name: string;
  /** With a scheme. */
  readonly clientUrls: readonly string[];
  readonly isLeader: boolean;
}

/** keyspacepb.KeyspaceMeta, as far as a client needs it. */
export interface KeyspaceInfo {
  /** Below 2^24. */
  readonly id: number;
  readonly name: string;
  readonly enabled: boolean;
}

/** How long a call may take, and what may end it earlier. */
export interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}
