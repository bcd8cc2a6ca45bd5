/**
 * Brings subscriptions from their request to their live rows. A few have a place at a time, and only
 * those take a snapshot. The first one of a region also makes the region ready:
 *
 * 1. It has the writes of the region tapped, and waits until all earlier ones are in the engine.
 * 2. It loads the locks from a snapshot. The delegate takes the writes above that snapshot's index.
 *
 * Then each subscription takes a snapshot of its own. It scans that, and gets the live rows of the
 * entries above its index, so that no entry is missed or taken twice.
 * Source: tikv components/cdc/src/initializer.rs.
 */
import { type Clock, MIB, type Timers } from "../../../base/index.js";
import {
  NO_TIMESTAMP,
  type RegionError,
  refusal,
  serverIsBusy,
} from "../../../format/region/index.js";
import {
  FeedDelegate,
  type FeedEnd,
  type FeedQuota,
  type FeedRequest,
  type FeedScan,
  IncrementalScan,
  LockLoad,
  type ScanStep,
} from "../../cdc/index.js";
import { type JobScheduler, type Portion, RateLimiter } from "../../jobs/index.js";
import type { FeedOptions } from "../options/feed.js";
import type { CausalTs } from "../raw/causal_ts.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import type { RaftKv } from "../region/raft_kv.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { FeedMetrics } from "./metrics.js";
import type { Feed, WatchedRegion } from "./state.js";

/** A scan waits while its stream has this many bytes queued, or its share of the quota. */
const QUEUED_BYTES_MAX = 4 * MIB;
/** A step that misses memory fetches the values of all its entries, whose sizes it does not know yet. */
const STEP_ENTRIES_MAX = 128;
/** A scan that has waited so long for its client gives its place to others that need one, ms. */
const BLOCKED_MAX_MS = 5000;

export interface FeedScansDeps {
  readonly kv: Pick<RaftKv, "rawHistory" | "snapshot">;
  readonly causalTs: Pick<CausalTs, "passedTs" | "refresh">;
  readonly gcSafePoint: { readonly value: bigint };
  readonly quota: FeedQuota;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: FeedMetrics;
  readonly scheduler: JobScheduler;
  /** Has the writes of a region passed to its delegate, and calls back when none can be missed. */
  tap(region: WatchedRegion, done: () => void): void;
  finish(feed: Feed, end: FeedEnd): void;
  /** Ends the subscriptions of a region whose data cannot be read. */
  fail(region: WatchedRegion, error: unknown): void;
  onInitialized(feed: Feed): void;
  /** Called after each step, which may have taken memory. */
  relieve(): void;
}

/** A scan with the snapshot that it reads. */
interface Reading {
  readonly snapshot: RegionSnapshot;
  readonly scan: FeedScan;
  /** Cancels the step that is under way, if there is one. */
  cancel: (() => void) | undefined;
}

/** A subscription that has a place. */
interface Job {
  readonly startedMs: number;
  reading: Reading | undefined;
  /** Only a subscription of raw keys has something to ask PD. */
  pd: "unasked" | "asked" | "answered";
  /** Since when it waits for its client to read. */
  blockedMs: number | undefined;
}

export class FeedScans {
  /** In the order of their requests. */
  private readonly waiting = new Set<Feed>();
  private readonly running = new Map<Feed, Job>();
  /** The locks that are being loaded. Any job of the region carries that on. */
  private readonly loads = new Map<WatchedRegion, Reading>();
  private readonly queuedBytesMax: number;
  private readonly readLimit: RateLimiter;
  private readonly sendLimit: RateLimiter;
  private isScheduled = false;

  constructor(
    private readonly options: FeedOptions,
    private readonly deps: FeedScansDeps,
  ) {
    const share = options.memoryQuotaBytes / (4 * options.scanConcurrency);
    this.queuedBytesMax = Math.min(QUEUED_BYTES_MAX, share);
    this.readLimit = new RateLimiter(options.scanBytesPerSecond, deps);
    this.sendLimit = new RateLimiter(options.fetchBytesPerSecond, deps);
  }

