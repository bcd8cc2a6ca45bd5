/**
 * What a store finds on disk when it starts: the states of its regions, and work that a crash
 * interrupted. Source: tikv raftstore/store/fsm/store.rs RaftPollerBuilder::init.
 */
import { MIB } from "../../../base/index.js";
import type { Engine } from "../../../engine/index.js";
import {
  applyStateKey,
  parseRegionStateKey,
  REGION_META_MAX_KEY,
  REGION_META_MIN_KEY,
} from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import { highestIdOf, spansOverlap } from "../../../format/region/index.js";
import { EntryType } from "../../raft/index.js";
import { decodeRegionLocalState, type MergeState, PEER_STATE } from "../types/local_state.js";
import type { PeerStorage } from "./peer_storage.js";

export interface LoadedRegions {
  readonly normal: readonly Region[];
  /** The merges that regions have prepared, by region id. */
  readonly merges: ReadonlyMap<number, MergeState>;
  /** Regions whose snapshot was being applied. */
  readonly applying: readonly Region[];
  /** Destroyed regions whose data may not be deleted yet. */
  readonly unfinished: readonly Region[];
  /** The regions that have taken over destroyed ones, as they were before. */
  readonly takers: readonly Region[];
  /** Regions that are alive on disk, but were merged into one whose snapshot was being applied. */
  readonly replaced: readonly Region[];
  /** The highest id in any state, tombstones included; 0 without a state. */
  readonly highestId: number;
}

/** Reads the states of all regions, each list ordered by id. */
export function loadRegions(engine: Engine): LoadedRegions {
  const alive: Region[] = [];
  const merges = new Map<number, MergeState>();
  const takers: Region[] = [];
  const applying: Region[] = [];
  const unfinished: Region[] = [];
  let highestId = 0;
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate("raft", { lower: REGION_META_MIN_KEY, upper: REGION_META_MAX_KEY });
  for (let more = iter.seekToFirst(); more; more = iter.next()) {
    if (parseRegionStateKey(iter.key()) === undefined) continue;
    const { merge, region, state } = decodeRegionLocalState(iter.value());
    highestId = Math.max(highestId, highestIdOf(region), merge ? highestIdOf(merge.target) : 0);
    if (state === PEER_STATE.Merging && merge !== undefined) merges.set(region.id, merge);
    if (state === PEER_STATE.Tombstone && merge !== undefined) takers.push(merge.target);
    if (state === PEER_STATE.Applying) applying.push(region);
    else if (state !== PEER_STATE.Tombstone) alive.push(region);
    else if (snapshot.get("raft", applyStateKey(region.id)) !== undefined) unfinished.push(region);
  }
  iter.close();
  snapshot.close();
  const isReplaced = (region: Region): boolean =>
    applying.some((by) => by.version > region.version && spansOverlap(by, region));
  const replaced = alive.filter(isReplaced);
  const normal = alive.filter((region) => !replaced.includes(region));
  return { normal, merges, applying, unfinished, takers, replaced, highestId };
}

const SCAN_BYTES = MIB;

/**
 * Returns whether a peer is the only voter and no committed change of members waits to be applied.
 * Such a peer has promised nothing to others, so it can campaign without waiting.
 */
export function isOnlyVoter(storage: PeerStorage, peerId: number): boolean {
  const { voters, votersOutgoing } = storage.initialState().confState;
  if (votersOutgoing.length > 0 || voters.length !== 1) return false;
  if (voters[0] !== peerId) return false;
  const { appliedIndex } = storage.applyState;
  const { commit } = storage.raftState;
  for (let index = appliedIndex + 1; index <= commit;) {
    const entries = storage.log.entries(index, commit + 1, SCAN_BYTES);
    if (typeof entries === "string") return false;
    if (entries.some(({ type }) => type !== EntryType.Normal)) return false;
    index += entries.length;
  }
  return true;
}
