/**
 * The timestamp up to which each replica here holds everything that is committed: a leader's
 * message counts once the replica has applied as far as the leader had. Pure.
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
    // A state that requires less and promises more makes the ones before it useless.
    while ((waiting.at(-1)?.appliedIndex ?? -1) >= state.appliedIndex) waiting.pop();
    if (waiting.length >= WAITING_MAX) waiting.pop();
    waiting.push(state);
  }

  /** As `advance`. It keeps no object for a replica that has applied far enough. */
  raise(peer: AppliedPeer, appliedIndex: number, safeTs: bigint): void {
    const progress = this.regions.get(peer.regionId);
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
