/** Bugs of merging regions; only seeds that merge can find them. */
import type { Bug } from "./bug.js";

export const MERGE_BUGS: readonly Bug[] = [
  {
    name: "merge_without_catch_up",
    what: "a region is taken over before its replica here has applied its log",
    file: "src/store/raftstore/merge/source.ts",
    edits: [{ find: "peer.applied < request.commit", replace: "false" }],
  },
  {
    name: "source_serves_while_merging",
    what: "a leader serves reads after its merge is prepared: the target may have newer data",
    file: "src/store/raftstore/peer/peer.ts",
    edits: [
      {
        find: "return this.merge.prepared !== undefined || this.merge.preparedIndex > this.applied;",
        replace: "return false;",
      },
    ],
  },
  {
    name: "merged_data_deleted",
    what: "the data of a merged region is deleted with its peer, as if nobody had taken it over",
    file: "src/store/raftstore/peer/destroy.ts",
    quiet: ["src/store/raftstore/snapshot/manager.ts"],
    edits: [
      {
        find: "() => peers.close(peer)",
        replace: "() => (peers.close(peer), deleteData(ctx, regionId, [peer.region], () => {}))",
      },
    ],
  },
  {
    name: "merge_version_too_low",
    what: "a region that takes over another does not get a version above that one's",
    file: "src/store/raftstore/apply/exec_merge.ts",
    edits: [
      {
        find: "Math.max(source.version, target.version) + 1",
        replace: "target.version + 1",
      },
    ],
  },
];
