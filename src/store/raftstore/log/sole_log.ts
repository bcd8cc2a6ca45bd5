/**
 * Drops the logs of Regions that have one replica, when their store stops. Nobody will ask for those entries:
 * a replica that is added later begins with a snapshot.
 */

import type { Engine, WriteBatch } from "../../../engine/index.js";
import { applyStateKey } from "../../../format/codec/index.js";
import { encodeRaftApplyState, readRaftLocalState } from "../types/local_state.js";
import type { PeerStorage } from "./peer_storage.js";

/**
 * Adds to `batch` an apply state that truncates the whole log, and returns whether it did. The peer must have
 * stopped, and its writes have ended. It must not be merging: the target may still read its log.
 */
export function truncateSoleLog(engine: Engine, batch: WriteBatch, storage: PeerStorage): boolean {
  const { appliedTerm: truncatedTerm, applyState, region } = storage;
  const { appliedIndex: truncatedIndex } = applyState;
  if (region.peers.length !== 1 || truncatedIndex === applyState.truncatedIndex) return false;
  // An entry whose outcome the peer has not seen may add a replica, or begin a merge.
  if (readRaftLocalState(engine, region.id)?.lastIndex !== truncatedIndex) return false;
  const state = encodeRaftApplyState({ ...applyState, truncatedIndex, truncatedTerm });
  batch.put("raft", applyStateKey(region.id), state);
  return true;
}
