/** Maps a store's configuration keys to the options of the folders below. Mapping only. */

import { blockCacheBytes, bufferBytes, isLoopback, type TikvConfig, valuesAtOnce } from "../base/config/index.js";
import { buildIdIn } from "../base/index.js";
import { type EngineOptions, rangeCacheLimits } from "../engine/index.js";
import { RAFTSTORE_DEFAULTS, type RaftstoreOptions } from "../store/raftstore/index.js";
import {
  RAFT_TRANSPORT_DEFAULTS,
  type RaftTransportOptions,
  SERVER_DEFAULTS,
  type ServerOptions,
} from "../store/server/index.js";
import { apiVersionOf, type LoadWatchOptions, STORAGE_DEFAULTS, type StorageOptions } from "../store/storage/index.js";
import { fileShares } from "./process/open_files.js";
import { replicationOptions } from "./replication_options.js";

/** The TiKV version whose semantics and defaults this store has. Client-java parses it. */
const TIKV_VERSION = "8.5.0";

/** Addresses and directory of a store whose ports are bound. */
export interface Placement {
  /** The address that clients and PD use. */
  readonly address: string;
  /** Empty without a status server. */
  readonly statusAddress: string;
  /** Empty in memory. */
  readonly dataDir: string;
}

/** Options of the engine; `path` is empty in memory. */
export function engineOptions(config: TikvConfig, path: string, onFatal: (error: Error) => void): EngineOptions {
  return {
    path,
    binding: path === "" ? "memory" : config["engine.binding"],
    library: config["engine.library"],
    blockCacheBytes: blockCacheBytes(config),
    rangeCache: rangeCacheLimits(config["in-memory-engine.enable"] ? config["in-memory-engine.capacity"] : 0),
    writeBufferBytes: config["rocksdb.defaultcf.write-buffer-size"],
    openTablesMax: fileShares().storeTables,
    flushAtClose: true,
    onFatal,
  };
}

/** Options of the store. */
export function raftstoreOptions(config: TikvConfig, placement: Placement): RaftstoreOptions {
  const labels = Object.entries(config["server.labels"]);
  return {
    ...RAFTSTORE_DEFAULTS,
    ...placement,
    labels: labels.map(([key, value]) => ({ key, value })),
    version: TIKV_VERSION,
    gitHash: buildIdIn(apiVersionOf(config["storage.api-version"], config["storage.enable-ttl"])),
    capacityBytes: config["raftstore.capacity"],
    inMemoryCapacityBytes: config["storage.in-memory-capacity"],
    entryReserveBytes: bufferBytes("raftEntries"),
    diskStallTimeoutMs: config["raftstore.disk-stall-timeout"],
    inspectIntervalMs: config["raftstore.inspect-interval"],
    pdStoreHeartbeatTickIntervalMs: config["raftstore.pd-store-heartbeat-tick-interval"],
    pdHeartbeatTickIntervalMs: config["raftstore.pd-heartbeat-tick-interval"],
    pdRetryIntervalMs: config["pd.retry-interval"],
    replication: replicationOptions(config),
  };
}

/** Options of storage, for a process that may use `memoryBytes`. */
export function storageOptions(config: TikvConfig, memoryBytes = Infinity): StorageOptions {
  return {
    ...STORAGE_DEFAULTS,
    readPoolMemoryMaxBytes: bufferBytes("reads", memoryBytes),
    apiVersion: apiVersionOf(config["storage.api-version"], config["storage.enable-ttl"]),
    maxKeySizeBytes: config["storage.max-key-size"],
    raftEntryMaxSizeBytes: config["raftstore.raft-entry-max-size"],
    rightDeriveWhenSplit: config["raftstore.right-derive-when-split"],
    schedulerPendingWriteThresholdBytes: config["storage.scheduler-pending-write-threshold"],
    reserveSpaceBytes: config["storage.reserve-space"],
    ttlCheckPollIntervalMs: config["storage.ttl-check-poll-interval"],
    consistencyCheckIntervalMs: config["raftstore.consistency-check-interval"],
    compactCheckIntervalMs: config["raftstore.region-compact-check-interval"],
    gcPollIntervalMs: config["gc.poll-interval"],
    advanceTsIntervalMs: config["resolved-ts.enable"] ? config["resolved-ts.advance-ts-interval"] : 0,
    enableRequestBatch: config["server.enable-request-batch"],
    txn: txnOptions(config),
    feed: {
      minTsIntervalMs: config["cdc.min-ts-interval"],
      memoryQuotaBytes: config["cdc.sink-memory-quota"],
      waitingMaxBytes: bufferBytes("feedEntries", memoryBytes),
      subscriptionsMaxBytes: bufferBytes("subscriptions", memoryBytes),
      valuesAtOnce: valuesAtOnce(memoryBytes),
      scanConcurrency: config["cdc.incremental-scan-concurrency"],
      scansMax: config["cdc.incremental-scan-concurrency-limit"],
      scanBytesPerSecond: config["cdc.incremental-scan-speed-limit"],
      fetchBytesPerSecond: config["cdc.incremental-fetch-speed-limit"],
    },
    backup: {
      threads: config["backup.num-threads"],
      importThreads: config["import.num-threads"],
      sstMaxSizeBytes: config["backup.sst-max-size"],
      allowed: {
        folders: config["backup.allowed-folders"],
        endpoints: config["backup.allowed-endpoints"],
        isOneMachine: isLoopback(config["server.addr"]),
      },
    },
    flowControl: {
      enabled: config["storage.flow-control.enable"],
      memtablesMax: config["storage.flow-control.memtables-threshold"],
      level0FilesMax: config["storage.flow-control.l0-files-threshold"],
      pendingCompactionSoftBytes: config["storage.flow-control.soft-pending-compaction-bytes-limit"],
      pendingCompactionHardBytes: config["storage.flow-control.hard-pending-compaction-bytes-limit"],
    },
  };
}

