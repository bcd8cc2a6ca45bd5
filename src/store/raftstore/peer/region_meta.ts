/**
 * A region as JSON, in the format of TiKV's GET /region/{id}, for operators and tests. As in TiKV,
 * u64 fields are JSON numbers and keys are arrays of bytes.
 * Source: tikv raftstore/store/region_meta.rs.
 */
import { PEER_ROLE_NAMES } from "../../../format/region/index.js";
import type { Peer } from "./peer.js";

const PROGRESS_NAMES = ["Probe", "Replicate", "Snapshot"] as const;

/** Returns what a leader knows about the log of each replica, by peer id. */
function progressOf({ rawNode }: Peer): Record<string, unknown> {
  return Object.fromEntries(
    rawNode.status().progress.map((member) => [
      String(member.id),
      {
        matched: member.match,
        next_idx: member.next,
        state: PROGRESS_NAMES[member.state],
        paused: false,
        pending_snapshot: member.pendingSnapshot,
        pending_request_snapshot: 0,
        recent_active: member.recentActive,
      },
    ]),
  );
}

function mergeStateOf({ merge: { prepared } }: Peer): Record<string, unknown> | null {
  if (prepared === undefined) return null;
  const { commit, minIndex, target } = prepared;
  return { min_index: minIndex, commit, region_id: target.id };
}

/** Returns the JSON value of one region, from the current state of its peer here. */
export function regionMeta(peer: Peer): Record<string, unknown> {
  const { applied, rawNode, ready, region, storage } = peer;
  const { commitIndex, commitTerm, truncatedIndex, truncatedTerm } = storage.applyState;
  return {
    group_state: peer.isHibernating ? "Idle" : "Ordered",
    raft_status: {
      id: peer.peerId,
      hard_state: {
        term: rawNode.term,
        vote: ready.hardState.vote,
        commit: rawNode.committed,
      },
      soft_state: {
        leader_id: peer.leader?.id ?? 0,
        raft_state: peer.isLeader ? "Leader" : "Follower",
      },
      applied,
      progress: progressOf(peer),
    },
    raft_apply: {
      applied_index: applied,
      commit_index: commitIndex,
      commit_term: commitTerm,
      truncated_state: { index: truncatedIndex, term: truncatedTerm },
    },
    region_state: {
      id: region.id,
      start_key: [...region.startKey],
      end_key: [...region.endKey],
      epoch: { conf_ver: region.confVer, version: region.version },
      peers: region.peers.map((member) => ({
        id: member.id,
        store_id: member.storeId,
        role: PEER_ROLE_NAMES[member.role],
        is_witness: false,
      })),
      merge_state: mergeStateOf(peer),
      tablet_index: 0,
    },
    bucket_keys: [],
  };
}
