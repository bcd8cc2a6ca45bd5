/** Joins the changes of a log into runs, so that ordering them costs nothing for each key. Pure. Hot path. */
import type { FeedChange, PackRun } from "./types.js";

/**
 * Returns one change for each stretch with the same commit_ts. `changes` come from one subscription, and a timeline
 * forgets only whole subscriptions, so the first key of a run stands for all.
 */
export function runsOf(changes: readonly FeedChange[], pack: PackRun): FeedChange[] {
  const runs: FeedChange[] = [];
  for (let from = 0, to = 1; to <= changes.length; to++) {
    const first = changes[from] as FeedChange;
    if (changes[to]?.commitTs === first.commitTs) continue;
    const value = pack(changes.slice(from, to));
    runs.push({ ...first, key: new Uint8Array(first.key), value, expiresTs: 0n });
    from = to;
  }
  return runs;
}
