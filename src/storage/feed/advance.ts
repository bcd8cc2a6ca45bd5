/**
 * Gives subscriptions their resolved timestamps: all of them at each interval, and those of a watch
 * also as soon as it has a change or asks for one.
 *
 * The argument is that of ../resolved_ts/advance.ts, with the delegate in place of a snapshot. Take T
 * from PD and raise max_ts to it. At any later moment at which this store certainly leads the region,
 * whatever commits at or below T has passed the delegate, or has a lock in its table or in memory. That
 * needs one more fact: the delegate gets a write in the turn in which the write is answered, and so
 * before its client goes on and before its lock in memory is released. A T stays good for ever, so a
 * watch asks PD only for a change above the last one.
 *
 * Raw writes of API V2 take their timestamps from the store's own batch. They are complete up to the
 * oldest one under way, and a later leader takes a newer batch (../raw/causal_ts.ts).
 * Source: tikv components/cdc/src/endpoint.rs register_min_ts_event.
 */
import type { Logger, Timers } from "../../base/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { ConcurrencyManager } from "../../txn/index.js";
import type { CausalTs } from "../raw/causal_ts.js";
import { confirmLeaders } from "../resolved_ts/confirm.js";
import type { CheckLeaderPort } from "../resolved_ts/leaders.js";
import type { FeedMetrics } from "./metrics.js";
import type { Feed, FeedGroup, WatchedRegion } from "./state.js";

export interface FeedAdvanceDeps {
  readonly concurrencyManager: ConcurrencyManager;
  readonly causalTs: Pick<CausalTs, "passedTs" | "refresh" | "settledTs">;
  readonly port: CheckLeaderPort;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: FeedMetrics;
  /** A timestamp of PD's; undefined when PD does not answer. */
  tso(): Promise<bigint | undefined>;
  nextTurn(next: () => void): void;
  /** Makes a leader that hibernates ask its followers through Raft. */
  wake(peer: ReadDelegate): void;
  /** Calls `use` if the log confirms the leader in its present term and epoch, as for a read. */
  asLeader(peer: ReadDelegate, use: () => void): Promise<void>;
}

/** Timestamps that were safe to promise when they were read, for the two kinds of keys. */
interface Limits {
  readonly txn: bigint;
  readonly raw: bigint;
}

/** The subscriptions that a round resolves, by region. True stands for one whose interval is over. */
type Due = Map<WatchedRegion, Map<Feed, boolean>>;

const FEEDS_PER_TURN = 2048;
/**
 * A missing lease usually comes with the next heartbeat, or its leader steps down. But after a failed
 * transfer a leader has none for the rest of its term, so after this time the log has to confirm it.
 */
const LEASE_PATIENCE_MS = 2000;

function addDue(due: Due, feed: Feed, isPeriodic: boolean): void {
  const feeds = due.get(feed.region) ?? new Map<Feed, boolean>();
  due.set(feed.region, feeds.set(feed, isPeriodic || feeds.get(feed) === true));
}

/** Returns whether a subscription is short of what its watch wants, and no lock is the reason. */
function lags({ group, subscription }: Feed): boolean {
  if (subscription.state !== "live" || subscription.resolvedTs >= group.wantedTs) return false;
  return (subscription.oldestLockTs ?? group.wantedTs) > subscription.resolvedTs;
}

export class FeedAdvance {
  /** The newest timestamp of PD. Invariant: max_ts has been raised to it. */
  private pdTs = 0n;
  private periodic: Iterable<WatchedRegion> | undefined;
  private urgent = new Set<FeedGroup>();
  private isRunning = false;
  /** Watches that a round could not satisfy. They are tried again, ever more rarely. */
  private readonly lagging = new Set<FeedGroup>();
  private retryMs = 1;
  private cancelRetry: (() => void) | undefined;
  /** Regions that hibernate and wait for the next question to their followers. */
  private unconfirmed: Due = new Map();
  private isConfirming = false;
  /** Regions without a lease that wait for their log. */
  private readonly askingLog = new Set<WatchedRegion>();
  private isStopped = false;

  constructor(
    private readonly intervalMs: number,
    private readonly deps: FeedAdvanceDeps,
  ) {}

  /** Resolves all subscriptions of these regions, also those that cannot move. */
  advanceAll(regions: Iterable<WatchedRegion>): void {
    // A store that does not answer must not hold up the regions that have a majority without it.
    for (const { peer } of this.unconfirmed.keys()) this.deps.wake(peer);
    this.periodic = regions;
    this.schedule();
  }

  /** Resolves the subscriptions of a watch up to `ts` as soon as that is safe. */
  hurry(group: FeedGroup, ts: bigint): void {
    if (ts > group.wantedTs) group.wantedTs = ts;
    this.urgent.add(group);
    this.retryMs = 1;
    this.schedule();
  }

  stop(): void {
    this.isStopped = true;
    this.cancelRetry?.();
  }

  /** Runs one round at a time. It begins in a later turn, when answered writes have left memory. */
  private schedule(): void {
    if (this.isRunning || this.isStopped) return;
    if (this.periodic === undefined && this.urgent.size === 0) return;
    this.isRunning = true;
    this.deps.nextTurn(() => {
      this.round()
        .catch((error: unknown) => this.deps.logger.error("advance the change feed", {}, error))
        .finally(() => {
          this.isRunning = false;
          this.schedule();
        });
    });
  }

