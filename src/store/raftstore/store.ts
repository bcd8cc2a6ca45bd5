/**
 * A store: its peers, the workers that they share, and the interface that storage uses. It never
 * runs a poll round itself: the runner and the callbacks of its ports do. Not here: opening it
 * (start.ts), data (storage/). Source: tikv src/server/raft_server.rs,
 * raftstore/store/fsm/store.rs.
 */

import {
  assert,
  type Clock,
  EMPTY_BYTES,
  type Logger,
  type MetricsRegistry,
  type Prng,
  rethrowAssertion,
  type TikvError,
  type Timers,
} from "../../base/index.js";
import type { Kernels } from "../../base/kernel/index.js";
import { DiskReads } from "../../engine/index.js";
import type { Region, RegionError, StoreInfo } from "../../format/region/index.js";
import { BatchMetrics, immediateRunner, type RouteResult, type Runner } from "../batch/index.js";
import { JobScheduler } from "../jobs/index.js";
import { ApplySystem } from "./apply/fsm.js";
import { ApplyMetrics } from "./apply/metrics.js";
import { newRaftSystem, type RaftSystem } from "./fsm/raft.js";
import { HibernatedPeers } from "./hibernate/hibernated_peers.js";
import { GrantedLease } from "./liveness/granted_lease.js";
import { BEATS_PER_TIMEOUT } from "./liveness/neighbour.js";
import { StoreLiveness } from "./liveness/store_liveness.js";
import { CacheReserve } from "./log/cache_reserve.js";
import { RoundBatch } from "./log/round_batch.js";
import { truncateSoleLog } from "./log/sole_log.js";
import { RoundWriter } from "./log/write_task.js";
import type { PeerContext, StorageHooks } from "./peer/context.js";
import { RaftMetrics } from "./peer/metrics.js";
import type { Peer } from "./peer/peer.js";
import type { ReadDelegate, RegionRouter } from "./peer/read_delegate.js";
import { RecoveryWorker } from "./recovery/worker.js";
import { GcSafePoint } from "./shared/gc_safe_point.js";
import { oldCopyError, StoreMarks } from "./shared/marks.js";
import { StoreMeta } from "./shared/meta.js";
import { RaftstoreMetrics } from "./shared/metrics.js";
import { TxnGuard } from "./shared/txn_guard.js";
import { TxnOnly } from "./shared/txn_only.js";
import { WriteMemory } from "./shared/write_memory.js";
import type { SnapFiles } from "./snapshot/files.js";
import { RegionSnapshots } from "./snapshot/manager.js";
import { bindSnapshotMetrics } from "./snapshot/metrics.js";
import { NeighbourNotices } from "./store/neighbour_notices.js";
import { StorePeers } from "./store/peers.js";
import { ReportedSizes } from "./store/reported_sizes.js";
import { RaftRouter } from "./store/router.js";
import { type StatsSources, StoreReports } from "./store/stats.js";
import { Ticker } from "./store/ticker.js";
import type { WriteCommand } from "./types/commands.js";
import type { EnginePort } from "./types/engine_port.js";
import type { StoreIdent } from "./types/local_state.js";
import type { OnMark, PeerMsg, WriteTap } from "./types/messages.js";
import type { RaftstoreOptions } from "./types/options.js";
import type { PdPort, SchedulePort } from "./types/pd_port.js";
import type { SnapshotManager } from "./types/snapshot.js";
import { DiskWatchdog } from "./watchdog/watchdog.js";
import type { RaftEvents, Transport } from "./wire/transport.js";
import { Checkup } from "./workers/checkup.js";
import { DiskMonitor, type StatFs } from "./workers/disk.js";
import { StoreFeedTerms } from "./workers/feed_terms.js";
import { Heartbeats } from "./workers/heartbeats.js";
import { MarkReports } from "./workers/marks.js";
import { bindPdTaskMetrics, PdTasks } from "./workers/pd_tasks.js";
import { RaftLogGc } from "./workers/raftlog_gc.js";
import { pdError } from "./workers/retry.js";
import { bindSplitCheckMetrics, SplitCheckWorker } from "./workers/split_check.js";

