/**
 * A TCP listener that reads the first bytes of each connection and hands the socket to the server
 * for that protocol: h2 (gRPC over prior-knowledge HTTP/2) or HTTP/1.1. It owns sockets until they
 * are handed over and counts them until they close; it speaks neither protocol. Connections that
 * send nothing or garbage are closed, and those beyond the cap refused, with one log line per peer per minute.
 * With TLS, the same happens to what the handshake yields, so the servers behind it notice nothing.
 */
import { createServer, type Server, type Socket } from "node:net";
import { assert, type Clock, errorMessage, type Logger, type MetricsRegistry, TikvError } from "../../base/index.js";
import { startAwakeTimer } from "../../base/timers/index.js";
import { isPortless, listenPortless } from "../tls/index.js";
import { PROCESS_CONNECTIONS } from "./connection_budget.js";
import { PeerLogLimit } from "./peer_log_limit.js";
import { FULL_PORT_HANDLERS, REFUSAL_MS, refuseUser, type UserGate } from "./refusals.js";
import { SNIFF_BYTES_MAX, type Sniffed, sniff } from "./sniff.js";
import { acceptedSocket, type ServerTls, TlsAcceptor } from "./tls_acceptor.js";

/** The address that only processes on the same machine can reach. */
export const LOOPBACK = "127.0.0.1";

export interface FrontOptions {
  /** With a portless host, connections come through the IPC server of a directory. */
  readonly host: string;
  /** 0 = any free port, which `Front.port` then returns. */
  readonly port: number;
  /** Open connections above which new ones are refused. */
  readonly connectionsMax: number;
  /** Milliseconds within which the first bytes must show the protocol. */
  readonly sniffTimeoutMs: number;
}

/** Default bounds of a front. A client that pauses, or loses a packet, may be silent for seconds. */
export const FRONT_DEFAULTS = { connectionsMax: 10_000, sniffTimeoutMs: 10_000 } as const;

/**
 * Receive the sockets, and own them from then on. The first bytes are still unread in the socket.
 * Connections of a protocol without a handler are closed like garbage.
 */
export interface FrontHandlers {
  readonly h2?: (socket: Socket) => void;
  readonly http1?: (socket: Socket) => void;
}

export interface FrontDeps {
  readonly logger: Logger;
  readonly clock: Clock;
  readonly metrics: MetricsRegistry;
  /** Without it, the port is not encrypted. */
  readonly tls?: ServerTls | undefined;
  /** Without it, every user may speak HTTP/2. The HTTP/1.1 server asks it for each request, because probes are open. */
  readonly gate?: UserGate | undefined;
}

export interface Front {
  /** The host as configured. */
  readonly host: string;
  /** The port that was actually bound. */
  readonly port: number;
  /** Returns how many connections are open, including those whose protocol is not known yet. */
  connections(): number;
  /** Stops accepting. Connections that were handed over stay open. Idempotent. */
  stopListening(): Promise<void>;
  /** Stops accepting and destroys every connection that is still open. Idempotent. */
  destroy(): Promise<void>;
}

/** Connections beyond the limit that are being told so. Further ones are closed unanswered. */
const SURPLUS_MAX = 16;
/** At the open-file limit, they take descriptors from the reserve of the process. */
const SURPLUS_FILES_MAX = 2;

const LOG_INTERVAL_MS = 60_000;
const LOG_PEERS_MAX = 1024;

/** Why a connection was closed before it reached a server: the label values of the metric. */
type Refusal =
  | "h2"
  | "tls"
  | "no_tls"
  | "tls_handshake"
  | "garbage"
  | "http1"
  | "silence"
  | "connection_limit"
  | "open_files"
  | "user";

const REFUSAL_TEXT: Readonly<Record<Refusal, string>> = {
  tls: "connection closed: TLS is not expected on this port",
  no_tls: "connection closed: TLS is expected on this port",
  tls_handshake: "connection closed: the TLS handshake failed",
  garbage: "connection closed: neither HTTP/2 nor HTTP/1.1",
  h2: "connection closed: HTTP/2 is not served on this port",
  http1: "connection closed: HTTP/1.1 is not served on this port",
  silence: "connection closed: nothing was sent in time",
  connection_limit: "connection closed: too many connections",
  open_files: "connection closed: the open-file limit is too low; raise it with ulimit -n",
  user: "connection closed: its user is not admitted",
};

/** For people who open the port in a browser, or with curl, without TLS. */
const NO_TLS_TEXT = "This port expects TLS: ask with https:// instead of http://.\n";
const NO_TLS_ANSWER =
  "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n" +
  `Content-Length: ${NO_TLS_TEXT.length}\r\n\r\n${NO_TLS_TEXT}`;

