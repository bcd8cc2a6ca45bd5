/**
 * Applies the steps of a merge. PrepareMerge and RollbackMerge are in the log of the source,
 * CommitMerge in that of the target. Data does not move: the regions of a store share an engine.
 *
 * At most one of the two regions serves the source's keys at any time: the source stops at PrepareMerge, and the target
 * starts at CommitMerge. This assumes that:
 * - the caller (exec_admin.ts) has refused commands with another epoch, and all but RollbackMerge in state Merging.
 *   Each step raises the version, so a duplicate never gets here;
 * - `states` is written atomically with the applied index, so a crash keeps all of a step or none;
 * - RollbackMerge is proposed only when CommitMerge can never take effect (merge/source.ts).
 *
 * Source: tikv raftstore/store/fsm/apply.rs exec_prepare_merge, exec_commit_merge.
 */
import { assert, ok } from "../../../base/index.js";
import { regionStateKey } from "../../../format/codec/index.js";
import { areSiblings, isNextRange, type Region } from "../../../format/region/index.js";
import type { LoggedAdmin } from "../log/cmd_codec.js";
import { encodeRegionLocalState, PEER_STATE, type RegionLocalState, takenOverBy } from "../types/local_state.js";
import { type ExecInput, type ExecOutcome, refused } from "./exec.js";

type Prepare = Extract<LoggedAdmin, { readonly kind: "prepareMerge" }>;
type Commit = Extract<LoggedAdmin, { readonly kind: "commitMerge" }>;
type Rollback = Extract<LoggedAdmin, { readonly kind: "rollbackMerge" }>;

function put({ states }: ExecInput, state: RegionLocalState): void {
  states.put("raft", regionStateKey(state.region.id), encodeRegionLocalState(state));
}

/** Puts the region into state Merging: it serves nothing until the merge is over. */
export function execPrepareMerge(input: ExecInput<Prepare>): ExecOutcome {
  const { entry, region: before } = input;
  const { minIndex, target } = input.command;
  assert(input.merge === undefined, "a region prepares one merge at a time");
  assert(minIndex <= entry.index, "the entries that CommitMerge will carry include PrepareMerge");
  // Commands that follow in the log with the old epoch must fail. The version stops writes: the target waits only up to
  // this entry, so some stores would apply a later write and others not. The conf version stops changes of membership,
  // after which the two regions would be on different stores.
  const region = { ...before, confVer: before.confVer + 1, version: before.version + 1 };
  const merge = { minIndex, target, commit: entry.index };
  put(input, { state: PEER_STATE.Merging, region, merge });
  return ok({ regions: [region], region, merge, result: { kind: "prepareMerge", region, merge } });
}

/** Ends a merge that will not happen; refused unless it is the one that the command means. */
export function execRollbackMerge(input: ExecInput<Rollback>): ExecOutcome {
  const { merge, region: before } = input;
  // The index of PrepareMerge identifies the attempt. A decision to roll back one says nothing about a later one.
  if (merge?.commit !== input.command.commit) return refused("there is no such merge to roll back");
  const region = { ...before, version: before.version + 1 };
  put(input, { state: PEER_STATE.Normal, region });
  return ok({ regions: [region], region, merge: null, result: { kind: "rollbackMerge", region } });
}

/**
 * Takes over the range of the source, whose delegate here has applied everything up to PrepareMerge
 * and stopped. Its tombstone is in the same write, and names this region.
 */
export function execCommitMerge(input: ExecInput<Commit>): ExecOutcome {
  const { region: target } = input;
  const { source } = input.command;
  assert(input.merge === undefined, "the source of a merge takes no region over");
  const region = mergeRegions(target, source);
  put(input, { state: PEER_STATE.Normal, region });
  // Both states are in one write. A crash between two writes would leave the source's range with two owners or none.
  // The tombstone names the target, so that this store can tell a lagging source peer what became of its region.
  put(input, { state: PEER_STATE.Tombstone, region: source, merge: takenOverBy(target) });
  return ok({
    regions: [region],
    region,
    siblings: [],
    result: { kind: "commitMerge", region, source },
  });
}

/**
 * Returns the target with the range of both. PD and stores decide between overlapping regions by version, so it must
 * exceed both: if a target at 3 took over a source at 9 and went to 4, they would reject it as stale.
 */
function mergeRegions(target: Region, source: Region): Region {
  assert(areSiblings(target, source), "only neighbours are merged");
  const version = Math.max(source.version, target.version) + 1;
  return isNextRange(target, source)
    ? { ...target, endKey: source.endKey, version }
    : { ...target, startKey: source.startKey, version };
}