export interface StoreDeps {
  readonly port: EnginePort;
  readonly pd: PdPort & SchedulePort;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Runs poll rounds. Default: between turns of the event loop. */
  readonly runner?: Runner | undefined;
  /** Runs the background jobs. Default: one of its own, on `timers`. */
  readonly scheduler?: JobScheduler;
  /** The kernels of this thread. */
  readonly kernels: Kernels;
  readonly prng: Prng;
  readonly snapFiles: SnapFiles;
  /** Makes the transport to other stores; it must not call its hooks before it returns. */
  readonly transport: (store: TransportHooks) => Transport;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
  readonly statFs: StatFs;
  /** Without it, no Region is split by load. */
  readonly loadWatch?: StatsSources["loadWatch"];
  /** Called when the store cannot continue: PD has removed it, or its disk is damaged. */
  readonly onFatal: (error: TikvError) => void;
}

/** What a transport needs from its store. */
export interface TransportHooks {
  readonly storeId: number;
  readonly clusterId: bigint;
  readonly events: RaftEvents;
  readonly snapshots: SnapshotManager;
}

export interface StoreOptions extends RaftstoreOptions {
  /** kvrpcpb.APIVersion of the data. */
  readonly apiVersion: number;
  /** storage.reserve-space, bytes. */
  readonly reserveSpaceBytes: number;
}

export class Store implements RegionRouter {
  readonly counters: RaftstoreMetrics;
  readonly disk: DiskMonitor;
  readonly watchdog: DiskWatchdog;
  readonly gcSafePoint: GcSafePoint;
  readonly txnOnly: TxnOnly;
  readonly txnGuard: TxnGuard;
  readonly writeMemory: WriteMemory;
  private readonly startMs: number;
  readonly feedTerms: StoreFeedTerms;
  readonly markReports: MarkReports;
  readonly snapshots: RegionSnapshots;
  viewStamp: bigint;
  readonly meta = new StoreMeta();
  private readonly raftMetrics: RaftMetrics;
  readonly router: RaftRouter;
  private readonly storage: StorageHooks = {
    beforeHandover: () => undefined,
    onViewChanged: () => void this.viewStamp++,
    judgeRead: () => EMPTY_BYTES,
  };
  private readonly peers: StorePeers;
  private readonly ticker: Ticker;
  private readonly beats: Ticker;
  private readonly checkup: Checkup | undefined;
  private readonly notices: NeighbourNotices;
  private readonly roundBatch: RoundBatch;
  private readonly apply: ApplySystem;
  private readonly reports: StoreReports;
  private readonly diskReads: DiskReads;
  private readonly logGc: RaftLogGc;
  private readonly splitCheck: SplitCheckWorker;
  private readonly pdTasks: PdTasks;
  private readonly heartbeats: Heartbeats;
  private readonly ctx: PeerContext;
  private readonly raft: RaftSystem;
  private onMark: OnMark = () => {};
  private readonly openRegionMaxBytes = (): number =>
    this.txnGuard.holds ? this.options.replication.openRegionMaxSizeBytes : 0;
  private state: "new" | "running" | "stopped" = "new";

