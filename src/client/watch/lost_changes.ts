/**
 * Notices that a store has lost changes that it has sent, as when its disk is put back to an earlier state.
 *
 * Nothing on such a server remembers the lost time, and its timestamps follow the clock, so the position of a watch
 * looks valid there. But a Region loses the end of its history, and never a part in between. So a watch remembers the
 * newest version that it has had from each Region, the *witness*, and asks for it before it subscribes again.
 */
import { fallbackTo, keyInRange, nextKey } from "../../base/index.js";
import type { WireRange } from "../key_mode.js";
import { WatchTooOldError } from "./errors.js";
import { type FeedDeps, RangeFeed } from "./range_feed.js";
import type { Witness } from "./types.js";

export class LostChangeCheck {
  readonly #deps: FeedDeps;
  /** By region. Those of regions that have merged go at the next check. */
  readonly #newest = new Map<number, Witness>();
  readonly #asking = new Set<RangeFeed>();

  constructor(deps: FeedDeps) {
    this.#deps = deps;
  }

  note(regionId: number, { commitTs, key }: Witness): void {
    if (commitTs > (this.#newest.get(regionId)?.commitTs ?? 0n)) this.#newest.set(regionId, { commitTs, key });
  }

  /** Ends dead writers that keep a store from answering. */
  tick(): void {
    for (const feed of this.#asking) feed.tick();
  }

  /** Throws WatchTooOld, for a watch at `position`, if the cluster lacks a witness within `range`. */
  async check(range: WireRange, position: bigint, signal: AbortSignal): Promise<void> {
    const within = [...this.#newest]
      .filter(([, { key }]) => keyInRange(key, range.start, range.end))
      .sort(([, a], [, b]) => Number(b.commitTs - a.commitTs));
    for (const [at, [regionId, witness]] of within.entries()) {
      if (await this.#isLost(witness, signal)) {
        const { context } = this.#deps;
        // A PD that was put back with the store may give timestamps that this client has had, and so refuses.
        const nowTs = await context.timestamp(context.newOp({ signal })).catch(fallbackTo(position));
        throw new WatchTooOldError(position, nowTs, "rollback");
      }
      if (at > 0 && this.#newest.get(regionId) === witness) this.#newest.delete(regionId);
    }
  }

  /** Subscribes to the witness's key from just before it. If GC has passed that, nothing can be told. */
  #isLost({ commitTs, key }: Witness, signal: AbortSignal): Promise<boolean> {
    const { context } = this.#deps;
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        signal.removeEventListener("abort", onAbort);
        this.#asking.delete(feed);
        feed.stop();
        settle();
      };
      const onAbort = (): void => end(() => reject(signal.reason));
      const feed = new RangeFeed({ start: key, end: nextKey(key) }, commitTs, this.#deps, {
        standing: "expiring",
        window: () => ({ checkpointTs: commitTs - 1n, untilTs: commitTs }),
        admit: async () => {},
        newOp: (stopping) => context.newOp({ signal: stopping }),
        isPatient: () => true,
        onChanges: (changes) => {
          if (changes.some((it) => it.commitTs === commitTs)) end(() => resolve(false));
        },
        onReset: () => {},
        onProgress: () => {
          if (feed.resolvedTs >= commitTs) end(() => resolve(true));
        },
        onFailed: (error) => end(() => (error instanceof WatchTooOldError ? resolve(false) : reject(error))),
      });
      this.#asking.add(feed);
      if (signal.aborted) onAbort();
      else signal.addEventListener("abort", onAbort);
    });
  }
}
