/**
 * The change feed of a store: admits subscriptions, passes the writes of watched regions to their
 * delegates, and ends subscriptions when their region changes or memory runs short. Without a stream it
 * runs no timer and taps no region, and with idle watches it runs no timer either.
 * Not here: rows (src/store/cdc), scans (scans.ts), resolved timestamps (advance.ts).
 * Source: tikv components/cdc/src/endpoint.rs.
 */

import { bufferBytes } from "../../../base/config/index.js";
import {
  type Clock,
  errorMessage,
  type KeyRange,
  type Logger,
  type MetricsRegistry,
  type Timers,
  textSpanOf,
} from "../../../base/index.js";
import type { BatchRecords } from "../../../engine/index.js";
import { API_VERSION, type ApiVersion } from "../../../format/codec/index.js";
import {
  NO_TIMESTAMP,
  notLeader,
  type RegionError,
  refusal,
  regionNotFound,
  restoreUnfinished,
  serverIsBusy,
} from "../../../format/region/index.js";
import { type FeedEnd, FeedQuota, type FeedRequest, Resolution, Subscription } from "../../cdc/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import { type FeedGap, isMissed, keysMeet } from "../../mvcc/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";
import type { FeedOptions } from "../options/feed.js";
import type { FeedGaps } from "../region/feed_gaps.js";
import { ownHeader } from "../region/own_reads.js";
import type { RaftKv } from "../region/raft_kv.js";
import { FeedAdvance, type FeedAdvanceDeps } from "./advance.js";
import { LiveRows } from "./live_rows.js";
import { FeedMetrics } from "./metrics.js";
import { FeedScans } from "./scans.js";
import type { Feed, FeedGroup, WatchedRegion } from "./state.js";
import { type FeedSink, FeedStream, type StreamOwner } from "./stream.js";

export interface ChangeFeedDeps extends Pick<FeedAdvanceDeps, "causalTs" | "resolver"> {
  nextTurn(next: () => void): void;
  readonly apiVersion: ApiVersion;
  readonly kv: Pick<RaftKv, "rawHistory" | "check" | "snapshot" | "waits">;
  readonly gaps: FeedGaps;
  readonly router: RegionRouter;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly scheduler: JobScheduler;
  readonly logger: Logger;
  readonly registry: MetricsRegistry;
}

const SUBSCRIPTION_OVERHEAD_BYTES = 1024;
/** A stream whose client has taken nothing for so long is ended, ms. */
const STALLED_MAX_MS = 5 * 60_000;
const CONGESTED: FeedEnd = { type: "congested" };

/** A subscription holds its bounds as user keys, encoded, and as text. */
function subscriptionBytes({ range }: FeedRequest): number {
  return SUBSCRIPTION_OVERHEAD_BYTES + 4 * (range.start.length + range.end.length);
}

/** Returns the item that takes the most bytes, if any takes some. */
function largest<T>(
  items: Iterable<T>,
  bytesOf: (item: T) => number,
): { readonly item: T; readonly bytes: number } | undefined {
  let found: { readonly item: T; readonly bytes: number } | undefined;
  for (const item of items) {
    const bytes = bytesOf(item);
    if (bytes > (found?.bytes ?? 0)) found = { item, bytes };
  }
  return found;
}

export class ChangeFeed {
  private readonly streams = new Set<FeedStream>();
  private readonly regions = new Map<number, WatchedRegion>();
  private readonly feeds = new Map<Subscription, Feed>();
  private readonly quota: FeedQuota;
  private readonly summaryQuota = new FeedQuota(bufferBytes("feedSummaries"));
  private readonly metrics: FeedMetrics;
  private readonly scans: FeedScans;
  private readonly liveRows: LiveRows;
  private readonly advance: FeedAdvance;
  private readonly owner: StreamOwner;
  private subscriptionsBytes = 0;
  private cancelTick: (() => void) | undefined;
  /** Whether a watched region was written, or a subscription has begun, since the last tick. */
  private hasNews = false;
  private isStopped = false;

