/**
 * The facade that every RPC uses: raw commands with their checks, the batch path, and what acts on
 * the whole store. Not here: gRPC (server/), regions (raftstore/), formats (raw/).
 */

import { setMaxListeners } from "node:events";
import type { KeyRange } from "../../base/index.js";
import { assert, type Clock, type MetricsRegistry, ok, type Timers } from "../../base/index.js";
import { checksumWith, type Kernels, SLICE_BYTES } from "../../base/kernel/index.js";
import type { ArenaGet, Engine } from "../../engine/index.js";
import { BatchIndex, CF_PREFIX, representationCount, type ThreadPool } from "../../engine/index.js";
import {
  API_VERSION,
  CONSISTENCY_DUTY_KEY,
  dataRange,
  keyFromRaw,
  keyToRawVersioned,
  TTL_DUTY_KEY,
} from "../../format/codec/index.js";
import { spansOverlap } from "../../format/region/index.js";
import type { JobScheduler } from "../jobs/index.js";
import type { FeedGap } from "../mvcc/index.js";
import type { PdPort, ReadDelegate, RegionRouter } from "../raftstore/index.js";
import { rawFormat } from "../raw/index.js";
import { BackupEndpoint } from "./br/endpoint.js";
import { DeadSpans } from "./dead/dead_spans.js";
import { ConsistencyCheck } from "./debug/consistency.js";
import { StoreDebug } from "./debug/store.js";
import { DutyRecord } from "./duty_record.js";
import { closingFailure, keyFailure } from "./errors.js";
import { ChangeFeed } from "./feed/endpoint.js";
import { ENGINE_PREFIX_BYTES, type KeyLoad } from "./flow/key_load.js";
import { FlowLimiter } from "./flow/limiter.js";
import { FlowMetrics } from "./flow/metrics.js";
import { RefusalLog } from "./flow/refusal_log.js";
import { WriteQuota } from "./flow/write_quota.js";
import { destroyRange, tellOtherReplicas } from "./gc/destroy_range.js";
import { GcMetrics } from "./gc/metrics.js";
import { ManualCompaction } from "./gc/space/manual.js";
import { RawLeftovers } from "./gc/space/raw_leftovers.js";
import { SpaceReclaimer } from "./gc/space/reclaimer.js";
import { GcWorker } from "./gc/worker.js";
import { Importer } from "./import/importer.js";
import type { OpenDeadlockTransport } from "./lock/deadlock.js";
import { type OnCommand, StorageMetrics } from "./metrics.js";
import type { StorageOptions } from "./options.js";
import { CausalTs } from "./raw/causal_ts.js";
import { nowSeconds, type RawDeps } from "./raw/context.js";
import { GroupedGets, type GroupedGetsResult } from "./raw/grouped_gets.js";
import { RawOnlyReads } from "./raw/raw_only.js";
import { RawReads } from "./raw/read.js";
import { SwapOrder } from "./raw/swap_order.js";
import { TtlChecker, type TtlCheckerDeps } from "./raw/ttl_checker.js";
import { TxnGate } from "./raw/txn_gate.js";
import { RawWrites } from "./raw/write.js";
import { ReadPool } from "./read_pool.js";
import { regionAdmin } from "./region/admin.js";
import { FeedGaps } from "./region/feed_gaps.js";
import { isStillLeader, wakeLeader } from "./region/own_reads.js";
import { RaftKv } from "./region/raft_kv.js";
import { answerLeaver } from "./region/successors.js";
import { UnloggedWrites } from "./region/unlogged.js";
import { RegionViews } from "./region/views.js";
import type { WritePlace } from "./region/write_order.js";
import type { Reply } from "./request.js";
import { type CheckLeaderPort, type LeaderInfo, NO_STORES, safeTsOfRange, takeLeaders } from "./resolved_ts/leaders.js";
import { ResolvedTsMetrics, resolvedTsView } from "./resolved_ts/metrics.js";
import { ReadProgress } from "./resolved_ts/progress.js";
import { TsResolver } from "./resolved_ts/resolver.js";
import { takeSleepers } from "./resolved_ts/sleepers.js";
import { type AdvanceDeps, AdvanceTsWorker } from "./resolved_ts/stale_reads.js";
import { SlowCommands } from "./slow_commands.js";
import { FileMetrics } from "./threads/file_metrics.js";
import { newThreadPool } from "./threads/pool.js";
import { ReadThreads, spareThreads } from "./threads/reads.js";
import { LatchQueue } from "./txn/latches.js";
import type { MaxTsDeps } from "./txn/max_ts.js";
import { TxnSnapshot } from "./txn/snapshot.js";
import { txnStatus } from "./txn/status.js";
import { RaftTxnStorage } from "./txn_storage.js";
import type { ApiVersion, BatchPath, RawStorage, RegionAdmin, RegionView, Storage } from "./types.js";

