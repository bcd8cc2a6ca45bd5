/**
 * Starts a store: identity and first region (raftstore), then storage over it. node/tikv_node.ts
 * calls it once the gRPC port is bound, because the store registers that port with PD.
 */
import {
  type Clock,
  errorMessage,
  type Logger,
  type MetricsRegistry,
  type Prng,
  TikvError,
  type Timers,
} from "../../base/index.js";
import type { Kernels } from "../../base/kernel/index.js";
import { startTimer } from "../../base/timers/index.js";
import type { Engine } from "../../engine/index.js";
import type { Marks, Region, StoreMemory } from "../../format/region/index.js";
import { JobScheduler } from "../jobs/index.js";
import {
  type BootstrapStep,
  type DiskHealth,
  enginePort,
  isReadyToVote,
  openStore,
  type PdPort,
  type RaftstoreOptions,
  realStatFs,
  regionMeta,
  type SchedulePort,
  type SnapFiles,
  type StatFs,
  type Store,
  type StoreDeps,
} from "../raftstore/index.js";
import type { KeyLoad } from "./flow/key_load.js";
import type { OpenDeadlockTransport } from "./lock/deadlock.js";
import type { StorageOptions } from "./options.js";
import { Handover, type HandoverOutcome } from "./region/handover.js";
import { APPLY_LAG_MAX, type AskSuccessor } from "./region/successors.js";
import type { CheckLeaderPort } from "./resolved_ts/leaders.js";
import { RaftStorage } from "./storage.js";
import type { Storage } from "./types.js";

export interface StartOptions {
  readonly raftstore: RaftstoreOptions;
  readonly storage: StorageOptions;
}

export interface StartDeps {
  /** The caller owns it, and closes it after `stop`. */
  readonly engine: Engine;
  readonly pd: PdPort & SchedulePort;
  /** Returns a new timestamp, if a PD in this process can give one at once. */
  readonly ownTimestamp?: () => bigint | undefined;
  /** See AdvanceDeps. */
  readonly newestIssued?: () => bigint | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
  /** Of this thread. */
  readonly kernels: Kernels;
  readonly timers: Timers;
  readonly prng: Prng;
  readonly snapFiles: SnapFiles;
  /** Creates the transport to other stores. */
  readonly transport: StoreDeps["transport"];
  /**
   * Sends to other replicas up to which timestamps they may answer stale reads, for regions led
   * here.
   */
  readonly checkLeader?: CheckLeaderPort;
  /** Creates the transport to the store that leads deadlock detection. */
  readonly deadlockTransport?: OpenDeadlockTransport;
  /** Is told of the keys that are read and written; the caller owns it. */
  readonly keyLoad?: KeyLoad;
  readonly loadWatch?: StoreDeps["loadWatch"];
  /** Default: rounds between turns of the event loop. */
  readonly runner?: StoreDeps["runner"];
  /** Ends a start that waits for PD: the promise rejects with the signal's reason. */
  readonly signal: AbortSignal;
  /** See OpenDeps. */
  readonly beforeJoining?: (() => Promise<void>) | undefined;
  /** PD refuses this store while it runs (removed, other cluster): end the process. */
  readonly onFatal: (error: TikvError) => void;
  /** For tests; the default asks the operating system. */
  readonly statFs?: StatFs;
  /** For tests that stop after a step. */
  readonly onStep?: (step: BootstrapStep) => void;
}

export interface RunningStore {
  readonly storeId: number;
  readonly clusterId: bigint;
  readonly storage: Storage;
  readonly disk: DiskHealth;
  /** See DiskWatchdog.suspect. */
  suspectDisk(): void;
  /** Returns how full the disk is, under TiKV's names. */
  diskUsage(): string;
  /** See SnapshotManager.incomingBytes. */
  incomingBytes(): number;
  /** See SnapshotManager.appliedBytes. */
  appliedBytes(): number;
  /** Regions of this store, ordered by id. */
  regions(): Region[];
  /** Ids of the regions whose replica here knows no leader. */
  leaderless(): number[];
  /** The JSON of GET /region/{id}, or undefined for a region that is not here. */
  regionMeta(id: number): unknown;
  /** The JSON of GET /txn. */
  txnStatus(): unknown;
  /** The JSON of GET /slow. */
  slowCommands(): unknown;
  /** Keeps PD's marks, if any, and resolves with what the store remembered before. */
  recallMarks(told: Marks | undefined): Promise<StoreMemory>;
  /** A warning for the user at the start: why writes are refused; undefined = they are accepted. */
  warning(): string | undefined;
  /** Whether PD has taken a heartbeat since the start. */
  isConnectedToPd(): boolean;
  /** Whether all replicas had applied their logs at this call or an earlier one. */
  arePeersCaughtUp(): boolean;
  /** Whether all replicas were ready to vote at this call or an earlier one. */
  canPeersVote(): boolean;
  /** Makes changes take effect that were made in place in `storage` and `raftstore.replication` of the options. */
  reconfigure(): void;
  /** Leaves the regions to other stores, within `limitMs`. Call it before `stop`, while gRPC still serves. */
  handOver(ask: AskSuccessor, limitMs: number): Promise<HandoverOutcome>;
  /** Answers requests under way, refuses new ones, ends heartbeats. Idempotent. */
  stop(): Promise<void>;
}

/**
 * Starts the store and its heartbeats. Waits for PD as long as it cannot be reached, with a log
 * line every 5 s. Throws TikvError RUTILE:Store:* when the store may not join: print it and exit
 * with 1.
 */
