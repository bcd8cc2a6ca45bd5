/**
 * The simulator's values for production's options: short intervals, small limits, tiny in some
 * seeds. A drawn cluster gets its options from its configuration, as a real store does.
 */

import { defaultsOf, TIKV_FIELDS, type TikvConfig } from "../../../src/base/config/index.js";
import type { Prng } from "../../../src/base/index.js";
import { loadWatchOptions, raftstoreOptions, serverOptions, storageOptions } from "../../../src/node/tikv_options.js";
import { BATCH_CONFIG_DEFAULT } from "../../../src/store/batch/index.js";
import {
  RAFTSTORE_DEFAULTS,
  REPLICATION_DEFAULTS,
  type ReplicationOptions,
} from "../../../src/store/raftstore/index.js";
import type { StoreOptions } from "../../../src/store/raftstore/store.js";
import type { ServerOptions } from "../../../src/store/server/index.js";
import { type LoadWatchOptions, STORAGE_DEFAULTS, type StorageOptions } from "../../../src/store/storage/index.js";
import type { Drawn } from "../draw/draw.js";
import type { SimOptions } from "../options.js";
import { storeAddress } from "../options.js";
import type { StoreEnv } from "./process.js";

/** Length of a Raft tick. An election times out after 1 to 2 s; a lease lasts at most 0.8 s. */
const TICK_MS = 100;
/** Less than the election timeout minus a tick, with a margin for the drift of clocks. */
const LEASE_MS = 800;
/** Below the lease, as by default, so that leases depend on the support of stores. */
const LIVENESS_MS = 400;
/** Interval of GC in runs with GC, virtual ms. */
const GC_POLL_MS = 500;
const RESERVE_BYTES = 1_000_000_000;

/** Returns the replication options. `isTiny`: with limits so small that everything has to wait. */
export function replicationOptions(prng: Prng, isTiny: boolean): ReplicationOptions {
  const batch = isTiny
    ? { ...BATCH_CONFIG_DEFAULT, maxBatchSize: prng.range(1, 4), messagesPerTick: prng.range(1, 8) }
    : BATCH_CONFIG_DEFAULT;
  return {
    ...REPLICATION_DEFAULTS,
    raftBaseTickIntervalMs: TICK_MS,
    raftHeartbeatTicks: 2,
    raftElectionTimeoutTicks: 10,
    raftStoreMaxLeaderLeaseMs: LEASE_MS,
    storeLivenessTimeoutMs: LIVENESS_MS,
    raftMaxSizePerMsgBytes: isTiny ? 1 : 64 * 1024,
    raftMaxInflightMsgs: isTiny ? prng.range(1, 4) : 32,
    raftLogGcTickIntervalMs: 1_000,
    raftLogGcThreshold: 10,
    raftLogGcCountLimit: prng.pick([20, 50, 200]),
    raftLogReserveMaxTicks: 3,
    mergeMaxLogGap: 200,
    mergeCheckTickIntervalMs: 300,
    splitRegionCheckTickIntervalMs: 2_000,
    peerStaleStateCheckIntervalMs: 2_000,
    abnormalLeaderMissingDurationMs: 4_000,
    maxLeaderMissingDurationMs: 10_000,
    maxPeerDownDurationMs: 5_000,
    applyYieldWriteSizeBytes: isTiny ? 1 : 1_024,
    // Drawn clusters apply ahead; the plain one has three replicas.
    maxApplyUnpersistedLogLimit: 0,
    concurrentSendSnapLimit: isTiny ? 1 : 4,
    concurrentRecvSnapLimit: isTiny ? 1 : 4,
    storeBatch: batch,
    applyBatch: batch,
  };
}

function configOf({ settings }: Drawn): TikvConfig {
  return { ...defaultsOf(TIKV_FIELDS), ...settings };
}

export function livenessTimeoutMs({ drawn }: SimOptions): number {
  return drawn === undefined ? LIVENESS_MS : configOf(drawn)["raftstore.store-liveness-timeout"];
}

/** Returns the time for noticing a lost store (its timeout and a beat), a split vote, and an election. */
export function failoverMaxUs(options: SimOptions): number {
  const config = options.drawn && configOf(options.drawn);
  const timeoutMs = livenessTimeoutMs(options);
  return 1000 * (1.2 * timeoutMs + 7 * (config?.["raftstore.raft-base-tick-interval"] ?? TICK_MS));
}

/** Returns the time to notice an ailment (8 beats, or 1 s for a disk), to be sure (10 beats), and to fail over. */
export function stepAsideMaxUs(options: SimOptions): number {
  return 1000 * (3.6 * livenessTimeoutMs(options) + 1000) + failoverMaxUs(options);
}

export function simServerOptions(drawn: Drawn): ServerOptions {
  return serverOptions(configOf(drawn));
}

export function simLoadWatchOptions(drawn: Drawn): LoadWatchOptions {
  return loadWatchOptions(configOf(drawn));
}

export function simStorageOptions({ drawn, feed, hasGc }: SimOptions): StorageOptions {
  const options =
    drawn === undefined
      ? {
          ...STORAGE_DEFAULTS,
          ttlCheckPollIntervalMs: 0,
          gcPollIntervalMs: GC_POLL_MS,
          advanceTsIntervalMs: 1_000,
        }
      : storageOptions(configOf(drawn));
  return {
    ...options,
    feed: feed ?? options.feed,
    gcPollIntervalMs: hasGc ? options.gcPollIntervalMs : 0,
    // Every scan is surveyed, and one dead key makes a span. The plain cluster keeps the events of its seeds.
    deadSpans: {
      spansMax: 16,
      weightMin: 1,
      sampleMs: drawn === undefined ? Number.POSITIVE_INFINITY : 0,
    },
    // Threads run in real time.
    readThreadAfterMs: Number.POSITIVE_INFINITY,
    // Simulated disks have no compactions.
    flowControl: { ...options.flowControl, enabled: false },
  };
}

/** Returns all options of a store. */
export function storeOptions({ number, prng, options }: StoreEnv): StoreOptions {
  const placement = { address: storeAddress(number), statusAddress: "", dataDir: "simulated" };
  const { apiVersion } = simStorageOptions(options);
  const storage = { apiVersion, reserveSpaceBytes: RESERVE_BYTES, examinesItself: options.sickens };
  if (options.drawn !== undefined) {
    return { ...raftstoreOptions(configOf(options.drawn), placement), ...storage };
  }
  return {
    ...RAFTSTORE_DEFAULTS,
    ...placement,
    ...storage,
    version: "8.5.0",
    pdStoreHeartbeatTickIntervalMs: 1_000,
    pdHeartbeatTickIntervalMs: 1_000,
    diskStallTimeoutMs: 2 * LIVENESS_MS,
    inspectIntervalMs: 30,
    replication: {
      ...replicationOptions(prng, options.tiny),
      hibernateRegions: options.hibernates,
    },
  };
}