export interface StorageDeps {
  readonly engine: Engine;
  readonly router: RegionRouter;
  readonly disk: {
    /** Whether writes must be refused because the disk is full. */
    refuses(frees: boolean): boolean;
    /** Absent: the disk never fills up. */
    current?(): { readonly available: number };
  };
  readonly pd: PdPort;
  readonly ownTimestamp?: MaxTsDeps["ownTimestamp"];
  readonly newestIssued?: AdvanceDeps["newestIssued"];
  readonly clock: Clock;
  readonly timers: Timers;
  /** Runs long reads and background jobs, together with those of raftstore. */
  readonly scheduler: JobScheduler;
  readonly metrics: MetricsRegistry;
  readonly logger: ConstructorParameters<typeof TtlChecker>[1]["logger"];
  readonly kernels: Kernels;
  /** Calls back in a later turn of the event loop; the default is that of the platform. */
  readonly nextTurn?: (next: () => void) => void;
  /**
   * Creates the transport to the store that leads deadlock detection; absent: no store is asked.
   */
  readonly deadlockTransport?: OpenDeadlockTransport;
  /** Sends resolved timestamps to the other replicas of regions led here; absent: none are sent. */
  readonly checkLeader?: CheckLeaderPort;
  /** Is told of the keys that are read and written. */
  readonly keyLoad?: KeyLoad | undefined;
}

/** Maps each raw RPC to a read or a write. */
function rawStorage(
  reads: RawReads,
  rawOnly: RawOnlyReads,
  writes: RawWrites,
  unlogged: UnloggedWrites,
  hasFeed: boolean,
): RawStorage {
  const guard = <T>(write: () => Promise<Reply<T>>): Promise<Reply<T>> => (hasFeed ? write() : unlogged.guard(write));
  return {
    get: (ctx, cf, key) => rawOnly.get(ctx, cf, key),
    batchGet: (ctx, cf, keys) => rawOnly.batchGet(ctx, cf, keys),
    getKeyTtl: (ctx, cf, key) => reads.getKeyTtl(ctx, cf, key),
    put: (ctx, cf, pair) => guard(() => writes.put(ctx, cf, [pair], "raw_put")),
    batchPut: (ctx, cf, pairs) => guard(() => writes.put(ctx, cf, pairs, "raw_batch_put")),
    delete: (ctx, cf, key) => guard(() => writes.delete(ctx, cf, [key], "raw_delete")),
    batchDelete: (ctx, cf, keys) => guard(() => writes.delete(ctx, cf, keys, "raw_batch_delete")),
    deleteRange: (ctx, cf, startKey, endKey) => unlogged.guard(() => writes.deleteRange(ctx, cf, startKey, endKey)),
    closeWrite: (ctx, key, id) => writes.close(ctx, key, id),
    scan: (ctx, cf, options) => rawOnly.scan(ctx, cf, options),
    scanPage: (ctx, cf, options) => rawOnly.scanPage(ctx, cf, options),
    scanPastTxnData: (ctx, cf, options) => reads.scanPastTxnData(ctx, cf, options),
    batchScan: (ctx, cf, ranges, eachLimit, options) => rawOnly.batchScan(ctx, cf, ranges, eachLimit, options),
    compareAndSwap: (ctx, cf, key, previous, value, ttl, remove) =>
      guard(() => writes.compareAndSwap(ctx, cf, key, { previous, value, ttl, remove })),
    checksum: (ctx, ranges) => rawOnly.checksum(ctx, ranges),
  };
}

