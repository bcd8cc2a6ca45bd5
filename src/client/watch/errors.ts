/** The errors of watches. */
import { ClientError } from "../errors.js";
import { type HistoryStart, historyText } from "../txn/errors.js";

const LOST_TEXT =
  "the store no longer has a change that it had before: its data was reverted to an " +
  "earlier state, or was removed without a trace in the change feed";
const BEFORE_HISTORY = { remedy: "Start over with initial: true." };

function tooOldText(since: bigint, ts: bigint, cause: HistoryStart | "rollback" | "gap"): string {
  if (cause === "rollback") return LOST_TEXT;
  if (cause !== "gap") return `the changes since ${since} are no longer complete, ${historyText(cause, ts)}`;
  return `a range deletion, a bulk load or a flashback at ${ts} overlaps the watched range, and has no change events`;
}

/**
 * The store does not have changes that a watch needs: GC has deleted them, the store's history begins later, the
 * store has lost them, or they were made by a write that the change feed does not show.
 */
export class WatchTooOldError extends ClientError {
  override readonly name = "WatchTooOldError";
  /** The timestamp from which the watch tried to continue. */
  readonly since: bigint;
  /** The earliest timestamp from which a watch can begin. */
  readonly gcSafePoint: bigint;

  constructor(since: bigint, gcSafePoint: bigint, cause: HistoryStart | "rollback" | "gap" = "gc") {
    const text = tooOldText(since, gcSafePoint, cause);
    super("RUTILE:Client:WatchTooOld", text, cause === "gc" ? {} : BEFORE_HISTORY);
    this.since = since;
    this.gcSafePoint = gcSafePoint;
  }
}

export function watchUnsupported(why: string, remedy?: string): ClientError {
  const options = remedy === undefined ? {} : { remedy };
  return new ClientError("RUTILE:Client:WatchUnsupported", `watch: ${why}`, options);
}

/** Returns the refusal of a client whose raw pairs have no versions. */
export function rawPairsUnwatchable(apiVersion: string): ClientError {
  return watchUnsupported(
    `raw pairs have no change feed in API ${apiVersion}`,
    "Use open(), whose keys can be watched, or a cluster that was started with --api-version 2.",
  );
}
