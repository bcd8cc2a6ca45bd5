export { PROCESS_CONNECTIONS } from "./connection_budget.js";
export {
  FRONT_DEFAULTS,
  type Front,
  type FrontDeps,
  type FrontHandlers,
  type FrontOptions,
  LOOPBACK,
  listenFront,
} from "./front.js";
export { type GrpcInjector, grpcInjector } from "./grpc.js";
export { takenBytes } from "./grpc_link.js";
export { forbid, HTTP1_DEFAULTS, http1Injector, readBody } from "./http1.js";
export { pacedWrite } from "./paced_write.js";
export { refuseUser, type UserGate } from "./refusals.js";
export { isCertified, peerName, type ServerTls } from "./tls_acceptor.js";
export { isFromOtherSite, isOwnHost, webGuard } from "./web_guard.js";
