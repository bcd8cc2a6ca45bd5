/** Bugs of the client's watch; runs with watchers find them. */
import type { Bug } from "./bug.js";

const BUGS: readonly Omit<Bug, "workload">[] = [
  {
    name: "watch_follows_fastest_region",
    what: "a watch releases changes when one of its regions has resolved them, not all",
    file: "src/client/watch/range_feed.ts",
    edits: [{ find: "if (resolvedTs < least)", replace: "if (least === TS_MAX || resolvedTs > least)" }],
  },
  {
    name: "joint_watch_passes_locks",
    what: "the resolved timestamp for all regions of a watch passes a lock in one of them",
    file: "src/store/cdc/resolution.ts",
    edits: [{ find: "this.whole?.countLocks(startTs, change);", replace: "" }],
  },
  {
    name: "watch_keeps_ended_changes",
    what: "what an ended subscription has sent is kept, and arrives a second time",
    file: "src/client/watch/range_feed.ts",
    edits: [{ find: "this.#owner.onReset(span.range);", replace: "" }],
  },
  {
    name: "watch_passes_horizon",
    what: "a watch whose memory was full goes on beyond the changes that it has forgotten",
    file: "src/client/watch/timeline.ts",
    edits: [{ find: "resolvedTs < this.#horizon ? resolvedTs : this.#horizon", replace: "resolvedTs" }],
  },
  {
    name: "watch_keeps_replaced_expiry",
    what: "a watch reports the expiry of a value that a later write has replaced",
    file: "src/client/watch/timeline.ts",
    edits: [{ find: "this.#expiries.delete(name);", replace: "" }],
  },
  {
    name: "watch_misses_old_expiries",
    what: "the expiry of a value that is older than a subscription is not reported",
    file: "src/store/cdc/subscription.ts",
    edits: [{ find: "expiresTs <= untilTs", replace: "false" }],
  },
  {
    name: "checkpoint_inside_transaction",
    what: "the checkpoint of a watch passes a transaction before the last of its changes",
    file: "src/client/watch/open_watch.ts",
    edits: [{ find: "next.timestamp - 1n", replace: "next.timestamp" }],
  },
];

export const WATCH_BUGS: readonly Bug[] = BUGS.map((bug) => ({ ...bug, workload: "watch" }));
