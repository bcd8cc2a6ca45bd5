export type { Pass, Service } from "./handshake.js";
export { type Entry, IpcClient, type IpcTarget } from "./ipc_client.js";
export { IpcServer, type IpcServerOptions, type Serve } from "./ipc_server.js";
export { KnownStore } from "./known_store.js";
export { directoryIdentity, readOwnerFile } from "./owner_file.js";
export { holderIn, isLocked, SINCE_THE_WAIT, unlessLocked, visitOrOwn } from "./ownership.js";
export { type AccessListOf, mayOpen } from "./rights.js";
export { OwnerRoutes } from "./routes.js";
export { SocketPipe } from "./socket_pipe.js";
