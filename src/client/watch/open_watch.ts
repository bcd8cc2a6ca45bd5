/**
 * One running watch: its start, the flow of changes from the feed through the timeline to the reader, and its end. It
 * receives changes from the moment of its creation, whether or not the reader has asked for any.
 *
 * Memory: `bufferBytes` is divided into three shares, and the timeline may take one. While the queue holds a share or
 * more, nothing further is released into it, so it holds less than two. The watch then unsubscribes, and subscribes
 * again at its position when the reader has caught up.
 */
import { setMaxListeners } from "node:events";
import { assert, logAssertion, ok, reportedElsewhere, rethrowAssertion } from "../../base/index.js";
import { untilAnswered } from "../connect.js";
import { ClientError, invalidArgument } from "../errors.js";
import { leaseTimeOf } from "../lease_time.js";
import type { Backoffer } from "../region/backoff.js";
import { GcTooEarlyError } from "../txn/errors.js";
import { AdvancePace, TICK_MS } from "./advance_pace.js";
import { WatchTooOldError, watchUnsupported } from "./errors.js";
import { initialPairs } from "./initial.js";
import { LostChangeCheck } from "./lost_changes.js";
import { type FeedDeps, RangeFeed } from "./range_feed.js";
import { runsOf, Timeline } from "./timeline.js";
import { changeBytes, type WatchPlan, type WireChange } from "./types.js";

const RAW_NEEDS_OWN_PD = "Use a current version of Rutile's PD, or open(), whose keys can be watched under any PD.";

const SHARES = 3;

/** The minimum interval at which the GC hold is moved up to the watch's position. */
const HOLD_FOLLOW_MS = 10_000;

export interface WatchHooks {
  /** The watch wants its next tick within TICK_MS. */
  needsTick(): void;
  onEnded(): void;
}

/** Converts a change to the form of a view. Throws Undecodable. */
export type ChangeReader<T> = (change: WireChange) => T;

export class OpenWatch {
  /** Resolves with the timestamp after which the watch reports changes, once it is subscribed. */
  readonly ready: Promise<bigint>;
  readonly #plan: WatchPlan;
  readonly #deps: FeedDeps;
  readonly #hooks: WatchHooks;
  readonly #pace: AdvancePace;
  readonly #shareBytes: number;
  readonly #lostChanges: LostChangeCheck;
  readonly #ended = new AbortController();
  #settleReady = { resolve: (_: bigint): void => {}, reject: (_: unknown): void => {} };
  #isReady = false;
  /** Both are known once PD has given the first timestamp. */
  #timeline: Timeline | undefined;
  #began = { fromTs: 0n, nowTs: 0n };
  /** Undefined while the watch is paused because its reader is behind. */
  #feed: RangeFeed | undefined;
  /** Released changes. The reader has taken those before #head. */
  #queue: (WireChange | undefined)[] = [];
  #head = 0;
  #queuedBytes = 0;
  #hasInitialLeft: boolean;
  #wakeReader: (() => void) | undefined;
  #failure: { readonly error: unknown } | undefined;
  /** The checkpoint at the moment when the rest of the queue was dropped. */
  #closedAt: { readonly checkpoint: bigint | undefined } | undefined;
  #hold: { readonly ts: bigint; readonly release: () => void } | undefined;
  #holdFollowedMs: number;
  #isAsking = false;
  #interruptions = 0;

