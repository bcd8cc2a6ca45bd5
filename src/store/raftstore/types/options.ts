/** Options of raftstore: TiKV's [server], [raftstore] and [storage] keys that a store needs. */
import { BUILD_ID, MIB } from "../../../base/index.js";
import { BATCH_CONFIG_DEFAULT, type BatchConfig } from "../../batch/index.js";

/** How regions replicate, split and shrink their logs: TiKV's keys, camel case. Sizes in bytes. */
export interface ReplicationOptions {
  readonly raftBaseTickIntervalMs: number;
  readonly raftHeartbeatTicks: number;
  readonly raftElectionTimeoutTicks: number;
  /** At most raftElectionTimeoutTicks - 1 ticks. */
  readonly raftStoreMaxLeaderLeaseMs: number;
  /** Silence after which another store counts as gone; no TiKV key. */
  readonly storeLivenessTimeoutMs: number;
  readonly raftMaxSizePerMsgBytes: number;
  readonly raftMaxInflightMsgs: number;
  readonly raftEntryMaxSizeBytes: number;
  readonly raftLogGcTickIntervalMs: number;
  /** The log is compacted only when at least this many entries can go. */
  readonly raftLogGcThreshold: number;
  readonly raftLogGcCountLimit: number;
  readonly raftLogGcSizeLimitBytes: number;
  /** Ticks after which even fewer entries than the threshold are compacted. */
  readonly raftLogReserveMaxTicks: number;
  readonly leaderTransferMaxLogLag: number;
  /** Entries that a replica may lack when its region is merged into another. */
  readonly mergeMaxLogGap: number;
  readonly mergeCheckTickIntervalMs: number;
  readonly splitRegionCheckTickIntervalMs: number;
  /** Growth after which a region is checked for a split again. */
  readonly regionSplitCheckDiffBytes: number;
  readonly regionSplitSizeBytes: number;
  readonly regionMaxSizeBytes: number;
  readonly regionSplitKeys: number;
  readonly regionMaxKeys: number;
  /** Replaces the four limits above on a store with data of Rutile's client; 0 = it does not. No TiKV key. */
  readonly openRegionMaxSizeBytes: number;
  readonly batchSplitLimit: number;
  readonly rightDeriveWhenSplit: boolean;
  /** Whether idle regions stop their ticks and heartbeats. */
  readonly hibernateRegions: boolean;
  readonly peerStaleStateCheckIntervalMs: number;
  readonly abnormalLeaderMissingDurationMs: number;
  readonly maxLeaderMissingDurationMs: number;
  readonly maxPeerDownDurationMs: number;
  readonly applyYieldWriteSizeBytes: number;
  /** Most entries that a region with one replica applies before they are durable; 0 = none. */
  readonly maxApplyUnpersistedLogLimit: number;
  readonly concurrentSendSnapLimit: number;
  readonly concurrentRecvSnapLimit: number;
  /**
   * Bytes a second that snapshots may write, and that they may send; 0 = automatic (../snapshot/pace.ts).
   */
  readonly snapIoMaxBytesPerSec: number;
  /** Bytes that all received snapshots together may take on disk; 0 = no limit. */
  readonly snapMaxTotalSizeBytes: number;
  /** The raft batch system: peers and the store. */
  readonly storeBatch: BatchConfig;
  /** The apply batch system. */
  readonly applyBatch: BatchConfig;
}

