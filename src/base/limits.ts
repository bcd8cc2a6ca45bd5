/**
 * Every bound of the system in one table, with the relations between them asserted at load.
 * A folder that lets a bound be configured takes its default from here.
 */
import { assert } from "./assert.js";
import { KIB, MIB } from "./size.js";

/** Low bits of a timestamp, its counter. Above them are milliseconds since the Unix epoch. */
export const LOGICAL_BITS = 18n;

/** The highest TCP port. */
export const PORT_MAX = 65_535;
/** The port of PD, which an address may leave out. */
export const PD_PORT = 2379;
/** The default ports of a store: for gRPC, and for its status. */
export const STORE_PORT = 20_160;
export const STATUS_PORT = 20_180;

export const LIMITS = {
  /** Longest user key, bytes (storage.max-key-size). */
  keySizeMaxBytes: 8 * KIB,
  /** Largest value that one command may carry, bytes; follows raft-entry-max-size. */
  raftEntrySizeMaxBytes: 8 * MIB,
  /** Most sub-requests that one BatchCommands message may carry. */
  batchCommandsRequestsMax: 4096,
  /** Sub-responses of one BatchCommands response message (GRPC_MSG_MAX_BATCH_SIZE). */
  batchCommandsResponsesMax: 128,
  /** Concurrent HTTP/2 streams per connection (grpc-concurrent-stream). */
  grpcConcurrentStreams: 1024,
  /** Bytes that an HTTP/2 stream may have on their way (grpc-stream-initial-window-size). */
  grpcStreamWindowBytes: 2 * MIB,
  /** Logical timestamps per millisecond. */
  tsoLogicalMax: Number(1n << LOGICAL_BITS),
} as const;

assert(LIMITS.keySizeMaxBytes < LIMITS.raftEntrySizeMaxBytes, "a key fits into a raft entry");

/**
 * The longest that a store lets a request wait for a commit that is finishing. After that time the writer may be dead,
 * and the request's client has to resolve the lock.
 */
export const COMMIT_WAIT_MS = 100;
