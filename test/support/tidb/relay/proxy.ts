/**
 * A gRPC proxy on loopback. It passes streams on unchanged, except those that a tap asks to see. PD
 * serves HTTP/1 on the same port; those connections pass as bytes.
 */
import { once } from "node:events";
import {
  type ClientHttp2Session,
  connect,
  constants,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { type AddressInfo, createConnection, Server, type Socket } from "node:net";
import type { Readable } from "node:stream";
import { assert, MIB } from "../../../../src/base/index.js";
import { FrameSplitter, frameOf, messageOf } from "../../../../src/rpc/grpc/index.js";

/** Sees the messages of one stream. */
export interface Tap {
  onRequest?(message: Buffer): void;
  /** Returns the message that the server gets. */
  changeRequest?(message: Buffer): Uint8Array;
  /** Returns the message that the client gets. Messages that follow do not wait for it. */
  onResponse(message: Buffer): Promise<Uint8Array>;
}

/** Makes the proxy stand for a server that has less than its target. */
export interface Gaps {
  /** Returns why a method's path is UNIMPLEMENTED, or undefined. */
  lacks(path: string): string | undefined;
  /** Takes the connections of HTTP/1. */
  onHttp(socket: Socket): void;
}

const UNIMPLEMENTED = 12;
const HTTP2_START = "PRI ";
const WINDOW_BYTES = 8 * MIB;
const SESSION = { maxSessionMemory: 512, settings: { initialWindowSize: WINDOW_BYTES } };

/** Opens a connection to host:port. When it fails, its streams close. */
export function openSession(address: string): ClientHttp2Session {
  // The connection keeps its small window, or both ends could block (src/rpc/grpc/flow/one_way.ts).
  const session = connect(`http://${address}`, SESSION);
  session.on("error", () => session.destroy());
  return session;
}

/** Calls `take` with each message of a stream. */
export function onMessages(stream: Readable, take: (message: Buffer) => void): void {
  const splitter = new FrameSplitter();
  stream.on("data", (chunk: Buffer) => {
    for (const frame of splitter.push(chunk)) {
      const message = messageOf(frame);
      assert(message !== undefined, "the TiDB of the tests does not compress");
      take(message);
    }
  });
}

export class GrpcProxy {
  private readonly server = new Server({ noDelay: true }, (socket) => this.accept(socket));
  private readonly http2 = createServer(SESSION);
  private readonly sockets = new Set<Socket>();

  /** `tapOf` gets the name of a stream's method. */
  constructor(
    private readonly target: string,
    private readonly tapOf: (method: string) => Tap | undefined,
    private readonly gaps?: Gaps,
  ) {
    this.http2.on("session", (session) => {
      const upstream = openSession(target);
      session.setLocalWindowSize(WINDOW_BYTES);
      session.on("stream", (stream, headers) => this.pass(stream, headers, upstream));
      session.on("error", () => session.destroy());
      // The client must see the end of its server as the end of the connection.
      upstream.on("close", () => session.destroy());
      session.on("close", () => upstream.destroy());
    });
  }

  /** Opens a free port and returns host:port. */
  async listen(): Promise<string> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    await new Promise((resolve) => this.server.close(resolve));
  }

  private accept(near: Socket): void {
    this.sockets.add(near);
    near.on("error", () => near.destroy());
    near.on("close", () => this.sockets.delete(near));
    near.once("readable", () => {
      const first: Buffer | null = near.read();
      if (first === null) return;
      near.unshift(first);
      if (first.toString("latin1", 0, HTTP2_START.length) === HTTP2_START) {
        this.http2.emit("connection", near);
        return;
      }
      if (this.gaps !== undefined) {
        this.gaps.onHttp(near);
        return;
      }
      const { hostname, port } = new URL(`http://${this.target}`);
      const far = createConnection(Number(port), hostname);
      far.on("error", () => near.destroy());
      near.on("close", () => far.destroy());
      near.pipe(far).pipe(near);
    });
  }

  private pass(near: ServerHttp2Stream, headers: IncomingHttpHeaders, upstream: ClientHttp2Session): void {
    near.on("error", () => near.destroy());
    if (upstream.destroyed || upstream.closed) {
      near.session?.destroy();
      return;
    }
    const lack = this.gaps?.lacks(headers[":path"] ?? "");
    if (lack !== undefined) {
      const status = { "grpc-status": UNIMPLEMENTED, "grpc-message": lack };
      near.resume().respond({ "content-type": "application/grpc", ...status }, { endStream: true });
      return;
    }
    const tap = this.tapOf(headers[":path"]?.split("/").at(-1) ?? "");
    const far = upstream.request(headers);
    far.on("error", () => near.close(constants.NGHTTP2_INTERNAL_ERROR));
    near.on("close", () => far.close(constants.NGHTTP2_CANCEL));
    far.on("response", (head, flags) => {
      const endStream = (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0;
      if (!near.closed) near.respond({ ...head }, { endStream, waitForTrailers: !endStream });
    });
    let trailers: IncomingHttpHeaders = {};
    far.on("trailers", (sent) => {
      trailers = sent;
    });
    near.on("wantTrailers", () => near.sendTrailers({ ...trailers }));
    const change = tap?.changeRequest;
    if (change === undefined) near.pipe(far);
    else {
      onMessages(near, (message) => far.write(frameOf(change(message))));
      near.on("end", () => far.end());
    }
    if (tap === undefined) {
      far.pipe(near);
      return;
    }
    if (tap.onRequest !== undefined) onMessages(near, tap.onRequest);
    let held: Promise<unknown> = Promise.resolve();
    onMessages(far, (message) => {
      const sent = tap.onResponse(message).then((out) => near.writable && near.write(frameOf(out)));
      held = held.then(() => sent);
    });
    far.on("end", () => void held.then(() => near.end()));
  }
}
