/**
 * A bidirectional gRPC call on an HTTP/2 connection of its own, for many small messages to PD.
 *
 * Not grpc-js: its streams send a message only after the one before has left, so one message leaves
 * per turn of the event loop. On a busy store 2,000 region heartbeats took seconds that way and
 * delayed urgent ones. Here all messages that are written in one turn leave together.
 */
import { type ClientHttp2Session, type ClientHttp2Stream, constants } from "node:http2";
import { status } from "@grpc/grpc-js";
import { errorMessage, MIB } from "../base/index.js";
import { FrameSplitter, frameOf, messageOf } from "../grpc/index.js";
import { type ClientTls, connectSession } from "../tls/index.js";
import { type CallFailure, KEEPALIVE_TIME_MS, KEEPALIVE_TIMEOUT_MS } from "./channel.js";

/** Larger messages end the call: PD sends orders of a few bytes, and keys to split at. */
const MESSAGE_MAX_BYTES = 64 * MIB;

export interface MessageStreamEvents {
  /** The message is a view that is valid during the call. */
  onMessage(message: Uint8Array): void;
  /** There is room again after `hasRoom` was false. */
  onRoom(): void;
  /** The call is over, also with status OK; called once, after everything else. */
  onEnd(end: CallFailure): void;
}

export class MessageStream {
  private readonly session: ClientHttp2Session;
  private readonly stream: ClientHttp2Stream;
  private readonly events: MessageStreamEvents;
  private readonly frames = new FrameSplitter();
  private readonly pings: NodeJS.Timeout;
  private isCorked = false;
  /** Set by what ended the call first. */
  private end: CallFailure | undefined;

  /** Connects to `address` (host:port) and calls the method at `path`. */
  constructor(address: string, path: string, events: MessageStreamEvents, tls?: ClientTls) {
    this.events = events;
    this.session = connectSession(address, tls);
    this.session.on("error", (error) => this.onBroken(errorMessage(error)));
    this.stream = this.session.request({
      [constants.HTTP2_HEADER_METHOD]: "POST",
      [constants.HTTP2_HEADER_PATH]: path,
      [constants.HTTP2_HEADER_CONTENT_TYPE]: "application/grpc",
      [constants.HTTP2_HEADER_TE]: "trailers",
    });
    this.stream.on("response", (headers) => this.onHeaders(headers));
    this.stream.on("trailers", (headers) => this.onHeaders(headers));
    this.stream.on("data", (chunk: Buffer) => this.onData(chunk));
    this.stream.on("drain", () => events.onRoom());
    this.stream.on("error", (error) => this.onBroken(errorMessage(error)));
    this.stream.on("end", () => this.stream.close());
    this.stream.on("close", () => this.onClose());
    this.pings = setInterval(() => this.ping(), KEEPALIVE_TIME_MS);
    this.pings.unref();
  }

  /** False while a few packets of written messages wait to be sent. */
  get hasRoom(): boolean {
    return !this.stream.writableNeedDrain;
  }

  /** Sends a message, with all others of this turn. Without effect on a call that is over. */
  write(message: Uint8Array): void {
    if (!this.stream.writable) return;
    if (!this.isCorked) {
      this.isCorked = true;
      this.stream.cork();
      process.nextTick(() => {
        this.isCorked = false;
        this.stream.uncork();
      });
    }
    this.stream.write(frameOf(message));
  }

  /** Ends the call with CANCELLED. */
  cancel(): void {
    this.end ??= { status: status.CANCELLED, message: "cancelled" };
    this.session.destroy();
  }

  private onHeaders(headers: Readonly<Record<string, unknown>>): void {
    const code = headers["grpc-status"];
    if (code === undefined) return;
    const text = String(headers["grpc-message"] ?? "");
    this.end ??= { status: Number(code), message: decoded(text) };
  }

  private onData(chunk: Buffer): void {
    for (const frame of this.frames.push(chunk)) {
      const message = messageOf(frame);
      if (message === undefined) this.refuse("PD compresses, which it was not offered");
      if (message === undefined || this.end?.status === status.CANCELLED) return;
      this.events.onMessage(message);
    }
    if (this.frames.restBytes > MESSAGE_MAX_BYTES) this.refuse("PD sent too large a message");
  }

  private refuse(message: string): void {
    this.end ??= { status: status.INTERNAL, message };
    this.session.destroy();
  }

  private onBroken(message: string): void {
    this.end ??= { status: status.UNAVAILABLE, message };
  }

  private onClose(): void {
    clearInterval(this.pings);
    this.session.destroy();
    this.events.onEnd(
      this.end ?? { status: status.UNAVAILABLE, message: "the connection to PD is closed" },
    );
  }

  /** Gives up a connection whose other side vanished without closing it. */
  private ping(): void {
    let isAnswered = false;
    const giveUp = (): void => {
      if (isAnswered) return;
      this.onBroken("PD does not answer");
      this.session.destroy();
    };
    // One more turn: if this process was busy, the answer may already wait in the socket.
    const timer = setTimeout(() => setImmediate(giveUp), KEEPALIVE_TIMEOUT_MS);
    timer.unref();
    this.session.ping(() => {
      isAnswered = true;
      clearTimeout(timer);
    });
  }
}

/** Returns the text of a grpc-message; malformed percent-encoding stays as it is. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