/** TiKV v8.5's defaults. */
export const REPLICATION_DEFAULTS: ReplicationOptions = {
  raftBaseTickIntervalMs: 1_000,
  raftHeartbeatTicks: 2,
  raftElectionTimeoutTicks: 10,
  raftStoreMaxLeaderLeaseMs: 9_000,
  storeLivenessTimeoutMs: 1_500,
  raftMaxSizePerMsgBytes: MIB,
  raftMaxInflightMsgs: 256,
  raftEntryMaxSizeBytes: 8 * MIB,
  raftLogGcTickIntervalMs: 3_000,
  raftLogGcThreshold: 50,
  raftLogGcCountLimit: 196_608,
  raftLogGcSizeLimitBytes: 192 * MIB,
  raftLogReserveMaxTicks: 6,
  leaderTransferMaxLogLag: 128,
  mergeMaxLogGap: 10,
  mergeCheckTickIntervalMs: 2_000,
  splitRegionCheckTickIntervalMs: 10_000,
  regionSplitCheckDiffBytes: 16 * MIB,
  regionSplitSizeBytes: 256 * MIB,
  regionMaxSizeBytes: 384 * MIB,
  regionSplitKeys: 2_560_000,
  regionMaxKeys: 3_840_000,
  openRegionMaxSizeBytes: 0,
  batchSplitLimit: 10,
  rightDeriveWhenSplit: true,
  hibernateRegions: true,
  peerStaleStateCheckIntervalMs: 300_000,
  abnormalLeaderMissingDurationMs: 600_000,
  maxLeaderMissingDurationMs: 7_200_000,
  maxPeerDownDurationMs: 600_000,
  applyYieldWriteSizeBytes: 32 * 1024,
  maxApplyUnpersistedLogLimit: 1024,
  concurrentSendSnapLimit: 32,
  concurrentRecvSnapLimit: 32,
  snapIoMaxBytesPerSec: 0,
  snapMaxTotalSizeBytes: 0,
  storeBatch: BATCH_CONFIG_DEFAULT,
  applyBatch: BATCH_CONFIG_DEFAULT,
};

export interface RaftstoreOptions {
  /**
   * host:port that clients and PD see: server.advertise-addr with the port that was really bound.
   */
  readonly address: string;
  /** host:port of the status server, or "". */
  readonly statusAddress: string;
  /** server.labels. */
  readonly labels: readonly { readonly key: string; readonly value: string }[];
  /** Version reported to PD and clients; client-java parses it as a TiKV version. */
  readonly version: string;
  /** Tells PD the version of Rutile and what it understands. */
  readonly gitHash: string;
  /** Directory of the program; PD only displays it. */
  readonly deployPath: string;
  /** storage.data-dir; "" when the engine is in memory. */
  readonly dataDir: string;
  /** raftstore.pd-store-heartbeat-tick-interval, ms. */
  readonly pdStoreHeartbeatTickIntervalMs: number;
  /** raftstore.pd-heartbeat-tick-interval, ms. */
  readonly pdHeartbeatTickIntervalMs: number;
  /** raftstore.capacity, bytes; 0 = that of the disk. */
  readonly capacityBytes: number;
  /** storage.in-memory-capacity: the most that a store without a directory holds. */
  readonly inMemoryCapacityBytes: number;
  /** What the entry caches of all Regions may borrow. */
  readonly entryReserveBytes: number;
  /** raftstore.disk-stall-timeout, ms. */
  readonly diskStallTimeoutMs: number;
  /** raftstore.inspect-interval, ms. */
  readonly inspectIntervalMs: number;
  /** Whether the store looks for its ailments (workers/checkup.ts). Only tests switch it off. */
  readonly examinesItself: boolean;
  /** Pause between two attempts to reach PD at start, ms. */
  readonly pdRetryIntervalMs: number;
  /** Shortest time between two log lines about an unreachable PD, ms. */
  readonly pdRetryLogIntervalMs: number;
  readonly replication: ReplicationOptions;
}

/** TiKV's defaults; address, version and data directory have none. */
export const RAFTSTORE_DEFAULTS = {
  statusAddress: "",
  labels: [],
  gitHash: BUILD_ID,
  deployPath: "",
  dataDir: "",
  pdStoreHeartbeatTickIntervalMs: 10_000,
  pdHeartbeatTickIntervalMs: 60_000,
  capacityBytes: 0,
  inMemoryCapacityBytes: 1024 * MIB,
  entryReserveBytes: 64 * MIB,
  diskStallTimeoutMs: 3_000,
  inspectIntervalMs: 100,
  examinesItself: true,
  pdRetryIntervalMs: 300,
  pdRetryLogIntervalMs: 5_000,
  replication: REPLICATION_DEFAULTS,
} as const satisfies Partial<RaftstoreOptions>;
