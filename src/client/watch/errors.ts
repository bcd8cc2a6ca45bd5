/** The errors of watches. */
import { ClientError } from "../errors.js";
import { type HistoryStart, historyText } from "../txn/errors.js";

const BEFORE_HISTORY = { remedy: "Start over with initial: true." };

/** The store lacks changes that a watch would have to report: GC has deleted them, or the store is newer. */
export class WatchTooOldError extends ClientError {
  override readonly name = "WatchTooOldError";
  /** The timestamp from which the watch wanted to go on. */
  readonly since: bigint;
  /** The earliest timestamp from which a watch can begin. */
  readonly gcSafePoint: bigint;

  constructor(since: bigint, gcSafePoint: bigint, historyStart: HistoryStart = "gc") {
    const text = `the changes since ${since} are no longer complete, ${historyText(historyStart, gcSafePoint)}`;
    super("RUTILE:Client:WatchTooOld", text, historyStart === "gc" ? {} : BEFORE_HISTORY);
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