  constructor(
    private readonly options: StoreOptions,
    private readonly deps: StoreDeps,
    private readonly ident: StoreIdent,
    private readonly info: StoreInfo,
    private readonly marks = new StoreMarks(deps.port),
  ) {
    const { clock, logger, metrics, pd, port, runner = immediateRunner, statFs, timers } = deps;
    const { dataDir, replication, reserveSpaceBytes: reserveBytes } = options;
    this.counters = new RaftstoreMetrics(metrics);
    this.raftMetrics = new RaftMetrics(metrics);
    this.txnOnly = new TxnOnly(port);
    this.txnGuard = new TxnGuard(port, marks);
    this.router = new RaftRouter(this.raftMetrics, this.txnOnly, this.txnGuard);
    const reserve = new CacheReserve(options.entryReserveBytes);
    this.peers = new StorePeers(this.router, this.storage, reserve, () => this.resumeTicks());
    const { notify } = this.router;
    this.disk = new DiskMonitor(
      {
        dataDir,
        reserveBytes,
        memoryBytes: options.inMemoryCapacityBytes,
        isReadOnly: port.engine.isReadOnly,
      },
      { clock, statFs, logger, heldBytes: () => port.engine.memoryTaken?.() ?? 0 },
    );
    this.watchdog = this.newWatchdog();
    this.checkup = options.examinesItself ? this.newCheckup() : undefined;
    this.viewStamp = (BigInt(deps.prng.below(2 ** 31)) << 31n) + BigInt(deps.prng.below(2 ** 31));
    this.gcSafePoint = new GcSafePoint(port);
    this.startMs = clock.monotonicMs();
    this.writeMemory = new WriteMemory(clock, this.startMs);
    this.feedTerms = new StoreFeedTerms(options.pdStoreHeartbeatTickIntervalMs, { pd, timers, marks });
    this.ticker = new Ticker(replication.raftBaseTickIntervalMs, { clock, timers }, () => this.tick());
    this.notices = new NeighbourNotices(timers, notify);
    this.beats = new Ticker(replication.storeLivenessTimeoutMs / BEATS_PER_TIMEOUT, deps, () => {
      this.ctx.grantedLease.update();
      this.checkup?.tick();
      this.liveness.tick();
    });
    const { scheduler = new JobScheduler(deps) } = deps;
    this.snapshots = this.newSnapshots(scheduler);
    this.roundBatch = new RoundBatch(this.watchdog.port);
    this.apply = this.newApplySystem(runner);
    this.diskReads = new DiskReads(port.engine);
    this.reports = this.newReports(scheduler);
    this.logGc = new RaftLogGc(port, scheduler);
    this.splitCheck = new SplitCheckWorker(replication, {
      engine: port.engine,
      scheduler,
      notify,
      openMaxBytes: this.openRegionMaxBytes,
    });
    const rightDerive = replication.rightDeriveWhenSplit;
    this.markReports = new MarkReports(info, {
      ...deps,
      marks,
      regions: () => this.regions(),
      writesCount: () => this.watchdog.submittedCount,
    });
    const newIds = this.markReports;
    this.pdTasks = new PdTasks({ rightDerive }, { pd, logger, notify, newIds });
    this.heartbeats = this.newHeartbeats();
    this.ctx = this.newContext();
    this.raft = newRaftSystem(this.ctx, {
      runner,
      batchMetrics: new BatchMetrics("store", metrics),
    });
    this.router.attach(this.raft.router);
    this.bindMetrics();
  }

  get backupNotices(): StoreFeedTerms {
    return this.feedTerms;
  }

  get storeId(): number {
    return this.ident.storeId;
  }

  get liveness(): StoreLiveness {
    return this.ctx.liveness;
  }

  get hasFullNeighbour(): boolean {
    return this.liveness.fullStoreIds.length > 0;
  }

  get restore(): RegionRouter["restore"] {
    return this.marks.memory.marks.restore;
  }

  get clusterId(): bigint {
    return this.ident.clusterId;
  }

  /** Starts the peers found on disk; see StorePeers.load for `onServing`. */
  start(onServing: () => void = () => {}): void {
    assert(this.state === "new", "a store starts once");
    this.state = "running";
    this.ticker.start();
    this.peers.load(this.ctx, onServing);
  }

  /**
   * Starts to report to PD. Call it once requests are served, because PD then sends clients here.
   */
  startHeartbeats(): void {
    this.pdTasks.start();
    this.heartbeats.start();
    this.markReports.start(this.options.pdStoreHeartbeatTickIntervalMs);
    this.feedTerms.start();
    const { pd, timers } = this.deps;
    if (pd.recovery === undefined) return;
    const worker = new RecoveryWorker({ pd: pd.recovery, timers, ctx: this.ctx });
    pd.recovery.onRunning(() => worker.join());
  }