  constructor(
    private readonly options: FeedOptions,
    private readonly deps: ChangeFeedDeps,
  ) {
    const quota = new FeedQuota(options.memoryQuotaBytes);
    const metrics = new FeedMetrics(deps.registry, deps.clock, () => ({
      streams: this.streams.size,
      regions: [...this.regions.values()],
      scans: this.scans.counts,
      quota,
    }));
    this.quota = quota;
    this.metrics = metrics;
    this.advance = new FeedAdvance(options.minTsIntervalMs, {
      ...deps,
      metrics,
    });
    this.scans = this.newScans();
    this.liveRows = this.newLiveRows();
    this.owner = this.newOwner();
    deps.router.watch?.((peer) => this.checkRegion(peer.regionId));
  }

  /** Opens a stream for a client. The caller closes it when the client has gone. */
  open(sink: FeedSink): FeedStream {
    const stream = new FeedStream(sink, this.owner);
    this.streams.add(stream);
    if (this.isStopped) stream.abort("stopping");
    else this.resumeTicks();
    return stream;
  }

  /**
   * Notes that the data of a range of encoded keys was deleted without the log. Regions that had locks
   * there would wait for them for ever, so their subscriptions begin anew.
   */
  onDestroyed(range: KeyRange): void {
    const span = textSpanOf(range);
    for (const region of [...this.regions.values()]) {
      const locks = region.delegate?.locks;
      if (locks === undefined || (locks.isLoaded && locks.within(span).length === 0)) continue;
      this.endRegion(region, { type: "region", error: regionNotFound(region.peer.regionId) });
    }
  }

  /** Ends the watches that miss the write of a gap. */
  onGap(gap: FeedGap): void {
    // An open gap has no timestamp from which a watch could go on. The next subscription meets it, and closes it.
    const end: FeedEnd = gap.isOpen
      ? { type: "region", error: serverIsBusy(NO_TIMESTAMP) }
      : { type: "gap", ts: gap.ts };
    for (const { feeds, peer } of [...this.regions.values()]) {
      if (!keysMeet(gap.keys, { start: peer.region.startKey, end: peer.region.endKey })) continue;
      for (const feed of [...feeds]) {
        const { keys, mindsGaps, request } = feed.subscription;
        if (mindsGaps && isMissed(gap, request.checkpointTs, keys)) this.finish(feed, end);
      }
    }
  }

  /** Ends all streams and closes all snapshots. Later streams are ended at once. */
  stop(): void {
    this.isStopped = true;
    this.advance.stop();
    for (const stream of [...this.streams]) stream.abort("stopping");
  }

  private newScans(): FeedScans {
    const { deps, metrics, quota } = this;
    return new FeedScans(this.options, {
      ...deps,
      metrics,
      quota,
      summaryQuota: this.summaryQuota,
      tap: (region, done) => {
        const tap = (index: number, batch: BatchRecords): void => this.onWrite(region, index, batch);
        deps.router.tapWrites?.(region.peer.regionId, tap, done);
      },
      gcSafePoint: deps.router.gcSafePoint,
      finish: (feed, end) => this.finish(feed, end),
      fail: (region, error) => this.fail(region, error),
      onInitialized: (feed) => {
        feed.group.awaited.delete(feed);
        this.hurry(feed);
      },
      relieve: () => this.relieve(),
    });
  }

  private newLiveRows(): LiveRows {
    return new LiveRows({
      waitingMaxBytes: this.options.waitingMaxBytes,
      kv: this.deps.kv,
      onSent: (subscriptions) => {
        for (const subscription of subscriptions) {
          const feed = this.feeds.get(subscription);
          if (feed !== undefined && subscription.request.isForLog !== true) this.hurry(feed);
        }
        this.relieve();
      },
      fail: (region, error) => this.fail(region, error),
      shed: (channel) => [...this.streams].find((it) => it.channel === channel)?.shed(CONGESTED),
    });
  }

  private newOwner(): StreamOwner {
    return {
      quota: this.quota,
      clock: this.deps.clock,
      timers: this.deps.timers,
      nextTurn: this.deps.nextTurn,
      subscribe: (stream, request) => this.subscribe(stream, request),
      finish: (feed, end) => this.finish(feed, end),
      hurry: (group, ts) => {
        this.resumeTicks();
        this.advance.hurry(group, ts);
      },
      onTaken: () => this.scans.wake(),
      onClosed: (stream, why) => {
        if (why === "notRead") this.metrics.abortedStreams.value++;
        this.streams.delete(stream);
        if (this.streams.size > 0) return;
        this.cancelTick?.();
        this.cancelTick = undefined;
      },
    };
  }

