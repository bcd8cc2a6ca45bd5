/**
 * Addresses that need no port: a server listens under a name in this process, and whoever connects to
 * that name gets one end of a socket pair. Above the socket all is as over TCP, so every service and
 * every kind of stream works. Such an address is never looked up or dialled: in a process where nobody
 * listens under it, as when PD remembers it from an earlier run, the connection is refused.
 */
import { randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import type { Client } from "@grpc/grpc-js";
import { assert } from "../base/index.js";
import { onConnector } from "./connector.js";
import { socketPair } from "./socket_pair.js";

/** No real host has a name below .invalid (RFC 2606). */
const IN_PROCESS = /^([^:]+\.in-process\.invalid)(?::\d+)?$/;

/** By host. Bounded by the servers of the process. */
const listeners = new Map<string, (socket: Socket) => void>();

/** Returns a host:port of this process that no other server has; `role` makes it readable. */
export function newInProcessAddress(role: string): string {
  return `${role}-${randomBytes(6).toString("hex")}.in-process.invalid:1`;
}

/** Returns whether a host or host:port is one of newInProcessAddress(). */
export function isInProcess(address: string): boolean {
  return IN_PROCESS.test(address);
}

/** Passes each connection to `host` to `accept`, until the returned function is called. */
export function listenInProcess(host: string, accept: (socket: Socket) => void): () => void {
  assert(!listeners.has(host), "an in-process address has one server");
  listeners.set(host, accept);
  return () => void listeners.delete(host);
}

/** Returns a connection to an in-process host:port. If nobody listens there, it breaks at once. */
export function connectInProcess(address: string): Socket {
  const accept = listeners.get(IN_PROCESS.exec(address)?.[1] ?? "");
  const [own, other] = socketPair();
  if (accept !== undefined) accept(other);
  else setImmediate(() => own.destroy(new Error(`connect ECONNREFUSED ${address}`)));
  return own;
}

/** A target that grpc-js resolves without asking anybody; see dialInProcess(). */
export const IN_PROCESS_TARGET = "unix:in-process";

/** Makes a new channel to IN_PROCESS_TARGET connect to `address`. */
export function dialInProcess(channel: Client, address: string): void {
  onConnector(channel, (connector) => {
    connector.tcpConnect = async () => connectInProcess(address);
  });
}