/**
 * Returns the GC worker; undefined if GC is off or PD cannot be asked. It reads without filling the
 * block cache: hardly any other read needs the old versions that it scans.
 */
function gcWorker(
  { gcPollIntervalMs }: StorageOptions,
  kv: RaftKv,
  maxTs: RaftTxnStorage["maxTs"],
  deps: StorageDeps,
): GcWorker | undefined {
  const { pd } = deps;
  if (gcPollIntervalMs === 0 || pd.getGcSafePoint === undefined) return undefined;
  return new GcWorker(gcPollIntervalMs, {
    ...deps,
    metrics: new GcMetrics(deps.metrics),
    newestTs: () => maxTs.limit,
    readPdClock: () => maxTs.confirm(),
    getGcSafePoint: async () => (await pd.getGcSafePoint?.()) ?? ok(0n),
    view: (peer) => {
      const region = kv.snapshot(peer);
      return {
        snapshot: new TxnSnapshot(region, false),
        cold: region.cold,
        close: () => region.close(),
      };
    },
  });
}

/** Returns what frees the space of deleted data; undefined in memory, or if it is off. */
function spaceReclaimer(
  { compactCheckIntervalMs }: StorageOptions,
  leftovers: RawLeftovers,
  deps: StorageDeps & { readonly roomBytes: () => number },
): SpaceReclaimer | undefined {
  const { engine } = deps;
  if (compactCheckIntervalMs === 0 || engine.tables === undefined) return undefined;
  return new SpaceReclaimer(compactCheckIntervalMs, { ...deps, tables: engine.tables, leftovers });
}

/** Creates the pool of long reads and registers its metric. */
function readPool(options: StorageOptions, deps: StorageDeps, workers: ThreadPool): ReadPool {
  const threads = new ReadThreads(workers, spareThreads());
  const pool = new ReadPool(
    {
      activeMax: options.readPoolActiveMax,
      tasksMax: options.readPoolTasksMax,
      responseMaxBytes: options.scanResponseMaxBytes,
      memoryMaxBytes: options.readPoolMemoryMaxBytes,
    },
    { ...deps, handover: { threads, afterMs: options.readThreadAfterMs } },
  );
  const events = deps.metrics.counter({
    name: "rutile_long_reads_total",
    help: "Long reads that moved to a thread, that a thread finished, and whose client had gone.",
    labelNames: ["event"],
  });
  pool.onEvent = (event) => events.inc(1, { event });
  return pool;
}

/** Creates flow control and registers its metrics. */
function flowLimiter({ flowControl }: StorageOptions, deps: StorageDeps): FlowLimiter {
  const { clock, engine, timers } = deps;
  const metrics = new FlowMetrics(deps.metrics);
  const flow = new FlowLimiter(flowControl, {
    ...{ clock, timers },
    pressure: () => engine.stats().pressure,
    onHeld: (waitedMs) => metrics.observeHeld(waitedMs),
  });
  metrics.bind(() => flow.state());
  return flow;
}

/** Returns the region key of one get: its entry in the table is the offset and length of the engine key. */
function arenaKey({ keyTable, memory }: ArenaGet, index: number): Uint8Array {
  const entry = new DataView(memory.buffer, memory.byteOffset + keyTable + index * SLICE_BYTES);
  const offset = entry.getUint32(0, true);
  return memory.subarray(offset + ENGINE_PREFIX_BYTES, offset + entry.getUint32(4, true));
}