  private subscribe(stream: FeedStream, request: FeedRequest): void {
    const { regionId, requestId, version } = request;
    const refused = this.refusal(stream, request);
    if (refused !== undefined) {
      this.metrics.onEnded(refused);
      stream.refuse(request, refused);
      return;
    }
    const peer = this.deps.router.delegate(regionId) as ReadDelegate;
    const region = this.regions.get(regionId) ?? {
      ...{ peer, term: peer.term, version, restoreTs: this.deps.router.restore?.beganTs },
      ...{ feeds: new Set(), stage: "untapped", delegate: undefined },
    };
    const group: FeedGroup = stream.groups.get(requestId) ?? newGroup(requestId, stream);
    const unlist = (): void => {
      group.joint = undefined;
      group.feeds.delete(regionId);
      if (group.feeds.size === 0) stream.groups.delete(requestId);
    };
    const subscription = new Subscription(request, peer.region, stream.channel, group.resolution);
    const feed: Feed = { subscription, region, group, unlist };
    this.regions.set(regionId, region);
    region.feeds.add(feed);
    stream.groups.set(requestId, group);
    if (request.resolvesJointly === true) group.awaited.add(feed);
    group.kinds.add(request.isRaw ? "raw" : "txn");
    group.joint = undefined;
    group.feeds.set(regionId, feed);
    this.feeds.set(subscription, feed);
    this.subscriptionsBytes += subscriptionBytes(request);
    this.scans.add(feed);
    this.onNews();
  }

  /** Returns why a subscription may not begin; the checks are in TiKV's order. */
  private refusal(stream: FeedStream, request: FeedRequest): FeedEnd | undefined {
    const { isRaw, regionId, requestId, version } = request;
    if (isRaw && this.deps.apiVersion !== API_VERSION.V2) return { type: "unsupportedKeys" };
    if (this.scans.isFull) {
      return { type: "region", error: serverIsBusy("too many incremental scans wait") };
    }
    if (this.subscriptionsBytes + subscriptionBytes(request) > this.options.subscriptionsMaxBytes) {
      return { type: "region", error: serverIsBusy("the store has too many subscriptions") };
    }
    if (stream.groups.get(requestId)?.feeds.has(regionId) === true) return { type: "duplicate" };
    const error = this.regionError(regionId, version);
    return error === undefined ? undefined : { type: "region", error };
  }

  /** Returns an error unless this store leads the region, and that has the given version. */
  private regionError(regionId: number, version: number): RegionError | undefined {
    const peer = this.deps.router.delegate(regionId);
    if (peer === undefined) return regionNotFound(regionId);
    const checked = this.deps.kv.check({ ...ownHeader(peer), version });
    if (checked.ok) return undefined;
    return checked.error.type === "region" ? checked.error.error : regionNotFound(regionId);
  }

  /** Ends the subscriptions of a region that has another leader, term or version. */
  private checkRegion(regionId: number): void {
    const region = this.regions.get(regionId);
    if (region === undefined) return;
    const { peer, term, version } = region;
    const isSame = this.deps.router.delegate(regionId) === peer && peer.term === term;
    const error = this.regionError(regionId, version) ?? (isSame ? undefined : notLeader(peer));
    if (error !== undefined) this.endRegion(region, { type: "region", error });
    // It may have gained a replica.
    else this.resumeTicks();
  }

  private onWrite(region: WatchedRegion, index: number, batch: BatchRecords): void {
    // A write that comes before the delegate exists is in the snapshot that the delegate starts from.
    if (region.delegate === undefined) return;
    this.onNews();
    // A watch that was there before a restore must meet its refusal, like any request.
    if (region.restoreTs !== this.deps.router.restore?.beganTs) {
      this.endRegion(region, { type: "region", error: restoreUnfinished(region.peer.regionId) });
      return;
    }
    try {
      const entry = region.delegate.onWrite(index, batch);
      this.metrics.lateCommits.value += entry.lateCommits;
      this.liveRows.send(region, entry, batch.bytes.length);
      for (const gap of entry.openGaps) this.deps.gaps.adopt(gap);
    } catch (error) {
      this.fail(region, error);
    }
  }

  /** A watch can use its changes only when all of its subscriptions are resolved that far. */
  private hurry({ group, subscription }: Feed): void {
    if (subscription.request.isWatch) this.advance.hurry(group, subscription.newestTs);
  }

