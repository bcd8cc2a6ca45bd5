export * from "./direct.js";
export { framesOf } from "./frames.js";
export { LINK_ENDPOINTS, Link, type LinkFailure } from "./link.js";
export type { Part } from "./parts.js";
export { type Pipe, type PipeListener, pipePair } from "./pipe.js";
export { PortPipe } from "./port_pipe.js";
export { type CallRoute, type LinkAnswer, type Routes, routesOf } from "./routes.js";
export { LinkServer } from "./server.js";
export {
  leadingU64,
  TIMESTAMPS_PATH,
  type TimestampSource,
  timestampRoutes,
  u64Bytes,
  withTimestamp,
} from "./timestamps.js";
