/**
 * The events of one stream that wait to be sent, in order, and the memory that all feeds of a store
 * share. Adding never fails, because applying entries must not wait for a client. The driver ends
 * subscriptions when the quota is exceeded. Source: tikv components/cdc/src/channel.rs.
 */
import { assert } from "../base/index.js";
import { rowBytes } from "./rows.js";
import type { FeedEvent } from "./types.js";

/** Counts the bytes of queued events and of tracked locks. */
export class FeedQuota {
  usedBytes = 0;

  constructor(readonly capacityBytes: number) {}

  get isExceeded(): boolean {
    return this.usedBytes > this.capacityBytes;
  }

  /** `bytes` is negative for memory that is given back. */
  add(bytes: number): void {
    this.usedBytes += bytes;
    assert(this.usedBytes >= 0, "memory is given back once");
  }
}

/** Whoever wants to know when its event is sent. */
export interface EventOwner {
  /** Called when one of its events leaves the queue to be sent. */
  onTaken(): void;
}

interface Queued {
  readonly event: FeedEvent;
  readonly bytes: number;
  readonly owner: EventOwner | undefined;
}

const EVENT_OVERHEAD_BYTES = 128;

function eventBytes(event: FeedEvent): number {
  // Ends are bounded by their number, because dropping them would not be safe.
  if (event.type === "end") return 0;
  let bytes = EVENT_OVERHEAD_BYTES;
  if (event.type === "rows") for (const row of event.rows) bytes += rowBytes(row);
  return bytes;
}

export class FeedChannel {
  /** The items from `head` on are waiting. */
  private queue: Queued[] = [];
  private head = 0;
  private _queuedBytes = 0;
  private _queuedEnds = 0;

  /** `onEvent` is called for each event that is added. */
  constructor(
    private readonly quota: FeedQuota,
    private readonly onEvent: () => void,
  ) {}

  get queuedBytes(): number {
    return this._queuedBytes;
  }

  get queuedEnds(): number {
    return this._queuedEnds;
  }

  get isEmpty(): boolean {
    return this.head === this.queue.length;
  }

  push(event: FeedEvent, owner?: EventOwner): void {
    const bytes = eventBytes(event);
    this.queue.push({ event, bytes, owner });
    this.count(bytes);
    if (event.type === "end") this._queuedEnds++;
    this.onEvent();
  }

  /** Removes and returns the first events: as many as fit into `maxBytes`, but at least one. */
  take(maxBytes: number): FeedEvent[] {
    const events: FeedEvent[] = [];
    for (let room = maxBytes; !this.isEmpty; this.head++) {
      const { bytes, event, owner } = this.queue[this.head] as Queued;
      room -= Math.max(bytes, EVENT_OVERHEAD_BYTES);
      if (room < 0 && events.length > 0) break;
      events.push(event);
      this.count(-bytes);
      if (event.type === "end") this._queuedEnds--;
      owner?.onTaken();
    }
    if (2 * this.head >= this.queue.length) {
      this.queue = this.queue.slice(this.head);
      this.head = 0;
    }
    return events;
  }

  /**
   * Drops all events but the ends. The caller must end every subscription of the stream: one that
   * went on would get a resolved timestamp without the rows below it.
   */
  keepOnlyEnds(): void {
    this.queue = this.queue.slice(this.head).filter(({ event }) => event.type === "end");
    this.head = 0;
    this.count(-this._queuedBytes);
  }

  private count(bytes: number): void {
    this._queuedBytes += bytes;
    this.quota.add(bytes);
  }
}