  /**
   * While the quota is exceeded, ends whatever takes the most: the subscriptions of the stream with the
   * longest queue, or those of the region with the most locks. A slow client does not harm others.
   */
  private relieve(): void {
    if (this.summaryQuota.isExceeded) this.clearLargestSummary();
    while (this.quota.isExceeded) {
      const stream = largest(this.streams, ({ channel }) => channel.queuedBytes);
      const region = largest(this.regions.values(), ({ delegate }) => delegate?.locks.sizeBytes ?? 0);
      if (region !== undefined && region.bytes > (stream?.bytes ?? 0)) {
        this.endRegion(region.item, CONGESTED);
      } else if (stream !== undefined && (stream.item.isSending || stream.item.channel.isHeld))
        stream.item.shed(CONGESTED);
      // The client waits for these events, and gets them in the next turn. So even a row that is larger
      // than the quota gets through.
      else return;
    }
  }

  private clearLargestSummary(): void {
    const summaries = [...this.regions.values()].flatMap(({ delegate }) =>
      delegate === undefined ? [] : Object.values(delegate.summaries),
    );
    largest(summaries, ({ sizeBytes }) => sizeBytes)?.item.clear();
  }

  private fail(region: WatchedRegion, error: unknown): void {
    const { regionId } = region.peer;
    this.deps.logger.error("the change feed cannot read a region", { region_id: regionId }, error);
    const message = `the change feed cannot read region ${regionId}: ${errorMessage(error)}`;
    this.endRegion(region, { type: "region", error: refusal(message) });
  }

  private endRegion(region: WatchedRegion, end: FeedEnd): void {
    for (const feed of [...region.feeds]) this.finish(feed, end);
  }

  private finish(feed: Feed, end: FeedEnd | undefined): void {
    const { region, subscription } = feed;
    if (subscription.state !== "waiting") region.delegate?.detach(subscription);
    subscription.finish(end);
    if (end !== undefined) this.metrics.onEnded(end);
    feed.unlist();
    if (feed.group.awaited.delete(feed)) this.hurry(feed);
    region.feeds.delete(feed);
    this.feeds.delete(subscription);
    this.subscriptionsBytes -= subscriptionBytes(subscription.request);
    this.scans.remove(feed);
    if (region.feeds.size > 0) return;
    const { regionId } = region.peer;
    this.regions.delete(regionId);
    region.delegate?.close();
    region.delegate = undefined;
    if (region.stage !== "untapped") this.deps.router.tapWrites?.(regionId, undefined, () => {});
  }

  private onNews(): void {
    this.hasNews = true;
    this.resumeTicks();
  }

  private resumeTicks(): void {
    this.cancelTick ??= this.deps.timers.after(this.options.minTsIntervalMs, this.tick);
  }

  private readonly tick = (): void => {
    this.cancelTick = undefined;
    if (this.isIdle()) return;
    this.hasNews = false;
    this.resumeTicks();
    for (const stream of [...this.streams]) {
      if (stream.stalledMs >= STALLED_MAX_MS) stream.abort("notRead");
    }
    this.relieve();
    this.scans.evictBlocked();
    const groups = [...this.streams].flatMap((stream) => [...stream.groups.values()]);
    this.advance.advanceAll(this.regions.values(), groups);
  };

  /** Whether the ticks can stop until the next write or request. The clock of a test moves without either. */
  private isIdle(): boolean {
    if (this.hasNews || this.deps.clock.isOfTest === true) return false;
    return [...this.streams].every(({ isSending }) => !isSending) && [...this.feeds.values()].every(needsNoTicks);
  }
}

/**
 * Ticks tell a client of locks whose writer may have died, and tell a leader with followers that it is cut off.
 * They also serve what a client has asked for in vain.
 */
function needsNoTicks({ group, region: { delegate, peer }, subscription }: Feed): boolean {
  const { request, resolution, state } = subscription;
  const isServed = state === "live" && !resolution.lags(group.wantedTs);
  return (
    request.advancesItself === true && isServed && delegate?.locks.sizeBytes === 0 && peer.region.peers.length === 1
  );
}

function newGroup(requestId: bigint, { channel }: FeedStream): FeedGroup {
  const resolution = new Resolution({ requestId, regionId: 0 }, channel);
  return {
    feeds: new Map(),
    wantedTs: 0n,
    kinds: new Set(),
    awaited: new Set(),
    resolution,
    joint: undefined,
    isApart: false,
  };
}
