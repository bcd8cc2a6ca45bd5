/**
 * Maps a region error to the action that client-go takes (internal/locate/region_request.go). Pure;
 * request.ts performs the action.
 */
import type { errorpb } from "../../format/pb/index.js";
import { toNumberSaturating } from "../../format/pb/index.js";
import { NO_TIMESTAMP } from "../../format/region/index.js";
import type { BackoffName } from "./backoff.js";

export type RegionErrorAction =
  /** Another peer leads: ask it at once, or look for the leader if `leader` is missing. */
  | { readonly do: "switchLeader"; readonly leader: errorpb.NotLeader["leader"] }
  /** Ask the same peer again after the wait. */
  | { readonly do: "retry"; readonly backoff: BackoffName; readonly leastMs: number }
  /** Ask another peer, after the wait if `backoff` is set. */
  | { readonly do: "nextPeer"; readonly backoff: BackoffName | undefined; readonly leastMs: number }
  /** Drop the region from the cache and locate the keys again. */
  | { readonly do: "reload"; readonly backoff: BackoffName | undefined }
  /** Put the error's regions into the cache, then locate the keys again. */
  | { readonly do: "replace"; readonly error: errorpb.EpochNotMatch }
  /** The address belongs to another store: ask PD again for the address and the region. */
  | { readonly do: "reloadStore" }
  /** Give up. */
  | { readonly do: "fail"; readonly reason: "entryTooLarge" | "undetermined" | "refused" };

const retry = (backoff: BackoffName, leastMs = 0): RegionErrorAction => ({
  do: "retry",
  backoff,
  leastMs,
});
const reload = (backoff?: BackoffName): RegionErrorAction => ({ do: "reload", backoff });
const nextPeer = (backoff?: BackoffName, leastMs = 0): RegionErrorAction => ({
  do: "nextPeer",
  backoff,
  leastMs,
});

/** Longest wait that a busy store can impose, ms. */
const BUSY_ADVICE_MAX_MS = 10_000;

function onBusy(error: errorpb.ServerIsBusy): RegionErrorAction {
  if (error.reason.includes("deadline is exceeded")) return nextPeer();
  if (error.reason === NO_TIMESTAMP) return retry("storeWithoutPd");
  const advised = Math.max(toNumberSaturating(error.backoffMs), error.estimatedWaitMs);
  return retry("tikvServerBusy", Math.min(advised, BUSY_ADVICE_MAX_MS));
}

/** Returns what to do about `error`. Fields are tested in client-go's order. */
export function onRegionError(error: errorpb.Error): RegionErrorAction {
  if (error.undeterminedResult !== null) return { do: "fail", reason: "undetermined" };
  if (error.notLeader !== null) return { do: "switchLeader", leader: error.notLeader.leader };
  if (error.diskFull !== null) return retry("tikvDiskFull");
  if (error.RecoveryInProgress !== null) return reload("regionRecoveryInProgress");
  if (error.isWitness !== null) return reload("isWitness");
  if (error.FlashbackInProgress !== null || error.FlashbackNotPrepared !== null) {
    return { do: "fail", reason: "refused" };
  }
  if (error.keyNotInRegion !== null || error.mismatchPeerId !== null) return reload();
  if (error.epochNotMatch !== null) return { do: "replace", error: error.epochNotMatch };
  if (error.serverIsBusy !== null) return onBusy(error.serverIsBusy);
  if (error.staleCommand !== null) return retry("staleCommand");
  if (error.storeNotMatch !== null) return { do: "reloadStore" };
  if (error.raftEntryTooLarge !== null) return { do: "fail", reason: "entryTooLarge" };
  if (error.maxTimestampNotSynced !== null) return retry("maxTsNotSynced");
  if (error.regionNotFound !== null || error.bucketVersionNotMatch !== null) return reload();
  if (error.readIndexNotReady !== null) return retry("regionScheduling");
  if (error.proposalInMergingMode !== null) return retry("regionScheduling");
  if (error.regionNotInitialized !== null) return retry("regionNotInitialized");
  if (error.dataIsNotReady !== null) return retry("dataNotReady");
  if (error.message.includes("Deadline is exceeded")) return nextPeer();
  if (error.message.includes("invalid max_ts update")) return { do: "fail", reason: "refused" };
  return nextPeer("regionScheduling");
}

/** Returns the kind of a region error with the store's reason and message, for error texts. */
export function regionErrorText(error: errorpb.Error): string {
  const fields = Object.keys(error).filter((name) => name !== "message");
  const reason = (error.serverIsBusy ?? error.diskFull ?? error.readIndexNotReady)?.reason;
  const words = [fields[0], reason, error.message].filter((word) => word !== undefined && word !== "");
  return words.length === 0 ? "unknown region error" : words.join(": ");
}