export async function startStore(options: StartOptions, deps: StartDeps): Promise<RunningStore> {
  let splitLimits = splitLimitsOf(options);
  // A failed write never calls back. Start and stop must end all the same, or the directory stays locked.
  let onWriteFailed = (_error: TikvError): void => {};
  const writeFailed = new Promise<TikvError>((resolve) => {
    onWriteFailed = resolve;
  });
  const port = enginePort(deps.engine, (error) => {
    onWriteFailed(asTikvError(error));
    deps.onFatal(asTikvError(error));
  });
  const scheduler = new JobScheduler({ ...deps, nextTurn: setImmediate, rest: startTimer });
  const opening = openStore(
    {
      ...options.raftstore,
      apiVersion: options.storage.apiVersion,
      reserveSpaceBytes: options.storage.reserveSpaceBytes,
    },
    {
      ...deps,
      port,
      scheduler,
      statFs: deps.statFs ?? realStatFs,
    },
  );
  const store = await Promise.race([opening, writeFailed]);
  if (store instanceof TikvError) throw store;
  const { engine, pd, clock, timers, logger, metrics, kernels, deadlockTransport } = deps;
  const storage = new RaftStorage(options.storage, {
    engine,
    router: store,
    scheduler,
    disk: store.disk,
    pd,
    clock,
    timers,
    logger,
    metrics,
    kernels,
    keyLoad: deps.keyLoad,
    ownTimestamp: deps.ownTimestamp,
    newestIssued: deps.newestIssued,
    ...(deadlockTransport && { deadlockTransport }),
    ...(deps.checkLeader && { checkLeader: deps.checkLeader }),
  });
  // A peer that is alone in its region becomes its leader here, before requests arrive.
  const started = new Promise<void>((resolve) => store.start(resolve));
  const failure = await Promise.race([started, writeFailed]);
  if (failure instanceof TikvError) {
    await stopStore(storage, store, timers, writeFailed);
    throw failure;
  }
  store.startHeartbeats();
  storage.start();
  let stopping: Promise<void> | undefined;
  // A store without replicas has both from its start. Otherwise the first probe might come only when PD is adding
  // some, and find a new host unready for as long as they keep arriving.
  let hasCaughtUp = store.delegates().length === 0;
  let canVote = hasCaughtUp;
  return {
    storeId: store.storeId,
    clusterId: store.clusterId,
    storage,
    disk: store.watchdog,
    suspectDisk: () => store.suspectDisk(),
    diskUsage: () => store.disk.usage(),
    incomingBytes: () => store.snapshots.incomingBytes(),
    appliedBytes: () => store.snapshots.appliedBytes(),
    regions: () => store.delegates().map((peer) => peer.region),
    leaderless: () => store.delegates().flatMap((peer) => (peer.leader === undefined ? [peer.regionId] : [])),
    regionMeta: (id) => {
      const peer = store.delegate(id);
      return peer === undefined ? undefined : regionMeta(peer);
    },
    txnStatus: () => storage.txnStatus(),
    slowCommands: () => storage.slowCommands(),
    recallMarks: (told) => store.markReports.recall(told),
    warning: () => store.disk.warning(),
    isConnectedToPd: () => store.counters.heartbeats.store > 0,
    arePeersCaughtUp: () => {
      hasCaughtUp ||= store
        .delegates()
        .every((peer) => peer.dataReady && peer.rawNode.committed - peer.applied <= APPLY_LAG_MAX);
      return hasCaughtUp;
    },
    canPeersVote: () => {
      canVote ||= store.delegates().every(isReadyToVote);
      return canVote;
    },
    reconfigure: () => {
      storage.reconfigure();
      if (splitLimits === splitLimitsOf(options)) return;
      splitLimits = splitLimitsOf(options);
      // A Region is checked when it has grown, and one that nobody writes may be too large now.
      for (const { regionId } of store.delegates()) store.send(regionId, { kind: "splitLimits" });
    },
    handOver: (ask, limitMs) => new Handover({ ask, clock, store, timers }).run(limitMs),
    stop: () => {
      stopping ??= stopStore(storage, store, deps.timers, writeFailed);
      return stopping;
    },
  };
}

/** Returns a text that changes with the limits above which a Region is split. */
function splitLimitsOf({ raftstore: { replication } }: StartOptions): string {
  const { openRegionMaxSizeBytes, regionMaxKeys, regionMaxSizeBytes, regionSplitKeys, regionSplitSizeBytes } =
    replication;
  return [openRegionMaxSizeBytes, regionMaxKeys, regionMaxSizeBytes, regionSplitKeys, regionSplitSizeBytes].join();
}

/** After the engine has refused a write of raftstore, data is missing: the store cannot go on. */
function asTikvError(error: Error): TikvError {
  if (error instanceof TikvError) return error;
  return new TikvError("KV:Engine:Engine", errorMessage(error), { cause: error });
}

/** How long a stopping store waits for requests that raftstore has not answered, ms. */
const STOP_WAIT_MS = 3000;

/**
 * Refuses new requests, waits for those under way, then stops raftstore, which answers the rest: a
 * region without a quorum would never answer them.
 */
async function stopStore(
  storage: RaftStorage,
  store: Store,
  timers: Timers,
  writeFailed: Promise<unknown>,
): Promise<void> {
  storage.close();
  let isLate = false;
  const giveUp = (): void => {
    isLate = true;
  };
  const cancel = timers.after(STOP_WAIT_MS, giveUp);
  void writeFailed.then(giveUp);
  while (storage.running > 0 && !isLate) {
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
  cancel();
  await store.stop(writeFailed);
  await storage.stop();
}
