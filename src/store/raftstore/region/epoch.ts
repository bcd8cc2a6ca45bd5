/**
 * Which parts of a region's epoch each command checks, and which it changes. Pure. PERSISTED in
 * effect: all peers must decide alike about a log entry, so a rule must never be changed.
 * Source: tikv raftstore/store/util.rs admin_cmd_epoch_lookup, compare_region_epoch.
 */
import { epochNotMatch, type Region, type RegionEpoch, type RegionError } from "../../../format/region/index.js";

/** Kinds of commands that the rules distinguish; "normal" reads and writes data. */
export type EpochCommand =
  | "normal"
  | "changePeer"
  | "split"
  | "prepareFlashback"
  | "finishFlashback"
  | "prepareMerge"
  | "commitMerge"
  | "rollbackMerge"
  | "compactLog"
  | "transferLeader";

export interface EpochRule {
  readonly checksVersion: boolean;
  readonly checksConfVer: boolean;
  /** Whether the command increases the field when it succeeds. */
  readonly changesVersion: boolean;
  readonly changesConfVer: boolean;
}

function rule(check: "" | "v" | "c" | "vc", change: "" | "v" | "c" | "vc"): EpochRule {
  return {
    checksVersion: check.includes("v"),
    checksConfVer: check.includes("c"),
    changesVersion: change.includes("v"),
    changesConfVer: change.includes("c"),
  };
}

/** Commands on data check only the version, because a change of peers does not move keys. */
export const EPOCH_RULES: Readonly<Record<EpochCommand, EpochRule>> = {
  normal: rule("v", ""),
  changePeer: rule("c", "c"),
  split: rule("vc", "v"),
  prepareFlashback: rule("vc", ""),
  finishFlashback: rule("vc", ""),
  // Changes the conf version too, so that no change of peers follows it.
  prepareMerge: rule("vc", "vc"),
  commitMerge: rule("vc", "v"),
  rollbackMerge: rule("vc", "v"),
  compactLog: rule("", ""),
  transferLeader: rule("", ""),
};

/**
 * Returns an error unless the epochs are equal. A newer epoch is refused too: this peer then lags,
 * and may lack data of the region as the sender knows it.
 */
export function checkEpoch(
  command: EpochCommand,
  from: RegionEpoch,
  region: Region,
  siblings: readonly Region[] = [],
): RegionError | undefined {
  const { checksVersion, checksConfVer } = EPOCH_RULES[command];
  const differs =
    (checksConfVer && from.confVer !== region.confVer) || (checksVersion && from.version !== region.version);
  return differs ? epochNotMatch(from, region, siblings) : undefined;
}

/** As `checkEpoch`, for commands on data. */
export function checkRegionEpoch(from: RegionEpoch, region: Region): RegionError | undefined {
  return checkEpoch("normal", from, region);
}

/** Returns whether later commands may have to wait until this one is applied. */
export function holdsOthers(command: EpochCommand): boolean {
  const { changesConfVer, changesVersion } = EPOCH_RULES[command];
  return changesVersion || changesConfVer || command === "prepareFlashback";
}

/** Returns whether `epoch` is older than `other` in any field. */
export function isEpochStale(epoch: RegionEpoch, other: RegionEpoch): boolean {
  return epoch.version < other.version || epoch.confVer < other.confVer;
}

/**
 * Returns whether a command may follow an admin command in the log that is not applied yet. False
 * if that one changes what this one checks, or begins a flashback, so that this one would be refused
 * when applied. Also false for a change of peers behind a CommitMerge.
 */
export function mayFollow(command: EpochCommand, pending: EpochCommand): boolean {
  const own = EPOCH_RULES[command];
  const before = EPOCH_RULES[pending];
  if (pending === "prepareFlashback") return !own.checksVersion && !own.checksConfVer;
  // This one would be applied. But the rollback of a merge relies on the target's voters staying until its leader has
  // applied CommitMerge (merge/source.ts). Only proposals ask, so peers need not agree on this rule.
  if (pending === "commitMerge" && command === "changePeer") return false;
  return !((own.checksVersion && before.changesVersion) || (own.checksConfVer && before.changesConfVer));
}
