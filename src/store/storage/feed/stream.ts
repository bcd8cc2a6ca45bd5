/**
 * One client's stream: its subscriptions by request id, and the sending of its events. One batch is on
 * its way at a time, so that what the client has not read stays where the quota counts it.
 * Source: tikv components/cdc/src/service.rs Conn, channel.rs Drain.
 */
import { type Clock, KIB, type Timers } from "../../../base/index.js";
import { FeedChannel, type FeedEnd, type FeedEvent, type FeedQuota, type FeedRequest } from "../../cdc/index.js";
import type { Feed, FeedGroup } from "./state.js";

/** The events of one batch take at most so many bytes, unless a single one is larger. */
const BATCH_BYTES = 512 * KIB;
/** How long events are gathered for a client that keeps a log, ms. */
const LOG_BATCH_MS = 100;
/** A client that leaves more ends than this unread loses its stream. */
const UNREAD_ENDS_MAX = 1 << 19;

/** Why the store ends a stream. */
export type FeedAbort = "stopping" | "notRead";

/** The connection to a client. */
export interface FeedSink {
  /** Sends events in order. Calls `done` when it can take more, perhaps before it returns. */
  send(events: readonly FeedEvent[], done: () => void): void;
  /** Ends the call with an error. Nothing is sent afterwards. */
  abort(why: FeedAbort): void;
}

/** What a stream needs from its store. */
export interface StreamOwner {
  readonly quota: FeedQuota;
  readonly clock: Clock;
  readonly timers: Timers;
  nextTurn(next: () => void): void;
  subscribe(stream: FeedStream, request: FeedRequest): void;
  /** Ends a subscription; without `end`, the client is not told. */
  finish(feed: Feed, end: FeedEnd | undefined): void;
  hurry(group: FeedGroup, ts: bigint): void;
  /** Events have left the stream's queue. */
  onTaken(): void;
  onClosed(stream: FeedStream, why: FeedAbort | undefined): void;
}

export class FeedStream {
  readonly channel: FeedChannel;
  readonly groups = new Map<bigint, FeedGroup>();
  /** When the batch that is on its way was sent, by the monotonic clock. */
  private sentMs: number | undefined;
  private isFlushDue = false;
  private isForLog = false;
  private isClosed = false;

  constructor(
    private readonly sink: FeedSink,
    private readonly owner: StreamOwner,
  ) {
    this.channel = new FeedChannel(owner.quota, () => this.scheduleFlush());
  }

  /** Whether the client has yet to take the last batch. */
  get isSending(): boolean {
    return this.sentMs !== undefined;
  }

  /** For how long the client has not taken the last batch. */
  get stalledMs(): number {
    return this.sentMs === undefined ? 0 : this.owner.clock.monotonicMs() - this.sentMs;
  }

  /** Begins a subscription. Each request is answered by exactly one "end", at once or later. */
  subscribe(request: FeedRequest): void {
    this.isForLog = request.isForLog === true;
    if (!this.isClosed) this.owner.subscribe(this, request);
  }

  /** Answers a request for a subscription with its end. */
  refuse({ regionId, requestId }: Pick<FeedRequest, "regionId" | "requestId">, end: FeedEnd): void {
    if (this.isClosed) return;
    this.channel.push({ type: "end", requestId, regionId, end });
    if (this.channel.queuedEnds > UNREAD_ENDS_MAX) this.abort("notRead");
  }

  /** Ends the subscription of a region, or for region 0 all that have the request id. */
  unsubscribe(requestId: bigint, regionId: number): void {
    const feeds = this.groups.get(requestId)?.feeds;
    const chosen = regionId === 0 ? [...(feeds?.values() ?? [])] : [feeds?.get(regionId)];
    for (const feed of chosen) if (feed) this.owner.finish(feed, { type: "unsubscribed" });
    if (this.channel.queuedEnds > UNREAD_ENDS_MAX) this.abort("notRead");
  }

  /** Asks that the subscriptions of a watch are resolved up to `ts` without waiting for the interval. */
  advance(requestId: bigint, ts: bigint): void {
    const group = this.groups.get(requestId);
    if (group !== undefined) this.owner.hurry(group, ts);
  }

  /** Drops the events that wait, and ends all subscriptions. The stream stays open. */
  shed(end: FeedEnd | undefined): void {
    this.channel.keepOnlyEnds();
    for (const { feeds } of [...this.groups.values()]) {
      for (const feed of [...feeds.values()]) this.owner.finish(feed, end);
    }
  }

  /** Ends all subscriptions without events, because the client has gone. Idempotent. */
  close(): void {
    this.shutDown(undefined);
  }

  abort(why: FeedAbort): void {
    if (this.shutDown(why)) this.sink.abort(why);
  }

  private shutDown(why: FeedAbort | undefined): boolean {
    if (this.isClosed) return false;
    this.isClosed = true;
    this.shed(undefined);
    this.owner.onClosed(this, why);
    return true;
  }

  /** Sends in a later turn, so that all events of this one leave together. */
  private scheduleFlush(): void {
    if (this.isFlushDue || this.sentMs !== undefined) return;
    this.isFlushDue = true;
    const mayWait = this.isForLog && this.channel.queuedBytes < BATCH_BYTES;
    if (mayWait) this.owner.timers.after(LOG_BATCH_MS, () => this.flush());
    else this.owner.nextTurn(() => this.flush());
  }

  private flush(): void {
    this.isFlushDue = false;
    if (this.isClosed || this.channel.isEmpty) return;
    this.sentMs = this.owner.clock.monotonicMs();
    this.sink.send(this.channel.take(BATCH_BYTES), () => {
      this.sentMs = undefined;
      if (!this.channel.isEmpty) this.scheduleFlush();
    });
    this.owner.onTaken();
  }
}
