/**
 * Checks of a leader before it proposes to merge its region into a neighbour. A replica that lags
 * gets the rest of the log from CommitMerge, an entry of the target: so little may be missing, and
 * nothing that changes the region. Pure.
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
  const matched = Math.min(...progress.map(({ match }) => match));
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
  if (!gap.every(isHarmless)) return err(refusal("log gap contains admin request, skip merging"));
  // A sole replica lacks nothing, and it compacts the writes of the gap as it applies them.
  return ok((progress.length === 1 ? lastIndex : matched) + 1);
}

/** Whether an entry changes data alone. */
function isHarmless({ data, type }: Entry): boolean {
  if (type !== EntryType.Normal) return false;
  return data.length === 0 || decodeCommand(data).kind === "write";
}