/** The storage of one store. */
export class RaftStorage implements Storage, BatchPath {
  readonly raw: RawStorage;
  readonly txn: RaftTxnStorage;
  readonly regions: RegionAdmin;
  readonly importer: Importer;
  readonly backup: BackupEndpoint;
  readonly feed: ChangeFeed;
  readonly debug: StoreDebug;
  readonly compaction: ManualCompaction;
  readonly consistency: ConsistencyCheck;
  readonly apiVersion: ApiVersion;
  readonly keySizeMaxBytes: number;
  readonly entrySizeMaxBytes: number;
  readonly rawKeyPrefix: Uint8Array = Uint8Array.of(CF_PREFIX.default, 0x7a);
  readonly swaps = new SwapOrder();
  readonly jobs: JobScheduler;
  readonly ttlChecker: TtlChecker;
  /** Absent when GC is off or PD cannot be asked. */
  readonly gcWorker: GcWorker | undefined;
  private readonly reclaimer: SpaceReclaimer | undefined;
  private readonly deadSpans: DeadSpans;
  private readonly kv: RaftKv;
  private readonly gate: TxnGate;
  private readonly causalTs: CausalTs;
  private readonly unlogged: UnloggedWrites;
  private readonly gaps: FeedGaps;
  private readonly pool: ReadPool;
  private readonly quota: WriteQuota;
  private readonly flow: FlowLimiter;
  private readonly metrics: StorageMetrics;
  private readonly refusals: RefusalLog;
  private readonly gets: GroupedGets;
  private readonly views: RegionViews;
  private readonly progress = new ReadProgress();
  private readonly advance: AdvanceTsWorker;
  private readonly slow: SlowCommands;
  private readonly threads = newThreadPool();
  private readonly closing = new AbortController();
  private closed = false;
  private readonly onCommand: OnCommand = (type, count = 1) => {
    this.jobs.onRequest();
    this.metrics.commands.add(type, count);
  };

