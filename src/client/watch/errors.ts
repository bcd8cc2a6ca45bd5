/** The errors of watches. */
import { ClientError } from "../errors.js";

/** GC has deleted changes that a watch would have to report. */
export class WatchTooOldError extends ClientError {
  override readonly name = "WatchTooOldError";
  /** The timestamp from which the watch wanted to go on. */
  readonly since: bigint;
  readonly gcSafePoint: bigint;

  constructor(since: bigint, gcSafePoint: bigint) {
    const text = `the changes since ${since} are no longer complete, GC has reached ${gcSafePoint}`;
    super("RUTILE:Client:WatchTooOld", text);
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
