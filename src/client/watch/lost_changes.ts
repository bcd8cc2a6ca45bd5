/**
 * Detects that a store has lost changes that it had already sent, as when its disk is reverted to an earlier state.
 *
 * Such a server has no record of the lost period, and its timestamps follow the clock, so the position of a watch looks
 * valid there. But a Region can only lose the end of its history, never a part in the middle. So a watch remembers the
 * newest version that it has received from each Region, the *witness*, and checks that it still exists before it
 * subscribes again.
 */
import { fallbackTo, keyInRange, nextKey } from "../../base/index.js";
import type { WireRange } from "../key_mode.js";
import { WatchTooOldError } from "./errors.js";
import { type FeedDeps, RangeFeed } from "./range_feed.js";
import type { Witness } from "./types.js";

export class LostChangeCheck {
  readonly #deps: FeedDeps;
  /** By region id. The entries of regions that have merged are removed at the next check. */
  readonly #newest = new Map<number, Witness>();
  readonly #checkFeeds = new Set<RangeFeed>();

  constructor(deps: FeedDeps) {
    this.#deps = deps;
  }

  note(regionId: number, { commitTs, key }: Witness): void {
    if (commitTs > (this.#newest.get(regionId)?.commitTs ?? 0n)) this.#newest.set(regionId, { commitTs, key });
  }

  /** Resolves the locks of dead writers, which would keep a check from finishing. */
  tick(): void {
    for (const feed of this.#checkFeeds) feed.tick();
  }

  /** Throws WatchTooOld, for a watch at `position`, if the cluster lacks a witness within `range`. */
  async check(range: WireRange, position: bigint, signal: AbortSignal): Promise<void> {
    const within = [...this.#newest]
      .filter(([, { key }]) => keyInRange(key, range.start, range.end))
      .sort(([, a], [, b]) => Number(b.commitTs - a.commitTs));
    for (const [at, [regionId, witness]] of within.entries()) {
      if (await this.#isLost(witness, signal)) {
        const { context } = this.#deps;
        // A PD that was reverted with the store may issue timestamps that this client has already seen. The client
        // refuses those, hence the fallback.
        const nowTs = await context.timestamp(context.newOp({ signal })).catch(fallbackTo(position));
        throw new WatchTooOldError(position, nowTs, "rollback");
      }
      if (at > 0 && this.#newest.get(regionId) === witness) this.#newest.delete(regionId);
    }
  }

  /**
   * Subscribes to the witness's key from just before its commit. If GC has passed that point, the witness counts as
   * present.
   */
  #isLost({ commitTs, key }: Witness, signal: AbortSignal): Promise<boolean> {
    const { context } = this.#deps;
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        signal.removeEventListener("abort", onAbort);
        this.#checkFeeds.delete(feed);
        feed.stop();
        settle();
      };
      const onAbort = (): void => end(() => reject(signal.reason));
      const feed = new RangeFeed({ start: key, end: nextKey(key) }, commitTs, this.#deps, {
        standing: "expiring",
        window: () => ({ checkpointTs: commitTs - 1n, untilTs: commitTs }),
        admit: async () => {},
        newOp: (stopping) => context.newOp({ signal: stopping }),
        retriesOutages: () => true,
        onChanges: (changes) => {
          if (changes.some((it) => it.commitTs === commitTs)) end(() => resolve(false));
        },
        onReset: () => {},
        onProgress: () => {
          if (feed.resolvedTs >= commitTs) end(() => resolve(true));
        },
        onFailed: (error) => end(() => (error instanceof WatchTooOldError ? resolve(false) : reject(error))),
      });
      this.#checkFeeds.add(feed);
      if (signal.aborted) onAbort();
      else signal.addEventListener("abort", onAbort);
    });
  }
}
