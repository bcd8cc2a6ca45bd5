/**
 * The events of one stream that wait to be sent, in order, and the memory that all feeds of a store
 * share. Adding never fails, because applying entries must not wait for a client. The driver ends
 * subscriptions when the quota is exceeded. Source: tikv components/cdc/src/channel.rs.
 */
import { assert } from "../../base/index.js";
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

/** Stands in the queue for rows that wait for the disk. Nothing passes it, so no resolved timestamp does. */
export class HeldPlace {
  /** What has come and is not taken yet, last one first. */
  items: Queued[] | undefined;
  isDropped = false;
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
  private queue: (Queued | HeldPlace)[] = [];
  private head = 0;
  private _queuedBytes = 0;
  private _queuedEnds = 0;

  /** `onEvent` is called when there may be more to take. */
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

  /** Whether there is nothing to take. */
  get isEmpty(): boolean {
    return this.first() === undefined;
  }

  /** Whether the next events wait for the disk. */
  get isHeld(): boolean {
    return this.isEmpty && this.head < this.queue.length;
  }

  push(event: FeedEvent, owner?: EventOwner): void {
    this.queue.push(this.counted(event, owner));
    if (event.type === "end") this._queuedEnds++;
    this.onEvent();
  }

  hold(): HeldPlace {
    const place = new HeldPlace();
    this.queue.push(place);
    return place;
  }

  /** Puts events in their place, unless that was dropped. */
  fill(place: HeldPlace, events: readonly FeedEvent[]): void {
    if (place.isDropped) return;
    place.items = events.map((event) => this.counted(event)).reverse();
    this.onEvent();
  }

  /** Removes and returns the first events: as many as fit into `maxBytes`, but at least one. */
  take(maxBytes: number): FeedEvent[] {
    const events: FeedEvent[] = [];
    let room = maxBytes;
    for (let item = this.first(); item !== undefined; item = this.first()) {
      const { bytes, event, owner } = item;
      room -= Math.max(bytes, EVENT_OVERHEAD_BYTES);
      if (room < 0 && events.length > 0) break;
      const place = this.queue[this.head];
      if (place instanceof HeldPlace) place.items?.pop();
      else this.head++;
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
    const wasHeld = this.isHeld;
    const waiting = this.queue.slice(this.head);
    for (const item of waiting) if (item instanceof HeldPlace) item.isDropped = true;
    this.queue = waiting.filter((item) => !(item instanceof HeldPlace) && item.event.type === "end");
    this.head = 0;
    this.count(-this._queuedBytes);
    if (wasHeld) this.onEvent();
  }

  /** Returns the item to take next, and moves past the places that have none left. */
  private first(): Queued | undefined {
    for (; ; this.head++) {
      const item = this.queue[this.head];
      if (!(item instanceof HeldPlace)) return item;
      if (item.items?.length !== 0) return item.items?.at(-1);
    }
  }

  private counted(event: FeedEvent, owner?: EventOwner): Queued {
    const bytes = eventBytes(event);
    this.count(bytes);
    return { event, bytes, owner };
  }

  private count(bytes: number): void {
    this._queuedBytes += bytes;
    this.quota.add(bytes);
  }
}
