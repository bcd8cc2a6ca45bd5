/**
 * The transactional storage of a store: composes reads, the scheduler, max_ts, lock waits. What the
 * gRPC layer sees is types.ts.
 */

import {
  type Clock,
  compareBytes,
  type KeyRange,
  keyInRange,
  type Logger,
  type MetricsRegistry,
  ok,
  type Result,
  type Timers,
  toHex,
} from "../../base/index.js";
import type { Kernels } from "../../base/kernel/index.js";
import type { CfName, Engine } from "../../engine/index.js";
import { dataEndKey, dataKey, dataRange } from "../../format/codec/index.js";
import type { CheckedPage, CheckRequest } from "../../rpc/link/index.js";
import type { JobScheduler } from "../jobs/index.js";
import { DELETION_ORDER } from "../jobs/index.js";
import { type FeedGap, openKernelScan, openVersionScan, type PointList, putGap } from "../mvcc/index.js";
import type { PdPort, ReadDelegate, RegionRouter } from "../raftstore/index.js";
import {
  ConcurrencyManager,
  commandOf,
  type DeadlockFound,
  type DeadlockRequest,
  type FlashbackRange,
  type LockInfo,
  LockManager,
  type MvccInfo,
  type RequestOf,
  type ResultOf,
  type TxnCommand,
  type TxnCommandKind,
} from "../txn/index.js";
import { keyFailure } from "./errors.js";
import type { WriteQuota } from "./flow/write_quota.js";
import { AddRates } from "./lock/add_rates.js";
import { CommitDelay } from "./lock/commit_delay.js";
import { CommitWaits, finishingIn } from "./lock/commit_waits.js";
import { ContendedKeys } from "./lock/contended_keys.js";
import { DeadlockDriver, type OpenDeadlockTransport } from "./lock/deadlock.js";
import { KeyHolds } from "./lock/key_holds.js";
import { LockManagerMetrics } from "./lock/metrics.js";
import type { OnCommand, StorageMetrics } from "./metrics.js";
import type { StorageOptions } from "./options.js";
import { checkPage } from "./read/changed_reads.js";
import { checkReads, keysOfReads } from "./read/commit_reads.js";
import { TxnPoints } from "./read/many_points.js";
import { TxnReads } from "./read/points.js";
import {
  ReadPreparer,
  type ReadPreparerDeps,
  readPointOf,
  refuseRead,
  type SafeTsSource,
  unwrap,
} from "./read/prepare.js";
import { TxnScans } from "./read/scan.js";
import type { ReadPool } from "./read_pool.js";
import type { FeedGaps } from "./region/feed_gaps.js";
import { rangeFailure } from "./region/key_check.js";
import type { KvEngine, RegionSnapshot } from "./region/kv_engine.js";
import { judgeChecks } from "./region/read_check.js";
import type { RegionSpan } from "./region/span.js";
import type { UnloggedWrites } from "./region/unlogged.js";
import type { Reply } from "./request.js";
import type { ScanRows } from "./scan_rows.js";
import type { SlowCommands } from "./slow_commands.js";
import { AddRounds } from "./txn/add_rounds.js";
import { checkTxnRange, textOfInvalid } from "./txn/check.js";
import type { TxnDeps } from "./txn/deps.js";
import { failed } from "./txn/errors.js";
import { Flashbacks } from "./txn/flashback.js";
import { MemoryLockKeeper } from "./txn/lock_keeper.js";
import { LockWaitDriver } from "./txn/lock_waits.js";
import { MaxTs, type MaxTsDeps } from "./txn/max_ts.js";
import { type TxnGauges, TxnMetrics } from "./txn/metrics.js";
import { Readers } from "./txn/readers.js";
import { TxnScheduler } from "./txn/scheduler.js";
import { COMMANDS_SHOWN, CONTENDED_SHOWN, type TxnStatusSources } from "./txn/status.js";
import type {
  CommitCheck,
  CommitReads,
  ExecDetails,
  GetResult,
  GroupSink,
  LockWait,
  OpenRangeJob,
  RangesRequest,
  ScanLockRequest,
  TxnContext,
  TxnPair,
  TxnReply,
  TxnScanRequest,
  TxnStatusReport,
  TxnStorage,
} from "./txn/types.js";