  get counts(): { readonly waiting: number; readonly running: number } {
    return { waiting: this.waiting.size, running: this.running.size };
  }

  get isFull(): boolean {
    return this.waiting.size + this.running.size >= this.options.scansMax;
  }

  add(feed: Feed): void {
    this.waiting.add(feed);
    this.wake();
  }

  /** Forgets a subscription that has ended, and closes its snapshot. */
  remove(feed: Feed): void {
    if (this.waiting.delete(feed) || !this.running.has(feed)) return;
    this.deps.metrics.scans.aborted++;
    this.release(feed);
    // No snapshot stays open without a place. The next job of the region loads the locks anew.
    const { region } = feed;
    if (![...this.running.keys()].some((other) => other.region === region)) this.dropLoad(region);
  }

  /** Lets the scans go on, when the limits of speed allow it. */
  wake(): void {
    if (this.isScheduled || this.waiting.size + this.running.size === 0) return;
    this.isScheduled = true;
    const run = (): void => {
      this.isScheduled = false;
      this.pump();
    };
    this.deps.scheduler.schedule(
      "feed_scan",
      run,
      Math.max(this.readLimit.waitMs, this.sendLimit.waitMs),
    );
  }

  /** Ends the scans whose clients do not read, if others need their places. */
  evictBlocked(): void {
    const nowMs = this.deps.clock.monotonicMs();
    const blocked = [...this.running].filter(
      ([, { blockedMs = nowMs }]) => nowMs - blockedMs >= BLOCKED_MAX_MS,
    );
    if (blocked.length === 0 || ![...this.waiting].some((feed) => !this.isBlocked(feed))) return;
    for (const [feed] of blocked) this.deps.finish(feed, { type: "congested" });
  }

  private isBlocked({ subscription }: Feed): boolean {
    return subscription.channel.queuedBytes >= this.queuedBytesMax;
  }

  /** Gives free places away, and lets each job make one step. */
  private pump(): void {
    const { clock } = this.deps;
    for (const feed of this.waiting) {
      if (this.running.size >= this.options.scanConcurrency) break;
      if (this.isBlocked(feed)) continue;
      this.waiting.delete(feed);
      const startedMs = clock.monotonicMs();
      this.running.set(feed, {
        startedMs,
        reading: undefined,
        pd: feed.subscription.request.isRaw ? "unasked" : "answered",
        blockedMs: undefined,
      });
    }
    for (const [feed, job] of this.running) {
      try {
        this.proceed(feed, job);
      } catch (error) {
        this.deps.fail(feed.region, error);
      }
    }
  }

  private proceed(feed: Feed, job: Job): void {
    if (!this.prepare(feed.region) || !this.hasAskedPd(feed, job)) return;
    if (this.isBlocked(feed)) {
      job.blockedMs ??= this.deps.clock.monotonicMs();
      return;
    }
    job.blockedMs = undefined;
    job.reading ??= this.begin(feed);
    if (job.reading === undefined) return;
    this.step(feed.region, job.reading, () => {
      this.deps.metrics.onScanned(this.deps.clock.monotonicMs() - job.startedMs);
      this.release(feed);
      this.deps.onInitialized(feed);
    });
  }

  /** Takes a region one step further, and returns whether it was ready before. */
  private prepare(region: WatchedRegion): boolean {
    if (region.stage === "ready") return true;
    if (region.stage === "untapped") {
      region.stage = "tapping";
      this.deps.tap(region, () => {
        region.stage = "tapped";
        this.wake();
      });
    } else if (region.stage === "tapped") {
      const load = this.loads.get(region) ?? this.beginLoad(region);
      this.step(region, load, () => {
        region.stage = "ready";
        this.loads.delete(region);
        close(load);
      });
    }
    return false;
  }

  private beginLoad(region: WatchedRegion): Reading {
    const load = this.open(region, (snapshot) => {
      region.delegate = new FeedDelegate(snapshot.appliedIndex(), this.deps.quota);
      return new LockLoad(new TxnSnapshot(snapshot, false), region.delegate.locks);
    });
    this.loads.set(region, load);
    return load;
  }

