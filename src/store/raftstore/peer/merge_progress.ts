/** What a peer knows about merges of its region with others. Pure. */
import type { Region, RegionEpoch } from "../../../format/region/index.js";
import type { MergeState } from "../types/local_state.js";

export class MergeProgress {
  /** Index of the newest committed PrepareMerge; until it is applied, the lease must not be used. */
  preparedIndex = 0;
  /**
   * The region that has taken over this one, as it was just before; another store has said so. This
   * peer did not take part.
   */
  takenBy: Region | undefined;
  /** Whether this peer has stopped for a merge, whose target now owns its data. */
  isEnding = false;
  private _followedFrom: RegionEpoch;
  private _prepared: MergeState | undefined;
  /** Peers that want to roll the prepared merge back. */
  private rollbackVotes: Set<number> | undefined;

  constructor(region: RegionEpoch) {
    this._followedFrom = region;
  }

  /**
   * The epoch since which this peer has followed its region's log. A snapshot hides what the region
   * did before.
   */
  get followedFrom(): RegionEpoch {
    return this._followedFrom;
  }

  /** The merge that this region has prepared: it serves nothing until the merge is over. */
  get prepared(): MergeState | undefined {
    return this._prepared;
  }

  set prepared(merge: MergeState | undefined) {
    this._prepared = merge;
    this.rollbackVotes = merge && new Set();
  }

  /**
   * Starts over from a snapshot. None is taken while a merge is prepared, so that one was rolled back.
   */
  onSnapshot(region: RegionEpoch): void {
    this.prepared = undefined;
    this._followedFrom = region;
  }

  /** Notes that a peer wants to roll back the merge that was prepared at `commit`. */
  addRollbackVote(peerId: number, commit: number): void {
    if (this._prepared?.commit === commit) this.rollbackVotes?.add(peerId);
  }

  /** Returns how many of the peers want to roll back the prepared merge. */
  countRollbackVotes(peerIds: readonly number[]): number {
    return peerIds.filter((id) => this.rollbackVotes?.has(id)).length;
  }
}
