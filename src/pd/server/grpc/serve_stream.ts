/**
 * Serves a stream from a function that gets each request. Answers leave in the order of the requests; the
 * stream ends with OK when the client half-closes. PD stops reading from a
 * client that does not read, so no stream buffers without bound.
 */
import { type ServerDuplexStream, type ServiceError, status } from "@grpc/grpc-js";
import { setImmediate } from "../../../base/timers/index.js";
import type { PdMetrics } from "../metrics.js";

export interface StreamMetrics {
  readonly metrics: PdMetrics;
}

/**
 * Orders that may wait in a stream: one leaves in each turn of the event loop. Waiting orders do
 * not stop PD from reading heartbeats.
 */
const PUSHED_MAX = 1024;
/** A new leader gets the heartbeats of all regions at once. Timestamps and its lease cannot wait for them. */
const REQUESTS_PER_TURN = 32;

/** The sending side of a stream, for its handler. */
export interface Out<Res> {
  /** Sends an answer. */
  send(response: Res): void;
  /** Sends a message that answers no request; drops it and returns false while PUSHED_MAX wait. */
  push(response: Res): boolean;
  /** Ends the call with a status. Later calls do nothing. */
  fail(error: ServiceError): void;
}

interface StreamName {
  readonly service: string;
  readonly method: string;
}

/** Counts the end of a stream. */
export function countHandled(metrics: PdMetrics, { method, service }: StreamName, code: status): void {
  metrics.grpcHandled.inc(1, {
    grpc_service: service,
    grpc_method: method,
    grpc_code: status[code],
  });
}

/** Runs `onRequest` for each request, which answers before it returns. */
export function serveStream<Req, Res>(
  call: ServerDuplexStream<Req, Res>,
  name: StreamName,
  deps: StreamMetrics,
  onRequest: (request: Req, out: Out<Res>) => void,
  onEnd: (out: Out<Res>) => void = () => {},
): void {
  let ended = false;
  let requests = 0;
  let isFull = false;
  const count = (code: status): void => {
    ended = true;
    onEnd(out);
    countHandled(deps.metrics, name, code);
  };
  const out: Out<Res> = {
    send: (response) => {
      if (ended || call.write(response)) return;
      isFull = true;
      call.pause();
    },
    push: (response) => {
      if (ended || call.writableLength >= PUSHED_MAX) return false;
      call.write(response);
      return true;
    },
    fail: (error) => {
      if (ended) return;
      count(error.code);
      call.emit("error", error);
    },
  };
  call.on("drain", () => {
    isFull = false;
    call.resume();
  });
  call.on("data", (request: Req) => {
    if (!ended) onRequest(request, out);
    if (++requests % REQUESTS_PER_TURN !== 0) return;
    call.pause();
    setImmediate(() => {
      if (!isFull) call.resume();
    });
  });
  call.on("end", () => {
    if (ended) return;
    count(status.OK);
    call.end();
  });
  call.on("cancelled", () => {
    if (!ended) count(status.CANCELLED);
  });
}
