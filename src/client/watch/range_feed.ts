/**
 * Keeps a range of keys subscribed through splits, merges, leader changes and dead writers. It divides the range into
 * spans, one for each region, and subscribes a span again when its subscription ends.
 *
 * Invariants: the spans cover the range without overlapping. A span that is not subscribed has resolved nothing, so the
 * owner's checkpoint stands still until the span has caught up.
 */
import { setMaxListeners } from "node:events";
import { compareBytes, logAssertion } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import type { ClientParts } from "../connect.js";
import { refusal } from "../errors.js";
import type { WireRange } from "../key_mode.js";
import type { Backoffer } from "../region/backoff.js";
import type { CachedRegion } from "../region/cache.js";
import { earlierEnd } from "../region/locator.js";
import { rangeProbe } from "../region/probe.js";
import { RELOAD } from "../region/request.js";
import type { TxnClientContext } from "../txn/context.js";
import type { LockResolver } from "../txn/lock/resolver.js";
import { lockPages } from "../txn/lock/scan.js";
import { WatchTooOldError, watchUnsupported } from "./errors.js";
import type { FeedStreams, StoreSubscription, StoreWatch, SubscribeRequest, SubscriptionEnd } from "./streams.js";
import { pauseAfter, tolerate } from "./transient_errors.js";
import type { FeedChange, Witness } from "./types.js";

/** What all watches of a client share. */
export interface FeedDeps {
  /** The parts for the watched kind of keys. */
  readonly parts: ClientParts;
  readonly isRaw: boolean;
  readonly context: TxnClientContext;
  readonly resolver: LockResolver;
  readonly streams: FeedStreams;
}

export interface FeedOwner {
  readonly standing: SubscribeRequest["standing"];
  /** Returns the range of timestamps for a new subscription. */
  window(): Pick<SubscribeRequest, "checkpointTs" | "untilTs">;
  /**
   * Throws if the cluster that has just responded lacks that history. After an outage, it may be a restored cluster.
   */
  admit(op: Backoffer, range: WireRange, signal: AbortSignal): Promise<void>;
  /** Reports a version that a region has sent; see lost_changes.ts. */
  onWitness?(regionId: number, witness: Witness): void;
  /** Returns the limits of one attempt to find a leader. */
  newOp(signal: AbortSignal): Backoffer;
  /** Returns whether the feed keeps retrying when such an attempt finds the cluster unavailable. */
  retriesOutages(): boolean;
  onChanges(changes: readonly FeedChange[]): void;
  /** What has arrived for a range may be incomplete, and will be sent again. */
  onReset(range: WireRange): void;
  /** `resolvedTs` or `isInitialized` may have changed. */
  onProgress(): void;
  /** The feed has stopped. */
  onFailed(error: unknown): void;
}

interface Span {
  range: WireRange;
  subscription: StoreSubscription | undefined;
  isInitialized: boolean;
  resolvedTs: bigint;
  /** The resolved timestamp at the last tick, and whether a lock keeps it from rising. */
  tickedTs: bigint;
  isHeldByLock: boolean;
  /** How many consecutive subscriptions have ended before they were initialized. */
  failures: number;
}

/** A store refuses a whole stream because of one of its watches. The other watches succeed on a later attempt. */
const REFUSALS_MAX = 5;

function spanOf(range: WireRange, failures = 0): Span {
  const progress = { isInitialized: false, resolvedTs: 0n, tickedTs: 0n, isHeldByLock: false };
  return { range, subscription: undefined, failures, ...progress };
}

/** Returns the StoreWatch whose resolved timestamp applies to a span. */
function watchOf({ isInitialized, subscription }: Span): StoreWatch | undefined {
  return isInitialized ? subscription?.watch : undefined;
}

/** A later timestamp for the whole watch shows that the lock is gone. */
function isHeld(span: Span): boolean {
  return span.isHeldByLock && raisedBy(watchOf(span), span.resolvedTs) === span.resolvedTs;
}

function raisedBy(watch: StoreWatch | undefined, ts: bigint): bigint {
  return watch !== undefined && watch.resolvedTs > ts ? watch.resolvedTs : ts;
}

