/**
 * The streams of rutilepb.ChangeFeed: one to each store, shared by all watches of a client, and open while it has a
 * subscription. This file knows the messages; rutilepb.proto explains them.
 *
 * A stream is always read at full speed. A watch whose buffer is full unsubscribes, so a slow reader delays neither the
 * store nor other watches.
 */
import { errorMessage } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import { fromBigInt, rutilepb, toBigInt, toNearestNumber } from "../../format/pb/index.js";
import { mapKey } from "../arguments.js";
import type { WireRange } from "../key_mode.js";
import type { StoreRpc } from "../ports.js";
import type { CachedRegion } from "../region/cache.js";
import { regionErrorText } from "../region/error.js";
import { type HasMoved, MOVED_TEXT } from "../rpc/batch_conn.js";
import type { FeedBreak, FeedCall } from "../rpc/feed_call.js";
import type { FeedChange, Witness } from "./types.js";

export interface SubscribeRequest {
  /** Subscriptions with the same id are resolved together by their store. */
  readonly watchId: number;
  readonly region: CachedRegion;
  readonly range: WireRange;
  readonly isRaw: boolean;
  readonly checkpointTs: bigint;
  /** The store may omit changes after this timestamp. */
  readonly untilTs: bigint;
  /**
   * Which *standing* values to send, that is, values that already exist at the checkpoint. A watch for a backup log
   * wants none.
   */
  readonly standing: "none" | "expiring" | "all";
}

export type SubscriptionEnd =
  FeedBreak | { readonly kind: "tooOld"; readonly safePoint: bigint; readonly cause: "gc" | "gap" };

export interface SubscriptionListener {
  onChanges(changes: readonly FeedChange[]): void;
  /** `standing` is the newest version at the checkpoint, if the store names one. */
  onInitialized(standing: Witness | undefined): void;
  onResolved(ts: bigint, isHeldByLock: boolean): void;
  /** The last event of a subscription. It is not called after cancel(). */
  onEnd(end: SubscriptionEnd): void;
  readonly hasMoved: HasMoved;
  /** Called after all events of a message, and once if several subscriptions share the function. */
  readonly afterMessage: () => void;
}

/** The subscriptions of a watch at one store. */
export interface StoreWatch {
  /** All of these subscriptions that are initialized are resolved at least this far. */
  readonly resolvedTs: bigint;
  /** Asks the store to resolve them up to `ts` soon, unless the store knows that already. */
  advance(ts: bigint): void;
}

export interface StoreSubscription {
  readonly watch: StoreWatch;
  cancel(): void;
}

/** The subscriptions of one watch id on one stream. */
interface Group extends StoreWatch {
  resolvedTs: bigint;
  /** The callback that its listeners share, since they all belong to one watch. */
  readonly afterMessage: () => void;
  /** By region id. A cancelled subscription has no listener, and stays until the store has ended it. */
  readonly listeners: Map<number, SubscriptionListener | undefined>;
  /** The store will resolve the group this far without being asked. */
  askedTs: bigint;
  /** For a backup log, the store advances the resolved timestamp only on request. */
  isForLog: boolean;
}

interface Stream {
  readonly address: string;
  readonly call: FeedCall;
  readonly groups: Map<number, Group>;
  /** The number of subscriptions that have a listener. */
  count: number;
}

const ALL_REGIONS = 0;

function newGroup(stream: Stream, watchId: number, { afterMessage }: SubscriptionListener): Group {
  const advance = (ts: bigint): void => {
    if (ts <= group.askedTs) return;
    group.askedTs = ts;
    send(stream, { watchId, advance: { ts: fromBigInt(ts) } });
  };
  const progress = { askedTs: 0n, resolvedTs: 0n };
  const group: Group = {
    listeners: new Map(),
    isForLog: false,
    afterMessage,
    advance,
    ...progress,
  };
  return group;
}

