/** pdpb and metapb messages ⇄ plain values. */
import { err, ok } from "../base/index.js";
import {
  fromBigInt,
  type keyspacepb,
  MalformedWire,
  metapb,
  type pdpb,
  toBigInt,
  toNumberSaturating,
} from "../format/pb/index.js";
import {
  idFromPb,
  loopLoadToPb,
  type PdReply,
  PEER_ROLE,
  type PeerInfo,
  peerFromPb,
  peerToPb,
  type Region,
  type RegionReport,
  regionToPb,
  regionWithPeers,
  type StoreInfo,
  type StoreStats,
} from "../format/region/index.js";
import type { KeyspaceInfo, LocatedRegion, MemberInfo, StoreRecord, StoreStateName } from "./types.js";

/** Returns a peer. A role that only later versions know counts as a voter, which may answer. */
export function peerInfo(peer: metapb.IPeer): PeerInfo {
  const role = peer.role ?? PEER_ROLE.voter;
  const isKnown = role >= PEER_ROLE.voter && role <= PEER_ROLE.demotingVoter;
  return peerFromPb(isKnown ? peer : { ...peer, role: PEER_ROLE.voter });
}

/** Returns a region; its keys are copies, so it may outlive the message. */
export function regionInfo(region: metapb.Region): Region {
  return regionWithPeers(region, region.peers.map(peerInfo));
}

/** Returns the result of `convert`, or a refusal if PD's answer makes no sense. */
export function converted<T>(convert: () => T): PdReply<T> {
  try {
    return ok(convert());
  } catch (error) {
    if (!(error instanceof MalformedWire)) throw error;
    return err({ kind: "refused", message: `PD answered ${error.message}` });
  }
}

/** Returns a region with its leader; a leader with store id 0 means that there is none. */
export function locatedRegion(
  region: metapb.Region,
  leader: metapb.Peer | null,
  down: readonly pdpb.PeerStats[],
  pending: readonly metapb.Peer[],
): LocatedRegion {
  const peer = leader === null ? undefined : peerInfo(leader);
  return {
    ...regionInfo(region),
    leader: peer === undefined || peer.storeId === 0 ? undefined : peer,
    downPeerIds: down.map((stats) => idFromPb(stats.peer?.id ?? 0)),
    pendingPeerIds: pending.map(({ id }) => idFromPb(id)),
  };
}

/** Returns metapb.Store of a store. */
export function storeMessage(store: StoreInfo): metapb.IStore {
  return { ...store, state: metapb.StoreState.Up };
}

const STATES: readonly StoreStateName[] = ["Up", "Offline", "Tombstone"];

/** Returns a store with PD's view of it. */
export function storeRecord(store: metapb.Store): StoreRecord {
  const state = STATES[store.state] ?? "Up";
  return {
    id: idFromPb(store.id),
    address: store.address,
    statusAddress: store.statusAddress,
    version: store.version,
    gitHash: store.gitHash,
    startTimestamp: toNumberSaturating(store.startTimestamp),
    deployPath: store.deployPath,
    labels: store.labels.map(({ key, value }) => ({ key, value })),
    state,
    removed: state === "Tombstone" || store.nodeState === metapb.NodeState.Removed,
    lastHeartbeat: toBigInt(store.lastHeartbeat),
  };
}

/** Returns the heartbeat of a store, without its header. */
export function storeHeartbeatMessage(stats: StoreStats): pdpb.IStoreHeartbeatRequest {
  const { interval, isSteppingAside = false, loopLoad, openRegionMaxSize = 0, ...figures } = stats;
  return {
    stats: { ...figures, interval: { startTimestamp: interval.start, endTimestamp: interval.end } },
    isSteppingAside,
    openRegionMaxSize,
    loopLoad: loopLoad === undefined ? null : loopLoadToPb(loopLoad),
  };
}

/** Returns the heartbeat of a region, without its header. */
export function regionHeartbeatMessage(report: RegionReport): pdpb.IRegionHeartbeatRequest {
  const { downPeers = [], interval, leaderPeerId, pendingPeers = [], region, term } = report;
  const leader = region.peers.find((peer) => peer.id === leaderPeerId);
  return {
    region: regionToPb(region),
    leader: peerToPb(leader ?? { id: leaderPeerId, storeId: 0, role: 0 }),
    term: fromBigInt(term),
    downPeers: downPeers.map(({ downSeconds, peer }) => ({ downSeconds, peer: peerToPb(peer) })),
    pendingPeers: pendingPeers.map(peerToPb),
    approximateSize: report.approximateSize,
    approximateKeys: report.approximateKeys,
    bytesWritten: report.bytesWritten,
    bytesRead: report.bytesRead,
    keysWritten: report.keysWritten,
    keysRead: report.keysRead,
    interval: { startTimestamp: interval.start, endTimestamp: interval.end },
  };
}

/** Returns a member; `leaderId` is the id of the leading member. */
export function memberInfo(member: pdpb.Member, leaderId: bigint): MemberInfo {
  const id = toBigInt(member.memberId);
  return { id, name: member.name, clientUrls: member.clientUrls, isLeader: id === leaderId };
}

/** Returns a keyspace. */
export function keyspaceInfo(meta: keyspacepb.KeyspaceMeta): KeyspaceInfo {
  return { id: meta.id ?? 0, name: meta.name, enabled: meta.state === 0 };
}
