/**
 * Finds out why an address does not answer as a placement driver, for the message of a failed
 * connect(). Nothing is sent but what a client of PD or of a store sends.
 */
import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { status } from "@grpc/grpc-js";
import { methodInfo } from "../../pb/index.js";
import { callUnary, openChannel } from "../../pd_client/index.js";
import { startAwakeTimer } from "../../timers/index.js";
import { type ClientTls, isPortless, socketAddress } from "../../tls/index.js";

export interface Diagnosis {
  readonly reason: string;
  /** Whether waiting cannot help: something else than PD is there, or nothing ever will be. */
  readonly isFinal: boolean;
}

const STEP_MS = 700;

const GET_MEMBERS = methodInfo("pdpb.PD", "GetMembers");
const RAW_GET = methodInfo("tikvpb.Tikv", "RawGet");

/** What the operating system's codes mean; others are shown as they are. */
const SOCKET_ERRORS: Readonly<Record<string, Diagnosis>> = {
  ECONNREFUSED: { reason: "connection refused: nothing listens there", isFinal: false },
  ENOTFOUND: { reason: "unknown host", isFinal: true },
  EHOSTUNREACH: { reason: "no route to the host", isFinal: false },
};

/** Returns why host:port is no PD, or not yet. `tls`: how the client connects. */
export async function diagnose(address: string, tls: ClientTls | undefined): Promise<Diagnosis> {
  if (isPortless(address))
    return { reason: "the directory has no owner that answers", isFinal: false };
  const failure = await tcpFailure(address);
  if (failure !== undefined) return failure;
  const channel = openChannel(address, tls);
  try {
    const pd = await callUnary(channel, GET_MEMBERS, {}, STEP_MS);
    if (pd.ok) return { reason: "PD answers, but has no leader yet", isFinal: false };
    if (pd.error.status === status.UNIMPLEMENTED) {
      const store = await callUnary(channel, RAW_GET, {}, STEP_MS);
      const isStore = store.ok || store.error.status !== status.UNIMPLEMENTED;
      const reason = isStore ? "this is the port of a store: give PD's, 2379 by default" : NOT_PD;
      return { reason, isFinal: true };
    }
    // Its connections say what is wrong with certificates.
    if (tls !== undefined) return { reason: pd.error.message, isFinal: false };
  } finally {
    channel.close();
  }
  if (await speaksTls(address)) {
    return { reason: "the port expects TLS: give the option tls", isFinal: true };
  }
  return { reason: NOT_PD, isFinal: false };
}

const NOT_PD = "something answers that is no PD";

/** Returns why no connection can be made; undefined if one can. */
function tcpFailure(address: string): Promise<Diagnosis | undefined> {
  const socket = connectTcp(socketAddress(address));
  return settled(socket, (done) => {
    socket.once("connect", () => done(undefined));
    socket.once("error", ({ code = "", message }: NodeJS.ErrnoException) =>
      done(SOCKET_ERRORS[code] ?? { reason: message || code, isFinal: false }),
    );
    return { reason: "no answer to the connection", isFinal: false };
  });
}

/** Returns whether a TLS handshake succeeds; no certificate is trusted, and nothing is sent. */
function speaksTls(address: string): Promise<boolean> {
  const socket = connectTls({ ...socketAddress(address), rejectUnauthorized: false });
  return settled(socket, (done) => {
    socket.once("secureConnect", () => done(true));
    // An alert is an answer too: the server wants a certificate.
    socket.once("error", ({ code = "" }: NodeJS.ErrnoException) => done(/ALERT/.test(code)));
    return false;
  });
}

/** Returns what `listen` reports, or after STEP_MS what it returned; then destroys the socket. */
function settled<T>(socket: Socket, listen: (done: (found: T) => void) => T): Promise<T> {
  return new Promise((resolve) => {
    const done = (found: T): void => {
      timer.stop();
      socket.destroy();
      resolve(found);
    };
    const late = listen(done);
    const timer = startAwakeTimer(() => done(late), STEP_MS);
  });
}
