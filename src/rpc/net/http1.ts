/**
 * A node:http server behind a front: it takes HTTP/1.1 sockets instead of listening on its own
 * port. It limits the size of headers and the time in which a request must arrive, and it
 * answers no browser that acts for another web site.
 */
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { connectionName, PROCESS_CONNECTIONS } from "./connection_budget.js";
import { type OwnHosts, webGuard } from "./web_guard.js";

export interface Http1Options {
  /** Milliseconds until the headers of a request must be complete. */
  readonly headersTimeoutMs: number;
  /** Milliseconds until a whole request must have arrived. */
  readonly requestTimeoutMs: number;
  /** Milliseconds that an idle connection is kept. */
  readonly keepAliveTimeoutMs: number;
  readonly headerSizeMaxBytes: number;
}

export const HTTP1_DEFAULTS: Http1Options = {
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  keepAliveTimeoutMs: 30_000,
  // This counts the URL, in which the dashboard names up to three keys in hex: 16 KiB each at the default limit.
  headerSizeMaxBytes: 64 * 1024,
};

export interface Http1Injector {
  /** Passes the HTTP server a socket whose first unread bytes are an HTTP/1.1 request. */
  inject(socket: Socket): void;
  /** Closes idle connections; busy ones close after their response. Idempotent. */
  shutdown(): void;
}

/** Answers 403. The body is not read, so the connection cannot be used again. */
export function forbid(response: ServerResponse, reason: string): void {
  const headers = {
    "content-type": "text/plain; charset=utf-8",
    "x-content-type-options": "nosniff",
    connection: "close",
  };
  response.writeHead(403, headers).end(`${reason}\n`);
}

/** Returns the body; undefined if it is longer than `max`. */
export async function readBody(request: IncomingMessage, max: number): Promise<string | undefined> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size <= max) chunks.push(chunk);
  }
  return size > max ? undefined : Buffer.concat(chunks).toString("utf8");
}

const CHECKS_PER_TIMEOUT = 4;

/** Returns an HTTP/1.1 server that calls `listener` for each request that web_guard.ts lets in. */
export function http1Injector(listener: RequestListener, options: Http1Options, hosts?: OwnHosts): Http1Injector {
  const refusalOf = webGuard(hosts);
  const server = createServer(
    {
      headersTimeout: options.headersTimeoutMs,
      requestTimeout: options.requestTimeoutMs,
      keepAliveTimeout: options.keepAliveTimeoutMs,
      maxHeaderSize: options.headerSizeMaxBytes,
      connectionsCheckingInterval: Math.ceil(options.headersTimeoutMs / CHECKS_PER_TIMEOUT),
    },
    (request, response) => {
      PROCESS_CONNECTIONS.markUsed(connectionName(request.socket));
      const refusal = refusalOf(request.headers);
      if (refusal === undefined) listener(request, response);
      else forbid(response, refusal);
    },
  );
  // A client may stop sending after its request, as nc does. Node would then end the connection before an answer that
  // takes more than a turn. With this, it ends the connection after the last answer.
  Object.assign(server, { httpAllowHalfOpen: true });
  // Node checks the two timeouts from "listening" until close(). This server has no port, so it does both itself, and
  // an idle process has no checks. close() reports that it was not listening.
  const stopChecks = (): void => void server.close(() => {});
  let socketsCount = 0;
  return {
    inject: (socket) => {
      if (socketsCount++ === 0) server.emit("listening");
      socket.once("close", () => --socketsCount === 0 && stopChecks());
      socket.allowHalfOpen = true;
      server.emit("connection", socket);
    },
    shutdown: () => {
      stopChecks();
      server.closeIdleConnections();
    },
  };
}