  private dropLoad(region: WatchedRegion): void {
    const load = this.loads.get(region);
    if (load === undefined) return;
    this.loads.delete(region);
    close(load);
    region.delegate?.locks.close();
    region.delegate = undefined;
  }

  /** Returns whether a job may take its snapshot, and else asks PD what a job of raw keys needs. */
  private hasAskedPd(feed: Feed, job: Job): boolean {
    if (job.pd !== "unasked") return job.pd === "answered";
    job.pd = "asked";
    void this.prepareRaw(feed.subscription.request).then((error) => {
      job.pd = "answered";
      this.wake();
      if (error !== undefined && this.running.has(feed)) {
        this.deps.finish(feed, { type: "region", error });
      }
    });
    return false;
  }

  /**
   * Has the history of raw keys kept; a watch cannot do without. Also, a raw write takes its timestamp
   * from a batch that may be older than the checkpoint, and would be left out. So the store takes a new one.
   */
  private async prepareRaw({
    checkpointTs,
    isWatch,
  }: FeedRequest): Promise<RegionError | undefined> {
    const { causalTs, kv } = this.deps;
    const heldBack = await kv.rawHistory.keep();
    if (heldBack?.isPassing === true) return serverIsBusy(heldBack.message);
    if (heldBack !== undefined && isWatch) return refusal(heldBack.message);
    const isFresh = causalTs.passedTs >= checkpointTs || (await causalTs.refresh());
    return isFresh ? undefined : serverIsBusy(NO_TIMESTAMP);
  }

  /** Takes the snapshot of a subscription; undefined if that is refused. */
  private begin(feed: Feed): Reading | undefined {
    const { region, subscription } = feed;
    const collectedTs = this.deps.gcSafePoint.value;
    const lostTs = subscription.request.isRaw ? this.deps.kv.rawHistory.lostTs : 0n;
    const safePoint = lostTs > collectedTs ? lostTs : collectedTs;
    if (subscription.request.checkpointTs < safePoint) {
      this.deps.metrics.oldCheckpoints.value++;
      if (subscription.request.isWatch) {
        this.deps.finish(feed, { type: "checkpointTooOld", safePoint });
        return undefined;
      }
    }
    return this.open(region, (snapshot) => {
      region.delegate?.attach(subscription, snapshot.appliedIndex());
      return new IncrementalScan(new TxnSnapshot(snapshot, false), subscription);
    });
  }

  private open({ peer }: WatchedRegion, scanOf: (snapshot: RegionSnapshot) => FeedScan): Reading {
    const snapshot = this.deps.kv.snapshot(peer);
    try {
      return { snapshot, scan: scanOf(snapshot), cancel: undefined };
    } catch (error) {
      snapshot.close();
      throw error;
    }
  }

  /** Begins a step of a scan, unless one is under way. */
  private step(region: WatchedRegion, reading: Reading, onComplete: () => void): void {
    const { fail, metrics, relieve, scheduler } = this.deps;
    const { scan, snapshot } = reading;
    const read = ({ bytes, items }: Portion): ScanStep =>
      scan.read(Math.min(items, STEP_ENTRIES_MAX), Math.min(bytes, this.queuedBytesMax));
    const use = ({ apply, isComplete, readBytes, sentBytes }: ScanStep): void => {
      reading.cancel = undefined;
      metrics.scanReadBytes.value += readBytes;
      metrics.scanSentBytes.value += sentBytes;
      this.readLimit.spend(readBytes);
      this.sendLimit.spend(sentBytes);
      apply();
      if (isComplete) onComplete();
      this.wake();
      relieve();
    };
    reading.cancel ??= scheduler.scheduleRead(
      "feed_scan",
      { snapshot, read, ahead: () => STEP_ENTRIES_MAX, use },
      (error) => fail(region, error),
    );
  }

  private release(feed: Feed): void {
    const reading = this.running.get(feed)?.reading;
    this.running.delete(feed);
    if (reading !== undefined) close(reading);
    this.wake();
  }
}

function close({ cancel, snapshot }: Reading): void {
  cancel?.();
  snapshot.close();
}
