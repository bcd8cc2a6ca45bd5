/**
 * Decides when subscriptions get resolved timestamps: all of them at each interval, and those of a watch
 * also as soon as it has a change or asks for one. A watch of several regions gets one timestamp for all of
 * them where it can, so that a change costs the same however many they are.
 *
 * ../resolved_ts/resolver.ts has the argument; here the applied locks are those of the delegate. That needs
 * one more fact: the delegate gets a write in the turn in which the write is answered, and so before its
 * client goes on and before its lock in memory is released.
 *
 * Raw writes of API V2 take their timestamps from the store's own batch. They are complete up to the
 * oldest one under way, and a later leader takes a newer batch (../raw/causal_ts.ts).
 * Source: tikv components/cdc/src/endpoint.rs register_min_ts_event.
 */
import { type KeyRange, type Logger, rethrowAssertion, type Timers } from "../../../base/index.js";
import type { Resolution } from "../../cdc/index.js";
import type { JobScheduler, Portion } from "../../jobs/index.js";
import type { CausalTs } from "../raw/causal_ts.js";
import type { FeedGaps } from "../region/feed_gaps.js";
import type { Leads, TsResolver } from "../resolved_ts/resolver.js";
import { jointOf } from "./joint.js";
import type { FeedMetrics } from "./metrics.js";
import type { Feed, FeedGroup, Joint, WatchedRegion } from "./state.js";

export interface FeedAdvanceDeps {
  readonly resolver: TsResolver;
  readonly causalTs: Pick<CausalTs, "passedTs" | "refresh" | "settledTs">;
  readonly gaps: Pick<FeedGaps, "holds">;
  readonly scheduler: JobScheduler;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: FeedMetrics;
}

/** Longest pause of a watch that waits for PD, which may be electing its leader. */
const PD_RETRY_MS = 100;

/** Timestamps that were safe to promise when they were read, for the two kinds of keys. */
interface Limits {
  readonly txn: bigint;
  readonly raw: bigint;
}

/** What waits to be resolved. True stands for one whose interval is over. */
type Due<T> = Map<T, boolean>;

/** What one resolved timestamp is about: a subscription, or all of a watch. */
interface Target {
  readonly resolution: Resolution;
  readonly keys: KeyRange;
  readonly request: { readonly isRaw: boolean };
  readonly mindsGaps: boolean;
}

function addDue<T>(due: Due<T>, item: T, isPeriodic: boolean): void {
  due.set(item, isPeriodic || due.get(item) === true);
}

export class FeedAdvance {
  private due: Due<FeedGroup> = new Map();
  private isRunning = false;
  /** Watches that a round could not satisfy. They are tried again, ever more rarely. */
  private readonly lagging = new Set<FeedGroup>();
  private retryMs = 1;
  private cancelRetry: (() => void) | undefined;
  /** Subscriptions whose leaders have no lease, and wait for the next confirmation. */
  private unconfirmed: Due<Feed> = new Map();
  private isConfirming = false;
  private isStopped = false;

  constructor(
    private readonly intervalMs: number,
    private readonly deps: FeedAdvanceDeps,
  ) {}

  /** Resolves all subscriptions, also those that cannot move. */
  advanceAll(regions: Iterable<WatchedRegion>, groups: Iterable<FeedGroup>): void {
    this.wake(this.unconfirmed.keys());
    for (const { peer } of regions) this.deps.resolver.onInterval(peer, this.intervalMs);
    for (const group of groups) {
      const question = group.joint?.question;
      group.isApart = question?.isOld === true;
      if (question !== undefined) question.isOld = true;
      if (group.isApart) this.wake(group.feeds.values());
      this.schedule(group, true);
    }
  }

  /** Resolves the subscriptions of a watch up to `ts` as soon as that is safe. */
  hurry(group: FeedGroup, ts: bigint): void {
    if (ts > group.wantedTs) group.wantedTs = ts;
    this.retryMs = 1;
    this.schedule(group, false);
  }

