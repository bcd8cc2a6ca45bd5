/** Tells a client why a port refuses its connection, in the client's protocol, and closes the connection. */
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { startAwakeTimer, startTimer } from "../../base/timers/index.js";
import { PORT_FULL_TEXT } from "../tls/index.js";
import { sniff } from "./sniff.js";

/**
 * Returns why the user at the other end of a connection is refused; undefined if the user is admitted. It
 * destroys a socket whose peer has gone.
 */
export type UserGate = (socket: Socket) => Promise<string | undefined>;

/** How long a client has to ask, and to read why it is refused. */
export const REFUSAL_MS = 2000;

const UNAVAILABLE = 14;
const PERMISSION_DENIED = 7;

/**
 * How long a connection stays open after its first call. A gRPC client reconnects without a pause after an orderly
 * close, so each of its retries would otherwise cost the server a connection and a TLS handshake.
 */
const LINGER_MS = 200;

function refuseCalls(socket: Socket, status: number, text: string): void {
  const headers = {
    ":status": 200,
    "content-type": "application/grpc",
    "grpc-status": `${status}`,
    "grpc-message": encodeURI(text),
  };
  const server = createServer();
  server.once("stream", ({ session }) => {
    const timer = startTimer(() => session?.close(), LINGER_MS);
    session?.once("close", () => timer.stop());
  });
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream.on("error", () => {});
    if (!stream.closed) stream.respond(headers, { endStream: true });
    stream.resume();
  });
  server.emit("connection", socket);
}

function refuseRequest(socket: Socket, status: string, text: string): void {
  const head = `HTTP/1.1 ${status}\r\nContent-Type: text/plain\r\nConnection: close\r\n`;
  socket.resume().end(`${head}Content-Length: ${text.length}\r\n\r\n${text}`);
}

/** They take sockets as the servers behind a front do. */
export const FULL_PORT_HANDLERS = {
  // Every client retries, and so rides out a brief excess.
  h2: (socket: Socket): void => refuseCalls(socket, UNAVAILABLE, PORT_FULL_TEXT),
  // Not 503, by which PD says that it has no leader.
  http1: (socket: Socket): void => refuseRequest(socket, "429 Too Many Requests", PORT_FULL_TEXT),
};

/** Tells a client what a gate has said. Its first bytes must still be unread. */
export function refuseUser(socket: Socket, refusal: string): void {
  const timer = startAwakeTimer(() => socket.destroy(), REFUSAL_MS);
  socket.once("close", () => timer.stop());
  socket.once("data", (head: Buffer) => {
    socket.pause().unshift(head);
    if (sniff(head) === "http1") refuseRequest(socket, "403 Forbidden", refusal);
    else refuseCalls(socket, PERMISSION_DENIED, refusal);
  });
  socket.resume();
}
