/**
 * A region and its peers as plain values, shared by PD, stores, clients and the gRPC layer. PURE.
 * Not here: protobuf (proto.ts), errors (errors.ts), what else a leader reports to PD
 * (pd/core/region_info.ts).
 */
import { compareBytes, EMPTY_BYTES, equalBytes, isMajority, keyInRange } from "../../base/index.js";

/**
 * metapb.PeerRole. Incoming and demoting voters exist only in a joint state.
 * PERSISTED: do not renumber.
 */
export const PEER_ROLE = { voter: 0, learner: 1, incomingVoter: 2, demotingVoter: 3 } as const;
export type PeerRole = (typeof PEER_ROLE)[keyof typeof PEER_ROLE];

/** Names of roles as TiKV and PD write them in JSON, by number. */
export const PEER_ROLE_NAMES = ["Voter", "Learner", "IncomingVoter", "DemotingVoter"] as const;

/** metapb.Peer. */
export interface PeerInfo {
  readonly id: number;
  readonly storeId: number;
  readonly role: PeerRole;
  /** PD stores it for other systems; Rutile's stores have no witnesses. */
  readonly isWitness?: true;
}

/**
 * metapb.RegionEpoch: changes of peers increase `confVer`; splits and merges increase `version`.
 */
export interface RegionEpoch {
  readonly confVer: number;
  readonly version: number;
}

/** metapb.Region. The range is `[startKey, endKey)` without the data prefix; an empty endKey is +inf. */
export interface Region extends RegionEpoch {
  readonly id: number;
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly peers: readonly PeerInfo[];
  /** The region goes back to an older version, and refuses other requests meanwhile. */
  readonly isInFlashback?: true;
  readonly flashbackStartTs?: bigint;
}

/** Epoch of a region at bootstrap. Source: tikv raftstore/store/peer_storage.rs. */
export const INIT_EPOCH_CONF_VER = 1;
const INIT_EPOCH_VER = 1;

/** Returns the region that a store bootstraps a cluster with: the whole key space, one peer. */
export function initialRegion(storeId: number, regionId: number, peerId: number): Region {
  return {
    id: regionId,
    startKey: EMPTY_BYTES,
    endKey: EMPTY_BYTES,
    confVer: INIT_EPOCH_CONF_VER,
    version: INIT_EPOCH_VER,
    peers: [{ id: peerId, storeId, role: PEER_ROLE.voter }],
  };
}

/** Returns whether `region` contains `key`. */
export function regionContains(region: Region, key: Uint8Array): boolean {
  return keyInRange(key, region.startKey, region.endKey);
}

/** Returns whether two regions cover the same range. */
export function equalRange(a: Region, b: Region): boolean {
  return equalBytes(a.startKey, b.startKey) && equalBytes(a.endKey, b.endKey);
}

/** Returns whether `right` begins where `left` ends. */
export function isNextRange(left: Region, right: Region): boolean {
  return left.endKey.length > 0 && equalBytes(left.endKey, right.startKey);
}

/** Returns whether one region begins where the other ends. */
export function areSiblings(a: Region, b: Region): boolean {
  return isNextRange(a, b) || isNextRange(b, a);
}

/** Returns whether two regions have replicas on the same stores, in the same roles. */
export function onSameStores(a: Region, b: Region): boolean {
  const isIn = ({ role, storeId }: PeerInfo, { peers }: Region): boolean =>
    peers.some((peer) => peer.storeId === storeId && peer.role === role);
  return a.peers.length === b.peers.length && a.peers.every((peer) => isIn(peer, b));
}

/** Returns whether the range of `outer` holds that of `inner`. */
export function coversRange(outer: Pick<Region, "startKey" | "endKey">, inner: typeof outer): boolean {
  const reachesEnd =
    outer.endKey.length === 0 || (inner.endKey.length > 0 && compareBytes(outer.endKey, inner.endKey) >= 0);
  return reachesEnd && compareBytes(outer.startKey, inner.startKey) <= 0;
}

/** Returns whether two peers are the same in every field. */
function equalPeer(a: PeerInfo, b: PeerInfo): boolean {
  return a.id === b.id && a.storeId === b.storeId && a.role === b.role && a.isWitness === b.isWitness;
}

/** Returns whether two lists hold the same peers in the same order. */
export function equalPeers(a: readonly PeerInfo[], b: readonly PeerInfo[]): boolean {
  return a.length === b.length && a.every((peer, at) => equalPeer(peer, b[at] as PeerInfo));
}

/** Returns whether id, epoch, range and peers of two regions are the same. */
export function equalRegions(a: Region, b: Region): boolean {
  return (
    a.id === b.id &&
    a.confVer === b.confVer &&
    a.version === b.version &&
    equalRange(a, b) &&
    equalPeers(a.peers, b.peers)
  );
}

/**
 * Returns whether the voters on the `live` stores can elect a leader and commit. In a joint state,
 * both the old and the new voters need their majority.
 */
export function hasMajority({ peers }: Pick<Region, "peers">, live: Pick<ReadonlySet<number>, "has">): boolean {
  return [PEER_ROLE.incomingVoter, PEER_ROLE.demotingVoter].every((joint) => {
    const voters = peers.filter(({ role }) => role === PEER_ROLE.voter || role === joint);
    return isMajority(voters, ({ storeId }) => live.has(storeId));
  });
}