export interface TxnStorageDeps {
  readonly kv: KvEngine;
  readonly engine: Pick<Engine, "approximateSize" | "approximateSizeLater">;
  readonly kernels: Kernels;
  readonly router: RegionRouter;
  readonly unlogged: UnloggedWrites;
  readonly gaps: FeedGaps;
  readonly pool: ReadPool;
  readonly jobs: JobScheduler;
  readonly quota: WriteQuota;
  readonly pd: Pick<PdPort, "getTimestamps">;
  readonly ownTimestamp?: MaxTsDeps["ownTimestamp"];
  readonly clock: Clock;
  readonly timers: Timers;
  /** Calls back in a later turn of the event loop. */
  readonly nextTurn: (next: () => void) => void;
  readonly logger: Logger;
  readonly metrics: StorageMetrics;
  readonly onCommand: OnCommand;
  readonly registry: MetricsRegistry;
  readonly slow: SlowCommands;
  readonly safeTs: SafeTsSource;
  /** Timestamp up to which the replicas of a range answer stale reads. */
  readonly safeTsOfRange: (startKey: Uint8Array, endKey: Uint8Array) => bigint;
  readonly deadlockTransport?: OpenDeadlockTransport | undefined;
  /** For tests; the default is the table of all commands. */
  readonly commandOf?: <K extends TxnCommandKind>(kind: K) => TxnCommand<K>;
}

/** Lock waits at a time; further requests are answered as if they had timed out. */
const WAITERS_MAX = 65_536;
/** Bytes of a key that an error text shows. */
const SHOWN_KEY_BYTES = 64;

export class RaftTxnStorage implements TxnStorage {
  readonly concurrencyManager = new ConcurrencyManager(0n);
  readonly maxTs: MaxTs;
  readonly jobs: JobScheduler;
  readonly readers: Readers;
  readonly scheduler: TxnScheduler;
  readonly adds: AddRounds;
  readonly commitDelay: CommitDelay;
  readonly commitWaits: CommitWaits;
  private readonly contention: ContendedKeys;
  private readonly preparer: ReadPreparer;
  private readonly readDeps: ReadPreparerDeps;
  private readonly reads: TxnReads;
  private readonly points: TxnPoints;
  private readonly scans: TxnScans;
  private readonly waits: LockWaitDriver;
  private readonly holds: KeyHolds;
  private readonly manager: LockManager;
  private readonly deadlocks: DeadlockDriver;
  private readonly memoryLocks: MemoryLockKeeper;
  private readonly addRates: AddRates;
  private readonly flashbacks: Flashbacks;

  constructor(
    private readonly options: StorageOptions,
    private readonly deps: TxnStorageDeps,
  ) {
    const { concurrencyManager } = this;
    this.jobs = deps.jobs;
    const txnMetrics = new TxnMetrics(deps.registry);
    // Slices of the pool run in turns of their own, so a scan may enter the arena.
    const openScan = options.enableRequestBatch ? openKernelScan(deps.kernels, openVersionScan) : openVersionScan;
    const shared: TxnDeps = { ...deps, options, txnMetrics, concurrencyManager, openScan };
    this.maxTs = new MaxTs(options.txn, { ...deps, concurrencyManager });
    this.readers = new Readers(deps.clock, () => deps.router.gcSafePoint.value);
    this.commitDelay = new CommitDelay(deps);
    this.commitWaits = new CommitWaits(deps, this.commitDelay);
    const { commitWaits, maxTs, readers } = this;
    const readDeps = { ...shared, commitWaits, maxTs, readers, safeTs: deps.safeTs };
    const preparer = new ReadPreparer(readDeps);
    this.preparer = preparer;
    this.readDeps = readDeps;
    deps.router.judgeReads?.((checks) => {
      const startedMs = deps.clock.monotonicMs();
      const verdict = judgeChecks(concurrencyManager, checks);
      txnMetrics.onReplicaCheck(deps.clock.monotonicMs() - startedMs, verdict.length > 0);
      return verdict;
    });
    this.memoryLocks = new MemoryLockKeeper(options.txn, deps);
    this.scans = new TxnScans(readDeps, preparer, deps.pool, this.memoryLocks);
    this.points = new TxnPoints(readDeps, deps.kernels);
    const points = options.enableRequestBatch ? this.points : undefined;
    this.reads = new TxnReads(readDeps, preparer, this.scans, points);
    const { wakeUpDelayMs, waitForLockTimeoutMs } = options.txn;
    const lockMetrics = new LockManagerMetrics(deps.registry);
    this.deadlocks = new DeadlockDriver({
      ...deps,
      metrics: lockMetrics,
      transport: deps.deadlockTransport,
      ttlMs: waitForLockTimeoutMs,
      onFound: (found) => this.waits.onDeadlock(found),
    });
    const manager = new LockManager({ waitForLockTimeoutMs, wakeUpDelayMs, waitersMax: WAITERS_MAX }, this.deadlocks);
    this.manager = manager;
    this.holds = new KeyHolds(options.txn, deps);
    this.waits = new LockWaitDriver({
      ...deps,
      metrics: lockMetrics,
      manager,
      holds: this.holds,
      resume: (blocked, lockDeadlineMs) =>
        this.adds.afterTurn(blocked.wait.key, () => this.scheduler.resume(blocked, lockDeadlineMs)),
    });
    this.contention = new ContendedKeys(deps.clock);
    this.scheduler = new TxnScheduler({
      ...shared,
      commitDelay: this.commitDelay,
      commitWaits: this.commitWaits,
      hasWaitingWriter: (key) => manager.hasWaitingWriter(key),
      contention: this.contention,
      kernels: deps.kernels,
      quota: deps.quota,
      commandOf: deps.commandOf ?? commandOf,
      maxTs: this.maxTs,
      lockWaits: this.waits,
      holds: this.holds,
      memoryLocks: this.memoryLocks,
    });
    this.addRates = new AddRates(deps.clock);
    this.adds = new AddRounds({
      ...shared,
      rates: this.addRates,
      scheduler: this.scheduler,
      commitDelay: this.commitDelay,
      commitWaits: this.commitWaits,
      isHeld: (command, keys) => !this.holds.isEmpty && this.holds.obstacle(command, keys) !== undefined,
    });
    this.flashbacks = new Flashbacks(deps, (ctx, request, details) => this.scheduler.run(ctx, request, details));
    txnMetrics.bind(() => this.gauges());
    lockMetrics.bind(manager, this.deadlocks);
  }

