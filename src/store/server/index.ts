export { ReadBudget } from "./admission/budget.js";
export { DeadlockClient } from "./deadlock/client.js";
export {
  type ListenDeps,
  listenTikvServer,
  type ServerDeps,
  type TikvListener,
  type TikvServer,
} from "./grpc_server.js";
export { StoreClock } from "./link/clock.js";
export { storeRoutes } from "./link/routes.js";
export { SERVER_DEFAULTS, type ServerOptions } from "./options.js";
export type { RaftSource } from "./raft/channel.js";
export { RAFT_TRANSPORT_DEFAULTS, type RaftTransportOptions } from "./raft/options.js";
export { type RaftTransport, startRaftTransport } from "./raft/transport.js";