export class RangeFeed {
  readonly #deps: FeedDeps;
  readonly #owner: FeedOwner;
  readonly #watchId: number;
  readonly #spans = new Set<Span>();
  readonly #stopping = new AbortController();
  /** The owner waits for all spans to be resolved this far. */
  #wantedTs: bigint;
  #isResolvingLocks = false;
  /** The cached result of #leastByStore(). Invariant: it is dropped when a span changes. */
  #summary: Map<StoreWatch | undefined, bigint> | undefined;

  /** Subscribes to the range. The owner is only called asynchronously. */
  constructor(range: WireRange, wantedTs: bigint, deps: FeedDeps, owner: FeedOwner) {
    this.#deps = deps;
    this.#owner = owner;
    this.#watchId = deps.streams.newWatchId();
    this.#wantedTs = wantedTs;
    setMaxListeners(0, this.#stopping.signal);
    this.#add(spanOf(range));
  }

  /** All commits in the range at or below this timestamp have arrived. */
  get resolvedTs(): bigint {
    let least = TS_MAX;
    for (const [watch, own] of this.#leastByStore()) {
      const resolvedTs = raisedBy(watch, own);
      if (resolvedTs < least) least = resolvedTs;
    }
    return least;
  }

  /** Whether every span is subscribed and has finished its initial scan. */
  get isInitialized(): boolean {
    return !this.#leastByStore().has(undefined);
  }

  /** Whether tick() has nothing to do until the next message or reset. */
  get isSettled(): boolean {
    for (const span of this.#spans) if (!span.isInitialized || isHeld(span)) return false;
    return true;
  }

  /** Resolves the locks in each span that a lock has held back since the last tick. */
  tick(): void {
    const stuck: Span[] = [];
    for (const span of this.#spans) {
      const ts = raisedBy(watchOf(span), span.resolvedTs);
      if (span.isHeldByLock && ts === span.tickedTs) stuck.push(span);
      span.tickedTs = ts;
    }
    if (stuck.length === 0 || this.#isResolvingLocks) return;
    this.#isResolvingLocks = true;
    // A failure does no harm, because the next tick tries again.
    const { log } = this.#deps.context.options;
    const resolving = stuck.map((span) => this.#resolveLocks(span).catch((error: unknown) => logAssertion(log, error)));
    void Promise.all(resolving).then(() => {
      this.#isResolvingLocks = false;
    });
  }

  /** Asks the stores to resolve up to `ts` without waiting for their interval. */
  hurry(ts: bigint): void {
    if (ts > this.#wantedTs) this.#wantedTs = ts;
    this.#afterMessage();
  }

  /** Ends all subscriptions. The owner is not called again. */
  stop(): void {
    this.#stopping.abort();
    for (const { subscription } of this.#spans) subscription?.cancel();
  }

  /**
   * Returns, for each store, the lowest resolved timestamp that its spans have received individually. Spans that are
   * not initialized are listed under undefined. With this, a timestamp for a whole store needs no pass over its spans.
   */
  #leastByStore(): ReadonlyMap<StoreWatch | undefined, bigint> {
    if (this.#summary !== undefined) return this.#summary;
    this.#summary = new Map();
    for (const span of this.#spans) {
      const watch = watchOf(span);
      if (span.resolvedTs <= (this.#summary.get(watch) ?? TS_MAX)) this.#summary.set(watch, span.resolvedTs);
    }
    return this.#summary;
  }

  #add(span: Span): void {
    this.#summary = undefined;
    this.#spans.add(span);
    this.#keepTrying(span).catch((error: unknown) => this.#fail(error));
  }

  #fail(error: unknown): void {
    if (this.#stopping.signal.aborted) return;
    this.stop();
    this.#owner.onFailed(error);
  }

  async #keepTrying(span: Span): Promise<void> {
    const { context } = this.#deps;
    const { signal } = this.#stopping;
    for (;;) {
      if (span.failures > 0) await pauseAfter(span.failures, context, signal);
      try {
        return await this.#subscribe(span, this.#owner.newOp(signal));
      } catch (error) {
        if (!this.#owner.retriesOutages()) throw error;
        tolerate(error, context);
        span.failures++;
      }
    }
  }

  async #subscribe(span: Span, op: Backoffer): Promise<void> {
    const { isRaw, parts, streams } = this.#deps;
    for (;;) {
      const region = await parts.locator.locate(span.range.start, op);
      op.check();
      const { end, start } = span.range;
      const cut = earlierEnd(region.endKey, end);
      if (compareBytes(cut, end) !== 0) {
        span.range = { start, end: cut };
        this.#add(spanOf({ start: cut, end }));
      }
      const address = await this.#findLeader(region, span.range, op);
      if (address !== undefined) await this.#owner.admit(op, span.range, this.#stopping.signal);
      op.check();
      if (address === undefined) continue;
      const { range } = span;
      const { standing } = this.#owner;
      const window = this.#owner.window();
      const request = { watchId: this.#watchId, region, range, isRaw, standing, ...window };
      span.subscription = streams.subscribe(address, request, {
        onChanges: (changes) => this.#onChanges(region.id, changes),
        onInitialized: (witness) => {
          if (witness !== undefined) this.#owner.onWitness?.(region.id, witness);
          span.isInitialized = true;
          span.failures = 0;
          this.#summary = undefined;
        },
        onResolved: (ts, isHeldByLock) => {
          span.resolvedTs = ts;
          span.isHeldByLock = isHeldByLock;
          this.#summary = undefined;
        },
        onEnd: (why) => this.#onEnd(span, why, address, window.checkpointTs),
        hasMoved: parts.sender.hasMoved(region, address, () => rangeProbe(isRaw, range)),
        afterMessage: this.#afterMessage,
      });
      return;
    }
  }

  /**
   * Returns the address of the region's leader, or undefined if the region has changed. A scan with limit 0 finds the
   * leader with the usual timeouts and retries. It also goes through the access rules and the key mode check, so a
   * watch that violates them fails alone, without ending the shared stream.
   */
  async #findLeader(region: CachedRegion, range: WireRange, op: Backoffer): Promise<string | undefined> {
    const { isRaw, parts } = this.#deps;
    const { body, command } = rangeProbe(isRaw, range);
    const response = await parts.sender.send(region, command, body, op);
    if (response === RELOAD) return undefined;
    const error = "kvs" in response ? response.kvs[0]?.error : response.error;
    if (error?.abort) throw refusal("watch", error.abort);
    return parts.sender.leaderAddress(region, op);
  }

  #onChanges(regionId: number, changes: readonly FeedChange[]): void {
    const newest = changes.reduce((a, b) => (b.commitTs > a.commitTs ? b : a));
    if (newest.commitTs > this.#wantedTs) this.#wantedTs = newest.commitTs;
    this.#owner.onWitness?.(regionId, newest);
    this.#owner.onChanges(changes);
  }

  /**
   * A store advances its resolved timestamp past its own changes at once. The other stores must be asked to advance.
   */
  readonly #afterMessage = (): void => {
    if (this.#stopping.signal.aborted) return;
    for (const [watch, own] of this.#leastByStore()) {
      if (raisedBy(watch, own) < this.#wantedTs) watch?.advance(this.#wantedTs);
    }
    this.#owner.onProgress();
  };

  #onEnd(span: Span, why: SubscriptionEnd, address: string, checkpointTs: bigint): void {
    if (why.kind === "tooOld") this.#fail(new WatchTooOldError(checkpointTs, why.safePoint, why.cause));
    else if (why.kind === "unsupported") {
      this.#fail(watchUnsupported(`the store at ${address} cannot serve it: ${why.message}`));
    } else if (why.kind === "refused" && span.failures >= REFUSALS_MAX) {
      this.#fail(refusal("watch", `the store at ${address}: ${why.message}`));
    } else {
      this.#spans.delete(span);
      this.#owner.onReset(span.range);
      this.#add(spanOf(span.range, span.isInitialized ? 0 : span.failures + 1));
    }
  }

  /** Resolves the locks of dead writers in a span, as a writer would on meeting them. */
  async #resolveLocks({ range, tickedTs: resolvedTs }: Span): Promise<void> {
    const { context, resolver } = this.#deps;
    const newOp = (): Backoffer => context.newOp({ signal: this.#stopping.signal });
    for await (const page of lockPages(context, range, await context.timestamp(newOp()))) {
      const locks = page.locks.filter(({ isPessimistic }) => !isPessimistic);
      const holding = locks.filter(({ startTs }) => startTs <= resolvedTs);
      // While the oldest writer is alive, resolving the others would not help, and it may have many locks.
      if ((await resolver.forWrite(holding, newOp())) > 0) return;
      const younger = locks.filter(({ startTs }) => startTs > resolvedTs);
      await resolver.forWrite(younger, newOp());
    }
  }
}
