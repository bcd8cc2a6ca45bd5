/**
 * Checks of a leader before it proposes to merge its region, the source, into a neighbour, the target. Pure.
 *
 * Each store merges its own two replicas, after its source replica has applied the log up to PrepareMerge. By then the
 * other source replicas may be gone, so one that lags cannot catch up through Raft. Instead CommitMerge, an entry of
 * the target, carries the source's entries from `minIndex` on. These checks make sure that every replica has the
 * entries before `minIndex`, that every replica that applies PrepareMerge can supply the rest (the gap), and that the
 * gap fits into one entry. They assume that the caller appends PrepareMerge directly after `lastIndex`.
 *
 * Source: tikv raftstore/store/peer.rs pre_propose_prepare_merge, fsm/peer.rs check_merge_proposal.
 */
import { err, ok, type Result } from "../../../base/index.js";
import {
  areSiblings,
  equalRegions,
  onSameStores,
  type Region,
  type RegionError,
  refusal,
} from "../../../format/region/index.js";
import { type Entry, EntryType, ProgressState, type ProgressStatus } from "../../raft/index.js";
import { decodeCommand } from "../log/cmd_codec.js";
import { isJoint } from "../region/conf_state.js";

/** Returns why a region cannot be merged into `target`; `local` is the target on this store. */
export function checkTarget(region: Region, target: Region, local: Region | undefined): RegionError | undefined {
  if (local === undefined) return refusal(`target region ${target.id} doesn't exist`);
  // CommitMerge takes effect only at the epoch of `target`. With an outdated one, the source would stop serving only to
  // roll back. The target may still change after this check; source.ts handles that.
  if (!equalRegions(local, target)) {
    return refusal(`target region ${target.id} not matched, skip proposing`);
  }
  if (region.peers.some(isJoint) || target.peers.some(isJoint)) {
    return refusal("region in joint state, can not propose merge command");
  }
  if (local.isInFlashback === true) return refusal(`target region ${target.id} is in a flashback`);
  return checkNeighbours(region, target);
}

/** Returns why two regions cannot be merged: they do not touch, or are on different stores. */
export function checkNeighbours(a: Region, b: Region): RegionError | undefined {
  if (!areSiblings(a, b)) return refusal(`regions ${a.id} and ${b.id} are not sibling`);
  // A merge moves no data. A target replica without a source replica on its store would own keys that it lacks.
  return onSameStores(a, b) ? undefined : refusal(`peers of regions ${a.id} and ${b.id} don't match, reject merge`);
}

/** A leader's log and what its followers have of it. */
export interface MergeLogView {
  readonly lastIndex: number;
  readonly progress: readonly ProgressStatus[];
  /**
   * No replica was restored from a snapshot at an index above this one. The log of such a replica
   * begins there, so it could not hand on earlier entries.
   */
  readonly snapshotIndex: number;
  readonly logGapMax: number;
  readonly gapBytesMax: number;
  /** Returns the entries of `[start, lastIndex]`; undefined if they cannot be read now. */
  entries(start: number): readonly Entry[] | undefined;
}

/** Returns the first index that a replica may lack, for PrepareMerge; or why it must wait. */
export function minIndexOf(view: MergeLogView): Result<number, RegionError> {
  const { lastIndex, progress } = view;
  if (progress.some(({ state }) => state === ProgressState.Snapshot)) {
    return err(refusal("a peer is receiving a snapshot, skip merge"));
  }
  // The minimum over all replicas, not a quorum: each must be able to append the gap to its own log. Entries that all
  // of them have cannot be overwritten by a later leader.
  const matched = Math.min(...progress.map(({ match }) => match));
  // CommitMerge is built by whichever source replica shares a store with the target's leader. If that one was restored
  // from a snapshot at index 20 while another has matched only 15, it could not supply entries 16 to 20.
  if (matched < view.snapshotIndex || lastIndex - matched > view.logGapMax) {
    const state = `matched: ${matched}, last index: ${lastIndex}, snapshot: ${view.snapshotIndex}`;
    return err(refusal(`log gap too large, skip merge: ${state}`));
  }
  const gap = matched === lastIndex ? [] : view.entries(matched + 1);
  if (gap === undefined) return err(refusal("the log gap cannot be read, skip merge"));
  const bytes = gap.reduce((sum, { data }) => sum + data.length, 0);
  if (bytes > view.gapBytesMax) {
    return err(refusal("log gap size exceed entry size limit, skip merging"));
  }
  // A CompactLog in the gap could delete entries that CommitMerge must carry. A split or a change of membership could
  // invalidate the ranges and stores that were checked.
  if (!gap.every(isHarmless)) return err(refusal("log gap contains admin request, skip merging"));
  // A sole replica needs no entries from CommitMerge. Nor could it supply the gap: it compacts those writes as it
  // applies them (fsm/apply_ahead.ts).
  return ok((progress.length === 1 ? lastIndex : matched) + 1);
}

/** Whether an entry changes data alone. */
function isHarmless({ data, type }: Entry): boolean {
  if (type !== EntryType.Normal) return false;
  return data.length === 0 || decodeCommand(data).kind === "write";
}
