/**
 * Brings subscriptions from their request to their live rows. A few have a place at a time, and only
 * those take a snapshot. The first one of a region also makes the region ready:
 *
 * 1. It has the writes of the region tapped, and waits until all earlier ones are in the engine.
 * 2. It loads the locks from a snapshot. The delegate takes the writes above that snapshot's index.
 *
 * Then each subscription takes a snapshot of its own. It scans that, and gets the live rows of the
 * entries above its index, so that no entry is missed or taken twice.
 *
 * A watch scans only what the region's summary does not rule out. Short and long scans have separate places. A watch
 * begins with the short ones, and gives its place up if it needs a survey (surveys.ts) or has much to read.
 * Source: tikv components/cdc/src/initializer.rs.
 */
import { type Clock, MIB, type Timers } from "../../../base/index.js";
import { NO_TIMESTAMP, type RegionError, refusal, serverIsBusy } from "../../../format/region/index.js";
import {
  BLOCK_KEYS_MAX,
  FeedDelegate,
  type FeedEnd,
  type FeedQuota,
  type FeedRequest,
  type FeedScan,
  IncrementalScan,
  type KeySummary,
  LockLoad,
  type ScanStep,
} from "../../cdc/index.js";
import { type JobScheduler, type Portion, RateLimiter } from "../../jobs/index.js";
import type { FeedOptions } from "../options/feed.js";
import type { CausalTs } from "../raw/causal_ts.js";
import type { FeedGaps } from "../region/feed_gaps.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import type { RaftKv } from "../region/raft_kv.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { FeedMetrics } from "./metrics.js";
import { closeScan, type Feed, type OpenScan, type WatchedRegion } from "./state.js";
import { Surveys } from "./surveys.js";

/** A scan waits while its stream has this many bytes queued, or its share of the quota. */
const QUEUED_BYTES_MAX = 4 * MIB;
/** A step that misses memory runs again, so it stays short. */
const STEP_ENTRIES_MAX = 128;
/** A scan that has waited so long for its client gives its place to others that need one, ms. */
const BLOCKED_MAX_MS = 5000;

export interface FeedScansDeps {
  readonly kv: Pick<RaftKv, "rawHistory" | "snapshot">;
  readonly causalTs: Pick<CausalTs, "passedTs" | "refresh">;
  readonly gaps: Pick<FeedGaps, "meet">;
  readonly gcSafePoint: { readonly value: bigint };
  readonly quota: FeedQuota;
  readonly summaryQuota: FeedQuota;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: FeedMetrics;
  readonly scheduler: JobScheduler;
  /** Has the writes of a region passed to its delegate, and calls back when all earlier ones are done. */
  tap(region: WatchedRegion, done: () => void): void;
  finish(feed: Feed, end: FeedEnd): void;
  /** Ends the subscriptions of a region whose data cannot be read. */
  fail(region: WatchedRegion, error: unknown): void;
  onInitialized(feed: Feed): void;
  /** Called after each step, which may have taken memory. */
  relieve(): void;
}

/** The scans of one length. */
interface Lane {
  /** In the order of their arrival. */
  readonly waiting: Set<Feed>;
  runningCount: number;
}

/** A subscription that has a place. */
interface Job {
  readonly lane: Lane;
  readonly startedMs: number;
  reading: OpenScan | undefined;
  /** Whether it waits for the summary to get the last writes of its snapshot. */
  awaitsWrites: boolean;
  /** Only a subscription of raw keys has something to ask PD. */
  pd: "unasked" | "asked" | "answered";
  /** Since when it waits for its client to read. */
  blockedMs: number | undefined;
}