  constructor(plan: WatchPlan, deps: FeedDeps, hooks: WatchHooks) {
    this.#plan = plan;
    this.#deps = deps;
    this.#hooks = hooks;
    this.#holdFollowedMs = this.#nowMs();
    this.#pace = new AdvancePace(this.#nowMs(), plan.packForLog === undefined && plan.keepsNoCheckpoint !== true);
    this.#lostChanges = new LostChangeCheck(deps);
    this.#shareBytes = plan.bufferBytes / SHARES;
    this.#hasInitialLeft = plan.initial;
    setMaxListeners(0, this.#ended.signal);
    this.ready = new Promise((resolve, reject) => {
      this.#settleReady = { resolve, reject };
    });
    // Nobody has to await it, because the reader gets the same error.
    this.ready.catch(reportedElsewhere);
    this.#begin().catch((error: unknown) => this.fail(error));
  }

  /** The reader has taken all changes up to this timestamp, and `initial` completely. */
  get checkpoint(): bigint | undefined {
    if (this.#closedAt !== undefined) return this.#closedAt.checkpoint;
    if (this.#hasInitialLeft) return undefined;
    const next = this.#queue[this.#head];
    if (next !== undefined) return next.timestamp - 1n;
    return this.#timeline?.position ?? this.#plan.since;
  }

  /** Returns the checkpoint to a program, which may be waiting for it to advance. */
  readCheckpoint(): bigint | undefined {
    this.#pace.onUsed(this.#nowMs());
    if (!this.#ended.signal.aborted) this.#hooks.needsTick();
    return this.checkpoint;
  }

  /** Yields the changes until the watch is closed. After a failure it yields what is queued, and throws. */
  async *changes<T>(read: ChangeReader<T>): AsyncGenerator<T, void> {
    try {
      if (this.#hasInitialLeft) yield* this.#initial(read);
      while (this.#closedAt === undefined) {
        const next = this.#queue[this.#head];
        if (next !== undefined) {
          // A change that cannot be decoded stays, so that the checkpoint does not pass it.
          const change = read(next);
          this.#dequeue(next);
          yield change;
        } else if (this.#failure !== undefined) throw this.#failure.error;
        else await new Promise<void>((resolve) => (this.#wakeReader = resolve));
      }
    } catch (error) {
      rethrowAssertion(error);
      if (this.#closedAt === undefined) throw this.#failure?.error ?? this.#ownError(error);
    } finally {
      this.close();
    }
  }

  /**
   * A number that stays the same while changes arrive live and without interruption. Undefined while stores scan for
   * past changes.
   */
  get liveRun(): number | undefined {
    return this.#feed?.isInitialized === true ? this.#interruptions : undefined;
  }

  /** All changes up to this timestamp are queued, or were taken. */
  get resolvedTs(): bigint {
    return this.#timeline?.position ?? 0n;
  }

  /**
   * An alternative to changes(): removes and returns the queued changes up to a timestamp. Throws if the watch has
   * failed.
   */
  take(ts: bigint): WireChange[] {
    if (this.#failure !== undefined) throw this.#failure.error;
    const taken: WireChange[] = [];
    for (let next = this.#queue[this.#head]; next && next.timestamp <= ts; next = this.#queue[this.#head]) {
      taken.push(next);
      this.#dequeue(next);
    }
    return taken;
  }

  /** For a reader that uses `take`: calls `listener` whenever changes are queued, and when the watch ends. */
  onQueued(listener: () => void): void {
    this.#wakeReader = listener;
  }

  /** Asks the stores to resolve up to `ts` without waiting for their interval. */
  hurry(ts: bigint): void {
    this.#feed?.hurry(ts);
  }

  /** Called at most once in TICK_MS. Returns the time until it needs the next call, unless it asks for one earlier. */
  tick(): number {
    const [feed, timeline] = [this.#feed, this.#timeline];
    feed?.tick();
    this.#lostChanges.tick();
    if (timeline === undefined) return TICK_MS;
    const holdMs = this.#advanceGcHold(timeline);
    const waitMs = this.#pace.waitMs(this.#nowMs(), timeline.position, timeline.dueTs);
    // Ask even while a span is not settled, because the stores of the other spans may be idle.
    if (waitMs === 0 && feed !== undefined) this.#requestAdvance();
    return feed?.isSettled === true ? Math.min(holdMs, waitMs) : TICK_MS;
  }

  #nowMs(): number {
    return leaseTimeOf(this.#deps.parts.time);
  }

  /** A failure does no harm, because the next tick tries again. */
  #requestAdvance(): void {
    if (this.#isAsking) return;
    const { context } = this.#deps;
    const askedMs = this.#nowMs();
    this.#isAsking = true;
    // newOp() throws if the process stalls for its whole timeout, and a timer has no caller to throw to.
    Promise.try(() => context.timestamp(context.newOp({ signal: this.#ended.signal })))
      .then((ts) => {
        this.#pace.onTimestamp(ts, askedMs);
        this.hurry(ts);
      })
      .catch((error: unknown) => logAssertion(context.options.log, error))
      .finally(() => (this.#isAsking = false));
  }

  /** Moves the GC hold up to the position if that is due. Returns the time until it may be due again. */
  #advanceGcHold({ position }: Timeline): number {
    if (this.#plan.packForLog !== undefined) return Infinity;
    if (this.#plan.keepsNoCheckpoint === true) {
      if (this.#hasInitialLeft) return TICK_MS;
      this.#hold?.release();
      this.#hold = undefined;
      return Infinity;
    }
    const ts = this.#hasInitialLeft ? this.#began.fromTs : position;
    if (ts === this.#hold?.ts) return this.#hasInitialLeft ? HOLD_FOLLOW_MS : Infinity;
    const leftMs = this.#holdFollowedMs + HOLD_FOLLOW_MS - this.#nowMs();
    if (leftMs > 0) return leftMs;
    this.#holdFollowedMs = this.#nowMs();
    // If GC has already passed, the stores report it when the watch needs the deleted versions.
    this.#holdGc(ts).catch((error: unknown) => logAssertion(this.#deps.context.options.log, error));
    return Infinity;
  }

  /** Ends the watch without an error for its reader. `why` is for those who await `ready`. */
  close(why = new ClientError("RUTILE:Client:Aborted", "the watch was ended")): void {
    this.#closedAt ??= { checkpoint: this.checkpoint };
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#end(why);
  }

  /** Ends the watch with an error for its reader. */
  fail(cause: unknown): void {
    if (this.#ended.signal.aborted) return;
    this.#failure = { error: this.#ownError(cause) };
    this.#end(this.#failure.error);
  }

  #ownError(error: unknown): unknown {
    if (!(error instanceof GcTooEarlyError)) return error;
    return new WatchTooOldError(error.startTs, error.gcSafePoint, error.historyStart);
  }

  #end(why: unknown): void {
    this.#wakeReader?.();
    if (this.#ended.signal.aborted) return;
    this.#ended.abort(why);
    this.#settleReady.reject(why);
    this.#pause();
    this.#hold?.release();
    this.#hooks.onEnded();
  }

  #newOp(signal: AbortSignal): Backoffer {
    const { timeoutMs } = this.#plan;
    const isLimited = timeoutMs !== undefined && !this.#isReady;
    return this.#deps.context.newOp(isLimited ? { signal, timeoutMs } : { signal });
  }

  /** Queues its timestamp request synchronously, so that later writes of this client get greater timestamps. */
  async #begin(): Promise<void> {
    const { context, isRaw } = this.#deps;
    const { since } = this.#plan;
    const op = this.#newOp(this.#ended.signal);
    const askedMs = this.#nowMs();
    const nowTs = await context.leadingTimestamp(op, isRaw ? this.#keepRawHistory(op) : undefined);
    this.#pace.onTimestamp(nowTs, askedMs);
    if (since !== undefined && since > nowTs) {
      throw invalidArgument(`since is ${since}, which is later than the cluster's current timestamp ${nowTs}`);
    }
    const fromTs = since ?? nowTs;
    await this.#holdGc(fromTs);
    if (this.#ended.signal.aborted) return;
    this.#began = { fromTs, nowTs };
    this.#timeline = new Timeline(fromTs, this.#shareBytes);
    this.#subscribe(this.#timeline);
  }

  /**
   * Until a cluster's first feed of raw keys, stores remove old versions at once. That has to end before
   * the watch takes its timestamp. If PD does not consent, the stores answer with a region error, which a feed
   * retries without end. So a lasting refusal has to be recognized here.
   */
  #keepRawHistory(op: Backoffer): Promise<void> {
    const { pd } = this.#deps.parts;
    return untilAnswered(op, async () => {
      const reply = await pd.agreeOnFeeds?.({ wantsRawHistory: true });
      if (reply?.ok === true && reply.value?.keepsRawHistory !== true) {
        throw watchUnsupported("this PD cannot make stores keep the history of raw keys", RAW_NEEDS_OWN_PD);
      }
      return reply?.ok === false && reply.error.kind === "unavailable" ? reply : ok(undefined);
    });
  }

  /** Keeps GC from passing `ts`, in place of the timestamp that was held before. Throws GcTooEarly. */
  async #holdGc(ts: bigint): Promise<void> {
    if (this.#plan.packForLog !== undefined) return;
    const release = await this.#deps.context.gcHold.addOld(this, ts);
    this.#hold?.release();
    this.#hold = { ts, release };
    if (this.#ended.signal.aborted) release();
  }

  #subscribe(timeline: Timeline): void {
    assert(this.#feed === undefined, "a watch has one feed at a time");
    const { isHidden, packForLog } = this.#plan;
    const { history } = this.#deps.context;
    const feed: RangeFeed = new RangeFeed(this.#plan.range, this.#began.nowTs, this.#deps, {
      standing: packForLog ? "none" : "expiring",
      window: () => ({ checkpointTs: timeline.position, untilTs: timeline.horizon }),
      // A watch for a backup log makes its own checks of history, as it does for GC.
      admit: async (op, range, signal) => {
        if (packForLog) return;
        await history.check(timeline.position, op);
        await this.#lostChanges.check(range, timeline.position, signal);
      },
      onWitness: (regionId, witness) => {
        if (!packForLog) this.#lostChanges.note(regionId, witness);
      },
      newOp: (signal) => this.#newOp(signal),
      retriesOutages: () => this.#isReady,
      onChanges: (changes) => {
        for (const change of packForLog ? runsOf(changes, packForLog) : changes)
          if (!isHidden?.(change.key, change.value ?? change.previous)) timeline.add(change);
      },
      onReset: (range) => {
        this.#interruptions++;
        timeline.forget(range);
        this.#hooks.needsTick();
      },
      onProgress: () => this.#onProgress(feed, timeline),
      onFailed: (error) => this.fail(error),
    });
    this.#feed = feed;
  }

  #pause(): void {
    this.#interruptions++;
    this.#feed?.stop();
    this.#feed = undefined;
    this.#timeline?.restart();
  }

  #onProgress(feed: RangeFeed, timeline: Timeline): void {
    this.#hooks.needsTick();
    if (!this.#isReady && feed.isInitialized) {
      this.#isReady = true;
      this.#settleReady.resolve(this.#began.fromTs);
    }
    const { resolvedTs } = feed;
    if (resolvedTs <= timeline.position) return;
    if (this.#queuedBytes >= this.#shareBytes) {
      this.#pause();
      return;
    }
    for (const change of timeline.release(resolvedTs)) {
      this.#queue.push(change);
      this.#queuedBytes += changeBytes(change);
    }
    const nowMs = this.#nowMs();
    this.#pace.onMoved(nowMs);
    if (this.#head < this.#queue.length) {
      this.#pace.onUsed(nowMs);
      this.#wakeReader?.();
    }
    if (timeline.position < timeline.horizon) return;
    this.#pause();
    this.#resume();
  }

  /** Subscribes again if the watch has paused and the queue has room. */
  #resume(): void {
    if (this.#feed !== undefined || this.#ended.signal.aborted) return;
    if (this.#queuedBytes <= this.#shareBytes / 2) this.#subscribe(this.#timeline as Timeline);
  }

  #dequeue(change: WireChange): void {
    this.#queue[this.#head++] = undefined;
    this.#queuedBytes -= changeBytes(change);
    if (2 * this.#head >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
    this.#resume();
  }

  /** Reads one pair ahead, so that the checkpoint is there when the reader gets the last one. */
  async *#initial<T>(read: ChangeReader<T>): AsyncGenerator<T, void> {
    const ts = await this.ready;
    const { signal } = this.#ended;
    const { isHidden, range } = this.#plan;
    const pairs = initialPairs({ range, isHidden, ts, bytesMax: this.#shareBytes, signal }, this.#deps);
    for (let next = await pairs.next(); next.done !== true;) {
      const { key, value } = next.value;
      const change = read({ key, timestamp: ts, value, previous: undefined });
      next = await pairs.next();
      signal.throwIfAborted();
      this.#hasInitialLeft = next.done !== true;
      yield change;
    }
    this.#hasInitialLeft = false;
  }
}
