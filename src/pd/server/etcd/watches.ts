/**
 * Watches on one stream. A watch is a place in the history: a client that does not read costs no memory,
 * and goes on from there. If the history is compacted meanwhile, its watches end, and say so.
 * Source: etcd server/etcdserver/api/v3rpc/watch.go, server/mvcc/watchable_store.go.
 */
import { compareBytes, MIB } from "../../../base/index.js";
import { etcdserverpb, fromSignedBigInt, type mvccpb, toBigInt } from "../../../format/pb/index.js";
import { type EtcdEvent, type EtcdRevision, type EtcdStore, eventToPb, insideSpan } from "../../storage/index.js";
import type { EtcdChanges } from "./changes.js";

const { FilterType } = etcdserverpb.WatchCreateRequest;

/** After so much a response is sent; a revision is not cut, unless the client takes fragments. */
const EVENTS_MAX = 1000;
const BYTES_MAX = 256 * 1024;
/** Bytes after which a response to a client that takes fragments is cut. */
const FRAGMENT_BYTES = MIB;
/** What a response, or an event in it, takes besides keys and values. */
const FRAME_BYTES = 64;
/** Watches of a stream; more are refused. */
export const WATCHES_MAX = 10_000;
/** Stands for "no watch", or "all of the stream", in answers. */
const NO_WATCH = -1;
const FIRST_KEY = Uint8Array.of(0);

interface Watch {
  readonly id: bigint;
  readonly matches: (key: Uint8Array) => boolean;
  readonly withOld: boolean;
  readonly fragments: boolean;
  readonly notifies: boolean;
  readonly hidesPuts: boolean;
  readonly hidesDeletes: boolean;
  /** The first revision that it has not seen. */
  next: bigint;
}

export interface WatchOutput {
  /** Whether the client has taken what was sent; events wait until `pump` is called again. */
  readonly isFree: boolean;
  send(response: etcdserverpb.IWatchResponse, bytes: number): void;
}

export class StreamWatches {
  /** Served in this order; one that was sent something goes to the end. */
  private readonly watches = new Map<bigint, Watch>();
  private nextId = 0n;
  /** The client wants to know when all watches have seen everything. */
  private isProgressDue = false;

  constructor(
    private readonly store: EtcdStore,
    private readonly changes: EtcdChanges,
    private readonly output: WatchOutput,
  ) {}

  get size(): number {
    return this.watches.size;
  }

  request({ cancelRequest, createRequest, progressRequest }: etcdserverpb.WatchRequest): void {
    if (createRequest !== null) this.create(createRequest);
    else if (cancelRequest !== null) this.cancel(toBigInt(cancelRequest.watchId));
    else if (progressRequest !== null) {
      this.isProgressDue = true;
      this.pump();
    }
  }

  /** Sends what the watches have not seen, as far as the client reads. */
  pump(): void {
    for (const watch of this.watches.values()) {
      if (!this.output.isFree) return;
      this.advance(watch);
    }
    if (!this.isProgressDue || !this.output.isFree) return;
    this.isProgressDue = false;
    this.respond({ watchId: NO_WATCH });
  }

  /** Reports the progress of quiet watches to the clients that asked for it. */
  notify(): void {
    for (const { id, next, notifies } of this.watches.values()) {
      if (!this.output.isFree) return;
      if (notifies && next > this.changes.revision) {
        this.respond({ watchId: fromSignedBigInt(id) });
      }
    }
  }

  create(request: etcdserverpb.WatchCreateRequest): void {
    const key = request.key.length === 0 ? FIRST_KEY : request.key;
    const { rangeEnd } = request;
    const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
    const isEmpty = rangeEnd.length > 0 && !isOpen && compareBytes(key, rangeEnd) >= 0;
    const wantedId = toBigInt(request.watchId);
    if (isEmpty) this.refuse("mvcc: watcher range is empty");
    else if (wantedId !== 0n && this.watches.has(wantedId)) {
      this.refuse("mvcc: duplicate watch ID provided on the WatchStream");
    } else if (this.watches.size >= WATCHES_MAX) this.refuse("too many watches on this stream");
    else this.begin(request, wantedId === 0n ? this.newId() : wantedId, new Uint8Array(key));
  }