  private async round(): Promise<void> {
    const { periodic = [], urgent } = this;
    this.periodic = undefined;
    this.urgent = new Set();
    const due: Due = new Map();
    for (const { feeds } of periodic) for (const feed of feeds) addDue(due, feed, true);
    for (const region of due.keys()) region.leaselessMs += this.intervalMs;
    for (const { feeds } of urgent) {
      for (const feed of feeds.values()) if (lags(feed)) addDue(due, feed, false);
    }
    await this.renewTimestamps(due);
    const limits = this.limits();
    let count = 0;
    for (const [region, feeds] of due) {
      if (count >= FEEDS_PER_TURN) {
        await new Promise<void>((resolve) => this.deps.nextTurn(resolve));
        count = 0;
      }
      count += feeds.size;
      const hasLease = region.peer.canReadLocally();
      if (hasLease || region.peer.isHibernating) region.leaselessMs = 0;
      if (hasLease) this.resolve(region, feeds, limits);
      else if (region.leaselessMs >= LEASE_PATIENCE_MS) this.askLog(region, feeds, limits);
      else if (!region.peer.isHibernating) this.postpone(feeds);
      else for (const [feed, isPeriodic] of feeds) addDue(this.unconfirmed, feed, isPeriodic);
    }
    this.confirm();
  }

  /** Asks PD, if a subscription needs more than the timestamps that the store has. */
  private async renewTimestamps(due: Due): Promise<void> {
    const { causalTs, concurrencyManager, metrics, tso } = this.deps;
    const known = { txn: this.pdTs, raw: causalTs.passedTs };
    const needs = { txn: false, raw: false };
    for (const feeds of due.values()) {
      for (const [{ group, subscription }, isPeriodic] of feeds) {
        const kind = subscription.request.isRaw ? "raw" : "txn";
        needs[kind] ||= isPeriodic || group.wantedTs > known[kind];
      }
    }
    const [ts, isRenewed] = await Promise.all([
      needs.txn ? tso() : this.pdTs,
      !needs.raw || causalTs.refresh(),
    ]);
    if (ts === undefined || !isRenewed) metrics.advanceFailures.tso++;
    if (ts === undefined || ts <= this.pdTs) return;
    concurrencyManager.updateMaxTs(ts);
    this.pdTs = ts;
  }

  private limits(): Limits {
    return { txn: this.pdTs, raw: this.deps.causalTs.settledTs };
  }

  /** The caller has made sure, after it read `limits`, that this store leads the region. */
  private resolve(region: WatchedRegion, feeds: Map<Feed, boolean>, limits: Limits): void {
    const { startKey, endKey } = region.peer.region;
    let txnTs = limits.txn;
    this.deps.concurrencyManager.readRangeCheck(startKey, endKey, (_, { startTs }) => {
      if (startTs < txnTs) txnTs = startTs;
      return undefined;
    });
    for (const [feed, isPeriodic] of feeds) {
      const { subscription } = feed;
      const ts = subscription.request.isRaw ? limits.raw : txnTs;
      if (subscription.state !== "live" || ts === 0n) continue;
      // A client that does not read gets one at a time, so that they do not pile up.
      const isWanted = lags(feed) || (isPeriodic && !subscription.hasResolvedQueued);
      if (isWanted) subscription.resolve(ts, isPeriodic);
      if (lags(feed)) this.retry(feed.group);
    }
  }

  /** The leader has no lease at the moment. */
  private postpone(feeds: Map<Feed, boolean>): void {
    this.deps.metrics.advanceFailures.lease++;
    for (const feed of feeds.keys()) if (lags(feed)) this.retry(feed.group);
  }

  /** Resolves a region once its log has confirmed the leader. It asks one question at a time. */
  private askLog(region: WatchedRegion, feeds: Map<Feed, boolean>, limits: Limits): void {
    if (this.askingLog.has(region)) {
      this.postpone(feeds);
      return;
    }
    this.askingLog.add(region);
    this.deps
      .asLeader(region.peer, () => this.resolve(region, feeds, limits))
      .catch((error: unknown) => this.deps.logger.error("confirm the leader of a feed", {}, error))
      .finally(() => this.askingLog.delete(region));
  }

  /** Asks the followers of the regions that hibernate, which wakes none of them. */
  private confirm(): void {
    if (this.isConfirming || this.unconfirmed.size === 0 || this.isStopped) return;
    const asked = this.unconfirmed;
    this.isConfirming = true;
    this.unconfirmed = new Map();
    const limits = this.limits();
    const leaders = [...asked.keys()].map(({ peer }) => peer);
    confirmLeaders(leaders, this.deps.port)
      .then((isConfirmed) => {
        for (const [region, feeds] of asked) {
          const { peer } = region;
          if (isConfirmed(peer) || peer.canReadLocally()) this.resolve(region, feeds, limits);
          else {
            // A leader that is cut off steps down only when it is awake. That ends its feeds, which
            // would otherwise fall silent for ever.
            this.deps.wake(peer);
            this.postpone(feeds);
          }
        }
      })
      .catch((error: unknown) => this.deps.logger.error("confirm leaders of feeds", {}, error))
      .finally(() => {
        this.isConfirming = false;
        this.confirm();
      });
  }

  /** What has held a watch back, a write under way or a missing lease, ends without a notice. */
  private retry(group: FeedGroup): void {
    if (this.retryMs >= this.intervalMs || this.isStopped) return;
    this.lagging.add(group);
    this.cancelRetry ??= this.deps.timers.after(this.retryMs, () => {
      this.cancelRetry = undefined;
      this.retryMs *= 2;
      for (const lagging of this.lagging) this.urgent.add(lagging);
      this.lagging.clear();
      this.schedule();
    });
  }
}