  constructor(
    private readonly options: StorageOptions,
    private readonly deps: StorageDeps,
  ) {
    const { engine, router, disk, clock, logger, scheduler } = deps;
    setMaxListeners(0, this.closing.signal);
    this.jobs = scheduler;
    this.apiVersion = options.apiVersion;
    this.keySizeMaxBytes = options.maxKeySizeBytes;
    this.entrySizeMaxBytes = options.raftEntryMaxSizeBytes;
    this.refusals = new RefusalLog(deps);
    this.metrics = new StorageMetrics(deps.metrics, this.refusals, deps.keyLoad);
    this.slow = new SlowCommands(options.txn.slowLogThresholdMs, clock);
    this.quota = new WriteQuota(options.schedulerPendingWriteThresholdBytes);
    this.views = new RegionViews(router);
    this.flow = flowLimiter(options, deps);
    const { flow, metrics, quota } = this;
    const nextTurn = deps.nextTurn ?? setImmediate;
    const format = rawFormat(options.apiVersion);
    const deadSpans = new DeadSpans(options.deadSpans, { format, ...deps });
    this.deadSpans = deadSpans;
    this.kv = new RaftKv(options, { ...deps, deadSpans, quota, flow, metrics });
    this.pool = readPool(options, deps, this.threads);
    const latches = new LatchQueue();
    const { onCommand, slow } = this;
    this.gate = new TxnGate(options.apiVersion, this.kv);
    const gaps = new FeedGaps({ ...deps, kv: this.kv, onClosed: (gap) => this.feed.onGap(gap) });
    this.gaps = gaps;
    const raw: RawDeps = {
      gaps,
      format,
      options,
      kv: this.kv,
      gate: this.gate,
      clock,
      metrics,
      onCommand,
      slow,
      scheduler,
    };
    this.gets = new GroupedGets(engine, raw);
    const crc64Pairs = checksumWith(deps.kernels);
    const reads = new RawReads(raw, this.pool, crc64Pairs);
    const rawOnly = new RawOnlyReads(reads, this.gate, this.pool, crc64Pairs);
    const causalTs = new CausalTs(deps);
    this.causalTs = causalTs;
    const writes = new RawWrites(raw, latches, this.swaps, causalTs, router.writeMemory);
    const unlogged = new UnloggedWrites(deps);
    this.unlogged = unlogged;
    this.raw = rawStorage(reads, rawOnly, writes, unlogged, format.versioned);
    this.txn = new RaftTxnStorage(options, {
      ...deps,
      nextTurn,
      unlogged,
      gaps,
      kv: this.kv,
      pool: this.pool,
      quota,
      jobs: scheduler,
      metrics,
      onCommand,
      slow,
      registry: deps.metrics,
      safeTs: this.progress,
      safeTsOfRange: (start, end) => safeTsOfRange(start, end, this.progress, router),
    });
    this.regions = regionAdmin(router, format, (ts) => this.txn.maxTs.refusal(ts));
    const files = {
      ...deps,
      kv: this.kv,
      threads: this.threads,
      fileMetrics: new FileMetrics(deps.metrics),
    };
    this.importer = new Importer(options, { ...files, causalTs, gaps, unlogged });
    this.backup = new BackupEndpoint(options.backup, {
      ...files,
      readers: this.txn.readers,
      snapshotAt: (ctx, ts, range) => this.txn.snapshotAt(ctx, ts, range),
    });
    const resolver = this.newResolver();
    this.feed = new ChangeFeed(options.feed, {
      ...{ ...deps, resolver, causalTs, gaps, nextTurn },
      apiVersion: options.apiVersion,
      kv: this.kv,
      registry: deps.metrics,
    });
    this.debug = new StoreDebug(engine, router, scheduler);
    this.consistency = new ConsistencyCheck({
      ...deps,
      debug: this.debug,
      record: new DutyRecord(engine, CONSISTENCY_DUTY_KEY),
    });
    const ttlDeps: TtlCheckerDeps = {
      record: new DutyRecord(engine, TTL_DUTY_KEY),
      format,
      kv: this.kv,
      causalTs,
      latches,
      clock,
      timers: deps.timers,
      scheduler,
      logger,
      metrics,
      peers: () => router.delegates(),
    };
    this.ttlChecker = new TtlChecker(options.ttlCheckPollIntervalMs, ttlDeps);
    const roomBytes = (): number => disk.current?.().available ?? Number.POSITIVE_INFINITY;
    this.compaction = new ManualCompaction({ tables: engine.tables, roomBytes });
    const leftovers = new RawLeftovers(engine, this.ttlChecker, ttlDeps);
    this.reclaimer = spaceReclaimer(options, leftovers, { ...deps, roomBytes });
    this.advance = this.newAdvance(options.advanceTsIntervalMs, resolver);
    this.gcWorker = gcWorker(options, this.kv, this.txn.maxTs, deps);
    metrics.bind(() => ({
      writingBytes: this.quota.usedBytes,
      runningReads: this.pool.running,
      ttlPollIntervalMs: options.ttlCheckPollIntervalMs,
    }));
  }

  private newAdvance(intervalMs: number, resolver: TsResolver): AdvanceTsWorker {
    const { checkLeader: port = NO_STORES, clock, router } = this.deps;
    const { progress } = this;
    const peers = (): readonly ReadDelegate[] => router.delegates();
    return new AdvanceTsWorker(intervalMs, {
      ...{ ...this.deps, progress, peers, port, resolver },
      metrics: new ResolvedTsMetrics(this.deps.metrics, { progress, clock, peers }),
    });
  }

  /** Returns what both stale reads and the change feed need for their resolved timestamps. */
  private newResolver(): TsResolver {
    const { checkLeader: port = NO_STORES, clock, pd, router, timers } = this.deps;
    return new TsResolver({
      ...{ clock, port, timers },
      concurrencyManager: this.txn.concurrencyManager,
      viewStamp: () => router.viewStamp,
      wake: (peer) => wakeLeader(router, peer),
      askLog: (peer) => isStillLeader(this.kv, peer),
      tso: async () => {
        const reply = await pd.getTimestamps(1);
        return reply.ok ? reply.value : undefined;
      },
    });
  }

  /** Returns the state of the transactions on this store, as JSON for people. */
  txnStatus(): object {
    const peers = (): readonly ReadDelegate[] => this.deps.router.delegates();
    return txnStatus({
      ...this.txn.status(),
      gcSafePoint: this.gcWorker?.safePoint,
      resolvedTs: resolvedTsView({ peers, progress: this.progress }),
    });
  }