  private begin(request: etcdserverpb.WatchCreateRequest, id: bigint, key: Uint8Array): void {
    const start = toBigInt(request.startRevision);
    const watch: Watch = {
      id,
      matches: insideSpan(key, new Uint8Array(request.rangeEnd)),
      withOld: request.prevKv,
      fragments: request.fragment,
      notifies: request.progressNotify,
      hidesPuts: request.filters.includes(FilterType.NOPUT),
      hidesDeletes: request.filters.includes(FilterType.NODELETE),
      next: start > 0n ? start : this.changes.revision + 1n,
    };
    this.watches.set(id, watch);
    this.respond({ watchId: fromSignedBigInt(id), created: true });
  }

  private cancel(id: bigint): void {
    if (this.watches.delete(id)) {
      this.respond({ watchId: fromSignedBigInt(id), canceled: true });
    }
  }

  private refuse(cancelReason: string): void {
    this.respond({ watchId: NO_WATCH, created: true, canceled: true, cancelReason });
  }

  /** Sends a response without events. */
  private respond(response: etcdserverpb.IWatchResponse): void {
    this.output.send(response, FRAME_BYTES);
  }

  private newId(): bigint {
    while (this.watches.has(this.nextId)) this.nextId++;
    return this.nextId++;
  }

  /** Sends the events of a watch up to the newest revision on disk, or as many as fit a response. */
  private advance(watch: Watch): void {
    const { history } = this.store;
    const newest = this.changes.revision;
    if (watch.next > newest) return;
    if (!history.isKnownSince(watch.next)) {
      this.watches.delete(watch.id);
      this.respond({
        watchId: fromSignedBigInt(watch.id),
        canceled: true,
        compactRevision: fromSignedBigInt(history.oldestKnown),
      });
      return;
    }
    const events: mvccpb.IEvent[] = [];
    let bytes = 0;
    for (const revision of history.since(watch.next)) {
      if (revision.revision > newest || events.length >= EVENTS_MAX || bytes >= BYTES_MAX) break;
      watch.next = revision.revision + 1n;
      const shown = shownEvents(watch, revision);
      events.push(...shown);
      bytes += sizeOf(shown);
    }
    if (events.length === 0) return;
    this.watches.delete(watch.id);
    this.watches.set(watch.id, watch);
    this.sendEvents(watch, events);
  }

  private sendEvents(watch: Watch, events: readonly mvccpb.IEvent[]): void {
    const watchId = fromSignedBigInt(watch.id);
    const parts = watch.fragments ? fragmentsOf(events) : [events];
    parts.forEach((part, i) => {
      const fragment = i < parts.length - 1;
      const response = { watchId, events: [...part], ...(fragment && { fragment }) };
      this.output.send(response, sizeOf(part));
    });
  }
}

function shownEvents(watch: Watch, { events, revision }: EtcdRevision): mvccpb.IEvent[] {
  const isShown = ({ entry, key }: EtcdEvent): boolean =>
    !(entry === undefined ? watch.hidesDeletes : watch.hidesPuts) && watch.matches(key);
  return events.filter(isShown).map((event) => eventToPb(event, revision, watch.withOld));
}

const pairSize = (pair: mvccpb.IKeyValue | null | undefined): number =>
  (pair?.key?.length ?? 0) + (pair?.value?.length ?? 0);

function sizeOf(events: readonly mvccpb.IEvent[]): number {
  return events.reduce((sum, { kv, prevKv }) => sum + FRAME_BYTES + pairSize(kv) + pairSize(prevKv), 0);
}

/** Cuts events into parts that stay below the size of a message. */
function fragmentsOf(events: readonly mvccpb.IEvent[]): readonly (readonly mvccpb.IEvent[])[] {
  const parts: mvccpb.IEvent[][] = [[]];
  let bytes = 0;
  for (const event of events) {
    const size = sizeOf([event]);
    if (bytes > 0 && bytes + size > FRAGMENT_BYTES) {
      parts.push([]);
      bytes = 0;
    }
    parts.at(-1)?.push(event);
    bytes += size;
  }
  return parts;
}
