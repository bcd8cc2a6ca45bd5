/**
 * Serves BatchCommandsRequest messages request by request: those that do not fit into the tables of
 * a turn (too many bytes or keys), and all of them without `enableRequestBatch`. Each request takes
 * the slow path. Splitting a message builds no objects for the fields of its requests; the rules
 * are those of the decode kernel. Not hot.
 */
import { assert } from "../../../base/index.js";
import {
  BATCH_STATUS_MALFORMED,
  BATCH_STATUS_MISMATCH,
  BATCH_STATUS_TOO_MANY,
  CMD_EMPTY,
} from "../../../base/kernel/index.js";
import { MalformedWire, WireReader } from "../../../format/pb/index.js";
import { type GrpcStatus, invalidArgument, resourceExhausted } from "../grpc_status.js";
import type { TurnDeps } from "./deps.js";
import type { TurnSizes } from "./layout.js";
import type { SlowRequest } from "./slow_path.js";
import type { BatchStream } from "./stream.js";

/** One request. `body` is a view into the message. */
export interface SplitRequest {
  readonly cmd: number;
  readonly body: Uint8Array;
  idLow: number;
  idHigh: number;
}

function isKnownCmd(cmd: number): boolean {
  return cmd <= 26 || (cmd >= 33 && cmd <= 40) || cmd === CMD_EMPTY;
}

function splitRequest(wire: WireReader): SplitRequest {
  let cmd = 0;
  let body = wire.view().subarray(0, 0);
  while (wire.more) {
    const tag = wire.tag();
    if ((tag & 7) === 2 && isKnownCmd(tag >>> 3)) {
      cmd = tag >>> 3;
      body = wire.enter().view();
    } else wire.skip(tag);
  }
  return { cmd, body, idLow: 0, idHigh: 0 };
}

function split(frame: Uint8Array, requestsMax: number): SplitRequest[] | number {
  const wire = new WireReader(frame);
  const requests: SplitRequest[] = [];
  const ids: number[] = [];
  while (wire.more) {
    const tag = wire.tag();
    if (tag === 0x0a) {
      if (requests.length === requestsMax) return BATCH_STATUS_TOO_MANY;
      requests.push(splitRequest(wire.enter()));
    } else if (tag === 0x10) {
      wire.varint();
      ids.push(wire.low, wire.high);
    } else if (tag === 0x12) {
      const packed = wire.enter();
      while (packed.more) {
        packed.varint();
        ids.push(packed.low, packed.high);
      }
    } else wire.skip(tag);
  }
  if (ids.length !== 2 * requests.length) return BATCH_STATUS_MISMATCH;
  requests.forEach((request, index) => {
    request.idLow = ids[2 * index] as number;
    request.idHigh = ids[2 * index + 1] as number;
  });
  return requests;
}

/** Returns the requests of a message, or the BATCH_STATUS that refuses it. */
export function splitFrame(frame: Uint8Array, requestsMax: number): SplitRequest[] | number {
  try {
    return split(frame, requestsMax);
  } catch (error) {
    if (error instanceof MalformedWire) return BATCH_STATUS_MALFORMED;
    throw error;
  }
}

/** Returns the status that ends the stream of a refused frame; `status` = its BATCH_STATUS. */
export function frameStatus(status: number, requestsMax: number): GrpcStatus {
  if (status === BATCH_STATUS_TOO_MANY) {
    return resourceExhausted(`a batch carries more than ${requestsMax} requests`);
  }
  return status === BATCH_STATUS_MISMATCH
    ? invalidArgument("the numbers of requests and request ids differ")
    : invalidArgument("cannot decode the request: BatchCommandsRequest");
}

/** Serves the oldest frame of a stream, request by request. */
export function serveFrame(
  { slowPath, counters, requestsMax }: TurnDeps,
  stream: BatchStream,
  dispatch = (request: SlowRequest): void => slowPath.dispatch(request),
): void {
  const frame = stream.peek(0);
  assert(frame !== undefined, "the frame is still there");
  counters.frames++;
  const requests = splitFrame(frame, requestsMax);
  if (typeof requests === "number") {
    counters.refusedFrames++;
    stream.take(0);
    stream.fail(frameStatus(requests, requestsMax));
    return;
  }
  counters.requests += requests.length;
  counters.inflight += requests.length;
  counters.cold += requests.length;
  stream.take(requests.length);
  for (const { idLow, idHigh, cmd, body } of requests) {
    // A request that waits must not keep the whole frame in memory.
    const own = 2 * body.length < frame.length ? new Uint8Array(body) : body;
    dispatch({ origin: { stream, idLow, idHigh, cmd }, body: own });
  }
}

/** Serves frames of all streams request by request, as many as a turn in linear memory would take. */
export function serveFrames(
  deps: TurnDeps,
  { commands, frameBytes }: TurnSizes,
  streams: readonly BatchStream[],
): void {
  const { counters } = deps;
  const requestsEnd = counters.requests + commands;
  let bytes = 0;
  for (const stream of streams) {
    for (let frame = stream.peek(0); frame !== undefined; frame = stream.peek(0)) {
      if (counters.requests >= requestsEnd || bytes >= frameBytes) return;
      bytes += frame.length;
      serveFrame(deps, stream);
    }
  }
}
