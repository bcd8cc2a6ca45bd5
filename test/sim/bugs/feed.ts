/** Bugs of the change feed; runs with readers of it find them. */
import type { Bug } from "./bug.js";

const BUGS: readonly Omit<Bug, "workload">[] = [
  {
    name: "feed_passes_locks",
    what: "the resolved timestamp of a feed passes a lock in its range",
    file: "src/store/cdc/resolution.ts",
    edits: [{ find: "isHeldByLock ? lockTs : ts", replace: "ts" }],
  },
  {
    name: "feed_passes_memory_locks",
    what: "the resolved timestamp of a feed passes a commit in one phase that is being written",
    file: "src/store/storage/resolved_ts/resolver.ts",
    edits: [{ find: "least < ts ? least : ts", replace: "ts" }],
  },
  {
    name: "feed_leaves_max_ts",
    what: "a feed is resolved without raising max_ts, so an async commit lands below it",
    file: "src/store/storage/resolved_ts/resolver.ts",
    edits: [{ find: "concurrencyManager.updateMaxTs(ts);", replace: "" }],
  },
  {
    name: "feed_forgets_old_locks",
    what: "the locks that a region has before its first subscription are not loaded",
    file: "src/store/cdc/lock_table.ts",
    edits: [{ find: "changed.keys.has(key) || ", replace: "true || " }],
  },
  {
    name: "feed_scans_no_locks",
    what: "the incremental scan leaves locks out, so their commits have no prewrite",
    file: "src/store/cdc/scan.ts",
    edits: [{ find: "!request.isRaw && !request.isWatch", replace: "false" }],
  },
  {
    name: "feed_outlives_its_region",
    what: "subscriptions go on after their region has split or has another leader",
    file: "src/store/storage/feed/endpoint.ts",
    edits: [{ find: "this.checkRegion(peer.regionId)", replace: "peer" }],
  },
  {
    name: "old_value_is_the_new_one",
    what: "the old value of a complete change is read at its own commit_ts",
    file: "src/store/cdc/rows.ts",
    edits: [{ find: "this.oldValue(key, ts - 1n, ts)", replace: "this.oldValue(key, ts, ts)" }],
  },
  {
    name: "feed_passes_waiting_rows",
    what: "a resolved timestamp passes rows whose values wait for the disk",
    file: "src/store/cdc/subscription.ts",
    edits: [
      {
        find: "this.channel.fill(place,",
        replace: "this.channel.fill(place, []); this.channel.fill(this.channel.hold(),",
      },
    ],
  },
  {
    name: "congested_feed_goes_on",
    what: "the queue of a slow client is dropped, but its subscriptions go on",
    file: "src/store/storage/feed/endpoint.ts",
    edits: [{ find: "stream.item.shed(CONGESTED)", replace: "stream.item.channel.keepOnlyEnds()" }],
  },
  {
    name: "watch_ignores_gc",
    what: "a watch is served from a checkpoint that GC has passed",
    file: "src/store/storage/feed/scans.ts",
    edits: [{ find: "subscription.request.checkpointTs < safePoint", replace: "false" }],
  },
  {
    name: "raw_feed_passes_writes",
    what: "API V2: the resolved timestamp of raw keys passes a write that is under way",
    file: "src/store/storage/raw/causal_ts.ts",
    edits: [{ find: "(oldestPending ?? this.next) - 1n", replace: "this.next - 1n" }],
  },
  {
    name: "ttl_pass_takes_history",
    what: "API V2: the TTL pass removes versions that a feed has yet to read",
    file: "src/store/storage/region/raw_history.ts",
    edits: [{ find: "this.isKept ? ", replace: "false ? " }],
  },
];

export const FEED_BUGS: readonly Bug[] = BUGS.map((bug) => ({ ...bug, workload: "feed" }));
