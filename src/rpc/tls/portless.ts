/**
 * Addresses that need no port, for PD and the store of a directory. Their connections come through the
 * directory's local socket (src/rpc/ipc); above it all is as over TCP, so every service and every kind of
 * stream works. Such an address is never looked up or dialled: without a route, as when PD remembers it
 * from an earlier run, the connection is refused.
 */
import { randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { Client } from "@grpc/grpc-js";
import { assert } from "../../base/index.js";
import { connectBy } from "../grpc/index.js";

export type PortlessRole = "pd" | "store" | "status";
export type PortlessAddresses = Readonly<Record<PortlessRole, string>>;

/** Returns a connection to one role of a node, or rejects. */
export type Route = (role: PortlessRole) => Promise<Socket>;

/** PERSISTED by PD, so older versions must know it too. No real host is below .invalid (RFC 2606). */
const PORTLESS = /^(\w+)-(\w+)\.in-process\.invalid(?::\d+)?$/;

/** By host. Bounded by the servers of the thread. */
const listeners = new Map<string, (socket: Socket) => void>();
/** Bounded by the nodes that the thread runs or visits. */
const routes = new Set<{ readonly node: string | undefined; readonly route: Route }>();

/** Returns a host:port for each role of a node; no other node has them. */
export function newPortlessAddresses(): PortlessAddresses {
  const rest = `${randomBytes(6).toString("hex")}.in-process.invalid:1`;
  return { pd: `pd-${rest}`, store: `store-${rest}`, status: `status-${rest}` };
}

/** Returns whether a host or host:port is one of newPortlessAddresses(). */
export function isPortless(address: string): boolean {
  return PORTLESS.test(address);
}

/** Passes each connection to `host` to `accept`, until the returned function is called. */
export function listenPortless(host: string, accept: (socket: Socket) => void): () => void {
  assert(!listeners.has(host), "a portless address has one server");
  listeners.set(host, accept);
  return () => void listeners.delete(host);
}

/** Hands a connection to the server of host:port, or closes it if there is none. */
export function acceptPortless(address: string, socket: Socket): void {
  const accept = listeners.get(address.replace(/:\d+$/, ""));
  if (accept === undefined) socket.destroy();
  else accept(socket);
}

/** Reaches all roles of the node that has `address` by `route`, until the returned function is called. */
export function routePortless(address: string, route: Route): () => void {
  const entry = { node: PORTLESS.exec(address)?.[2], route };
  routes.add(entry);
  return () => void routes.delete(entry);
}

async function connectPortless(address: string): Promise<Socket> {
  const [, role, node] = PORTLESS.exec(address) ?? [];
  const found = [...routes].find((entry) => entry.node === node);
  if (found === undefined) throw new Error(`connect ECONNREFUSED ${address}`);
  return found.route(role as PortlessRole);
}

/** As connectPortless(), for Node's HTTP and HTTP/2, which want their connection at once. */
export function portlessStream(address: string): Duplex {
  let socket: Socket | undefined;
  return new Duplex({
    allowHalfOpen: false,
    construct(done) {
      connectPortless(address).then((connected) => {
        socket = connected;
        connected.on("data", (chunk) => this.push(chunk) || connected.pause());
        connected.once("close", () => this.push(null));
        done();
        // Assertions: the callback gets it.
      }, done);
    },
    read: () => void socket?.resume(),
    // Node's HTTP ends a request with an empty write, by when the server may have answered and closed.
    write: (chunk: Buffer, _encoding, done) => (chunk.length === 0 ? done() : void socket?.write(chunk, done)),
    final(done) {
      socket?.end();
      done();
    },
    destroy(error, done) {
      socket?.destroy();
      done(error);
    },
  });
}

/** A target that grpc-js resolves without asking anybody; see dialPortless(). */
export const PORTLESS_TARGET = "unix:portless";

/** Makes a new channel to PORTLESS_TARGET connect to `address`. */
export function dialPortless(channel: Client, address: string): void {
  connectBy(channel, () => connectPortless(address));
}
