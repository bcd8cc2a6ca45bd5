export { directoryIdentity, readCard } from "./card.js";
export { Door, type DoorOptions, type Serve } from "./door.js";
export type { Pass, Service } from "./handshake.js";
export { KnownStore } from "./known_store.js";
export { holderIn, isLocked, SINCE_THE_WAIT, unlessLocked, visitOrOwn } from "./ownership.js";
export { OwnerRoutes } from "./routes.js";
export { SocketPipe } from "./socket_pipe.js";
export { type Entry, Visitor, type Way } from "./visitor.js";
