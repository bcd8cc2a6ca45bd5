/**
 * Finds out why an address does not answer as a placement driver, for the message of a failed
 * connect(). Nothing is sent but what a client of PD or of a store sends.
 */
import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { status } from "@grpc/grpc-js";
import { PD_PORT, withPortHint } from "../../base/index.js";
import { startAwakeTimer } from "../../base/timers/index.js";
import { methodInfo } from "../../format/pb/index.js";
import { callUnary, isLeaderless, openChannel } from "../../pd_client/index.js";
import {
  type ClientTls,
  isNotAdmitted,
  isPortless,
  OTHER_SECRET_TEXT,
  PORT_FULL_TEXT,
  socketAddress,
} from "../../rpc/tls/index.js";

/**
 * What waiting is worth. "pd": a PD answers. "busy": the host takes the connection, and may be a PD without
 * time to answer. "absent": no PD is there now. "never": something else is there, or nothing ever will be.
 */
export type EndpointState = "pd" | "busy" | "absent" | "never";

export interface Diagnosis {
  readonly reason: string;
  readonly state: EndpointState;
}

const STEP_MS = 700;

const GET_MEMBERS = methodInfo("pdpb.PD", "GetMembers");
const RAW_GET = methodInfo("tikvpb.Tikv", "RawGet");

/** What the operating system's codes mean; others are shown as they are. */
const SOCKET_ERRORS: Readonly<Record<string, Diagnosis>> = {
  ECONNREFUSED: { reason: "connection refused: nothing is listening there", state: "absent" },
  ENOTFOUND: { reason: "unknown host", state: "never" },
  EHOSTUNREACH: { reason: "no route to the host", state: "absent" },
};

const NOT_PD = `the server is not a PD (PD's default port is ${PD_PORT})`;
const STORE = `this is the port of a store: use PD's port, ${PD_PORT} by default`;
/** What every client of gRPC sends first, and the type of the frame with which a server begins. */
const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const SETTINGS_FRAME = 4;
const SILENT: Diagnosis = {
  reason: "the host accepts the connection, but does not respond in time",
  state: "busy",
};

/** Returns why host:port is no PD, or not yet. `tls`: how the client connects. */
export async function diagnose(address: string, tls: ClientTls | undefined): Promise<Diagnosis> {
  if (isPortless(address)) return { reason: "no owner of the directory responds", state: "absent" };
  const found = (await tcpFailure(address)) ?? (await askPd(address, tls));
  const hasPort = found.state === "pd" || found.reason === STORE || found.reason === NOT_PD;
  return hasPort ? found : { ...found, reason: withPortHint(address, found.reason) };
}

async function askPd(address: string, tls: ClientTls | undefined): Promise<Diagnosis> {
  const channel = openChannel(address, tls);
  try {
    const pd = await callUnary(channel, GET_MEMBERS, {}, STEP_MS);
    if (pd.ok || isLeaderless(pd.error)) return { reason: "PD has no leader", state: "pd" };
    const { message, status: code } = pd.error;
    if (code === status.DEADLINE_EXCEEDED) return SILENT;
    if (code === status.RESOURCE_EXHAUSTED || message === PORT_FULL_TEXT) return { reason: message, state: "busy" };
    // The next attempt gets the same refusal, and throws it.
    if (isNotAdmitted(message)) return { reason: message, state: "pd" };
    if (code === status.UNIMPLEMENTED) {
      const store = await callUnary(channel, RAW_GET, {}, STEP_MS);
      const isStore = store.ok || store.error.status !== status.UNIMPLEMENTED;
      return { reason: isStore ? STORE : NOT_PD, state: "never" };
    }
    if (message.includes(OTHER_SECRET_TEXT)) return { reason: `the server ${OTHER_SECRET_TEXT}`, state: "never" };
    // Its connections say what is wrong with certificates.
    if (tls !== undefined) return { reason: message, state: "absent" };
    if (await speaksTls(address))
      return {
        reason: "the port expects TLS: put the cluster's secret in the URL, or give the option tls",
        state: "never",
      };
    return { reason: (await isOtherServer(address)) ? NOT_PD : message, state: "absent" };
  } finally {
    channel.close();
  }
}

/** Returns why no connection can be made; undefined if one can. */
function tcpFailure(address: string): Promise<Diagnosis | undefined> {
  const socket = connectTcp(socketAddress(address));
  return settled(socket, (done) => {
    socket.once("connect", () => done(undefined));
    socket.once("error", ({ code = "", message }: NodeJS.ErrnoException) =>
      done(SOCKET_ERRORS[code] ?? { reason: message || code, state: "absent" }),
    );
    return { reason: "no response to the connection attempt", state: "absent" };
  });
}

/** Returns whether the port says something that no PD says. A PD that drops a connection says nothing. */
async function isOtherServer(address: string): Promise<boolean> {
  const toGrpc = await firstBytes(address, PREFACE);
  if (toGrpc.length > 3) return toGrpc[3] !== SETTINGS_FRAME;
  // The status port of a store hangs up on HTTP/2.
  const ping = `GET /pd/api/v1/ping HTTP/1.1\r\nHost: ${address}\r\n\r\n`;
  return /^HTTP\/1\.\d 404/.test(String(await firstBytes(address, ping)));
}

/** Returns the beginning of the answer to `request`; empty if there is none. */
function firstBytes(address: string, request: string): Promise<Buffer> {
  const socket = connectTcp(socketAddress(address));
  const none: Buffer = Buffer.alloc(0);
  return settled(socket, (done) => {
    socket.once("data", done);
    socket.once("error", () => done(none)).once("close", () => done(none));
    socket.write(request);
    return none;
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