/** Copies the bytes, because a view would keep the whole message in memory. */
function changeOf(change: rutilepb.WatchChange): FeedChange {
  const { current, isStanding, key, previous } = change;
  return {
    key: new Uint8Array(key),
    name: mapKey(key),
    startTs: toBigInt(change.startTs),
    commitTs: toBigInt(change.commitTs),
    value: current ? new Uint8Array(current.value) : undefined,
    expiresTs: current ? toBigInt(current.expiresTs) : 0n,
    previous: previous ? new Uint8Array(previous.value) : undefined,
    isStanding,
  };
}

/**
 * Does not copy: a backup log packs the changes of a message at once, and needs no order within a transaction. Hot
 * path.
 */
function loggedChangeOf({ commitTs, current, key }: rutilepb.WatchChange): FeedChange {
  return {
    key,
    name: "",
    startTs: 0n,
    commitTs: toBigInt(commitTs),
    value: current?.value,
    expiresTs: current ? toBigInt(current.expiresTs) : 0n,
    previous: undefined,
    isStanding: false,
  };
}

function endOf({ isGap, reason, regionError, safePoint }: rutilepb.WatchEnd): SubscriptionEnd {
  const { Reason } = rutilepb.WatchEnd;
  if (reason === Reason.CHECKPOINT_TOO_OLD) {
    return { kind: "tooOld", safePoint: toBigInt(safePoint), cause: isGap ? "gap" : "gc" };
  }
  if (reason === Reason.UNSUPPORTED_KEYS) {
    return { kind: "unsupported", message: "it keeps no versions of raw keys" };
  }
  const message = regionError ? regionErrorText(regionError) : `${Reason[reason]}`;
  return { kind: "interrupted", message };
}

export class FeedStreams {
  readonly #rpc: StoreRpc;
  readonly #clusterId: bigint;
  readonly #streams = new Map<string, Stream>();
  #lastWatchId = 0;

  constructor(rpc: StoreRpc, clusterId: bigint) {
    this.#rpc = rpc;
    this.#clusterId = clusterId;
  }

  newWatchId(): number {
    return ++this.#lastWatchId;
  }

