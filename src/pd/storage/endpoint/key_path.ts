/**
 * Keys of PD's metadata. PERSISTED: PD's own paths, except for what PD keeps elsewhere in etcd or
 * does not have (txn safe point, global barriers, the GC leader, the last restore, raw history, how long
 * timestamps are ahead on purpose), and for safe points of keyspaces.
 * Source: pd pkg/utils/keypath.
 */
import { NULL_KEYSPACE_ID } from "../../gc/index.js";

const ID_DIGITS = 20;

export const CLUSTER_ID_PATH = "/pd/cluster_id";
/** In a directory whose data has moved to etcd: where to. */
export const MOVED_PATH = "/rutile/moved_to";

function id20(id: number): string {
  return id.toString().padStart(ID_DIGITS, "0");
}

function gcRoot(cluster: bigint, keyspace: number): string {
  return `/pd/${cluster}/gc${keyspace === NULL_KEYSPACE_ID ? "" : `/keyspace/${keyspace}`}`;
}

export const keyPath = {
  timestamp: (cluster: bigint) => `/pd/${cluster}/timestamp`,
  timestampAheadUntil: (cluster: bigint) => `/pd/${cluster}/timestamp_ahead_until`,
  timestampUsed: (cluster: bigint) => `/pd/${cluster}/timestamp_used`,
  timestampUsedOf: (cluster: bigint) => `/pd/${cluster}/timestamp_used_of`,
  allocId: (cluster: bigint) => `/pd/${cluster}/alloc_id`,
  gcSafePoint: (cluster: bigint, keyspace: number) => `${gcRoot(cluster, keyspace)}/safe_point`,
  gcBarrierPrefix: (cluster: bigint, keyspace: number) => `${gcRoot(cluster, keyspace)}/safe_point/service/`,
  gcTxnSafePoint: (cluster: bigint, keyspace: number) => `${gcRoot(cluster, keyspace)}/txn_safe_point`,
  gcGlobalBarrierPrefix: (cluster: bigint) => `/pd/${cluster}/gc/global_gc_barrier/`,
  gcExternalLeader: (cluster: bigint) => `/pd/${cluster}/gc/external_leader`,
  restoreBeganTs: (cluster: bigint) => `/pd/${cluster}/restore/began_ts`,
  restoreEndedTs: (cluster: bigint) => `/pd/${cluster}/restore/ended_ts`,
  lineage: (cluster: bigint) => `/pd/${cluster}/restore/lineage`,
  restoring: (cluster: bigint) => `/pd/${cluster}/restoring`,
  /** Decimal ms; absent while `gc.enable` is false. It wins over `keptSettings`, which older versions do not write. */
  gcLifeTime: (cluster: bigint) => `/pd/${cluster}/gc/life_time`,
  gcRestoredTs: (cluster: bigint) => `/pd/${cluster}/gc/restored_ts`,
  keepsRawHistory: (cluster: bigint) => `/pd/${cluster}/capabilities/raw-feed`,
  rawLostTs: (cluster: bigint) => `/pd/${cluster}/raw_lost_ts`,
  backupPrefix: (cluster: bigint) => `/pd/${cluster}/backup/`,
  backupOriginPrefix: (cluster: bigint) => `/pd/${cluster}/backup_origin/`,
  config: (cluster: bigint) => `/pd/${cluster}/config`,
  ownConfig: (cluster: bigint) => `/pd/${cluster}/config/rutile`,
  /** JSON: `gc.life-time`, `backup.retention` and `backup.gc-hold-time`, in ms. */
  keptSettings: (cluster: bigint) => `/pd/${cluster}/config/kept`,
  temporaryConfig: (cluster: bigint) => `/pd/${cluster}/config/ttl`,
  rulePrefix: (cluster: bigint) => `/pd/${cluster}/rules/`,
  ruleGroupPrefix: (cluster: bigint) => `/pd/${cluster}/rule_group/`,
  regionLabelPrefix: (cluster: bigint) => `/pd/${cluster}/region_label/`,
  schedulerPrefix: (cluster: bigint) => `/pd/${cluster}/scheduler_config/`,
  storeSettingsPrefix: (cluster: bigint) => `/pd/${cluster}/schedule/store/`,
  resourceUsePrefix: (cluster: bigint) => `/pd/${cluster}/resource_group/used/`,
  keyspacePrefix: (cluster: bigint) => `/pd/${cluster}/keyspaces/meta/`,
  externalTimestamp: (cluster: bigint) => `/pd/${cluster}/raft/external_timestamp`,
  cluster: (cluster: bigint) => `/pd/${cluster}/raft`,
  bootstrapTime: (cluster: bigint) => `/pd/${cluster}/raft/status/raft_bootstrap_time`,
  storePrefix: (cluster: bigint) => `/pd/${cluster}/raft/s/`,
  store: (cluster: bigint, id: number) => `/pd/${cluster}/raft/s/${id20(id)}`,
  generationPrefix: (cluster: bigint) => `/pd/${cluster}/raft/generation/`,
  shrinkPrefix: (cluster: bigint) => `/pd/${cluster}/raft/shrink/`,
  regionPrefix: (cluster: bigint) => `/pd/${cluster}/raft/r/`,
  region: (cluster: bigint, id: number) => `/pd/${cluster}/raft/r/${id20(id)}`,
} as const;