  /** Takes over changed options; waits that have begun keep their deadlines. */
  reconfigure(): void {
    const { wakeUpDelayMs, waitForLockTimeoutMs } = this.options.txn;
    this.manager.setOptions({ waitForLockTimeoutMs, wakeUpDelayMs, waitersMax: WAITERS_MAX });
    this.deadlocks.setTtl(waitForLockTimeoutMs);
  }

  get(
    ctx: TxnContext,
    key: Uint8Array,
    version: bigint,
    details: ExecDetails,
    keyOnly = false,
  ): TxnReply<GetResult> | Promise<TxnReply<GetResult>> {
    return this.patiently(ctx, () =>
      this.reads.get(this.preparer.contextAt(ctx, version), key, version, details, keyOnly),
    );
  }

  getMany(ctx: TxnContext, list: PointList, details: ExecDetails, sink: GroupSink): boolean | Promise<boolean> {
    return this.points.getMany(ctx, list, details, sink);
  }

  batchGet(
    ctx: TxnContext,
    keys: readonly Uint8Array[],
    version: bigint,
    details: ExecDetails,
    bytesMax?: number,
  ): TxnReply<readonly TxnPair[]> | Promise<TxnReply<readonly TxnPair[]>> {
    return this.patiently(ctx, () =>
      this.reads.batchGet(this.preparer.contextAt(ctx, version), keys, version, details, bytesMax),
    );
  }

  bufferBatchGet(
    ctx: TxnContext,
    keys: readonly Uint8Array[],
    startTs: bigint,
    details: ExecDetails,
  ): Promise<TxnReply<readonly TxnPair[]>> {
    return this.scans.bufferBatchGet(ctx, keys, startTs, details);
  }

  async fileBytes(cf: CfName, { end, start }: KeyRange): Promise<number> {
    const [{ engine }, range] = [this.deps, dataRange(start, end)];
    return engine.approximateSizeLater?.(cf, range) ?? engine.approximateSize(cf, range);
  }

  scan(
    ctx: TxnContext,
    request: TxnScanRequest,
    details: ExecDetails,
    encoder?: ScanRows,
  ): Promise<TxnReply<readonly TxnPair[]>> {
    // Only a scan that has failed as a whole can run again: the encoder has taken nothing then.
    const scan = () => this.scans.scan(this.preparer.contextAt(ctx, request.version), request, details, encoder);
    return Promise.resolve(this.patiently(ctx, scan, (reply) => (reply.ok ? undefined : finishingIn(reply))));
  }

  /** A reader that knows of other locks resolves them itself, and may hold some that the writer waits for. */
  private patiently<R extends TxnReply<GetResult | readonly TxnPair[]>>(
    ctx: TxnContext,
    read: () => R | Promise<R>,
    lockIn: (reply: R) => LockInfo | undefined = finishingIn,
  ): R | Promise<R> {
    return ctx.isOwnClient && !ctx.mustNotWait && ctx.resolvedLocks.length === 0
      ? this.commitWaits.around(read, lockIn)
      : read();
  }

