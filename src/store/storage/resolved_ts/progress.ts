/**
 * The safe timestamp of each replica here, up to which it may answer stale reads. It never decreases. Pure.
 *
 * Leaders send pairs of an applied index and a timestamp (stale_reads.ts). These travel outside the Raft log and can
 * overtake it, so a pair takes effect only when the replica has applied its index. Otherwise a follower at index 7
 * could answer a read at timestamp 100 without the commit at 90 that is in entry 8.
 *
 * Each pair is assumed to be true by itself and for ever, whichever leader sent it. So pairs may be duplicated,
 * reordered or dropped: that can only delay the safe timestamp.
 *
 * Source: tikv components/raftstore/src/store/util.rs RegionReadProgress.
 */
import { assert } from "../../../base/index.js";

/** A replica that has applied `appliedIndex` holds all that is committed at or below `safeTs`. */
export interface ReadState {
  readonly appliedIndex: number;
  readonly safeTs: bigint;
}

/** The part of a peer that is needed here. */
export interface AppliedPeer {
  readonly regionId: number;
  readonly applied: number;
}

interface RegionProgress {
  safeTs: bigint;
  /** States ahead of what is applied here, ascending in both fields. */
  waiting: ReadState[];
}

/** States that wait for one replica; beyond that the newest replaces the one before it. */
const WAITING_MAX = 64;

export class ReadProgress {
  private readonly regions = new Map<number, RegionProgress>();

  /**
   * Takes a state from a region's leader. States that promise no more than an earlier one are
   * ignored.
   */
  advance(regionId: number, state: ReadState): void {
    const progress = this.regions.get(regionId) ?? { safeTs: 0n, waiting: [] };
    this.regions.set(regionId, progress);
    const { waiting } = progress;
    const last = waiting.at(-1);
    if (state.safeTs <= (last?.safeTs ?? progress.safeTs)) return;
    // The new state has the highest timestamp, so it supersedes those that need the same index or a later one.
    while ((waiting.at(-1)?.appliedIndex ?? -1) >= state.appliedIndex) waiting.pop();
    // Drop the newest, not the oldest. Otherwise a replica that always lags by more than WAITING_MAX states would lose
    // each one before reaching its index, and never advance.
    if (waiting.length >= WAITING_MAX) waiting.pop();
    assert((waiting.at(-1) ?? progress).safeTs < state.safeTs, "waiting states ascend by timestamp");
    waiting.push(state);
  }

  /** As `advance`, but allocates nothing if the replica has applied far enough and no state waits. */
  raise(peer: AppliedPeer, appliedIndex: number, safeTs: bigint): void {
    const progress = this.regions.get(peer.regionId);
    // Take the states that are due first. While any still waits, the new one must go through `advance`: set directly,
    // it could exceed a waiting state, which would later lower the safe timestamp.
    if (progress?.waiting.length !== 0) this.safeTs(peer);
    if (progress?.waiting.length !== 0 || peer.applied < appliedIndex)
      this.advance(peer.regionId, { appliedIndex, safeTs });
    else if (safeTs > progress.safeTs) progress.safeTs = safeTs;
  }

  /** Returns the timestamp up to which a replica may answer; 0n = none is known. */
  safeTs({ regionId, applied }: AppliedPeer): bigint {
    const progress = this.regions.get(regionId);
    if (progress === undefined) return 0n;
    const { waiting } = progress;
    let taken = 0;
    for (; taken < waiting.length; taken++) {
      const state = waiting[taken] as ReadState;
      if (state.appliedIndex > applied) break;
      assert(state.safeTs > progress.safeTs, "what a replica promises never goes back");
      progress.safeTs = state.safeTs;
    }
    if (taken > 0) waiting.splice(0, taken);
    return progress.safeTs;
  }

  /** Forgets regions without a replica here. */
  retain(isHere: (regionId: number) => boolean): void {
    for (const regionId of this.regions.keys()) {
      if (!isHere(regionId)) this.regions.delete(regionId);
    }
  }
}
