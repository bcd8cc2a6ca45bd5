/**
 * The client's side: connections with TLS or without, for grpc-js and for Node's HTTP/2. Without TLS it
 * adds nothing but a reason when the server closes the connection unanswered.
 */
import { type ClientHttp2Session, type ClientSessionOptions, connect as connectHttp2 } from "node:http2";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import { type ConnectionOptions, checkServerIdentity, connect, type PeerCertificate, type TLSSocket } from "node:tls";
import { type CallCredentials, type ChannelCredentials, credentials, Metadata } from "@grpc/grpc-js";
import { withDeadline } from "../../base/timers/index.js";
import { credentialsWith } from "../grpc/index.js";
import type { Certificates } from "./certificates.js";
import { explainClientError, explainCut, explainPlaintextCut } from "./explain.js";
import { dialAddress } from "./own_addresses.js";
import { isPortless, portlessStream } from "./portless.js";
import { SERVER_NAME } from "./secret.js";

/** How a client secures its connections. */
export interface ClientTls {
  readonly certificates: Certificates;
  /** The name that servers' certificates must have; "" = the host that is connected to. */
  readonly serverName: string;
  /** Sent with each request, for access rules that name a token. */
  readonly token?: string | undefined;
}

/** Returns host and port of host:port, as sockets take them: without the brackets of IPv6. */
export function socketAddress(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  return {
    host: address.slice(0, colon).replace(/^\[|\]$/g, ""),
    port: Number(address.slice(colon + 1)),
  };
}

/** Returns whether host:port takes a connection in time. As for another process, own_addresses.ts does not apply. */
export function connects(address: string, timeoutMs: number): Promise<boolean> {
  const attempt = (signal: AbortSignal): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connectTcp({ ...socketAddress(address), signal });
      socket.on("error", () => resolve(false));
      socket.on("connect", () => {
        socket.destroy();
        resolve(true);
      });
    });
  return withDeadline(timeoutMs, attempt);
}

/** Whoever has the secret can sign for any name, so a name proves nothing, and a member may be reached under any. */
function checkMember(address: string, { subject }: PeerCertificate): Error | undefined {
  return subject?.CN === SERVER_NAME ? undefined : new Error(`${address} has the certificate of a client`);
}

/** Returns the options with which both sides of a connection to host:port authenticate. */
export function identityOptions(address: string, tls: ClientTls): ConnectionOptions {
  const name = tls.serverName || socketAddress(address).host;
  return {
    secureContext: tls.certificates.current().context,
    checkServerIdentity: (_, certificate) =>
      tls.certificates.hasSecret ? checkMember(address, certificate) : checkServerIdentity(name, certificate),
    // RFC 6066 has no IP addresses here, and Node warns of them.
    ...(isIP(name) === 0 && { servername: name }),
  };
}

/** gRPC is HTTP/2, which TLS has to agree on. */
const HTTP2 = { ALPNProtocols: ["h2"] };

/** Gives the errors of `socket` a message that says what is wrong. */
function explainErrors(socket: TLSSocket, address: string, { certificates }: ClientTls): void {
  let isSecure = false;
  socket.once("secureConnect", () => {
    isSecure = true;
  });
  socket.prependListener("error", (error) => {
    error.message = explainClientError(error, address, isSecure, certificates.hasSecret);
  });
}

/** Reports a connection that the server closes before it has sent anything. */
function reportCut(socket: Socket, text: string): void {
  socket.on("error", () => {});
  socket.prependOnceListener("close", (hadError) => {
    if (!hadError && socket.bytesRead === 0) socket.emit("error", new Error(text));
  });
}

function secure(socket: Socket, address: string, tls: ClientTls): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const secured = connect({ ...identityOptions(address, tls), ...HTTP2, socket });
    explainErrors(secured, address, tls);
    secured.once("error", reject);
    secured.once("secureConnect", () => {
      secured.removeListener("error", reject);
      reportCut(secured, explainCut(address, true));
      resolve(secured);
    });
  });
}

/** Receives each TCP connection that a channel makes. */
export type OnSocket = (socket: Socket) => void;

/** Returns credentials that send a token with each call. */
function bearer(token: string): CallCredentials {
  const metadata = new Metadata();
  metadata.set("authorization", `Bearer ${token}`);
  return credentials.createFromMetadataGenerator((_, done) => done(null, metadata));
}

/**
 * Returns credentials for a grpc-js channel to host:port. Each new connection uses the certificates of
 * its time.
 */
export function channelCredentials(
  address: string,
  tls: ClientTls | undefined,
  onSocket?: OnSocket,
): ChannelCredentials {
  const sent = tls?.token === undefined ? undefined : bearer(tls.token);
  return credentialsWith(async (socket) => {
    const own = tls === undefined ? socket : await secure(socket, address, tls);
    if (tls === undefined) reportCut(socket, explainPlaintextCut(address));
    onSocket?.(own);
    return { socket: own, secure: tls !== undefined };
  }, sent);
}

/** Opens an HTTP/2 connection to host:port. Throws if that is not an address. */
export function connectSession(
  address: string,
  tls: ClientTls | undefined,
  session: ClientSessionOptions = {},
): ClientHttp2Session {
  if (isPortless(address)) {
    const createConnection = () => portlessStream(address);
    return connectHttp2(`http://${address}`, { ...session, createConnection });
  }
  const dialed = dialAddress(address);
  if (tls === undefined) return connectHttp2(`http://${dialed}`, session);
  const options = { ...identityOptions(address, tls), ...HTTP2, ...socketAddress(dialed) };
  return connectHttp2(`https://${address}`, {
    ...session,
    createConnection: () => {
      const socket = connect(options);
      explainErrors(socket, address, tls);
      return socket;
    },
  });
}
