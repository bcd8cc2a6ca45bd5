/**
 * Converts metapb.Region and its parts from and to protobuf, for the network and the disk. PURE.
 * Only hot paths read and write the bytes of these messages themselves (raftstore/log/cmd_codec.ts,
 * raftstore/wire/encode.ts, raftstore/wire/decode.ts).
 *
 * Ids and epochs are Numbers inside. `idFromPb` refuses what no Number holds exactly; encoders take
 * them as they are.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import { fromBigInt, MalformedWire, type metapb, toBigInt, toSafeNumber, type Wire64 } from "../pb/index.js";
import { PEER_ROLE, type PeerInfo, type PeerRole, type Region, type RegionEpoch } from "./region.js";

/**
 * Returns the id, or the number of an epoch, in a field. Throws MalformedWire for 2^53 and above,
 * which no Number holds exactly.
 */
export function idFromPb(field: Wire64): number {
  const id = toSafeNumber(field);
  if (id === undefined) {
    throw new MalformedWire(`${toBigInt(field)} as an id: ids are below 2^53`);
  }
  return id;
}

function roleFromPb(role: number): PeerRole {
  if (role >= PEER_ROLE.voter && role <= PEER_ROLE.demotingVoter) return role as PeerRole;
  throw new MalformedWire(`a peer with the unknown role ${role}`);
}

/** Returns a peer. Throws MalformedWire for an unknown role or as idFromPb. */
export function peerFromPb(peer: metapb.IPeer): PeerInfo {
  const id = idFromPb(peer.id ?? 0);
  const storeId = idFromPb(peer.storeId ?? 0);
  const role = roleFromPb(peer.role ?? PEER_ROLE.voter);
  return peer.isWitness ? { id, storeId, role, isWitness: true } : { id, storeId, role };
}

export function peerToPb({ id, storeId, role, isWitness }: PeerInfo): metapb.IPeer {
  return { id, storeId, role, isWitness: isWitness === true };
}

/** Returns an epoch; an absent one is 0, 0. */
export function epochFromPb(epoch: metapb.IRegionEpoch | null | undefined): RegionEpoch {
  return { confVer: idFromPb(epoch?.confVer ?? 0), version: idFromPb(epoch?.version ?? 0) };
}

export function epochToPb({ confVer, version }: RegionEpoch): metapb.IRegionEpoch {
  return { confVer, version };
}

/**
 * Returns a region; its keys are copies, so it may outlive the message. Throws MalformedWire as
 * peerFromPb.
 */
export function regionFromPb(message: metapb.IRegion): Region {
  return regionWithPeers(message, (message.peers ?? []).map(peerFromPb));
}

/** As `regionFromPb`, for callers that decode the peers themselves. */
export function regionWithPeers(message: metapb.IRegion, peers: readonly PeerInfo[]): Region {
  const region = {
    id: idFromPb(message.id ?? 0),
    // Not `slice`, which shares memory when the decoder has made Buffers.
    startKey: new Uint8Array(message.startKey ?? EMPTY_BYTES),
    endKey: new Uint8Array(message.endKey ?? EMPTY_BYTES),
    ...epochFromPb(message.regionEpoch),
    peers,
  };
  const flashbackStartTs = toBigInt(message.flashbackStartTs ?? 0);
  return {
    ...region,
    ...(message.isInFlashback && { isInFlashback: true }),
    ...(flashbackStartTs > 0n && { flashbackStartTs }),
  };
}

export function regionToPb(region: Region): metapb.IRegion {
  return {
    id: region.id,
    startKey: region.startKey,
    endKey: region.endKey,
    regionEpoch: epochToPb(region),
    peers: region.peers.map(peerToPb),
    isInFlashback: region.isInFlashback === true,
    flashbackStartTs: fromBigInt(region.flashbackStartTs ?? 0n),
  };
}
