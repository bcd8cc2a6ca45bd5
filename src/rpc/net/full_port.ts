/** Tells a client that a port has no room for its connection, in the client's protocol, and closes the connection. */
import { createServer } from "node:http2";
import type { Socket } from "node:net";
import { startTimer } from "../../base/timers/index.js";
import { PORT_FULL_TEXT } from "../tls/index.js";

/** gRPC's UNAVAILABLE: every client retries, and so rides out a brief excess. */
const GRPC_HEADERS = {
  ":status": 200,
  "content-type": "application/grpc",
  "grpc-status": "14",
  "grpc-message": encodeURI(PORT_FULL_TEXT),
};

/** Not 503, by which PD says that it has no leader. */
const HTTP1_ANSWER =
  "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain\r\nConnection: close\r\n" +
  `Content-Length: ${PORT_FULL_TEXT.length}\r\n\r\n${PORT_FULL_TEXT}`;

/**
 * How long a connection stays open after its first call. A gRPC client reconnects without a pause after an orderly
 * close, so each of its retries would otherwise cost the server a connection and a TLS handshake.
 */
const LINGER_MS = 200;

function refuseCalls(socket: Socket): void {
  const server = createServer();
  server.once("stream", ({ session }) => {
    const timer = startTimer(() => session?.close(), LINGER_MS);
    session?.once("close", () => timer.stop());
  });
  server.on("stream", (stream) => {
    stream.on("error", () => {});
    if (!stream.closed) stream.respond(GRPC_HEADERS, { endStream: true });
    stream.resume();
  });
  server.emit("connection", socket);
}

/** They take sockets as the servers behind a front do. */
export const FULL_PORT_HANDLERS = {
  h2: refuseCalls,
  http1: (socket: Socket): void => void socket.resume().end(HTTP1_ANSWER),
};
