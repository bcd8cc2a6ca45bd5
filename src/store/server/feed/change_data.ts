/**
 * The messages of cdcpb.ChangeData, the protocol of TiCDC, Flink CDC and TiKV-CDC. What a client
 * understands follows from the version in its first request.
 * Source: tikv components/cdc/src/{service,errors,txn_source}.rs.
 */

import { unreachable } from "../../../base/index.js";
import { tsPhysical } from "../../../format/codec/index.js";
import { cdcpb, fromBigInt, omitZero, toBigInt, toNearestNumber } from "../../../format/pb/index.js";
import { observedRange } from "../../../rpc/access/index.js";
import type { FeedEnd, FeedEvent, FeedRow } from "../../cdc/index.js";
import type { FeedStream } from "../../storage/index.js";
import { regionErrorToProto } from "../error_map.js";
import { type GrpcStatus, invalidArgument } from "../grpc_status.js";
import type { FeedProtocol } from "./protocol.js";

type Version = readonly [major: number, minor: number, patch: number];
type Resolved = Extract<FeedEvent, { readonly type: "resolved" }>;

/** From this version on, a client takes the resolved timestamps of many regions in one message. */
const BATCHES_RESOLVED_TS: Version = [4, 0, 8];
/** From this version on, a client sends the id of its cluster. */
const SENDS_CLUSTER_ID: Version = [5, 3, 0];
/** What TiKV answers for a kind of keys that it has no feed for. */
const RAW_KEYS_VERSION = "6.2.0";

/** Bits of txn_source: another TiCDC has written it; a DDL or an import has rewritten old data. */
const SOURCE_TICDC = 0xffn;
const SOURCE_REWRITE = 0x1_ff00n;

const SEMVER = /^(\d+)\.(\d+)\.(\d+)(-[\w.-]+)?(?:\+[\w.-]+)?$/;

/** A text that is no semantic version counts as the oldest; a pre-release precedes its release. */
function isAtLeast(text: string, least: Version): boolean {
  const parts = SEMVER.exec(text);
  if (parts === null) return false;
  for (const [at, wanted] of least.entries()) {
    const given = Number(parts[at + 1]);
    if (given !== wanted) return given > wanted;
  }
  return parts[4] === undefined;
}

const { LogType, Row } = cdcpb.Event;
const LOG_TYPES = {
  prewrite: LogType.PREWRITE,
  commit: LogType.COMMIT,
  rollback: LogType.ROLLBACK,
  committed: LogType.COMMITTED,
} as const;

function unlessZero(value: bigint): ReturnType<typeof fromBigInt> | null {
  return value === 0n ? null : fromBigInt(value);
}

function rowToProto(row: FeedRow): cdcpb.Event.IRow {
  const { oldValue, type, value } = row;
  const change = value === undefined ? Row.OpType.DELETE : Row.OpType.PUT;
  // Rounded up, so that a copy does not lose a value that is still there.
  const expirySeconds = (tsPhysical(value?.expiresTs ?? 0n) + 999n) / 1000n;
  return {
    type: LOG_TYPES[type],
    opType: type === "rollback" ? null : change,
    key: row.key,
    startTs: unlessZero(row.startTs),
    commitTs: unlessZero(row.commitTs),
    value: value?.bytes ?? null,
    oldValue: oldValue?.bytes ?? null,
    expireTsUnixSecs: unlessZero(expirySeconds),
    expiresTs: unlessZero(value?.expiresTs ?? 0n),
    oldExpiresTs: unlessZero(oldValue?.expiresTs ?? 0n),
    txnSource: unlessZero(row.txnSource),
    generation: unlessZero(row.generation),
  };
}

/** cdcpb.Error has few cases. For all others, "not found" makes a client look the region up again. */
function endToProto(end: FeedEnd, regionId: number): cdcpb.IError {
  switch (end.type) {
    case "region": {
      const { epochNotMatch, notLeader, serverIsBusy } = regionErrorToProto(end.error);
      if (notLeader) return { notLeader };
      if (epochNotMatch) return { epochNotMatch };
      if (serverIsBusy) return { serverIsBusy: { reason: end.error.message } };
      return { regionNotFound: { regionId } };
    }
    case "duplicate":
      return { duplicateRequest: { regionId } };
    case "clusterIdMismatch": {
      const [current, request] = [fromBigInt(end.current), fromBigInt(end.requested)];
      return { clusterIdMismatch: { current, request } };
    }
    case "unsupportedKeys":
      return { compatibility: { requiredVersion: RAW_KEYS_VERSION } };
    case "congested":
      return { congested: { regionId } };
    case "unsubscribed":
    case "checkpointTooOld":
    case "gap":
      return { regionNotFound: { regionId } };
    default:
      return unreachable(end);
  }
}