  across(ctx: TxnContext, keys: readonly Uint8Array[]): TxnContext | Promise<TxnContext> {
    const region = this.deps.router.delegate(ctx.regionId)?.region;
    if (region?.version !== ctx.version || ctx.replicaRead || ctx.staleRead) return ctx;
    if (keys.every((key) => keyInRange(key, region.startKey, region.endKey))) return ctx;
    const within = (span: RegionSpan | undefined): TxnContext =>
      span === undefined || span.length === 1 ? { ...ctx, ...span?.[0]?.header } : { span, ...ctx };
    const span = this.deps.kv.spanOf(keys);
    return span instanceof Promise ? span.then(within) : within(span);
  }

  checkOf(given: TxnContext, reads: CommitReads): CommitCheck | Promise<CommitCheck> {
    const checkIn = (ctx: TxnContext): CommitCheck => ({
      reads,
      at: (commitTs) => checkReads(this.readDeps, ctx, reads, commitTs),
    });
    const ctx = this.across(given, keysOfReads(reads));
    return ctx instanceof Promise ? ctx.then(checkIn) : checkIn(ctx);
  }

  checkPage(given: TxnContext, request: CheckRequest): TxnReply<CheckedPage> | Promise<TxnReply<CheckedPage>> {
    const checkIn = (ctx: TxnContext) => checkPage(this.readDeps, this.preparer, ctx, request);
    const keys = request.items.map(({ key }) => key);
    const ctx = this.across(given, keys);
    return ctx instanceof Promise ? ctx.then(checkIn) : checkIn(ctx);
  }

  countAdds(ctx: TxnContext, keys: readonly Uint8Array[]): number[] | undefined {
    const isServed = this.deps.kv.check(ctx).ok && refuseRead(this.readDeps, "count_adds", ctx, keys) === undefined;
    return isServed ? keys.map((key) => this.addRates.note(key)) : undefined;
  }

  readRanges<T>(
    ctx: TxnContext,
    request: RangesRequest,
    details: ExecDetails,
    open: OpenRangeJob<T>,
  ): Promise<TxnReply<T>> {
    return this.scans.readRanges(this.preparer.contextAt(ctx, request.version), request, details, open);
  }

  /** Returns the snapshot that a read of encoded keys at `ts` may use. The caller closes it. */
  async snapshotAt(ctx: TxnContext, ts: bigint, range: KeyRange): Promise<TxnReply<RegionSnapshot>> {
    const { preparer } = this;
    return preparer.raised(ctx, ts, () => {
      const blocked = preparer.blocked({ ctx, tag: "backup" }, readPointOf(ctx, ts), range);
      if (blocked !== undefined) return blocked;
      return unwrap(
        preparer.open<TxnReply<RegionSnapshot>>(ctx, ts, range, {
          outside: () => undefined,
          onBlocked: (lock) => ok(failed({ kind: "keyIsLocked", lock })),
          use: (snapshot) => ok(ok(snapshot)),
        }),
      );
    });
  }

  scanLock(ctx: TxnContext, request: ScanLockRequest, details: ExecDetails): Promise<TxnReply<readonly LockInfo[]>> {
    return this.scans.scanLock(ctx, request, details);
  }

  run<K extends TxnCommandKind>(
    ctx: TxnContext,
    request: RequestOf<K>,
    details: ExecDetails,
  ): Promise<TxnReply<ResultOf<K>>> {
    // Before the rollback runs: a writer that is still in the queue keeps a shared lock closed.
    if (request.kind === "pessimisticRollback") this.waits.withdraw(request);
    return this.scheduler.run<K>(ctx, request, details);
  }

  prepareFlashback(ctx: TxnContext, range: FlashbackRange, details: ExecDetails): Promise<TxnReply<undefined>> {
    return this.flashbacks.prepare(ctx, range, details);
  }

  flashback(ctx: TxnContext, range: FlashbackRange, details: ExecDetails): Promise<TxnReply<undefined>> {
    return this.flashbacks.finish(ctx, range, details);
  }

  noteTxnStatus(news: readonly TxnStatusReport[]): void {
    this.scheduler.noteTxnStatus(news);
  }

  mvccByKey(ctx: TxnContext, key: Uint8Array): Promise<TxnReply<MvccInfo>> {
    return this.reads.mvccByKey(ctx, key);
  }