  /** Returns the newest slow commands, as JSON for people. */
  slowCommands(): object {
    return this.slow.toJson();
  }

  get batch(): BatchPath {
    return this;
  }

  get clusterId(): bigint {
    return this.deps.router.clusterId;
  }

  get storeId(): number {
    return this.deps.router.storeId;
  }

  get viewStamp(): bigint {
    return this.deps.router.viewStamp;
  }

  answerLeaver(regions: readonly LeaderInfo[]): number[] | "away" {
    return answerLeaver(regions, this.deps.router);
  }

  applyLeaderInfos(regions: readonly LeaderInfo[]): number[] {
    return takeLeaders(regions, this.progress, this.deps.router);
  }

  applySleepers(list: Uint8Array, safeTs: bigint): void {
    takeSleepers(list, safeTs, this.progress, this.deps.router);
  }

  region(id: number): RegionView | undefined {
    return this.closed ? undefined : this.views.region(id);
  }

  rawRegion(id: number): RegionView | undefined {
    return this.gate.letsPass ? this.region(id) : undefined;
  }

  get isAnyDiskFull(): boolean {
    return this.deps.disk.refuses(false) || this.deps.router.hasFullNeighbour === true;
  }

  nowSeconds(): number {
    return nowSeconds(this.deps.clock);
  }

  multiGetArena(request: ArenaGet): GroupedGetsResult {
    const { clock } = this.deps;
    const started = clock.monotonicMs();
    const isVersioned = this.apiVersion === API_VERSION.V2;
    const result = this.gets.read(request);
    // TiKV's name for gets that were batched across requests.
    this.onCommand("raw_batch_get_command", result.done);
    this.metrics.onBatch("raw_batch_get_command", result.done, clock.monotonicMs() - started);
    this.deps.keyLoad?.onRead("raw_get", result.done, result.outUsedEnd - request.out, (index) =>
      isVersioned ? keyToRawVersioned(arenaKey(request, index)) : arenaKey(request, index),
    );
    return result;
  }

  writeVersions(
    region: RegionView,
    count: number,
    build: (firstTs: bigint) => Uint8Array,
  ): Promise<Reply<void>> | undefined {
    // With the term, the write is refused if another store can have written its keys since.
    const header = { ...region.header, term: region.peer.term };
    const written = this.causalTs.tryWith(region.peer, count, ({ place, ts }) =>
      this.writeBatch({ ...region, header }, build(ts), place),
    );
    return written && this.swaps.note(header.regionId, written);
  }

  writeBytes(region: RegionView, representation: Uint8Array): Promise<Reply<void>> {
    const { regionId } = region.header;
    if (this.unlogged.passes()) return this.swaps.note(regionId, this.writeBatch(region, representation));
    // The caller uses its memory again.
    const own = representation.slice();
    const written = this.unlogged.guard(() => this.writeBatch(region, own));
    return this.swaps.note(regionId, written);
  }

  private async writeBatch(region: RegionView, representation: Uint8Array, place?: WritePlace): Promise<Reply<void>> {
    const { clock } = this.deps;
    const count = representationCount(representation);
    const started = clock.turnMs();
    const changes = {
      index: () => BatchIndex.of(representation),
      sizeBytes: representation.length,
      bytes: () => representation.slice(),
    };
    const reply = await this.kv.write(region.peer, region.header, changes, { frees: false, place });
    this.onCommand("raw_batch_write", count);
    this.metrics.onBatch("raw_batch_write", count, clock.turnMs() - started);
    if (!reply.ok) this.metrics.onRefused("batch", reply.error);
    return reply;
  }