  stop(): void {
    this.isStopped = true;
    this.cancelRetry?.();
  }

  /** A store that does not answer must not hold up the regions that have a majority without it. */
  private wake(feeds: Iterable<Feed>): void {
    for (const { region } of feeds) this.deps.resolver.deps.wake(region.peer);
  }

  private schedule(group: FeedGroup, isPeriodic: boolean): void {
    // The client can use nothing before the last scan ends, and that hurries the watch again.
    if (!isPeriodic && group.awaited.size > 0) return;
    addDue(this.due, group, isPeriodic);
    this.run();
  }

  /** Runs one round at a time. It begins in a later step, when answered writes have left memory. */
  private run(): void {
    if (this.isRunning || this.isStopped || this.due.size === 0) return;
    this.isRunning = true;
    this.deps.scheduler
      .step("feed_resolve", () => this.round())
      .catch(this.report)
      .finally(() => {
        this.isRunning = false;
        this.run();
      });
  }

  private readonly report = (error: unknown): void => {
    rethrowAssertion(error);
    this.deps.logger.error("advance the change feed", {}, error);
  };

  private async round(): Promise<void> {
    const { due } = this;
    this.due = new Map();
    await this.renewTimestamps(due);
    await this.inSteps(this.resolveGroups(due, this.limits()));
    this.confirm();
  }

  /** Runs work that yields after each subscription. A watch waits for it, so it begins at once. */
  private async inSteps(work: Iterator<void>): Promise<void> {
    const { scheduler } = this.deps;
    let isDone = false;
    const step = ({ items }: Portion): void => {
      for (let left = items; left > 0 && !isDone; left--) isDone = work.next().done === true;
    };
    scheduler.runNow("feed_resolve", step);
    while (!isDone) await scheduler.step("feed_resolve", step);
  }

  /** Asks PD, if a subscription needs more than the timestamps that the store has. */
  private async renewTimestamps(due: Due<FeedGroup>): Promise<void> {
    const { causalTs, metrics, resolver } = this.deps;
    const known = { txn: resolver.ts, raw: causalTs.passedTs };
    const needs = { txn: false, raw: false };
    for (const [{ kinds, wantedTs }, isPeriodic] of due) {
      for (const kind of kinds) needs[kind] ||= isPeriodic || wantedTs > known[kind];
    }
    const renewed = await Promise.all([!needs.txn || resolver.renew(), !needs.raw || causalTs.refresh()]);
    if (!renewed.includes(false)) return;
    metrics.advanceFailures.tso++;
    this.retryMs = Math.min(this.retryMs, PD_RETRY_MS);
  }

  private limits(): Limits {
    return { txn: this.deps.resolver.ts, raw: this.deps.causalTs.settledTs };
  }

  private *resolveGroups(due: Due<FeedGroup>, limits: Limits): Generator<void> {
    for (const [group, isPeriodic] of due) {
      if (this.resolveJointly(group, isPeriodic, limits)) yield;
      else for (const feed of group.feeds.values()) yield this.resolveFeed(feed, isPeriodic, limits);
    }
  }

  private resolveFeed(feed: Feed, isPeriodic: boolean, limits: Limits): void {
    const { group, region, subscription } = feed;
    if (subscription.state !== "live" || !(isPeriodic || subscription.resolution.lags(group.wantedTs))) return;
    if (region.peer.canReadLocally()) {
      this.resolve(group, subscription, isPeriodic, limits);
      return;
    }
    const { resolver } = this.deps;
    if (subscription.resolution.lags(group.wantedTs)) resolver.hurry(region.peer);
    if (resolver.needsConfirming(region.peer)) addDue(this.unconfirmed, feed, isPeriodic);
    else this.postpone(feed);
  }