  get isLeaving(): boolean {
    return this.peers.isLeaving;
  }

  /** From here on, the replicas tell their leaders that they cannot take over. */
  leave(): void {
    this.peers.isLeaving = true;
  }

  /**
   * Stops reporting to PD, then shuts the peers down. The last report waits for a write, unless
   * `writeFailed` resolves.
   */
  async stop(writeFailed?: Promise<unknown>): Promise<void> {
    this.pdTasks.stop();
    this.splitCheck.stop();
    const reported = Promise.all([this.heartbeats.stop(), this.markReports.finish()]);
    await (writeFailed === undefined ? reported : Promise.race([reported, writeFailed]));
    const unmerged = this.peers.sorted().filter((peer) => !peer.isMerging);
    this.shutdown();
    this.apply.abandonWrites();
    // The engine reports its own failure, and a log that stays does no harm.
    await this.dropSoleLogs(unmerged).catch(rethrowAssertion);
  }

  private async dropSoleLogs(peers: readonly Peer[]): Promise<void> {
    const { engine } = this.deps.port;
    await engine.sync();
    const batch = engine.newWriteBatch();
    for (const { regionId, storage } of peers) {
      if (truncateSoleLog(engine, batch, storage)) this.logGc.deleteLog(batch, regionId, storage.log);
    }
    if (batch.count > 0) await engine.write(batch, { sync: false });
  }

  /**
   * Shuts the peers down and answers everything that waits. Nothing is sent or written after this.
   */
  shutdown(): void {
    if (this.state === "stopped") return;
    this.state = "stopped";
    this.ticker.stop();
    this.watchdog.stop();
    this.txnGuard.stop();
    this.feedTerms.stop();
    this.markReports.stop();
    this.peers.stop();
    this.raft.shutdown();
    // The last poll rounds may still have met a neighbour, and so started these timers.
    this.beats.stop();
    this.notices.stop();
    this.apply.shutdown();
    this.logGc.close();
    this.diskReads.stop();
    this.snapshots.close();
  }

  /** Whether a poll round would find something to do; for simulators and tests. */
  get hasWork(): boolean {
    return this.raft.hasWork;
  }

  delegates(): readonly Peer[] {
    return this.peers.sorted();
  }

  delegate(regionId: number): Peer | undefined {
    const peer = this.peers.get(regionId);
    return peer?.isActive ? peer : undefined;
  }

  /**
   * All peers, including those without data and those being destroyed; for tests and simulators.
   */
  allPeers(): Iterable<Peer> {
    return this.peers.all();
  }

  send(regionId: number, message: PeerMsg): RouteResult {
    this.notices.send(regionId);
    return this.raft.router.send(regionId, message);
  }

  sendJointly(lists: readonly (readonly WriteCommand[])[]): RouteResult {
    return this.raft.router.sendControl({ kind: "jointWrites", lists });
  }

  beforeHandover(write: (peer: ReadDelegate) => WriteCommand | undefined): void {
    this.storage.beforeHandover = write;
  }

  watch(listener: (peer: ReadDelegate) => void): void {
    const earlier = this.storage.onViewChanged;
    this.storage.onViewChanged = (peer) => {
      earlier(peer);
      listener(peer);
    };
  }

  tapWrites(regionId: number, tap: WriteTap | undefined, done: () => void): void {
    this.apply.send(regionId, { kind: "tap", tap, done });
  }

  judgeReads(judge: (check: Uint8Array) => Uint8Array): void {
    this.storage.judgeRead = judge;
  }

  watchMarks(listener: OnMark): void {
    this.onMark = listener;
  }

  onRefused(error: RegionError): void {
    this.counters.onRefused(error);
    if (error.kind === "notLeader") this.hurry(error.regionId);
  }

  hurry(regionId: number): void {
    this.notices.send(regionId);
  }