  /**
   * As in TiKV, the bounds are encoded as keys of transactions, whatever the API version. Raw V1
   * data is deleted if its bytes lie between them.
   */
  async unsafeDestroyRange(startKey: Uint8Array, endKey: Uint8Array): Promise<Reply<void>> {
    if (this.closed) return closingFailure();
    if (startKey.length === 0 || endKey.length === 0) {
      return keyFailure("unsafe destroy range needs a start key and an end key");
    }
    const span = { startKey: keyFromRaw(startKey), endKey: keyFromRaw(endKey) };
    if (Buffer.compare(span.startKey, span.endKey) >= 0) return ok(undefined);
    const keys = { start: span.startKey, end: span.endKey };
    const destroy = async (gap: FeedGap): Promise<Reply<void>> => {
      // The record comes first, because a crash may leave a part of the deletion.
      await this.gaps.store(gap);
      if (this.closed) return closingFailure();
      const reply = await destroyRange(span, this.deps, this.closing.signal);
      this.feed.onDestroyed(keys);
      return reply;
    };
    const reply = await this.unlogged.guard(() => this.gaps.around({ keys }, destroy));
    return reply.ok ? tellOtherReplicas(span, this.deps) : reply;
  }

  async noteDestroyed(keys: KeyRange): Promise<Reply<void>> {
    if (this.closed) return closingFailure();
    return this.gaps.around({ keys }, (gap) => this.gaps.store(gap).then(ok));
  }

  /** Starts the background passes. */
  start(): void {
    assert(!this.closed, "a stopped storage does not start again");
    this.flow.start();
    this.ttlChecker.start();
    this.gcWorker?.start();
    this.reclaimer?.start();
    this.txn.start();
    this.advance.start();
    this.consistency.start(this.options.consistencyCheckIntervalMs);
  }

  get gcDueTs(): bigint {
    // The TTL pass removes the history of raw keys only up to the safe point, and GC does not look at raw keys.
    return this.kv.rawHistory.keptAboveTs === undefined ? (this.gcWorker?.dueTs ?? 0n) : 0n;
  }

  async runDuePasses(): Promise<void> {
    await Promise.all([this.gcWorker?.runDue(), this.ttlChecker.runDue()]);
  }

  async collect(cf: "default" | "write", keys: KeyRange): Promise<void> {
    await this.gcWorker?.runDue();
    if (cf !== "default") return;
    const spanOf = ({ start, end }: KeyRange) => ({ startKey: start, endKey: end });
    const peers = this.deps.router
      .delegates()
      .filter(({ region }) => spansOverlap(spanOf(dataRange(region.startKey, region.endKey)), spanOf(keys)));
    await this.ttlChecker.runOn(peers);
  }

  /** Passes options that were changed in place on to the parts that keep a copy or a timer. */
  reconfigure(): void {
    const { options } = this;
    this.slow.thresholdMs = options.txn.slowLogThresholdMs;
    this.quota.thresholdBytes = options.schedulerPendingWriteThresholdBytes;
    this.flow.start();
    this.ttlChecker.interval.set(options.ttlCheckPollIntervalMs);
    this.gcWorker?.interval.set(options.gcPollIntervalMs);
    this.advance.interval.set(options.advanceTsIntervalMs);
    this.txn.reconfigure();
  }

  /** Refuses new requests ("TiKV is Closing"); those under way go on. */
  close(): void {
    this.closed = true;
    this.closing.abort();
    this.gaps.stop();
    this.feed.stop();
    this.backup.close();
    this.importer.downloads.close();
    this.kv.close();
    this.refusals.close();
    this.txn.close();
    void this.advance.stop();
    this.consistency.stop();
    // From here on its reads are refused, which it must not take for the end of its round.
    void this.ttlChecker.stop();
    this.compaction.stop();
  }

  /** Requests that raftstore has not answered. */
  get running(): number {
    return this.kv.running + this.txn.running;
  }

  /**
   * Resolves when nothing is under way. raftstore must have stopped before: it answers the requests
   * that would otherwise wait for a quorum.
   */
  async stop(): Promise<void> {
    this.close();
    this.kv.waits.close();
    await this.advance.stop();
    await this.ttlChecker.stop();
    await this.gcWorker?.stop();
    await this.reclaimer?.stop();
    await this.debug.stop();
    await this.backup.stop();
    await this.importer.downloads.stop();
    await this.pool.stop();
    await this.deadSpans.stop();
    await this.threads.close();
    while (this.running > 0) await new Promise<void>((resolve) => setImmediate(resolve));
  }
}
