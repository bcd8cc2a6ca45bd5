/**
 * Why a peer refuses a command, be it a read or a proposal: its header does not fit, or Raft does not
 * take it. Source: tikv raftstore/store/fsm/peer.rs pre_propose_raft_command.
 */

import {
  CLOSING,
  notLeader,
  type RegionError,
  refusal,
  regionNotFound,
  STALE,
  serverIsBusy,
} from "../../../format/region/index.js";
import type { StepError } from "../../raft/index.js";
import { checkEpoch, type EpochCommand } from "../region/epoch.js";
import { checkPeer, type RequestHeader, type ServedBy } from "../region/request_check.js";
import type { PeerContext } from "./context.js";
import type { Peer } from "./peer.js";

/** Checks a command's header against this peer; returns the first error in TiKV's order. */
export function checkCommand(
  peer: Peer,
  ctx: PeerContext,
  header: RequestHeader,
  kind: EpochCommand,
  by: ServedBy,
): RegionError | undefined {
  // A store that is stopping must not start commands whose outcome nobody would learn.
  if (ctx.peers.isStopped) return CLOSING;
  if (!peer.isActive || peer.recovery.isFrozen) return regionNotFound(peer.regionId);
  const problem = checkPeer(header, ctx.storeId, peer, by);
  if (problem !== undefined) return problem;
  if (!peer.dataReady) return refusal("peer is handling snapshot");
  if (header.term !== 0n && peer.term > header.term + 1n) return STALE;
  return checkEpoch(kind, header, peer.region);
}

/** Returns the region error for a refusal by Raft. EntryTooLarge is left to the proposer, which knows the size. */
export function stepError(peer: Peer, error: StepError): RegionError {
  switch (error) {
    case "UncommittedTooLarge":
      return serverIsBusy("raft log is full");
    case "TooManyReads":
      return serverIsBusy("too many reads");
    case "ConfChangePending":
      return refusal("there is a pending conf change, try later");
    case "ConfChangeInvalid":
      return refusal("the conf change does not fit the members");
    case "LeaderTransferring":
      // The next leader is not known yet.
      return notLeader({ ...viewOf(peer), leader: undefined });
    default:
      return notLeader(peer);
  }
}

function viewOf({ region, peerId, term, isLeader, leader }: Peer) {
  return { region, peerId, term, isLeader, leader };
}