  /** See DiskWatchdog.suspect. */
  suspectDisk(): void {
    if (this.state === "running") this.watchdog.suspect();
  }

  /**
   * A store without neighbours stops its ticks while all its peers hibernate. Their alarms only check on other stores,
   * and a write keeps its peer awake until it has ended, so the watchdog sees it.
   */
  private tick(): void {
    this.watchdog.tick();
    this.peers.tick();
    this.ctx.hibernated.tick();
    if (this.peers.areAllAsleep && !this.liveness.hasNeighbours) this.ticker.stop();
  }

  private resumeTicks(): void {
    if (this.state === "running") this.ticker.start();
  }

  private regions(): readonly Region[] {
    return this.peers.sorted().map(({ region }) => region);
  }

  private newWatchdog(): DiskWatchdog {
    const watchdog = new DiskWatchdog(this.options, {
      ...this.deps,
      hasNeighbours: () => this.liveness.hasNeighbours,
      isLeftOut: () => this.liveness.isLeftOut,
    });
    watchdog.watch(() => this.heartbeats.storeChanged());
    watchdog.bindMetrics(this.deps.metrics);
    return watchdog;
  }

  private newCheckup(): Checkup {
    return new Checkup({
      pd: this.deps.pd,
      isDiskStalled: () => this.watchdog.isStalled,
      isDiskFull: () => this.disk.refuses(false),
    });
  }

  private newSnapshots(scheduler: JobScheduler): RegionSnapshots {
    const { clock, logger, onFatal, port, snapFiles: files, timers } = this.deps;
    return new RegionSnapshots(this.options.replication, {
      port,
      files,
      scheduler,
      clock,
      timers,
      logger,
      onFatal,
      gcSafePoint: this.gcSafePoint,
      writeMemory: this.writeMemory,
      ownerOf: (span, except) => this.meta.overlapping(span, except)[0],
    });
  }

  private newApplySystem(runner: Runner): ApplySystem {
    const { clock, metrics } = this.deps;
    const { applyBatch: batch, applyYieldWriteSizeBytes } = this.options.replication;
    return new ApplySystem(
      { batch, yieldWriteSizeBytes: applyYieldWriteSizeBytes },
      {
        storeId: this.storeId,
        port: this.watchdog.port,
        round: this.roundBatch,
        creates: this.meta.creates,
        writeMemory: this.writeMemory,
        catchUps: this.meta.catchUps,
        isBeforeMerge: (region) => this.meta.isBeforeMerge(region),
        snapshots: this.snapshots,
        notify: this.router.notify,
        onMark: (...mark) => this.onMark(...mark),
        clock,
        runner,
        metrics: new ApplyMetrics(metrics),
        batchMetrics: new BatchMetrics("apply", metrics),
      },
    );
  }

  private newReports(scheduler: JobScheduler): StoreReports {
    const { disk, diskReads, info, peers, snapshots, ticker, watchdog } = this;
    const { capacityBytes, replication } = this.options;
    const { maxPeerDownDurationMs } = replication;
    const { engine } = this.deps.port;
    const onMeasured = (id: number): void => this.heartbeats.regionChanged(id);
    const sizes = new ReportedSizes({
      engine,
      diskReads,
      scheduler,
      onMeasured,
    });
    return new StoreReports(
      { capacityBytes, maxPeerDownDurationMs },
      {
        ...{ info, engine, disk, sizes, peers, snapshots, ticker, watchdog },
        writesCount: () => watchdog.submittedCount,
        isSteppingAside: () => this.liveness.isSteppingAside,
        openRegionMaxBytes: this.openRegionMaxBytes,
        loadWatch: this.deps.loadWatch,
      },
    );
  }

