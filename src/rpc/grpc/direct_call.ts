/**
 * A streaming call whose messages go straight to its HTTP/2 stream, and come straight from it. grpc-js
 * still makes the connection, pings it, sends the headers and reports the status. Hot path.
 *
 * grpc-js would copy each message, pass it through several promises, and send the next one only when it
 * has left: one message in a turn of the event loop.
 *
 * Region heartbeats need this too: with thousands of Regions, PD would otherwise learn of changes far too late.
 */
import type { ClientHttp2Stream } from "node:http2";
import { type Client, type ClientDuplexStream, type Metadata, type StatusObject, status } from "@grpc/grpc-js";
import { KIB } from "../../base/index.js";
import { onSession } from "./channel_internals.js";
import { FRAME_HEADER_BYTES, FrameSplitter, frameHeaderOf, frameOf, messageOf } from "./frames.js";

/** Marks a call on its way through grpc-js; it is not sent. */
const TAG = "rutile-direct-call";
/** A shorter message is copied behind its header, which costs less than a second write. */
const COPIED_BYTES_MAX = 4 * KIB - FRAME_HEADER_BYTES - 1;

/** What takes the stream of each call that has not ended, by its tag. */
const TAKERS = new Map<unknown, (stream: ClientHttp2Stream) => void>();
let lastTag = 0;

const same = (bytes: Buffer): Buffer => bytes;

/** Lets a new channel carry direct calls. Call it before widenAnswers(), which must see the bytes that these take. */
export function allowDirectCalls(channel: Client): void {
  onSession(channel, (session) => {
    const request = session.request.bind(session);
    session.request = (headers, options) => {
      if (headers === undefined || !(TAG in headers)) return request(headers, options);
      const { [TAG]: tag, ...sent } = headers;
      const stream = request(sent, options);
      TAKERS.get(String(tag))?.(stream);
      return stream;
    };
  });
}

/** They never occur inside a method of the call, nor after `cancel`. */
export interface DirectCallEvents {
  /** The message is a view of all that was read with it. */
  onMessage(message: Buffer): void;
  /** The call has a connection. Nothing that was written can have left before. */
  onConnected?(): void;
  /** The last event, also with status OK. */
  onEnd(end: Pick<StatusObject, "code" | "details">): void;
}

export class DirectCall {
  private readonly tag = String(++lastTag);
  private readonly call: ClientDuplexStream<Buffer, Buffer>;
  private stream: ClientHttp2Stream | undefined;
  /** Writes from before the connection. Callers bound what they have not seen leave. */
  private readonly early: Parameters<DirectCall["write"]>[] = [];
  private isOver = false;

  constructor(
    channel: Client,
    path: string,
    metadata: Metadata,
    private readonly events: DirectCallEvents,
  ) {
    metadata.set(TAG, this.tag);
    this.call = channel.makeBidiStreamRequest(path, same, same, metadata);
    TAKERS.set(this.tag, (stream) => this.take(stream));
    this.call.on("data", (message: Buffer) => this.onMessage(message));
    this.call.on("error", () => {});
    this.call.on("status", (end: StatusObject) => this.onEnd(end));
  }

  get isConnected(): boolean {
    return this.stream !== undefined;
  }

  /** Sends a message, which must not change before `onSent`. That is not called if the call breaks. */
  write(message: Uint8Array, onSent?: () => void): void {
    const { stream } = this;
    if (this.isOver) return;
    if (stream === undefined) this.early.push([message, onSent]);
    if (stream?.writable !== true) return;
    const done = (error?: Error | null): void => {
      if (!error && !this.isOver && !stream.destroyed) onSent?.();
    };
    if (message.length <= COPIED_BYTES_MAX) {
      stream.write(frameOf(message), done);
      return;
    }
    stream.cork();
    stream.write(frameHeaderOf(message));
    stream.write(message, done);
    stream.uncork();
  }

  /** Ends the sending side, behind all messages. */
  end(): void {
    this.call.end();
  }

  cancel(): void {
    this.close();
    this.call.cancel();
  }

  private take(stream: ClientHttp2Stream): void {
    if (this.stream !== undefined) {
      // grpc-js repeats a call that the server has refused, but it does not have the messages.
      queueMicrotask(() => {
        this.onEnd({ code: status.UNAVAILABLE, details: "the server has refused the stream" });
        this.call.cancel();
      });
      return;
    }
    this.stream = stream;
    this.readDirectly(stream);
    for (const write of this.early.splice(0)) this.write(...write);
    this.events.onConnected?.();
  }

  private onMessage(message: Buffer): void {
    if (!this.isOver) this.events.onMessage(message);
  }

  private onEnd({ code, details }: Pick<StatusObject, "code" | "details">): void {
    if (this.isOver) return;
    this.close();
    this.events.onEnd({ code, details });
  }

  /** From the first compressed message on, grpc-js reads all: so their order stays. */
  private readDirectly(stream: ClientHttp2Stream): void {
    const push = stream.push.bind(stream);
    const splitter = new FrameSplitter();
    let isDirect = true;
    stream.push = (chunk: Buffer | null) => {
      if (chunk === null) return push(chunk);
      for (const frame of splitter.push(chunk)) {
        const message = isDirect ? messageOf(frame) : undefined;
        isDirect = message !== undefined;
        if (message === undefined) push(frame);
        else this.onMessage(message);
      }
      return true;
    };
  }

  private close(): void {
    this.isOver = true;
    this.early.length = 0;
    TAKERS.delete(this.tag);
  }
}
