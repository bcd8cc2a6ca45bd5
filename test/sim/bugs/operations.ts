/** Bugs that show only in an operator's procedures: old copies, upgrades, a lost etcd, backups. */
import type { Bug } from "./bug.js";

export const OPERATION_BUGS: readonly Bug[] = [
  {
    name: "old_pd_trusts_its_ids",
    what: "a PD on an old copy of its data does not listen to a store that remembers higher ids",
    file: "src/pd/id/roll_call.ts",
    edits: [{ find: "if (!knowsMore ||", replace: "if (true ||" }],
  },
  {
    name: "silent_store_knows_nothing",
    what: "PD hands out ids although a store that may know higher ones has not answered",
    file: "src/pd/id/roll_call.ts",
    edits: [{ find: "this.hasLeapt || this.silent.size === 0", replace: "true" }],
  },
  {
    name: "last_replica_buried",
    what: "an old copy of PD makes a tombstone of a store whose regions have not reported yet",
    file: "src/pd/server/cluster.ts",
    edits: [{ find: "!this.knowsAllRegions()", replace: "false" }],
  },
  {
    name: "joint_state_for_ever",
    what: "a region stays in its joint state while its other voters are on stores that leave",
    file: "src/pd/schedule/create_operator.ts",
    edits: [{ find: "fit ?? lastResort(context, region, target)", replace: "fit" }],
  },
  {
    name: "split_takes_any_id",
    what: "a store splits a region with an id that it has seen",
    file: "src/store/raftstore/shared/marks.ts",
    edits: [{ find: "suspects.size === 0", replace: "true" }],
  },
  {
    name: "unowned_data_deleted",
    what: "after an interrupted snapshot, a store deletes all data that no region owns",
    file: "src/store/raftstore/store/peers.ts",
    edits: [
      {
        find: "leftoverSpans(engine, applying, gapsBetween(alive))",
        replace: "gapsBetween(alive)",
      },
    ],
  },
  {
    name: "old_store_registers",
    what: "a store serves from an old copy of its directory",
    file: "src/store/raftstore/start.ts",
    edits: [{ find: "known.generation > generation", replace: "false" }],
  },
  {
    name: "lost_log_unnoticed",
    what: "a replica that has forgotten entries goes on",
    file: "src/store/raftstore/fsm/message.ts",
    edits: [{ find: "provesLostLog(peer, raft)", replace: "false" }],
  },
  {
    name: "too_old_store_joins",
    what: "PD admits a store that cannot read what the others write",
    file: "src/pd/server/registry.ts",
    edits: [{ find: "checkVersion(store) ??", replace: "" }],
  },
  {
    name: "empty_etcd_founds_cluster",
    what: "a PD whose etcd comes back empty founds a new cluster",
    file: "src/pd/server/election/candidate.ts",
    edits: [{ find: "if (found === expected)", replace: "if (true)" }],
  },
  {
    name: "backup_drops_raw_keys",
    what: "a backup of API V1 leaves out raw keys that look like versions",
    file: "src/tools/import_export/versions.ts",
    edits: [{ find: " || raw.has(toHex(key))", replace: "" }],
  },
  {
    name: "backup_keeps_temporary_config",
    what: "a backup takes PD's temporary settings for permanent ones",
    file: "src/tools/backup/snapshot/pd_state.ts",
    edits: [{ find: "layers?.permanent ?? ", replace: "" }],
  },
];
