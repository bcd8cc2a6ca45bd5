/** The two protocols as a reader speaks them. */
import { type KeyRange, toHex } from "../../../src/base/index.js";
import { keyFromRaw } from "../../../src/format/codec/index.js";
import { cdcpb, fromBigInt, rutilepb, toBigInt, toNumber } from "../../../src/format/pb/index.js";
import { CLUSTER_ID } from "../pd/process.js";
import type { FeedMethod } from "./connection.js";
import { type ChangeSink, TicdcMatcher, ticdcFailure } from "./ticdc_checks.js";

export interface Subscribing {
  readonly id: number;
  readonly regionId: number;
  readonly version: number;
  readonly checkpointTs: bigint;
  readonly range: KeyRange;
  readonly isRaw: boolean;
}

/** Takes the events of one subscription. */
export interface EventSink extends ChangeSink {
  onResolved(ts: bigint): void;
  /** `safePoint` is given if GC has passed the checkpoint. */
  onEnd(reason: string, safePoint?: bigint): void;
}

export interface Dialect {
  readonly method: FeedMethod;
  subscribe(request: Subscribing): Uint8Array;
  unsubscribe(id: number, regionId: number): Uint8Array;
  /** Absent where a client cannot ask for a resolved timestamp. */
  advance?(id: number, ts: bigint): Uint8Array;
  read(message: Uint8Array, sinkOf: (id: number, regionId: number) => EventSink): void;
}

/** The errors after which TiCDC subscribes again. At all others its changefeed fails. */
const RETRIED = ["notLeader", "regionNotFound", "epochNotMatch", "serverIsBusy", "congested"] as const;
const matchers = new WeakMap<EventSink, TicdcMatcher>();

function readEvent({ entries, error }: cdcpb.Event, sink: EventSink): void {
  if (error) {
    const reason = RETRIED.find((name) => error[name]);
    if (reason === undefined) throw ticdcFailure(`the error ${JSON.stringify(error)}`);
    sink.onEnd(reason);
    return;
  }
  if (!entries || entries.entries.length === 0) throw ticdcFailure("an event has no content");
  const matcher = matchers.get(sink) ?? new TicdcMatcher(sink);
  matchers.set(sink, matcher);
  for (const row of entries.entries) matcher.take(row);
}

export const TICDC: Dialect = {
  method: "EventFeedV2",
  subscribe: ({ checkpointTs, id, isRaw, range, regionId, version }) =>
    cdcpb.ChangeDataRequest.encode({
      header: { clusterId: fromBigInt(CLUSTER_ID), ticdcVersion: "8.5.0" },
      ...{ requestId: id, regionId, regionEpoch: { version } },
      ...{ startKey: keyFromRaw(range.start), endKey: keyFromRaw(range.end) },
      checkpointTs: fromBigInt(checkpointTs),
      kvApi: isRaw ? cdcpb.ChangeDataRequest.KvAPI.RawKV : cdcpb.ChangeDataRequest.KvAPI.TiDB,
    }).finish(),
  unsubscribe: (requestId, regionId) =>
    cdcpb.ChangeDataRequest.encode({ requestId, regionId, deregister: {} }).finish(),
  read(message, sinkOf) {
    const { events, resolvedTs } = cdcpb.ChangeDataEvent.decode(message);
    if (events.length > 0 === (resolvedTs !== null)) {
      throw ticdcFailure("a message must have either events or a resolved timestamp");
    }
    for (const event of events) {
      readEvent(event, sinkOf(toNumber(event.requestId), toNumber(event.regionId)));
    }
    if (resolvedTs === null) return;
    for (const regionId of resolvedTs.regions) {
      sinkOf(toNumber(resolvedTs.requestId), toNumber(regionId)).onResolved(toBigInt(resolvedTs.ts));
    }
  },
};

function readWatchEvent(event: rutilepb.WatchEvent, sink: EventSink): void {
  const { Reason } = rutilepb.WatchEnd;
  for (const { commitTs, current, key, previous, startTs } of event.changes) {
    sink.onChange({
      ...{ key: toHex(key), startTs: toBigInt(startTs), commitTs: toBigInt(commitTs) },
      value: current ? toHex(current.value) : undefined,
      oldValue: previous ? toHex(previous.value) : undefined,
    });
  }
  if (event.isInitialized) sink.onInitialized();
  if (toBigInt(event.resolvedTs) > 0n) sink.onResolved(toBigInt(event.resolvedTs));
  if (!event.end) return;
  const { reason, regionError, safePoint } = event.end;
  const cause = regionError === null ? undefined : RETRIED.find((name) => Reflect.get(regionError, name));
  const isExpected = [Reason.UNSUBSCRIBED, Reason.CONGESTED, Reason.CHECKPOINT_TOO_OLD].some((one) => one === reason);
  // A PD that was rebuilt takes the stores for old ones for a while.
  const isHeldBack = regionError?.message.startsWith("raw-feed is off") === true;
  if (cause === undefined && !isExpected && !isHeldBack) throw ticdcFailure(`the end ${JSON.stringify(event.end)}`);
  const isTooOld = reason === Reason.CHECKPOINT_TOO_OLD;
  sink.onEnd(cause ?? (Reason[reason] as string).toLowerCase(), isTooOld ? toBigInt(safePoint) : undefined);
}

export const WATCH: Dialect = {
  method: "Watch",
  subscribe: ({ checkpointTs, id, isRaw, range, regionId, version }) =>
    rutilepb.WatchRequest.encode({
      watchId: id,
      subscribe: {
        ...{ clusterId: fromBigInt(CLUSTER_ID), regionId, regionVersion: version, isRaw },
        ...{ checkpointTs: fromBigInt(checkpointTs), startKey: range.start, endKey: range.end },
      },
    }).finish(),
  unsubscribe: (watchId, regionId) => rutilepb.WatchRequest.encode({ watchId, unsubscribe: { regionId } }).finish(),
  advance: (watchId, ts) => rutilepb.WatchRequest.encode({ watchId, advance: { ts: fromBigInt(ts) } }).finish(),
  read(message, sinkOf) {
    for (const event of rutilepb.WatchResponse.decode(message).events) {
      readWatchEvent(event, sinkOf(toNumber(event.watchId), toNumber(event.regionId)));
    }
  },
};
