/**
 * Applies admin commands: checks the proposer's epoch, runs the exec function of the command, and
 * asserts that the epoch changed as the rules say. A refused command changes only the applied
 * index. Source: tikv raftstore/store/fsm/apply.rs exec_admin_cmd, exec_compact_log, exec_flashback.
 */
import { assert, err, ok } from "../../../base/index.js";
import { regionStateKey } from "../../../format/codec/index.js";
import { proposalInMergingMode, type Region, type RegionError } from "../../../format/region/index.js";
import type { LoggedAdmin } from "../log/cmd_codec.js";
import { checkEpoch, EPOCH_RULES } from "../region/epoch.js";
import { checkFlashback } from "../region/request_check.js";
import { encodeRegionLocalState, PEER_STATE } from "../types/local_state.js";
import { type ExecInput, type ExecOutcome, refused } from "./exec.js";
import { execConfChange } from "./exec_conf_change.js";
import { execCommitMerge, execPrepareMerge, execRollbackMerge } from "./exec_merge.js";
import { execSplit } from "./exec_split.js";

/** Applies one admin command; appends nothing to `states` if it is refused. */
export function execAdmin(input: ExecInput): ExecOutcome {
  const { command, region, metrics } = input;
  const counts = metrics.admin[command.kind];
  counts.all++;
  const refusal = checkAdmin(input);
  if (refusal !== undefined) {
    if (refusal.kind === "epochNotMatch") metrics.epochNotMatch.value++;
    return err(refusal);
  }
  const recordsCount = input.states.count;
  const outcome = dispatch(input);
  assert(outcome.ok || input.states.count === recordsCount, "a refused command writes nothing");
  if (outcome.ok) {
    counts.success++;
    if (outcome.value.region !== undefined) assertEpoch(command, region, outcome.value.region);
  }
  return outcome;
}

/** Returns why the region, as it is at this entry, does not take the command. */
export function checkAdmin({
  command,
  header,
  merge,
  region,
  siblings,
}: Pick<ExecInput, "command" | "header" | "merge" | "region" | "siblings">): RegionError | undefined {
  const newer = header.version < region.version ? siblings : [];
  const stale = checkEpoch(command.kind, header, region, newer);
  if (stale !== undefined) return stale;
  // The target needs the log as it is, so it is not compacted either.
  if (merge !== undefined && command.kind !== "rollbackMerge") {
    return proposalInMergingMode(region.id);
  }
  return NOT_IN_FLASHBACK.has(command.kind) ? checkFlashback({}, region) : undefined;
}

/** Commands that a flashback keeps out until it is finished. */
const NOT_IN_FLASHBACK: ReadonlySet<LoggedAdmin["kind"]> = new Set([
  "split",
  "changePeer",
  "prepareMerge",
  "commitMerge",
]);

function dispatch(input: ExecInput): ExecOutcome {
  const { command } = input;
  switch (command.kind) {
    case "changePeer":
      return execConfChange({ ...input, command });
    case "split":
      return execSplit({ ...input, command });
    case "prepareFlashback":
    case "finishFlashback":
      return execFlashback({ ...input, command });
    case "prepareMerge":
      return execPrepareMerge({ ...input, command });
    case "commitMerge":
      return execCommitMerge({ ...input, command });
    case "rollbackMerge":
      return execRollbackMerge({ ...input, command });
    case "compactLog":
      return execCompactLog({ ...input, command });
  }
}

type CompactLog = Extract<LoggedAdmin, { readonly kind: "compactLog" }>;

/**
 * Truncates the log up to and including `index`; no effect if that was already done. Only the
 * truncated state moves: the peer deletes the entries after this is written.
 */
function execCompactLog(input: ExecInput<CompactLog>): ExecOutcome {
  const { index, term } = input.command;
  if (term === 0) return refused("command format is outdated, please upgrade leader");
  if (index <= input.truncatedIndex) return ok({ regions: [] });
  assert(index < input.entry.index, "only applied entries are compacted");
  return ok({
    regions: [],
    result: { kind: "compactLog", truncatedIndex: index, truncatedTerm: term },
  });
}

type Flashback = Extract<LoggedAdmin, { readonly kind: "prepareFlashback" } | { readonly kind: "finishFlashback" }>;

/**
 * Applies the begin or the end of a flashback. They change the region's state and not its epoch, and
 * may be repeated.
 */
function execFlashback({ command, region, states }: ExecInput<Flashback>): ExecOutcome {
  const { flashbackStartTs: _ts, isInFlashback: _is, ...open } = region;
  const after: Region =
    command.kind === "finishFlashback" ? open : { ...open, isInFlashback: true, flashbackStartTs: command.startTs };
  const state = { state: PEER_STATE.Normal, region: after };
  states.put("raft", regionStateKey(region.id), encodeRegionLocalState(state));
  return ok({ regions: [after], region: after, result: { kind: "flashback", region: after } });
}

function assertEpoch(command: LoggedAdmin, before: Region, after: Region): void {
  const rule = EPOCH_RULES[command.kind];
  const moved = (by: number, may: boolean): boolean => (may ? by > 0 : by === 0);
  assert(
    moved(after.confVer - before.confVer, rule.changesConfVer) &&
      moved(after.version - before.version, rule.changesVersion),
    "a command changes the epoch as its rule says",
  );
}