/** Options of the splits by load. */
export function loadWatchOptions(config: TikvConfig): LoadWatchOptions {
  return {
    busyShare: config["split.region-cpu-overload-threshold-ratio"],
    keysPerSecond: config["split.qps-threshold"],
    bytesPerSecond: config["split.byte-threshold"],
    balanceScore: config["split.split-balance-score"],
    containedScore: config["split.split-contained-score"],
    encodesRawKeys: config["storage.api-version"] === 2,
  };
}

function txnOptions(config: TikvConfig): StorageOptions["txn"] {
  return {
    memoryQuotaBytes: config["storage.memory-quota"],
    asyncApplyPrewrite: config["storage.enable-async-apply-prewrite"],
    statusCacheMax: config["storage.txn-status-cache-capacity"],
    slowLogThresholdMs: config["slow-log-threshold"],
    pipelined: config["pessimistic-txn.pipelined"],
    inMemory: config["pessimistic-txn.in-memory"],
    inMemoryPeerMaxBytes: config["pessimistic-txn.in-memory-peer-size-limit"],
    inMemoryInstanceMaxBytes: config["pessimistic-txn.in-memory-instance-size-limit"],
    waitForLockTimeoutMs: config["pessimistic-txn.wait-for-lock-timeout"],
    wakeUpDelayMs: config["pessimistic-txn.wake-up-delay-duration"],
    maxTsDriftMs: config["storage.max-ts.max-drift"],
    maxTsSyncIntervalMs: config["storage.max-ts.cache-sync-interval"],
  };
}

/** Options of the gRPC server, except for the address. */
export function serverOptions(config: TikvConfig): ServerOptions {
  const receiveMax = config["limits.receive-message-size"];
  return {
    ...SERVER_DEFAULTS,
    concurrentStreams: config["server.grpc-concurrent-stream"],
    streamWindowBytes: config["server.grpc-stream-initial-window-size"],
    connectionsMax: config["limits.connections-max"],
    sniffTimeoutMs: config["limits.sniff-timeout"],
    keepaliveTimeMs: config["server.grpc-keepalive-time"],
    keepaliveTimeoutMs: config["server.grpc-keepalive-timeout"],
    receiveMessageMaxBytes: receiveMax === 0 ? -1 : receiveMax,
    headerListMaxBytes: config["limits.header-list-size"],
    enableRequestBatch: config["server.enable-request-batch"],
    batchRequestsMax: config["limits.batch-requests-max"],
    batchStreamInflightMax: config["limits.batch-stream-inflight-max"],
    batchTotalInflightMax: config["limits.batch-total-inflight-max"],
    streamBufferedMaxBytes: config["limits.stream-buffered-size"],
    readBudgetBytes: config["limits.read-budget-size"],
    connectionBufferedMaxBytes: config["limits.connection-buffered-size"],
    slowReaderTimeoutMs: config["limits.slow-reader-timeout"],
    resetBurst: config["limits.reset-burst"],
    resetRatePerSecond: config["limits.reset-rate"],
    requestTimeoutMs: config["limits.request-timeout"],
  };
}

/** Options of the traffic to and from other stores. */
export function raftTransportOptions(config: TikvConfig): RaftTransportOptions {
  return {
    ...RAFT_TRANSPORT_DEFAULTS,
    grpcRaftConnNum: config["server.grpc-raft-conn-num"],
    raftClientQueueMaxBytes: bufferBytes("raftMessages"),
    raftClientQueueSize: config["server.raft-client-queue-size"],
    raftMsgMaxBatchSize: config["server.raft-msg-max-batch-size"],
    maxGrpcSendMsgLen: config["server.max-grpc-send-msg-len"],
    heavyLoadThreshold: config["server.heavy-load-threshold"],
    heavyLoadWaitMs: config["server.heavy-load-wait-duration"],
    reconnectBackoffMs: config["server.raft-client-initial-reconnect-backoff"],
    maxBackoffMs: config["server.raft-client-max-backoff"],
    keepaliveTimeMs: config["server.grpc-keepalive-time"],
    keepaliveTimeoutMs: config["server.grpc-keepalive-timeout"],
    concurrentSendSnapLimit: config["server.concurrent-send-snap-limit"],
  };
}

/**
 * Returns the configuration of a store that only reads. It deletes nothing, which would only fill its memory. It
 * splits no Region, because a client would keep the new epoch when a writer takes over with the old one.
 */
export function withoutUpkeep(config: TikvConfig): TikvConfig {
  const never = Number.MAX_SAFE_INTEGER;
  return {
    ...config,
    "gc.poll-interval": 0,
    "storage.ttl-check-poll-interval": 0,
    "raftstore.region-compact-check-interval": 0,
    "coprocessor.region-max-size": never,
    "coprocessor.region-max-keys": never,
    "coprocessor.open-region-max-size": 0,
  };
}
