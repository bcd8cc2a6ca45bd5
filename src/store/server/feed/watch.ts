/** The messages of rutilepb.ChangeFeed, on which the client's `watch` runs. rutilepb.proto explains them. */
import { unreachable } from "../../../base/index.js";
import { fromBigInt, rutilepb, toBigInt, toNearestNumber } from "../../../format/pb/index.js";
import type { FeedEnd, FeedEvent, FeedRequest, FeedRow, FeedValue } from "../../cdc/index.js";
import type { FeedStream } from "../../storage/index.js";
import { regionErrorToProto } from "../error_map.js";
import { CLUSTER_ID_MISMATCH, type GrpcStatus, invalidArgument } from "../grpc_status.js";
import type { FeedProtocol } from "./protocol.js";

const STANDING: Readonly<Record<number, FeedRequest["standing"]>> = {
  [rutilepb.WatchRequest.Standing.EXPIRING]: "expiring",
  [rutilepb.WatchRequest.Standing.ALL]: "all",
};

function valueToProto(value: FeedValue | undefined): rutilepb.IWatchValue | null {
  if (value === undefined) return null;
  const { bytes, expiresTs } = value;
  return { value: bytes, expiresTs: expiresTs === 0n ? null : fromBigInt(expiresTs) };
}

function changeToProto(row: FeedRow): rutilepb.IWatchChange {
  return {
    key: row.key,
    startTs: fromBigInt(row.startTs),
    commitTs: fromBigInt(row.commitTs),
    current: valueToProto(row.value),
    previous: valueToProto(row.oldValue),
    isStanding: row.isStanding ?? null,
  };
}

function endToProto(end: FeedEnd): rutilepb.IWatchEnd {
  const { Reason } = rutilepb.WatchEnd;
  switch (end.type) {
    case "region":
      return { reason: Reason.REGION_ERROR, regionError: regionErrorToProto(end.error) };
    case "unsubscribed":
      return { reason: Reason.UNSUBSCRIBED };
    case "duplicate":
      return { reason: Reason.DUPLICATE };
    case "clusterIdMismatch":
    case "unsupportedKeys":
      return { reason: Reason.UNSUPPORTED_KEYS };
    case "congested":
      return { reason: Reason.CONGESTED };
    case "checkpointTooOld":
      return { reason: Reason.CHECKPOINT_TOO_OLD, safePoint: fromBigInt(end.safePoint) };
    case "gap":
      return { reason: Reason.CHECKPOINT_TOO_OLD, safePoint: fromBigInt(end.ts), isGap: true };
    default:
      return unreachable(end);
  }
}

function eventToProto(event: FeedEvent): rutilepb.IWatchEvent {
  const { regionId } = event;
  const watchId = fromBigInt(event.requestId);
  switch (event.type) {
    case "rows":
      return { watchId, regionId, changes: event.rows.map(changeToProto) };
    case "initialized": {
      const witness = event.witness && {
        key: event.witness.key,
        commitTs: fromBigInt(event.witness.commitTs),
      };
      return { watchId, regionId, isInitialized: true, ...(witness && { witness }) };
    }
    case "resolved":
      return {
        watchId,
        regionId,
        resolvedTs: fromBigInt(event.ts),
        isHeldByLock: event.isHeldByLock,
      };
    case "end":
      return { watchId, regionId, end: endToProto(event.end) };
    default:
      return unreachable(event);
  }
}

export class WatchProtocol implements FeedProtocol<rutilepb.WatchRequest, rutilepb.IWatchResponse> {
  constructor(private readonly clusterId: bigint) {}

  take(request: rutilepb.WatchRequest, stream: FeedStream): GrpcStatus | undefined {
    const { advance, subscribe, unsubscribe } = request;
    const requestId = toBigInt(request.watchId);
    if (subscribe) {
      if (toBigInt(subscribe.clusterId) !== this.clusterId) return CLUSTER_ID_MISMATCH;
      stream.subscribe({
        requestId,
        regionId: toNearestNumber(subscribe.regionId),
        version: toNearestNumber(subscribe.regionVersion),
        checkpointTs: toBigInt(subscribe.checkpointTs),
        // Copies, because a view would keep the whole frame of the request alive.
        range: { start: new Uint8Array(subscribe.startKey), end: new Uint8Array(subscribe.endKey) },
        isRaw: subscribe.isRaw,
        ignoredSources: 0n,
        isWatch: true,
        resolvesJointly: subscribe.resolvesJointly,
        isForLog: subscribe.isForLog,
        advancesItself: subscribe.advancesItself,
        standing: STANDING[subscribe.standing],
        untilTs: toBigInt(subscribe.untilTs) || undefined,
      });
    } else if (unsubscribe) stream.unsubscribe(requestId, toNearestNumber(unsubscribe.regionId));
    else if (advance) stream.advance(requestId, toBigInt(advance.ts));
    else return invalidArgument("a watch request needs subscribe, unsubscribe or advance");
    return undefined;
  }

  messagesOf(events: readonly FeedEvent[]): rutilepb.IWatchResponse[] {
    return [{ events: events.map(eventToProto) }];
  }
}