class FrontListener implements Front {
  readonly host: string;
  private readonly options: FrontOptions;
  private readonly handlers: FrontHandlers;
  private readonly deps: FrontDeps;
  private readonly server: Server;
  private readonly sockets = new Set<Socket>();
  /** The connections that are being turned away. */
  private readonly surplus = new Set<Socket>();
  private readonly share = PROCESS_CONNECTIONS.openPort();
  private readonly logLimit = new PeerLogLimit(LOG_INTERVAL_MS, LOG_PEERS_MAX);
  private readonly refused;
  private readonly tls: TlsAcceptor | undefined;
  private boundPort = 0;
  private closing: Promise<void> | undefined;
  private stopPortless: (() => void) | undefined;

  constructor(options: FrontOptions, handlers: FrontHandlers, deps: FrontDeps) {
    this.host = options.host;
    this.options = options;
    this.handlers = handlers;
    this.deps = deps;
    this.refused = deps.metrics.counter({
      name: "rutile_connections_refused_total",
      help: "Connections closed before they reached a server, by reason.",
      labelNames: ["reason"],
    });
    if (deps.tls !== undefined) {
      this.tls = new TlsAcceptor(deps.tls, {
        onSecure: (socket) => this.awaitProtocol(socket, true),
        onRefused: (socket, reason) => this.refuse(socket, "tls_handshake", reason),
      });
    }
    this.server = createServer({ noDelay: true, keepAlive: true }, (socket) => {
      this.onConnection(socket);
    });
  }

  get port(): number {
    return this.boundPort;
  }

  connections(): number {
    return this.sockets.size;
  }