  /** Returns false if the subscriptions of the watch must be resolved one by one. */
  private resolveJointly(group: FeedGroup, isPeriodic: boolean, limits: Limits): boolean {
    // The client ends dead writers, and must learn in which regions their locks are.
    if (group.isApart || (isPeriodic && group.resolution.oldestLockTs !== undefined)) return false;
    group.joint ??= jointOf(group, this.deps.resolver);
    const { joint } = group;
    if (joint === undefined) return false;
    if (joint.question !== undefined || !(isPeriodic || joint.resolution.lags(group.wantedTs))) return true;
    const allLead = joint.leaders.allLead();
    if (allLead === true) this.resolve(group, joint, isPeriodic, limits);
    else if (allLead !== false) this.awaitLeaders(group, joint, allLead, { isPeriodic, limits }).catch(this.report);
    return allLead !== false;
  }

  private async awaitLeaders(
    group: FeedGroup,
    joint: Joint,
    answer: Promise<boolean>,
    { isPeriodic, limits }: { readonly isPeriodic: boolean; readonly limits: Limits },
  ): Promise<void> {
    const { wantedTs } = group;
    joint.question = { isOld: false };
    const allLead = await answer.finally(() => {
      joint.question = undefined;
    });
    if (!allLead) group.isApart = true;
    if (!allLead || group.joint !== joint) {
      this.schedule(group, isPeriodic);
      return;
    }
    this.resolve(group, joint, isPeriodic, limits);
    if (group.wantedTs > wantedTs) this.schedule(group, false);
  }

  /** The caller has made sure, after it read `limits`, that this store leads the regions. */
  private resolve(group: FeedGroup, target: Target, isPeriodic: boolean, limits: Limits): void {
    const { keys, mindsGaps, request, resolution } = target;
    const isHeld = mindsGaps && this.deps.gaps.holds(keys);
    const ts = request.isRaw ? limits.raw : this.deps.resolver.belowMemoryLocks(keys, limits.txn);
    // A client that does not read gets one at a time, so that they do not pile up.
    const isWanted = resolution.lags(group.wantedTs) || (isPeriodic && !resolution.isQueued);
    if (isWanted && ts !== 0n && !isHeld) resolution.resolve(ts, isPeriodic);
    if (resolution.lags(group.wantedTs)) this.retry(group);
  }

  /** The leader has no lease at the moment. */
  private postpone({ group, subscription }: Feed): void {
    this.deps.metrics.advanceFailures.lease++;
    if (subscription.resolution.lags(group.wantedTs)) this.retry(group);
  }

  /** Has the leaders without a lease confirmed, one batch at a time. */
  private confirm(): void {
    if (this.isConfirming || this.unconfirmed.size === 0 || this.isStopped) return;
    const asked = this.unconfirmed;
    this.isConfirming = true;
    this.unconfirmed = new Map();
    const limits = this.limits();
    const leaders = new Set([...asked.keys()].map(({ region }) => region.peer));
    this.deps.resolver
      .confirm([...leaders])
      .then((leads) => this.inSteps(this.resolveConfirmed(asked, leads, limits)))
      .catch(this.report)
      .finally(() => {
        this.isConfirming = false;
        this.confirm();
      });
  }

  private *resolveConfirmed(asked: Due<Feed>, leads: Leads, limits: Limits): Generator<void> {
    for (const [feed, isPeriodic] of asked) {
      const { group, region, subscription } = feed;
      if (subscription.state !== "live") continue;
      if (leads(region.peer)) this.resolve(group, subscription, isPeriodic, limits);
      else this.postpone(feed);
      yield;
    }
  }

  /** What has held a watch back, a write under way or a missing lease, ends without a notice. */
  private retry(group: FeedGroup): void {
    if (this.retryMs >= this.intervalMs || this.isStopped) return;
    this.lagging.add(group);
    this.cancelRetry ??= this.deps.timers.after(this.retryMs, () => {
      this.cancelRetry = undefined;
      this.retryMs *= 2;
      for (const lagging of this.lagging) this.schedule(lagging, false);
      this.lagging.clear();
    });
  }
}