  mvccByStartTs(
    ctx: TxnContext,
    startTs: bigint,
  ): Promise<TxnReply<{ readonly key: Uint8Array; readonly info: MvccInfo } | undefined>> {
    return this.scans.mvccByStartTs(ctx, startTs);
  }

  /**
   * Takes no latches and ignores locks, as in TiKV: it is for data that is no longer used. Both
   * ends of the range must be given; an empty range is refused.
   */
  async deleteRange(
    ctx: TxnContext,
    startKey: Uint8Array,
    endKey: Uint8Array,
    notifyOnly: boolean,
  ): Promise<Reply<void>> {
    const command = "delete_range";
    const { gaps, kv, onCommand, unlogged } = this.deps;
    onCommand(command);
    const check = { storage: this.options.apiVersion, request: ctx.apiVersion, command };
    const refused = checkTxnRange(check, startKey, endKey);
    if (refused !== undefined) return keyFailure(textOfInvalid(refused));
    const peer = kv.check(ctx);
    if (!peer.ok) return peer;
    if (compareBytes(startKey, endKey) >= 0) {
      const [start, end] = [startKey, endKey].map((key) => toHex(key.subarray(0, SHOWN_KEY_BYTES)));
      return keyFailure(`invalid delete range command, start_key: ${start}, end_key: ${end}`);
    }
    const outside = rangeFailure(startKey, endKey, peer.value.region);
    if (outside !== undefined) return outside;
    const batch = kv.newBatch();
    if (!notifyOnly) {
      const [start, end] = [dataKey(startKey), dataEndKey(endKey)];
      for (const cf of DELETION_ORDER) batch.deleteRange(cf, start, end);
    }
    if (batch.count === 0 && !notifyOnly) return ok(undefined);
    const write = (gap?: FeedGap): Promise<Reply<void>> => {
      if (gap !== undefined) putGap(batch, gap);
      return kv.write(peer.value, ctx, batch, { frees: true, isTxn: true });
    };
    const place = { keys: { start: startKey, end: endKey }, peer: peer.value };
    return unlogged.guard(() => (notifyOnly ? write() : gaps.around(place, write)));
  }

  safeTs(startKey: Uint8Array, endKey: Uint8Array): bigint {
    return this.deps.safeTsOfRange(startKey, endKey);
  }

  lockWaits(): readonly LockWait[] {
    return this.waits.entries();
  }

  detect(request: DeadlockRequest): Result<DeadlockFound | undefined, "notLeader"> {
    return this.deadlocks.serve(request);
  }

  private gauges(): TxnGauges {
    const { concurrencyManager } = this;
    return {
      runningCommands: this.scheduler.running,
      memory: this.scheduler.memoryUse,
      statusCache: this.scheduler.rememberedTxns,
      maxTs: concurrencyManager.maxTs,
      maxTsLimit: this.maxTs.limit,
      memoryLocks: {
        count: concurrencyManager.size,
        minTs: concurrencyManager.minLockTs(),
      },
      pessimisticLockBytes: this.memoryLocks.bytes,
      pessimisticLocks: this.memoryLocks.counts,
    };
  }

  /** Returns the part of `txnStatus` that is known here; see status.ts. */
  status(): Omit<TxnStatusSources, "gcSafePoint" | "resolvedTs"> {
    const { held, waiting } = this.scheduler.latches;
    const { bytes, size } = this.memoryLocks;
    return {
      gauges: this.gauges(),
      nowMs: this.deps.clock.monotonicMs(),
      oldestCommands: this.scheduler.oldest(COMMANDS_SHOWN),
      latches: { held, waiting },
      lockWaits: this.waits.entries(),
      contended: this.contention.top(CONTENDED_SHOWN),
      detector: this.deadlocks.current,
      pessimisticLocks: { count: size, bytes },
    };
  }

  /** Commands under way. */
  get running(): number {
    return this.scheduler.running;
  }

  /**
   * Starts to read PD's clock, and makes new leaders ask PD for a timestamp at once. Otherwise the
   * first async commit of each would be refused.
   */
  start(): void {
    this.maxTs.start();
    const ask = (peer: ReadDelegate): void => {
      if (peer.isLeader) this.maxTs.isSynced({ peer, term: peer.term });
    };
    for (const peer of this.deps.router.delegates()) ask(peer);
    this.deps.router.watch?.(ask);
  }

  /** Ends lock waits and background requests; commands under way end by themselves. */
  close(): void {
    this.commitDelay.release();
    this.maxTs.stop();
    this.waits.close();
    this.holds.close();
    this.deadlocks.close();
  }
}
