export * from "./direct.js";
export * from "./direct_adds.js";
export * from "./direct_check.js";
export * from "./direct_txn.js";
export { batchOf, FRAME, framesOf, type LinkFrame, responseFrame } from "./frames.js";
export {
  LINK_MESSAGE,
  LINK_PATH,
  LINK_SERVICE,
  LinkStreams,
  type PortStream,
} from "./grpc_streams.js";
export { LINK_ENDPOINTS, Link, type LinkFailure } from "./link.js";
export { MicrotaskBatcher } from "./microtask_batcher.js";
export type { Part } from "./parts.js";
export { type Pipe, type PipeListener, pipePair } from "./pipe.js";
export { PortPipe } from "./port_pipe.js";
export {
  type CallRoute,
  type LinkCaller,
  type LinkResponse,
  type Routes,
  routesOf,
} from "./routes.js";
export { FENCE_PATH, LinkServer } from "./server.js";
export {
  leadingU64,
  TIMESTAMPS_PATH,
  type TimestampSource,
  timestampRoute,
  U64_BYTES,
  u64Bytes,
} from "./timestamps.js";
