/**
 * Decides what to do with a message for a region that has no peer here: create one, keep the
 * message for a split, answer it or drop it. Source: tikv raftstore/store/fsm/store.rs check_msg,
 * maybe_create_peer.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import type { Region } from "../../../format/region/index.js";
import { MessageType } from "../../raft/index.js";
import type { DropReason } from "../peer/metrics.js";
import { mayCreatePeer } from "../peer/send.js";
import { isEpochStale } from "../region/epoch.js";
import type { StoreMeta } from "../shared/meta.js";
import { PEER_STATE, RAFT_INIT_LOG_INDEX, RAFT_INIT_LOG_TERM, type RegionLocalState } from "../types/local_state.js";
import { EXTRA_MESSAGE, type RaftMessage } from "../wire/message.js";
import { asksVote } from "./message.js";

export type CreateVerdict =
  | { readonly kind: "create" }
  /** A split will create the peer; keep the vote request for it. */
  | { readonly kind: "keep" }
  | { readonly kind: "drop"; readonly reason: DropReason }
  /** The sender was removed from the region: send it a tombstone. */
  | { readonly kind: "tombstone"; readonly region: Region }
  /** The sender's region was merged into `target`: notify the sender. */
  | { readonly kind: "merged"; readonly region: Region; readonly target: Region }
  /** The sender is a member that has lost its leader: send it the region as last known here. */
  | { readonly kind: "sendRegion"; readonly region: Region };

/**
 * Whether a message can be the first for a peer of a split's new region: a vote request, or the
 * first append of the first term.
 */
export function isFirstMessage({ message }: RaftMessage): boolean {
  if (message === undefined) return false;
  if (asksVote(message)) return true;
  return (
    message.type === MessageType.Append &&
    message.term === RAFT_INIT_LOG_TERM + 1 &&
    message.index === RAFT_INIT_LOG_INDEX
  );
}

/** Decides about a message by the state that the engine holds for its region. Pure. */
export function judgeUnknown(
  message: RaftMessage,
  ownStoreId: number,
  state: RegionLocalState | undefined,
): CreateVerdict {
  const { toPeer, fromPeer, epoch } = message;
  if (toPeer.storeId !== ownStoreId) return { kind: "drop", reason: "mismatch_store_id" };
  if (message.isTombstone || message.mergeTarget !== undefined) {
    return { kind: "drop", reason: "region_nonexistent" };
  }
  if (state === undefined) return judgeFresh(message);
  if (state.state !== PEER_STATE.Tombstone) {
    // The peer exists on disk but is not registered yet: its split was just applied, or the store
    // is starting and still applies its snapshot.
    if (isFirstMessage(message)) return { kind: "keep" };
    return { kind: "drop", reason: "region_nonexistent" };
  }
  const { region } = state;
  const isMember = region.peers.some(({ id }) => id === fromPeer.id);
  if (state.merge !== undefined) {
    const { target } = state.merge;
    return isMember ? { kind: "merged", region, target } : { kind: "tombstone", region };
  }
  if (isEpochStale(epoch, region)) {
    if (message.extra === EXTRA_MESSAGE.CheckStalePeer || (isMember && asksVote(message.message))) {
      if (isMember) return { kind: "sendRegion", region };
    }
    return isMember ? { kind: "drop", reason: "region_tombstone_peer" } : { kind: "tombstone", region };
  }
  const own = region.peers.find(({ storeId }) => storeId === ownStoreId);
  if (own !== undefined && toPeer.id <= own.id) {
    return { kind: "drop", reason: "region_tombstone_peer" };
  }
  return judgeFresh(message);
}

function judgeFresh({ message }: RaftMessage): CreateVerdict {
  if (message !== undefined && mayCreatePeer(message)) return { kind: "create" };
  return { kind: "drop", reason: "region_nonexistent" };
}

/** Why a peer cannot be created now. */
export type CreateObstacle = "cleaning" | "claimed" | "overlap";

/**
 * Claims a region for the peer that a message creates. Returns undefined, or what prevents it; an
 * overlapping region must first be split or destroyed.
 */
export function claimCreate(meta: StoreMeta, message: RaftMessage): CreateObstacle | undefined {
  const { regionId, toPeer, startKey, endKey } = message;
  if (meta.cleaning.has(regionId)) return "cleaning";
  if (meta.overlapping({ startKey, endKey }, regionId).length > 0) return "overlap";
  return meta.creates.claimForMessage(regionId, toPeer.id) ? undefined : "claimed";
}

/** Returns the region of a peer that a message creates: only its id is known. */
export function uninitializedRegion(regionId: number): Region {
  return {
    id: regionId,
    startKey: EMPTY_BYTES,
    endKey: EMPTY_BYTES,
    confVer: 0,
    version: 0,
    peers: [],
  };
}
