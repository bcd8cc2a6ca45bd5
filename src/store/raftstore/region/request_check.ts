/**
 * Checks the context of a request against the peers of this store, in TiKV's order. Pure. Key
 * ranges are checked later, by the code that knows the keys.
 * Source: tikv raftstore/store/worker/read.rs and fsm/peer.rs pre_propose_raft_command.
 */
import { err, keyInRange, ok, type Result } from "../../../base/index.js";
import {
  flashbackInProgress,
  keyNotInRegion,
  mismatchPeerId,
  notLeader,
  type PeerInfo,
  type Region,
  type RegionError,
  regionNotFound,
  regionNotInitialized,
  STALE,
  storeNotMatch,
} from "../../../format/region/index.js";
import { checkRegionEpoch } from "./epoch.js";

/** A replica on this store, as the checks see it. */
export interface PeerView {
  readonly region: Region;
  readonly peerId: number;
  readonly term: bigint;
  readonly isLeader: boolean;
  /** The leader, if known; never this peer itself unless it leads. */
  readonly leader: PeerInfo | undefined;
}

/**
 * The fields of kvrpcpb.Context that decide whether this store may serve the request; absent fields
 * are 0.
 */
export interface RequestHeader {
  readonly regionId: number;
  readonly confVer: number;
  readonly version: number;
  readonly peerId: number;
  readonly storeId: number;
  readonly term: bigint;
  /** The request is a part of a flashback, which the region serves while it refuses others. */
  readonly inFlashback?: true;
  /** The request is neither the store's own nor from the tools of backups, so a restore keeps it out. */
  readonly isOfClient?: boolean;
  /** Timestamp of a read; 0n or absent = the newest data. */
  readonly readTs?: bigint;
  /** The ids of the attempts that a write consists of, one after the other; see shared/write_memory.ts. */
  readonly writeIds?: Uint8Array | undefined;
  /** The id of an attempt that this write closes. */
  readonly closesWrite?: Uint8Array;
}

/**
 * Which peers may serve: only the leader, or any replica (replica read, stale read, read index).
 */
export type ServedBy = "leader" | "replica";

/**
 * Checks store, peer and leader, and that the peer has data; returns the first error. Term and
 * epoch are checked after these. Stores ignore `tikv-forwarded-host`, so a request to be forwarded gets StoreNotMatch.
 */
export function checkPeer(
  header: RequestHeader,
  storeId: number,
  peer: PeerView,
  by: ServedBy,
): RegionError | undefined {
  if (header.storeId !== storeId) return storeNotMatch(header.storeId, storeId);
  if (header.peerId !== peer.peerId) return mismatchPeerId(header.peerId, peer.peerId);
  if (by === "leader" && !peer.isLeader) return notLeader(peer);
  return peer.region.peers.length > 0 ? undefined : regionNotInitialized(peer.region.id);
}

/** Returns the peer that serves the request, or the first region error in TiKV's order. */
export function checkRequest<P extends PeerView>(
  header: RequestHeader,
  storeId: number,
  find: (regionId: number) => P | undefined,
  by: ServedBy = "leader",
): Result<P, RegionError> {
  if (header.storeId !== storeId) return err(storeNotMatch(header.storeId, storeId));
  const peer = find(header.regionId);
  if (peer === undefined) return err(regionNotFound(header.regionId));
  const refused = checkPeer(header, storeId, peer, by);
  if (refused !== undefined) return err(refused);
  // One term behind may still be the same leader; two behind, leadership may have moved away and
  // back.
  if (header.term !== 0n && peer.term > header.term + 1n) return err(STALE);
  const problem = checkRegionEpoch(header, peer.region) ?? checkFlashback(header, peer.region);
  return problem === undefined ? ok(peer) : err(problem);
}

/**
 * Returns an error if the region is in a flashback that the request does not belong to. What a read
 * below its start_ts sees does not change.
 */
export function checkFlashback(
  { inFlashback, readTs = 0n }: Pick<RequestHeader, "inFlashback" | "readTs">,
  { flashbackStartTs = 0n, id, isInFlashback }: Region,
): RegionError | undefined {
  if (isInFlashback !== true || inFlashback === true) return undefined;
  const isOldRead = readTs > 0n && readTs < flashbackStartTs;
  return isOldRead ? undefined : flashbackInProgress(id, flashbackStartTs);
}

/** Checks that each key lies in `[start, end)` of the region. */
export function checkKeysInRegion(keys: readonly Uint8Array[], region: Region): RegionError | undefined {
  for (const key of keys) {
    if (!keyInRange(key, region.startKey, region.endKey)) return keyNotInRegion(key, region);
  }
  return undefined;
}