  listen(): Promise<void> {
    const { host, port } = this.options;
    if (isPortless(host)) {
      this.stopPortless = listenPortless(host, (socket) => this.onConnection(socket));
      this.boundPort = port;
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      this.server.once("error", (error: NodeJS.ErrnoException) => {
        PROCESS_CONNECTIONS.closePort(this.share);
        reject(listenError(host, port, error));
      });
      this.server.listen(port, host, () => {
        const address = this.server.address();
        if (address !== null && typeof address === "object") this.boundPort = address.port;
        this.server.removeAllListeners("error");
        // Accept errors (EMFILE) end one connection, not the process.
        this.server.on("error", (error) => {
          this.deps.logger.warn("listener error", { port: this.boundPort }, error);
        });
        resolve();
      });
    });
  }

  stopListening(): Promise<void> {
    this.closing ??= new Promise((resolve) => {
      this.stopPortless?.();
      // The callback waits until all connections have ended, but listening stops at once.
      this.server.close(() => resolve());
    });
    return Promise.resolve();
  }

  async destroy(): Promise<void> {
    await this.stopListening();
    // A socket emits "close" after the listener does. Wait for it, so that no connection is left
    // after this call.
    const all = [...this.sockets, ...this.surplus];
    const closed = all.map((socket) => new Promise((resolve) => socket.once("close", resolve)));
    for (const socket of all) socket.destroy();
    await Promise.all([this.closing, ...closed]);
    PROCESS_CONNECTIONS.closePort(this.share);
  }

  private onConnection(socket: Socket): void {
    socket.on("error", ignoreSocketError);
    if (this.sockets.size >= this.options.connectionsMax) {
      this.turnAway(socket, "connection_limit");
      return;
    }
    if (!this.share.hasRoom) {
      // Connections that only sit there must not lock out clients and other stores.
      const unused = this.share.takeUnused();
      if (unused === undefined) {
        this.turnAway(socket, "open_files");
        return;
      }
      this.refuse(unused, "open_files");
    }
    this.share.add(socket);
    this.sockets.add(socket);
    socket.once("close", () => this.sockets.delete(socket));
    this.awaitProtocol(socket, false);
  }

  /** A connection that is just closed would look to its client like one with the wrong TLS settings. */
  private turnAway(socket: Socket, reason: Refusal): void {
    if (this.surplus.size >= (reason === "open_files" ? SURPLUS_FILES_MAX : SURPLUS_MAX)) {
      this.refuse(socket, reason);
      return;
    }
    this.noteRefusal(socket, reason);
    this.surplus.add(socket);
    const timer = startAwakeTimer(() => socket.destroy(), REFUSAL_MS);
    socket.once("close", () => {
      timer.stop();
      this.surplus.delete(socket);
    });
    this.awaitProtocol(socket, false);
  }

  /** `isSecure`: `socket` is what a TLS handshake has yielded. */
  private awaitProtocol(socket: Socket, isSecure: boolean): void {
    let head: Buffer = Buffer.alloc(0);
    const stop = (): void => {
      timer.stop();
      socket.removeListener("readable", onReadable);
      socket.removeListener("close", stop);
      socket.removeListener("end", onEnd);
    };
    const onEnd = (): void => {
      stop();
      socket.destroy();
    };
    const onReadable = (): void => {
      // Without a size, Node returns one chunk, and announces the others only with further data.
      const chunk: Buffer | null = socket.read(socket.readableLength);
      if (chunk === null) return;
      head = head.length === 0 ? chunk : Buffer.concat([head, chunk]);
      const sniffed = sniff(head.subarray(0, SNIFF_BYTES_MAX));
      if (sniffed === "more") return;
      stop();
      if (this.tls === undefined || isSecure) this.dispatch(socket, sniffed, head);
      else this.secure(this.tls, socket, sniffed, head);
    };
    const timer = startAwakeTimer(() => {
      stop();
      this.refuse(socket, "silence");
    }, this.options.sniffTimeoutMs);
    socket.on("readable", onReadable);
    socket.once("close", stop);
    socket.once("end", onEnd);
  }

  private secure(tls: TlsAcceptor, socket: Socket, sniffed: Sniffed, head: Buffer): void {
    if (sniffed === "tls") {
      socket.unshift(head);
      tls.accept(socket);
      return;
    }
    if (sniffed === "http1") socket.end(NO_TLS_ANSWER);
    this.refuse(socket, sniffed === "garbage" ? "garbage" : "no_tls");
  }

  private dispatch(socket: Socket, sniffed: Exclude<Sniffed, "more">, head: Buffer): void {
    const handlers = this.surplus.has(acceptedSocket(socket)) ? FULL_PORT_HANDLERS : this.handlers;
    const handler = sniffed === "h2" ? handlers.h2 : sniffed === "http1" ? handlers.http1 : undefined;
    if (handler === undefined) {
      this.refuse(socket, sniffed as Refusal);
      return;
    }
    assert(socket.listenerCount("readable") === 0, "the front stops reading before the hand-over");
    socket.unshift(head);
    const { gate } = this.deps;
    if (gate === undefined || handler !== this.handlers.h2) handler(socket);
    else void this.admit(socket, gate, handler);
  }

  private async admit(socket: Socket, gate: UserGate, handler: (socket: Socket) => void): Promise<void> {
    const refusal = await gate(socket);
    if (socket.destroyed) return;
    // The server may have shut down meanwhile.
    if (this.closing !== undefined) socket.destroy();
    else if (refusal === undefined) handler(socket);
    else {
      this.noteRefusal(socket, "user", refusal);
      refuseUser(socket, refusal);
    }
  }

  private refuse(socket: Socket, reason: Refusal, why?: string): void {
    this.noteRefusal(socket, reason, why);
    // What was written is still sent.
    if (socket.writableEnded) socket.destroySoon();
    else socket.destroy();
  }

  private noteRefusal(socket: Socket, reason: Refusal, why?: string): void {
    const peer = socket.remoteAddress ?? "unknown";
    this.refused.inc(1, { reason });
    // Limited by reason too: after one mistake of a TLS setup is fixed, the next is logged at once.
    const subject = why === undefined ? peer : `${peer} ${why}`;
    if (this.logLimit.allow(subject, this.deps.clock.monotonicMs())) {
      const fields = { peer, port: this.boundPort, ...(why !== undefined && { reason: why }) };
      this.deps.logger.warn(REFUSAL_TEXT[reason], fields);
    }
  }
}

/** Sockets may fail at any time; each protocol server notices that they close. */
function ignoreSocketError(): void {}

function listenError(host: string, port: number, cause: NodeJS.ErrnoException): TikvError {
  if (cause.code === "EADDRINUSE") {
    return new TikvError("RUTILE:Net:AddressInUse", `cannot listen on ${host}:${port}: in use`, {
      cause,
    });
  }
  const text = `cannot listen on ${host}:${port}: ${errorMessage(cause)}`;
  return new TikvError("RUTILE:Net:Listen", text, { cause });
}

/**
 * Listens on `options.host:options.port`. Rejects with RUTILE:Net:AddressInUse when the port is
 * taken and RUTILE:Net:Listen for any other refusal of the operating system.
 */
export async function listenFront(options: FrontOptions, handlers: FrontHandlers, deps: FrontDeps): Promise<Front> {
  const front = new FrontListener(options, handlers, deps);
  await front.listen();
  return front;
}