  /** Subscribes at the store with this address. The listener is only called asynchronously. */
  subscribe(address: string, request: SubscribeRequest, listener: SubscriptionListener): StoreSubscription {
    const stream = this.#streams.get(address) ?? this.#open(address);
    const regionId = request.region.id;
    // After a merge, two parts of a watch lie in one region. A store tells them apart by their ids.
    const isTaken = stream.groups.get(request.watchId)?.listeners.has(regionId) === true;
    const watchId = isTaken ? this.newWatchId() : request.watchId;
    const group: Group = stream.groups.get(watchId) ?? newGroup(stream, watchId, listener);
    stream.groups.set(watchId, group);
    group.listeners.set(regionId, listener);
    // The store forgets what a group has asked for when its last subscription ends.
    group.askedTs = 0n;
    group.isForLog = request.standing === "none";
    stream.count++;
    send(stream, { watchId, subscribe: this.#subscribeOf(request) });
    const isActive = (): boolean => group.listeners.get(regionId) === listener;
    return {
      watch: group,
      cancel: () => {
        if (isActive()) this.#cancel(stream, watchId, regionId);
      },
    };
  }

  #cancel(stream: Stream, watchId: number, regionId: number): void {
    stream.groups.get(watchId)?.listeners.set(regionId, undefined);
    if (stream.count > 1) send(stream, { watchId, unsubscribe: { regionId } });
    this.#countDown(stream);
  }

  #subscribeOf(request: SubscribeRequest): rutilepb.WatchRequest.ISubscribe {
    const { checkpointTs, isRaw, range, region, standing, untilTs } = request;
    const { Standing } = rutilepb.WatchRequest;
    return {
      clusterId: fromBigInt(this.#clusterId),
      regionId: region.id,
      regionVersion: region.version,
      checkpointTs: fromBigInt(checkpointTs),
      startKey: range.start,
      endKey: range.end,
      isRaw,
      resolvesJointly: true,
      advancesItself: true,
      ...(standing === "none" && { isForLog: true }),
      standing: { none: Standing.NONE, expiring: Standing.EXPIRING, all: Standing.ALL }[standing],
      untilTs: untilTs === TS_MAX ? null : fromBigInt(untilTs),
    };
  }

  #open(address: string): Stream {
    const call = (this.#rpc as Required<StoreRpc>).openFeed(address, {
      onMessage: (bytes) => this.#onMessage(stream, bytes),
      onBroken: (why) => this.#onBroken(stream, why),
      onSilent: () => this.#leaveMoved(stream),
    });
    const stream: Stream = { address, call, groups: new Map(), count: 0 };
    this.#streams.set(address, stream);
    return stream;
  }

  #countDown(stream: Stream): void {
    if (--stream.count > 0) return;
    this.#streams.delete(stream.address);
    stream.call.close();
  }

  #onMessage(stream: Stream, bytes: Uint8Array): void {
    let events: readonly rutilepb.WatchEvent[];
    try {
      ({ events } = rutilepb.WatchResponse.decode(bytes));
    } catch (error) {
      this.#onBroken(stream, { kind: "refused", message: errorMessage(error) });
      return;
    }
    const touched = new Set<() => void>();
    for (const event of events) {
      const listener = this.#dispatch(stream, event);
      if (listener !== undefined) touched.add(listener.afterMessage);
    }
    for (const afterMessage of touched) afterMessage();
  }

  /** Passes an event to its listener, and returns the listener. */
  #dispatch(stream: Stream, event: rutilepb.WatchEvent): Pick<SubscriptionListener, "afterMessage"> | undefined {
    const [watchId, regionId] = [toNearestNumber(event.watchId), toNearestNumber(event.regionId)];
    const group = stream.groups.get(watchId);
    if (group === undefined) return undefined;
    if (regionId === ALL_REGIONS) {
      group.resolvedTs = toBigInt(event.resolvedTs);
      return group;
    }
    // The store's earlier resolved timestamp for the whole group does not apply to a new subscription.
    if (event.isInitialized) group.resolvedTs = 0n;
    const listener = group.listeners.get(regionId);
    if (event.end) {
      group.listeners.delete(regionId);
      if (group.listeners.size === 0) stream.groups.delete(watchId);
      if (listener !== undefined) this.#countDown(stream);
    }
    if (listener === undefined) return undefined;
    if (event.end) listener.onEnd(endOf(event.end));
    else if (event.isInitialized) listener.onInitialized(event.witness ? changeOf(event.witness) : undefined);
    else if (event.changes.length > 0) {
      const changes = event.changes.map(group.isForLog ? loggedChangeOf : changeOf);
      for (const { commitTs } of group.isForLog ? [] : changes) if (commitTs > group.askedTs) group.askedTs = commitTs;
      listener.onChanges(changes);
    } else listener.onResolved(toBigInt(event.resolvedTs), event.isHeldByLock);
    return listener;
  }

  #leaveMoved(stream: Stream): void {
    for (const [watchId, { listeners }] of stream.groups) {
      for (const [regionId, listener] of listeners) {
        if (listener?.hasMoved() !== true) continue;
        this.#cancel(stream, watchId, regionId);
        listener.onEnd({ kind: "interrupted", message: MOVED_TEXT });
      }
    }
  }

  #onBroken(stream: Stream, why: FeedBreak): void {
    for (const { listeners } of stream.groups.values()) {
      for (const [regionId, listener] of listeners) {
        listeners.delete(regionId);
        if (listener === undefined) continue;
        this.#countDown(stream);
        listener.onEnd(why);
      }
    }
  }
}

function send({ call }: Stream, request: rutilepb.IWatchRequest): void {
  call.send(rutilepb.WatchRequest.encode(request).finish());
}