  private newHeartbeats(): Heartbeats {
    const { options, reports } = this;
    const { clock, logger, onFatal, pd, timers } = this.deps;
    return new Heartbeats(
      {
        storeIntervalMs: options.pdStoreHeartbeatTickIntervalMs,
        regionIntervalMs: options.pdHeartbeatTickIntervalMs,
        retryIntervalMs: options.pdRetryIntervalMs,
        logIntervalMs: options.pdRetryLogIntervalMs,
      },
      {
        pd,
        clock,
        timers,
        logger,
        metrics: this.counters,
        reports,
        register: () => this.register(),
        onRefused: onFatal,
      },
    );
  }

  /** Registers the store again with a PD that has lost its record, or has an outdated one. */
  private async register(): Promise<void> {
    // An old copy of PD's data must find out what it is before it judges this store's address.
    const told = await this.markReports.exchange();
    const reply = told.ok ? await this.deps.pd.putStore(this.info) : told;
    if (!reply.ok && reply.error.kind !== "unavailable") this.deps.onFatal(pdError(reply.error));
  }

  private newLiveness(transport: Transport): StoreLiveness {
    const { clock, logger } = this.deps;
    const own = {
      // The view stamp begins at random. The time tells two starts apart even if they draw the same.
      processId: Number(this.viewStamp >> 12n) + clock.nowMs() + 1,
      startMs: this.startMs,
      timeoutMs: this.options.replication.storeLivenessTimeoutMs,
      isStalled: () => this.watchdog.isStalled,
      ailments: () => this.checkup?.ailments,
    };
    const liveness = new StoreLiveness({
      ...{ storeId: this.storeId, own, clock, logger, transport },
      regions: () => this.regions(),
      onFirstNeighbour: () => {
        this.ctx.grantedLease.update();
        this.beats.start();
      },
      onChanged: (storeId) => this.notices.add(storeId, this.peers.all()),
      onRelief: (storeId) =>
        this.notices.add(
          storeId,
          this.delegates().filter(({ isLeader }) => isLeader),
        ),
      onSteppingAside: () => this.heartbeats.storeChanged(),
      onLeasesCut: () => void this.viewStamp++,
    });
    this.watch(({ region }) => liveness.meet(region));
    return liveness;
  }

  private newContext(): PeerContext {
    const { storeId, clusterId, router, snapshots } = this;
    const { clock, kernels, logger, port, prng } = this.deps;
    const transport = this.deps.transport({ storeId, clusterId, events: router, snapshots });
    const { notify } = router;
    const resume = (regionId: number): void => void router.mailboxes.resume(regionId);
    return {
      storeId,
      options: this.options.replication,
      port,
      kernels,
      clock,
      logger,
      prng,
      metrics: this.raftMetrics,
      disk: this.disk,
      meta: this.meta,
      peers: this.peers,
      hibernated: new HibernatedPeers(notify),
      liveness: this.newLiveness(transport),
      notices: this.notices,
      txnGuard: this.txnGuard,
      writeMemory: this.writeMemory,
      grantedLease: new GrantedLease(this.options.replication.raftStoreMaxLeaderLeaseMs, port, clock),
      router,
      transport,
      writer: new RoundWriter({ round: this.roundBatch, clock, kernels, notify, resume }),
      roundBatch: this.roundBatch,
      apply: this.apply,
      snapshots,
      logGc: this.logGc,
      diskReads: this.diskReads,
      splitCheck: this.splitCheck,
      pdTasks: this.pdTasks,
      heartbeats: {
        regionChanged: (regionId) => {
          this.heartbeats.regionChanged(regionId);
          this.markReports.hurry();
        },
      },
      storage: this.storage,
      onOldCopy: (proof) => this.marks.disown(() => this.deps.onFatal(oldCopyError(storeId, proof))),
    };
  }

  private bindMetrics(): void {
    const { metrics } = this.deps;
    this.counters.bind(() => this.reports.gauges());
    this.raftMetrics.bind(this.ctx.writer.counters);
    bindSnapshotMetrics(metrics, this.snapshots.metrics, () => this.snapshots.stats());
    bindPdTaskMetrics(metrics, this.pdTasks);
    this.liveness.bindMetrics(metrics);
    bindSplitCheckMetrics(metrics, this.splitCheck);
  }
}
