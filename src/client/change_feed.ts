/** The changes of a range in the form that a log keeps, for continuous backups. Not a part of the published client. */
import { toWireRange } from "./arguments.js";
import { type Client, sharedOf } from "./client.js";
import type { KeyRange } from "./types.js";
import type { OpenWatch } from "./watch/open_watch.js";
import type { FeedChange, PackRun } from "./watch/types.js";

export type LogWatch = Pick<OpenWatch, "hurry" | "liveRun" | "onQueued" | "ready" | "resolvedTs" | "take">;

export interface LoggedChange extends Pick<FeedChange, "expiresTs" | "value"> {
  /** The user's key. */
  readonly key: Uint8Array;
  readonly ts: bigint;
}

export interface LogFeed {
  /**
   * The value of each change that is taken from this watch is the result of `pack` for one run of changes. Without
   * `since`, the watch begins now.
   */
  watch(range: KeyRange<Uint8Array>, since: bigint | undefined, bufferBytes: number): LogWatch;
}

/** Returns the feed of the keys that `client` watches. Raw keys need API V2. */
export function logFeedOf(client: Client, pack: (changes: readonly LoggedChange[]) => Uint8Array): LogFeed {
  const { watches } = sharedOf(client);
  const { mode } = watches;
  const packForLog: PackRun = (run) =>
    pack(
      run.map(({ commitTs, expiresTs, key, value }) => ({
        key: mode.isPlain === true ? key : mode.fromWire(key),
        value,
        expiresTs,
        ts: commitTs,
      })),
    );
  const manner = { packForLog, initial: false, signal: undefined, timeoutMs: undefined };
  return {
    watch: (range, since, bufferBytes) =>
      watches.begin({ range: toWireRange(mode, range), since, bufferBytes, ...manner }),
  };
}
