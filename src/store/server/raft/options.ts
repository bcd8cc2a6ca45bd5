/** Options of the traffic between stores: TiKV's [server] keys in camel case. */
import { MIB } from "../../../base/index.js";

export interface RaftTransportOptions {
  /** Connections to each store; all messages of a region use the same one. */
  readonly grpcRaftConnNum: number;
  /** Most messages that may wait for one connection. */
  readonly raftClientQueueSize: number;
  /** Most bytes of entries that may wait for one connection; no TiKV key. */
  readonly raftClientQueueMaxBytes: number;
  /** Most messages in one frame. */
  readonly raftMsgMaxBatchSize: number;
  /**
   * Most bytes of one frame, including a reserve for bytes that are not counted (see
   * frameMaxBytes).
   */
  readonly maxGrpcSendMsgLen: number;
  /** Utilization of the event loop, 0 to 100, from which on frames are delayed. */
  readonly heavyLoadThreshold: number;
  /** How long frames are delayed, ms; 0 = not at all. */
  readonly heavyLoadWaitMs: number;
  /** First and longest wait before reconnecting, ms. Each wait doubles the previous one. */
  readonly reconnectBackoffMs: number;
  readonly maxBackoffMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly concurrentSendSnapLimit: number;
  /** Time without progress after which either side ends a snapshot stream, ms; no TiKV key. */
  readonly snapIdleTimeoutMs: number;
}

/** TiKV v8.5's defaults. */
export const RAFT_TRANSPORT_DEFAULTS: RaftTransportOptions = {
  grpcRaftConnNum: 1,
  raftClientQueueSize: 16_384,
  raftClientQueueMaxBytes: 128 * MIB,
  raftMsgMaxBatchSize: 256,
  maxGrpcSendMsgLen: 10 * MIB,
  heavyLoadThreshold: 75,
  heavyLoadWaitMs: 0,
  reconnectBackoffMs: 1000,
  maxBackoffMs: 5000,
  keepaliveTimeMs: 10_000,
  keepaliveTimeoutMs: 3000,
  concurrentSendSnapLimit: 32,
  snapIdleTimeoutMs: 60_000,
};

/** Reserve that TiKV leaves below max-grpc-send-msg-len for bytes that it does not count. */
const FRAME_RESERVE_BYTES = 512 * 1024;

/** Returns how many bytes a frame may have: at least half the configured limit. */
export function frameMaxBytes({ maxGrpcSendMsgLen }: RaftTransportOptions): number {
  return Math.max(maxGrpcSendMsgLen - FRAME_RESERVE_BYTES, Math.floor(maxGrpcSendMsgLen / 2));
}
