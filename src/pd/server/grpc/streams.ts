/** pdpb.PD: the streams other than Tso. A request for another cluster ends its stream with a status. */
import { type ServerDuplexStream, status } from "@grpc/grpc-js";
import type { Logger } from "../../../base/index.js";
import { MalformedWire, pdpb, toBigInt } from "../../../format/pb/index.js";
import type { FlowHistory } from "../../core/index.js";
import { isRemoved, type RegionInfo, regionFromHeartbeat } from "../../core/index.js";
import type { HeartbeatStreams, OrderStream } from "./hb_streams.js";
import { errorHeader, mismatch, notBootstrapped, okHeader, statusError } from "./header.js";
import { queryRegions } from "./region_answers.js";
import { type Out, type StreamMetrics, serveStream } from "./serve_stream.js";
import type { PdServiceDeps } from "./service.js";

export interface StreamDeps extends PdServiceDeps, StreamMetrics {
  readonly logger: Logger;
  readonly heartbeats: HeartbeatStreams;
  readonly flowHistory: FlowHistory;
  readonly nowMs: () => number;
  /** The clock on which hot regions age. */
  readonly monotonicMs: () => number;
}

const SERVICE = "pdpb.PD";

/** Returns the stream methods of pdpb.PD for grpc-js. */
export function pdStreams(deps: StreamDeps) {
  const { cluster } = deps;
  const header = okHeader(cluster.id);
  return {
    QueryRegion: (call: ServerDuplexStream<pdpb.QueryRegionRequest, pdpb.IQueryRegionResponse>): void => {
      serveStream(call, { service: SERVICE, method: "QueryRegion" }, deps, (request, out) => {
        const wrong = mismatch(cluster.id, request.header);
        if (wrong !== undefined) out.fail(wrong);
        else if (!cluster.bootstrapped) out.send({ header: notBootstrapped(cluster.id) });
        else
          out.send(
            deps.restoring.refusalOf(request.header) ?? {
              header,
              ...queryRegions(cluster.basic, request),
            },
          );
      });
    },
    RegionHeartbeat: (call: ServerDuplexStream<pdpb.RegionHeartbeatRequest, pdpb.IRegionHeartbeatResponse>): void => {
      const onEnd = (out: OrderStream): void => deps.heartbeats.unbind(out);
      const onRequest = (request: pdpb.RegionHeartbeatRequest, out: HeartbeatOut): void =>
        onRegionHeartbeat(deps, request, out);
      serveStream(call, { service: SERVICE, method: "RegionHeartbeat" }, deps, onRequest, onEnd);
    },
  };
}

type HeartbeatOut = Out<pdpb.IRegionHeartbeatResponse>;

/**
 * Handles one heartbeat. An accepted one gets no answer: the stream carries orders, at any time. A
 * refusal is sent on the stream, which stays open.
 */
function onRegionHeartbeat(deps: StreamDeps, request: pdpb.RegionHeartbeatRequest, out: HeartbeatOut): void {
  const { cluster, metrics } = deps;
  const wrong = mismatch(cluster.id, request.header);
  if (wrong !== undefined) {
    out.fail(wrong);
    return;
  }
  if (!cluster.bootstrapped) {
    out.send({ header: notBootstrapped(cluster.id) });
    return;
  }
  const refuse = (label: string, message: string): void => {
    metrics.regionHeartbeats.inc(1, { type: "report", status: label });
    deps.logger.debug("region heartbeat refused", { reason: message });
    const regionId = request.region?.id ?? 0;
    const error = errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, message);
    out.send({ header: error, regionId, targetPeer: request.leader });
  };
  let region: RegionInfo | undefined;
  try {
    region = regionFromHeartbeat(request);
  } catch (error) {
    if (!(error instanceof MalformedWire)) throw error;
    refuse("invalid-region", error.message);
    return;
  }
  if (region === undefined || region.leader === undefined) {
    const missing = request.leader === null ? "leader" : "region";
    refuse(`invalid-${missing}`, `invalid request ${missing}`);
    return;
  }
  const store = cluster.basic.getStore(region.leader.storeId);
  if (store === undefined) {
    const text = `invalid store ID ${region.leader.storeId}, not found`;
    out.fail(statusError(status.UNKNOWN, text));
    return;
  }
  if (isRemoved(store.meta)) return;
  deps.heartbeats.bind(store.meta.id, out);
  if (region.meta.id === 0) {
    refuse("invalid-region", "invalid request region");
  } else if (region.meta.peers.length === 0) {
    refuse("no-peer", `invalid region, zero region peer count: ${region.meta.id}`);
  } else {
    const outcome = cluster.regionHeartbeat(region);
    if (outcome.kind !== "ok") {
      refuse("err", outcome.message);
      return;
    }
    metrics.regionHeartbeats.inc(1, { type: "report", status: "ok" });
    const { endTimestamp = 0, startTimestamp = 0 } = request.interval ?? {};
    const seconds = Number(toBigInt(endTimestamp) - toBigInt(startTimestamp));
    cluster.coordinator.hot.observe(region, seconds, deps.monotonicMs());
    deps.flowHistory.observe(region, seconds, deps.nowMs());
  }
}