export class FeedScans {
  private readonly short: Lane = { waiting: new Set(), runningCount: 0 };
  private readonly long: Lane = { waiting: new Set(), runningCount: 0 };
  private readonly surveys: Surveys;
  /** A watch waits for one survey at most. It scans what the summary has lost since. */
  private readonly surveyed = new WeakSet<Feed>();
  private readonly running = new Map<Feed, Job>();
  /** The locks that are being loaded. Any job of the region carries that on. */
  private readonly loads = new Map<WatchedRegion, OpenScan>();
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
    this.surveys = new Surveys(options.scanConcurrency, {
      open: (region, scanOf) => this.open(region, (snapshot) => scanOf(new TxnSnapshot(snapshot, false))),
      step: (region, reading, onComplete) => this.step(region, reading, onComplete),
      fail: deps.fail,
      onSurveyed: (feed) => {
        this.surveyed.add(feed);
        this.add(feed);
      },
    });
  }

  get counts(): { readonly waiting: number; readonly running: number } {
    const waiting = this.short.waiting.size + this.long.waiting.size + this.surveys.feedsCount;
    return { waiting, running: this.running.size };
  }

  get isFull(): boolean {
    return this.counts.waiting + this.running.size >= this.options.scansMax;
  }

  add(feed: Feed): void {
    (usesSummary(feed.subscription.request) ? this.short : this.long).waiting.add(feed);
    this.wake();
  }

  /** Forgets a subscription that has ended, and closes its snapshot. */
  remove(feed: Feed): void {
    this.short.waiting.delete(feed);
    this.long.waiting.delete(feed);
    if (this.surveys.remove(feed)) this.wake();
    if (!this.running.has(feed)) return;
    this.deps.metrics.scans.aborted++;
    this.release(feed);
    // No snapshot stays open without a place. The next job of the region loads the locks anew.
    const { region } = feed;
    if (![...this.running.keys()].some((other) => other.region === region)) this.dropLoad(region);
  }

  /** Lets the scans go on, when the limits of speed allow it. */
  wake(): void {
    if (this.isScheduled || this.counts.waiting + this.running.size === 0) return;
    this.isScheduled = true;
    const run = (): void => {
      this.isScheduled = false;
      this.pump();
    };
    this.deps.scheduler.schedule("feed_scan", run, Math.max(this.readLimit.waitMs, this.sendLimit.waitMs));
  }

  /** Ends the scans whose clients do not read, if others need their places. */
  evictBlocked(): void {
    const nowMs = this.deps.clock.monotonicMs();
    const blocked = [...this.running].filter(([, { blockedMs = nowMs }]) => nowMs - blockedMs >= BLOCKED_MAX_MS);
    for (const [feed, { lane }] of blocked) {
      if ([...lane.waiting].some((other) => !this.isBlocked(other))) this.deps.finish(feed, { type: "congested" });
    }
  }

  private isBlocked({ subscription }: Feed): boolean {
    return subscription.channel.queuedBytes >= this.queuedBytesMax;
  }

  /** Gives free places away, and lets each job make one step. */
  private pump(): void {
    this.admit(this.short);
    this.admit(this.long);
    for (const [feed, job] of this.running) {
      try {
        this.proceed(feed, job);
      } catch (error) {
        this.deps.fail(feed.region, error);
      }
    }
    this.surveys.pump();
  }

  private admit(lane: Lane): void {
    for (const feed of lane.waiting) {
      if (lane.runningCount >= this.options.scanConcurrency) break;
      if (this.isBlocked(feed)) continue;
      lane.waiting.delete(feed);
      lane.runningCount++;
      this.running.set(feed, {
        lane,
        startedMs: this.deps.clock.monotonicMs(),
        reading: undefined,
        awaitsWrites: false,
        pd: feed.subscription.request.isRaw ? "unasked" : "answered",
        blockedMs: undefined,
      });
    }
  }

  private proceed(feed: Feed, job: Job): void {
    if (!this.prepare(feed.region) || !this.hasAskedPd(feed, job)) return;
    if (this.isBlocked(feed)) {
      job.blockedMs ??= this.deps.clock.monotonicMs();
      return;
    }
    job.blockedMs = undefined;
    if (job.reading === undefined) {
      job.reading = this.begin(feed, job);
      if (job.reading === undefined || this.endsAtGap(feed)) return;
    }
    if (job.awaitsWrites) return;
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
        closeScan(load);
      });
    }
    return false;
  }

  private beginLoad(region: WatchedRegion): OpenScan {
    const load = this.open(region, (snapshot) => {
      const { quota, summaryQuota } = this.deps;
      region.delegate = new FeedDelegate(snapshot.appliedIndex(), quota, summaryQuota);
      return new LockLoad(new TxnSnapshot(snapshot, false), region.delegate.locks);
    });
    this.loads.set(region, load);
    return load;
  }

  private dropLoad(region: WatchedRegion): void {
    const load = this.loads.get(region);
    if (load === undefined) return;
    this.loads.delete(region);
    closeScan(load);
    region.delegate?.close();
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
  private async prepareRaw({ checkpointTs, isWatch }: FeedRequest): Promise<RegionError | undefined> {
    const { causalTs, kv } = this.deps;
    const refused = await kv.rawHistory.keep();
    if (refused?.isPassing === true) return serverIsBusy(refused.message);
    if (refused !== undefined && isWatch) return refusal(refused.message);
    const isFresh = causalTs.passedTs >= checkpointTs || (await causalTs.refresh());
    return isFresh ? undefined : serverIsBusy(NO_TIMESTAMP);
  }

  /** Takes the snapshot of a subscription; undefined if that is refused, or has to wait elsewhere. */
  private begin(feed: Feed, job: Job): OpenScan | undefined {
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
    const { request, span } = subscription;
    const summaries = usesSummary(request) ? region.delegate?.summaries : undefined;
    const summary = summaries?.[request.isRaw ? "raw" : "txn"];
    const planner = summary?.planner(span, request.checkpointTs);
    const plan = planner?.();
    if (summary && plan && job.lane === this.short && this.divert(feed, summary, plan.keysCount)) return undefined;
    return this.open(region, (snapshot) => {
      const index = snapshot.appliedIndex();
      region.delegate?.attach(subscription, index);
      const scan = new IncrementalScan(new TxnSnapshot(snapshot, false), subscription);
      if (plan && region.delegate?.hasTaken(index)) scan.limitTo(plan.parts);
      else if (planner) {
        // The engine shows a write before the tap gets it. Such a write makes no live row, because the snapshot
        // has it, and a plan made now would skip its key. So the plan waits until the tap has caught up.
        job.awaitsWrites = true;
        this.deps.tap(region, () => {
          scan.limitTo(planner().parts);
          job.awaitsWrites = false;
          this.wake();
        });
      }
      return scan;
    });
  }

  /** Ends a watch that has missed a gap. Call it after its snapshot is taken: the tap reports only later gaps. */
  private endsAtGap(feed: Feed): boolean {
    const { keys, mindsGaps, request } = feed.subscription;
    const ts = mindsGaps ? this.deps.gaps.meet(request.checkpointTs, keys) : undefined;
    if (ts !== undefined) this.deps.finish(feed, { type: "gap", ts });
    return ts !== undefined;
  }

  /** Takes the place of a watch whose scan is not known to be short, and returns whether it has. */
  private divert(feed: Feed, summary: KeySummary, keysCount: number): boolean {
    const { request, span } = feed.subscription;
    if (!this.surveyed.has(feed) && summary.firstGap(span, request.checkpointTs) !== undefined)
      this.surveys.add(feed, summary);
    else if (keysCount > BLOCK_KEYS_MAX) this.long.waiting.add(feed);
    else return false;
    this.release(feed);
    return true;
  }

  private open({ peer }: WatchedRegion, scanOf: (snapshot: RegionSnapshot) => FeedScan): OpenScan {
    const snapshot = this.deps.kv.snapshot(peer);
    try {
      return { snapshot, scan: scanOf(snapshot), cancel: undefined };
    } catch (error) {
      snapshot.close();
      throw error;
    }
  }

  /** Begins a step of a scan, unless one is under way. */
  private step(region: WatchedRegion, reading: OpenScan, onComplete: () => void): void {
    const { fail, metrics, relieve, scheduler } = this.deps;
    const { scan, snapshot } = reading;
    const read = (portion: Portion): ScanStep => {
      const bytes = Math.min(portion.bytes, this.queuedBytesMax);
      // A value that is on the disk looks empty, so the first run of a step asks for the values of all its entries.
      snapshot.cold?.boundFetches({ bytes, atOnce: this.options.valuesAtOnce });
      return scan.read(Math.min(portion.items, STEP_ENTRIES_MAX), bytes);
    };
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
    const { lane, reading } = this.running.get(feed) as Job;
    lane.runningCount--;
    this.running.delete(feed);
    if (reading !== undefined) closeScan(reading);
    this.wake();
  }
}

/** A log has one watch for all keys, for which a summary would only add to the cost of each write. */
function usesSummary({ isForLog, isWatch, standing }: FeedRequest): boolean {
  return isWatch && isForLog !== true && standing !== "all";
}
