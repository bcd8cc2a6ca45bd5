/**
 * The server's side of TLS handshakes. It takes sockets whose first unread bytes are a handshake and
 * yields sockets with what the client sends inside. Not here: which protocol that is (front.ts).
 */
import type { Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { type Certificates, explainServerError, type Loaded } from "../tls/index.js";
import { Revocation } from "./revocation.js";

export interface ServerTls {
  readonly certificates: Certificates;
  /** Whether clients without a certificate are refused. Those with a wrong one always are. */
  readonly needsClientCertificate: boolean;
  /** Common names that clients' certificates may have; empty = all. */
  readonly allowedNames: readonly string[];
}

export interface TlsEvents {
  onSecure(socket: TLSSocket): void;
  /** The handshake failed; `socket` is to be closed. */
  onRefused(socket: Socket, reason: string): void;
}

const HANDSHAKE_TIMEOUT_MS = 10_000;

export class TlsAcceptor {
  private readonly tls: ServerTls;
  private readonly server: Server;
  /** What `server` uses. */
  private used: Loaded;

  constructor(tls: ServerTls, events: TlsEvents) {
    const { certificates, needsClientCertificate } = tls;
    this.tls = tls;
    this.used = certificates.current();
    this.server = createServer({
      ...contextOptions(this.used),
      // Browsers offer both and want pages; clients of gRPC offer h2 alone.
      ALPNProtocols: ["http/1.1", "h2"],
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      requestCert: certificates.hasCa,
      rejectUnauthorized: needsClientCertificate && certificates.hasCa,
    });
    const revocation = certificates.source.secretFile ? new Revocation(certificates) : undefined;
    this.server.on("secureConnection", (socket) => {
      if (!socket.authorized && hasCertificate(socket)) {
        events.onRefused(socket, explainServerError(socket.authorizationError));
        return;
      }
      const name = peerName(socket);
      const { allowedNames } = tls;
      if (allowedNames.length === 0 || (name !== undefined && allowedNames.includes(name))) {
        if (isCertified(socket)) revocation?.watch(socket);
        events.onSecure(socket);
        return;
      }
      const named = name === undefined ? "has no name" : `is named ${JSON.stringify(name)}`;
      events.onRefused(socket, `the client's certificate ${named}, which is not an allowed name`);
    });
    this.server.on("tlsClientError", (error, socket) => {
      const reason = explainServerError(socket.authorizationError ?? error);
      events.onRefused(acceptedSocket(socket), reason);
    });
  }

  accept(socket: Socket): void {
    // Node keeps the address that was asked for while the socket was open.
    void socket.remoteAddress;
    const loaded = this.tls.certificates.current();
    if (loaded !== this.used) {
      this.used = loaded;
      this.server.setSecureContext(contextOptions(loaded));
    }
    this.server.emit("connection", socket);
  }
}

/**
 * Returns whether a client has shown a certificate that was verified. `authorized` alone does not tell: Node sets it
 * for a resumed session of TLS 1.3 that began without any certificate.
 */
export function isCertified(socket: TLSSocket): boolean {
  return socket.authorized && hasCertificate(socket);
}

function hasCertificate(socket: TLSSocket): boolean {
  return socket.getPeerCertificate()?.raw !== undefined;
}

/** Returns the common name of a client's certificate; undefined without one that was verified. */
export function peerName(socket: TLSSocket): string | undefined {
  if (!socket.authorized) return undefined;
  // A certificate may have none or several, whatever the types say.
  const name: unknown = socket.getPeerCertificate().subject?.CN;
  return typeof name === "string" ? name : undefined;
}

/** Returns the socket below a TLS socket, which still knows its peer after a failed handshake; any other as it is. */
export function acceptedSocket(socket: Socket): Socket {
  return (socket as { readonly _parent?: Socket })._parent ?? socket;
}

function contextOptions({ texts }: Loaded) {
  const { ca, cert, key } = texts;
  return { ca, cert, key, minVersion: "TLSv1.2" } as const;
}
