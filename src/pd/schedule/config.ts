/**
 * Options of scheduling, with PD's names (in the comments) and defaults. PURE. Each decision reads
 * the current values, so a change takes effect at once.
 */
import { HOUR_MS, MINUTE_MS } from "../../base/index.js";

export interface ScheduleConfig {
  /** `replication.max-replicas` */
  readonly maxReplicas: number;
  /** `replication.location-labels`, broadest first; empty = stores are all alike. */
  readonly locationLabels: readonly string[];
  /** `replication.isolation-level`: a location label below which replicas never share a value. */
  readonly isolationLevel: string;
  /** `replication.enable-placement-rules`: placement rules decide where replicas go. */
  readonly enablePlacementRules: boolean;
  /** `replication.strictly-match-label`: stores without all location labels are refused. */
  readonly strictlyMatchLabel: boolean;
  /** `replication.avoid-two-voters`, Rutile's own: regions go from one voter to three in one step. */
  readonly avoidTwoVoters: boolean;
  /** `schedule.leader-schedule-limit`: leader transfers under way. */
  readonly leaderScheduleLimit: number;
  /** `schedule.region-schedule-limit`: balancing moves under way. */
  readonly regionScheduleLimit: number;
  /** `schedule.hot-region-schedule-limit`: moves of hot regions under way. */
  readonly hotRegionScheduleLimit: number;
  /** `schedule.hot-region-cache-hits-threshold`: hot reports in a row before a region moves. */
  readonly hotRegionCacheHitsThreshold: number;
  /** `schedule.replica-schedule-limit`: replica repairs under way. */
  readonly replicaScheduleLimit: number;
  /** `schedule.merge-schedule-limit`: operators of merges under way, two for each; 0 = no merges. */
  readonly mergeScheduleLimit: number;
  /** `schedule.max-merge-region-size`: up to so many MiB a region merges; 0 = no merges. */
  readonly maxMergeRegionSizeMiB: number;
  /** `schedule.max-merge-region-keys`; 0 = 10,000 for each MiB. */
  readonly maxMergeRegionKeys: number;
  /** `schedule.split-merge-interval`: milliseconds after a split or PD's start without merges. */
  readonly splitMergeIntervalMs: number;
  /** `schedule.enable-one-way-merge`: a region merges only into the one after it. */
  readonly enableOneWayMerge: boolean;
  /** `schedule.enable-cross-table-merge`: a region may hold several tables of TiDB. */
  readonly enableCrossTableMerge: boolean;
  /** `schedule.max-store-down-time`, milliseconds of silence before replicas are replaced. */
  readonly maxStoreDownTimeMs: number;
  /** `schedule.patrol-region-interval`, milliseconds between two batches of checked regions. */
  readonly patrolRegionIntervalMs: number;
  /** `schedule.low-space-ratio`: share of the disk above which a store takes no more regions. */
  readonly lowSpaceRatio: number;
  /** `schedule.tolerant-size-ratio`; 0 = by the number of regions. */
  readonly tolerantSizeRatio: number;
  /** `schedule.enable-joint-consensus` */
  readonly enableJointConsensus: boolean;
  /** `schedule.max-snapshot-count`: snapshots a store may send or receive and still be chosen. */
  readonly maxSnapshotCount: number;
  /** `schedule.max-pending-peer-count`: lagging peers a store may have and still be chosen. */
  readonly maxPendingPeerCount: number;
  /** `schedule.store-limit`: peers per minute that a store may be given. */
  readonly storeLimitAddPerMinute: number;
  /** `schedule.store-limit`: peers per minute that a store may lose. */
  readonly storeLimitRemovePerMinute: number;
  /** `schedule.enable-remove-down-replica` */
  readonly enableRemoveDownReplica: boolean;
  /** `schedule.enable-replace-offline-replica` */
  readonly enableReplaceOfflineReplica: boolean;
  /** `schedule.enable-make-up-replica` */
  readonly enableMakeUpReplica: boolean;
  /** `schedule.enable-remove-extra-replica` */
  readonly enableRemoveExtraReplica: boolean;
  /** `schedule.enable-location-replacement` */
  readonly enableLocationReplacement: boolean;
  /** `schedule.enable-tikv-split-region`: stores may split regions by themselves. */
  readonly enableTikvSplitRegion: boolean;
  /** `schedule.halt-scheduling` */
  readonly haltScheduling: boolean;
  /** `gc.life-time`, Rutile's own, if it was changed while PD ran; 0: as PD is configured. */
  readonly gcLifeTimeMs: number;
}

export const SCHEDULE_DEFAULTS: ScheduleConfig = {
  maxReplicas: 3,
  locationLabels: [],
  isolationLevel: "",
  enablePlacementRules: true,
  strictlyMatchLabel: false,
  avoidTwoVoters: false,
  leaderScheduleLimit: 4,
  regionScheduleLimit: 2048,
  hotRegionScheduleLimit: 4,
  hotRegionCacheHitsThreshold: 3,
  replicaScheduleLimit: 64,
  mergeScheduleLimit: 8,
  maxMergeRegionSizeMiB: 54,
  maxMergeRegionKeys: 0,
  splitMergeIntervalMs: HOUR_MS,
  enableOneWayMerge: false,
  enableCrossTableMerge: true,
  maxStoreDownTimeMs: 30 * MINUTE_MS,
  patrolRegionIntervalMs: 10,
  lowSpaceRatio: 0.8,
  tolerantSizeRatio: 0,
  enableJointConsensus: true,
  maxSnapshotCount: 64,
  maxPendingPeerCount: 64,
  storeLimitAddPerMinute: 15,
  storeLimitRemovePerMinute: 15,
  enableRemoveDownReplica: true,
  enableReplaceOfflineReplica: true,
  enableMakeUpReplica: true,
  enableRemoveExtraReplica: true,
  enableLocationReplacement: true,
  enableTikvSplitRegion: true,
  haltScheduling: false,
  gcLifeTimeMs: 0,
};
