/**
 * A grpc-js server behind a front: it takes h2 sockets instead of listening on its own port, and
 * stops in two steps (let running calls finish, then cut them). The caller decides which services
 * it has.
 */
import type { IncomingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import { type Server, ServerCredentials } from "@grpc/grpc-js";
import { startAwakeTimer, startTimer, TIMER_MAX_MS } from "../../base/timers/index.js";
import { newestHttp2Server, raiseResetLimit, streamsRequests } from "../grpc/index.js";
import { connectionName, PROCESS_CONNECTIONS } from "./connection_budget.js";
import { LINK_DEFAULTS, type LinkOptions } from "./grpc_link.js";
import { linkStreams } from "./grpc_streams.js";
import { GrpcWindows } from "./grpc_windows.js";

export interface GrpcInjector {
  /** Passes the gRPC server a socket whose first unread bytes are the HTTP/2 preface. */
  inject(socket: Socket): void;
  /**
   * Tells clients to leave (GOAWAY), lets running calls finish for at most `graceMs`, then cuts
   * them. Resolves when no connection is left, or shortly after the cut: the front destroys the
   * remaining ones.
   */
  shutdown(graceMs: number): Promise<void>;
}

/** Milliseconds that connections may take to close once their calls are cut. */
const CUT_MS = 500;
/** Milliseconds within which a client must acknowledge the server's SETTINGS. Node would wait for ever. */
const SETTINGS_ACK_MS = 10_000;

const TIMEOUT_HEADER = "grpc-timeout";
const TIMEOUT = /^(\d{1,8})([HMS])$/;
const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000 };

/** Removes a deadline that is too far away for a timer: grpc-js would treat it as expired. */
function dropFarDeadline(headers: IncomingHttpHeaders): void {
  const timeout = headers[TIMEOUT_HEADER];
  // Only these units can be too large: eight digits of the smaller ones are at most a day. Every
  // call passes through here, so check that first.
  if (typeof timeout !== "string" || !(timeout.slice(-1) in UNIT_MS)) return;
  const [, amount, unit = ""] = TIMEOUT.exec(timeout) ?? [];
  if (Number(amount) * (UNIT_MS[unit] ?? 0) > TIMER_MAX_MS) delete headers[TIMEOUT_HEADER];
}

/**
 * Returns the injector of `server`, whose services may be added before or after. The link sends
 * keepalive pings: `server` must have no keepalive options of its own.
 */
export function grpcInjector(server: Server, options: LinkOptions = LINK_DEFAULTS): GrpcInjector {
  raiseResetLimit(server);
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const http2 = newestHttp2Server(server);
  linkStreams(http2, options);
  new GrpcWindows(options.streamWindowBytes, streamsRequests(server)).govern(http2);
  // Only here are the headers accessible before grpc-js sets the deadline: interceptors run later.
  http2.prependListener("stream", (_stream, headers) => dropFarDeadline(headers));
  http2.on("session", (session) => {
    const name = connectionName(session.socket);
    session.once("stream", () => PROCESS_CONNECTIONS.markUsed(name));
    const { stop } = startAwakeTimer(() => session.destroy(), SETTINGS_ACK_MS);
    session.once("localSettings", stop).once("close", stop);
  });
  /** Sockets that were handed over and are still open. */
  const sockets = new Set<Socket>();
  let stopping = false;
  let onEmpty = (): void => {};
  const own = (socket: Socket): void => {
    sockets.add(socket);
    socket.once("close", () => {
      sockets.delete(socket);
      if (sockets.size === 0) onEmpty();
    });
    injector.injectConnection(socket);
  };
  return {
    inject: (socket) => {
      // Its protocol was still unknown when the shutdown began.
      if (stopping) socket.destroy();
      else own(socket);
    },
    shutdown: (graceMs) =>
      new Promise((resolve) => {
        stopping = true;
        // Not forceShutdown: without channelz it knows no sessions, so it cuts none.
        let timer = startTimer(() => {
          injector.drain(0);
          timer = startTimer(done, CUT_MS);
        }, graceMs);
        const done = (): void => {
          timer.stop();
          resolve();
        };
        // Sockets are counted, because the callback is unreliable: it never comes for a session
        // that was destroyed and has not emitted "close" yet, and it comes too early on Node 24,
        // whose server.close() marks sessions as closed that still have calls.
        onEmpty = done;
        server.tryShutdown(() => {});
        if (sockets.size === 0) done();
      }),
  };
}
