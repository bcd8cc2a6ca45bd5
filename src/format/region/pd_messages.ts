/**
 * The messages between PD and the stores, as values. PD's scheduling, its client and raftstore share
 * these types. Not here: their conversion to pdpb and back (pd_client, pd/server/grpc).
 */

import type { Result } from "../../base/index.js";
import type { LoopLoad } from "./loop_load.js";
import type { PeerInfo, Region } from "./region.js";

/**
 * - unavailable: PD does not answer, has no leader or has not started; asking again later may help.
 * - alreadyBootstrapped, storeTombstone: the header error of that name.
 * - clusterMismatch: PD belongs to another cluster than the caller.
 * - refused: PD refuses and a retry would not help ("duplicated store address", "invalid put
 *   store" …), or its answer makes no sense.
 */
export interface PdFailure {
  readonly kind: "unavailable" | "alreadyBootstrapped" | "storeTombstone" | "clusterMismatch" | "refused";
  /** PD's text. */
  readonly message: string;
  /** Set when the call itself failed. */
  readonly grpcStatus?: number;
}

export type PdReply<T> = Result<T, PdFailure>;

/** metapb.Store: the fields that a store reports about itself. */
export interface StoreInfo {
  readonly id: number;
  /** host:port, without a scheme. */
  readonly address: string;
  readonly statusAddress: string;
  readonly version: string;
  readonly gitHash: string;
  /** Seconds since the Unix epoch. */
  readonly startTimestamp: number;
  readonly deployPath: string;
  readonly labels: readonly { readonly key: string; readonly value: string }[];
}

/** pdpb.TimeInterval, seconds since the Unix epoch. */
export interface TimeInterval {
  readonly start: number;
  readonly end: number;
}

/** pdpb.StoreStats; sizes in bytes, counters since the last heartbeat. */
export interface StoreStats {
  readonly storeId: number;
  readonly capacity: number;
  readonly available: number;
  readonly usedSize: number;
  readonly regionCount: number;
  readonly startTime: number;
  readonly isBusy: boolean;
  /** Of the disk, from 1, well, to 100; absent = not measured. */
  readonly slowScore?: number;
  /** Whether it wants no leaders, because it cannot do their work and another store can. */
  readonly isSteppingAside?: boolean;
  /** `coprocessor.open-region-max-size` if it applies to this store; otherwise 0 or absent. */
  readonly openRegionMaxSize?: number;
  /** Absent if the store takes no part in splits by load. */
  readonly loopLoad?: LoopLoad | undefined;
  readonly bytesWritten: number;
  readonly keysWritten: number;
  readonly bytesRead: number;
  readonly keysRead: number;
  /** Snapshots being sent, received and applied; absent = none. */
  readonly sendingSnapCount?: number;
  readonly receivingSnapCount?: number;
  readonly applyingSnapCount?: number;
  readonly interval: TimeInterval;
}

/** pdpb.RegionHeartbeatRequest of a leader; size in bytes (PD's field is `approximate_size`). */
export interface RegionReport {
  readonly region: Region;
  /** Peer id of the leader. */
  readonly leaderPeerId: number;
  readonly term: bigint;
  readonly bytesWritten: number;
  readonly keysWritten: number;
  readonly bytesRead: number;
  readonly keysRead: number;
  readonly approximateSize: number;
  readonly approximateKeys: number;
  readonly interval: TimeInterval;
  /** Peers that were silent for max-peer-down-duration or longer. */
  readonly downPeers?: readonly { readonly peer: PeerInfo; readonly downSeconds: number }[];
  /**
   * Peers that need a snapshot: their log ends before the first index still kept, or they have no
   * data.
   */
  readonly pendingPeers?: readonly PeerInfo[];
}

/** One change of a region's membership. */
export interface PeerChange {
  /** eraftpb.ConfChangeType: 0 adds or promotes a voter, 1 removes a peer, 2 adds or demotes to a learner. */
  readonly type: 0 | 1 | 2;
  readonly peer: PeerInfo;
}

/**
 * An order from PD to the leader of a region (pdpb.RegionHeartbeatResponse), with at most one of
 * the optional parts. It is valid only for the epoch that it carries.
 */
export interface RegionOrder {
  readonly regionId: number;
  readonly confVer: number;
  readonly version: number;
  /** The leader as PD knows it. */
  readonly targetPeer: PeerInfo | undefined;
  /** One change is simple, several are joint, an empty list leaves the joint state. */
  readonly changePeers?: readonly PeerChange[];
  /** Candidates for the next leader, in order of preference. */
  readonly transferLeader?: readonly PeerInfo[];
  /** Empty keys: halve the region by size. Keys are region keys. */
  readonly splitRegion?: { readonly keys: readonly Uint8Array[] };
  /** The neighbour that takes over the region's range. */
  readonly merge?: { readonly target: Region };
}

/** Ids for one new region: its own and one for each peer. */
export interface SplitIds {
  readonly newRegionId: number;
  readonly newPeerIds: readonly number[];
}

/** A region as PD knows it. */
export interface KnownRegion {
  readonly region: Region;
  readonly leader: PeerInfo | undefined;
}

/** Where a store is. `removed`: PD has removed it for good, so nothing more is sent to it. */
export interface StoreAddress {
  readonly address: string;
  readonly removed: boolean;
}

/** What the stores owe to watches and to the continuous backup. PD keeps the record. */
export interface FeedTerms {
  /** Whether stores keep old versions and deletions of raw keys down to the GC safe point. It is never taken back. */
  readonly keepsRawHistory: boolean;
  /** PD runs on an old copy, and a store that it has not heard may know that the history is kept. */
  readonly isUncertain: boolean;
  /** Up to this timestamp, the history of raw keys may have been removed before it was kept. */
  readonly rawLostTs: bigint;
  /** A continuous backup runs, so stores must announce the writes that the change feed does not show. */
  readonly demandsNotices: boolean;
}

/** What PD notes before it answers with the FeedTerms. */
export interface FeedQuestion {
  /** Stores are to keep the history of raw keys from now on. */
  readonly wantsRawHistory?: boolean;
  /** Unless the history is kept, the store will remove it up to this timestamp. */
  readonly rawLossTs?: bigint;
  /** For so long the store may make writes that the change feed does not show. */
  readonly unloggedMs?: number;
}
