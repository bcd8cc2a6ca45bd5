/** Options of the store's gRPC server, with TiKV's keys and defaults. */
import { LIMITS, MIB } from "../../base/index.js";
import { FRONT_DEFAULTS, LOOPBACK } from "../../rpc/net/index.js";

export interface ServerOptions {
  /** Host to bind (server.addr). */
  readonly host: string;
  /** Port to bind; 0 = any free port (server.addr). */
  readonly port: number;
  /** HTTP/2 streams per connection (server.grpc-concurrent-stream). */
  readonly concurrentStreams: number;
  /** Bytes that a stream may have on their way (server.grpc-stream-initial-window-size). */
  readonly streamWindowBytes: number;
  /** Connections above which new ones are closed at once. */
  readonly connectionsMax: number;
  /** Milliseconds within which the first bytes of a connection must show its protocol. */
  readonly sniffTimeoutMs: number;
  /** Milliseconds between the server's own pings (server.grpc-keepalive-time). */
  readonly keepaliveTimeMs: number;
  /** Milliseconds after which an unanswered ping ends a connection. */
  readonly keepaliveTimeoutMs: number;
  /** Largest request message, bytes; -1 = no limit, as in TiKV. */
  readonly receiveMessageMaxBytes: number;
  /** Largest header list of a request, bytes as HTTP/2 counts them. */
  readonly headerListMaxBytes: number;
  /**
   * Whether requests of BatchCommands are served together where possible; false = each takes the
   * full path, like a unary call (server.enable-request-batch).
   */
  readonly enableRequestBatch: boolean;
  /** Requests that one BatchCommands message may carry. */
  readonly batchRequestsMax: number;
  /** Requests of one BatchCommands stream that wait for an answer; above, it is not read. */
  readonly batchStreamInflightMax: number;
  /** Requests of all BatchCommands streams that wait for an answer; above, none is read. */
  readonly batchTotalInflightMax: number;
  /** Response bytes that wait for a slow reader; above, its reads wait and its stream is not read. */
  readonly streamBufferedMaxBytes: number;
  /** Bytes that the reads of all clients may hold, and that those which wait may ask for (admission/). */
  readonly readBudgetBytes: number;
  /** Response bytes that a connection may leave unread; above, its new requests are refused. */
  readonly connectionBufferedMaxBytes: number;
  /**
   * Milliseconds that a stream may stay above `streamBufferedMaxBytes` while its client reads too
   * little; then it is closed. The same holds for a connection.
   */
  readonly slowReaderTimeoutMs: number;
  /**
   * Calls that the client of one connection may cancel in a burst; above, the connection takes no
   * new calls.
   */
  readonly resetBurst: number;
  /** Cancelled calls per second by which the burst refills. */
  readonly resetRatePerSecond: number;
  /** Milliseconds that one unary request may take to arrive completely. */
  readonly requestTimeoutMs: number;
}

/** Defaults; bounds that have no TiKV key are the [limits] of the configuration. */
export const SERVER_DEFAULTS: ServerOptions = {
  host: LOOPBACK,
  port: 20160,
  concurrentStreams: LIMITS.grpcConcurrentStreams,
  streamWindowBytes: LIMITS.grpcStreamWindowBytes,
  ...FRONT_DEFAULTS,
  keepaliveTimeMs: 10_000,
  keepaliveTimeoutMs: 3000,
  receiveMessageMaxBytes: -1,
  headerListMaxBytes: 16 * 1024,
  enableRequestBatch: true,
  batchRequestsMax: LIMITS.batchCommandsRequestsMax,
  batchStreamInflightMax: 16_384,
  batchTotalInflightMax: 131_072,
  streamBufferedMaxBytes: 4 * MIB,
  readBudgetBytes: 256 * MIB,
  connectionBufferedMaxBytes: 256 * MIB,
  slowReaderTimeoutMs: 60_000,
  resetBurst: 500,
  resetRatePerSecond: 33,
  requestTimeoutMs: 30_000,
};