function eventToProto(event: FeedEvent): cdcpb.IEvent {
  const { regionId } = event;
  const requestId = unlessZero(event.requestId);
  switch (event.type) {
    case "rows": {
      const entries = { entries: event.rows.map(rowToProto) };
      return { regionId, requestId, index: omitZero(event.index), entries };
    }
    case "initialized":
      return { regionId, requestId, entries: { entries: [{ type: LogType.INITIALIZED }] } };
    case "resolved":
      return { regionId, requestId, resolvedTs: fromBigInt(event.ts) };
    case "end":
      return { regionId, requestId, error: endToProto(event.end, regionId) };
    default:
      return unreachable(event);
  }
}

export class ChangeDataProtocol implements FeedProtocol<cdcpb.ChangeDataRequest, cdcpb.IChangeDataEvent> {
  /** The version in the first request. */
  private version: string | undefined;

  /** `isMultiplexed`: the client has asked for the feature "stream-multiplexing". */
  constructor(
    private readonly clusterId: bigint,
    private readonly isMultiplexed: boolean,
  ) {}

  take(request: cdcpb.ChangeDataRequest, stream: FeedStream): GrpcStatus | undefined {
    this.version ??= request.header?.ticdcVersion ?? "";
    if (request.notifyTxnStatus) return invalidArgument("notify_txn_status is not supported");
    const regionId = toNearestNumber(request.regionId);
    const requestId = toBigInt(request.requestId);
    const requested = toBigInt(request.header?.clusterId ?? 0);
    const { RawKV, TiDB } = cdcpb.ChangeDataRequest.KvAPI;
    if (request.deregister) stream.unsubscribe(requestId, regionId);
    else if (isAtLeast(this.version, SENDS_CLUSTER_ID) && requested !== this.clusterId) {
      const end = { type: "clusterIdMismatch", current: this.clusterId, requested } as const;
      stream.refuse({ regionId, requestId }, end);
    } else if (request.kvApi !== TiDB && request.kvApi !== RawKV) {
      stream.refuse({ regionId, requestId }, { type: "unsupportedKeys" });
    } else {
      stream.subscribe({
        requestId,
        regionId,
        version: toNearestNumber(request.regionEpoch?.version ?? 0),
        checkpointTs: toBigInt(request.checkpointTs),
        range: observedRange(request.startKey, request.endKey),
        isRaw: request.kvApi === RawKV,
        ignoredSources: SOURCE_REWRITE | (request.filterLoop ? SOURCE_TICDC : 0n),
        isWatch: false,
      });
    }
    return undefined;
  }

  /** A message has either events or a resolved timestamp, so each run of one kind ends a message. */
  messagesOf(events: readonly FeedEvent[]): cdcpb.IChangeDataEvent[] {
    const batches = this.isMultiplexed || isAtLeast(this.version ?? "", BATCHES_RESOLVED_TS);
    const messages: cdcpb.IChangeDataEvent[] = [];
    let plain: cdcpb.IEvent[] | undefined;
    /** The regions in the messages of the current run, by request id and timestamp. */
    const run = new Map<string, number[]>();
    for (const event of events) {
      if (event.type === "resolved" && batches) {
        plain = undefined;
        this.addResolved(event, run, messages);
        continue;
      }
      if (plain === undefined) {
        plain = [];
        messages.push({ events: plain });
        run.clear();
      }
      plain.push(eventToProto(event));
    }
    return messages;
  }

  private addResolved(
    { regionId, requestId, ts }: Resolved,
    run: Map<string, number[]>,
    messages: cdcpb.IChangeDataEvent[],
  ): void {
    const shownId = this.isMultiplexed ? requestId : 0n;
    const name = `${shownId} ${ts}`;
    const known = run.get(name);
    if (known !== undefined) {
      known.push(regionId);
      return;
    }
    const regions = [regionId];
    run.set(name, regions);
    messages.push({ resolvedTs: { regions, ts: fromBigInt(ts), requestId: unlessZero(shownId) } });
  }
}
