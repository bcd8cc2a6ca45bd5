/**
 * Serves the link on a TCP port: each message of the gRPC stream rutilepb.Link/Open is a batch. Clients on a port are
 * untrusted, so the server accepts only calls, ignores `taken`, and bounds the memory that a client can make it hold.
 * Hot path.
 *
 * An interceptor takes over each stream before grpc-js wraps it in a Node stream. Earlier interceptors still see every
 * message.
 *
 * A bare socket would save about 30 us a call, but TLS, access rules and proxies would not treat it like other streams.
 */
import type { EventEmitter } from "node:events";
import {
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { assert, MIB } from "../../base/index.js";
import { methodInfo, serviceDefinition } from "../../format/pb/index.js";
import { forwardCall, RequestReader } from "../grpc/index.js";
import { FRAME, FrameSender, framesOf, type LinkFrame, responseFrame } from "./frames.js";
import {
  dispatch,
  type LinkCaller,
  type LinkResponse,
  type LinkStatus,
  type Routes,
  type RouteTable,
} from "./routes.js";

export const LINK_PATH = methodInfo("rutilepb.Link", "Open").path;

/** The limits of one message from a client. Servers of every version accept messages of this size. */
export const LINK_MESSAGE = { bytesMax: 4 * MIB, framesMax: 4096 } as const;

/** A stream is paused while its messages with calls in flight exceed this size. */
const HELD_BYTES_MAX = 64 * MIB;

const BROKEN = {
  code: status.INVALID_ARGUMENT,
  details: `a batch of the link is truncated, or has more than ${LINK_MESSAGE.framesMax} frames`,
};

/**
 * The arguments for addService(). The handler runs only if no interceptor takes the stream, that is, on a PD follower.
 */
export const LINK_SERVICE = [
  serviceDefinition("rutilepb.Link", ["Open"]),
  {
    Open: (call: EventEmitter) => call.emit("error", { code: status.UNAVAILABLE, details: "not leader" }),
  } as UntypedServiceImplementation,
] as const;

export interface LinkStreamLimits {
  /** The calls in flight of one stream, and of all streams. At either limit, a stream is paused. */
  readonly streamCallsMax: number;
  readonly callsMax: number;
  /** A stream is also paused while its unsent responses exceed this size. */
  readonly unsentBytesMax: number;
  /** Called when a stream exceeds `unsentBytesMax`, and again when it has recovered or ended. */
  readonly onSlowReader?: (stream: PortStream, isSlow: boolean) => void;
}

export class LinkStreams {
  readonly routes: RouteTable;
  /** The calls in flight, including calls whose client has disconnected. */
  calls = 0;
  readonly open = new Set<PortStream>();
  /** The streams that are paused because of `callsMax`. */
  readonly paused = new Set<PortStream>();
  private finishing: LinkStatus | undefined;

  constructor(
    routes: Routes,
    readonly limits: LinkStreamLimits,
  ) {
    this.routes = new Map(routes);
  }

  /** Must come after all interceptors that guard calls. */
  readonly interceptor: ServerInterceptor = ({ path }, call) => {
    if (path !== LINK_PATH) return call as never;
    return forwardCall(call, () => new PortStream(call, this).start(this.finishing)) as never;
  };

  /** Stops reading requests. Each stream ends with `end` once its calls have their responses. */
  drain(end: LinkStatus): void {
    this.finishing = end;
    for (const stream of this.open) stream.finish(end);
  }

  /** Ends all open streams at once. Responses to their calls in flight are dropped. */
  failAll(end: LinkStatus): void {
    for (const stream of this.open) stream.fail(end);
  }

  onCallEnded(): void {
    if (--this.calls >= this.limits.callsMax || this.paused.size === 0) return;
    const waiting = [...this.paused];
    this.paused.clear();
    for (const stream of waiting) stream.resume();
  }
}

class PortCaller implements LinkCaller {
  onTaken: (() => void) | undefined;

  constructor(readonly gone: AbortSignal) {}

  get cancelled(): boolean {
    return this.gone.aborted;
  }
}

export class PortStream {
  /** The total size of the messages that were sent completely. */
  sentBytes = 0;
  private readonly out = new FrameSender((batch) => this.send(batch));
  private readonly gone = new AbortController();
  /** The `onTaken` callbacks of the responses that are buffered in `out`. */
  private takenCallbacks: (() => void)[] = [];
  private calls = 0;
  private heldBytes = 0;
  private unsentBytes = 0;
  private isSlow = false;
  private readonly reader: RequestReader;
  private isOver = false;
  private finishing: LinkStatus | undefined;

  constructor(
    readonly call: ServerInterceptingCallInterface,
    private readonly all: LinkStreams,
  ) {
    this.reader = new RequestReader(call, () => this.wantsMore());
  }

  start(finishing: LinkStatus | undefined): void {
    this.finishing = finishing;
    this.call.start({
      onReceiveMetadata: () => {
        this.all.open.add(this);
        this.resume();
      },
      onReceiveMessage: (batch: Buffer) => this.onBatch(batch),
      onReceiveHalfClose: () => this.finish({ code: status.OK, details: "OK" }),
      onCancel: () => this.close(),
    });
  }

  /** Stops reading requests, and ends the stream once all calls have their responses. */
  finish(end: LinkStatus): void {
    this.finishing ??= end;
    this.resume();
  }

  fail(end: LinkStatus): void {
    if (this.isOver) return;
    this.close();
    this.call.sendStatus(end);
  }

  /** Resumes reading if the limits allow it, or ends a finishing stream that has no call in flight. */
  resume(): void {
    this.reader.read();
    if (this.finishing === undefined || this.calls > 0) return;
    this.out.flush();
    this.fail(this.finishing);
  }

  private wantsMore(): boolean {
    if (this.isOver || this.finishing !== undefined) return false;
    const { calls, paused, limits } = this.all;
    if (calls >= limits.callsMax) paused.add(this);
    const isFull = this.calls >= limits.streamCallsMax || this.heldBytes > HELD_BYTES_MAX;
    return calls < limits.callsMax && !isFull && !this.isSlow;
  }

  private onBatch(batch: Buffer): void {
    this.reader.onRequest();
    if (this.isOver) return;
    const calls = framesOf(batch, LINK_MESSAGE.framesMax)?.filter(isCall);
    if (calls === undefined) {
      this.fail(BROKEN);
      return;
    }
    let left = calls.length;
    this.calls += left;
    this.all.calls += left;
    // The requests are views of the batch, so all of it stays in memory until the last call has ended.
    if (left > 0) this.heldBytes += batch.length;
    for (const { body, id, label } of calls) {
      const caller = new PortCaller(this.gone.signal);
      const end = (response: LinkResponse): void => {
        if (--left === 0) this.heldBytes -= batch.length;
        this.respond(id, caller, response);
      };
      const response = dispatch(this.all.routes, label, body, caller);
      if (response instanceof Promise) void response.then(end);
      else end(response);
    }
    this.resume();
  }

  private respond(id: number, { onTaken }: LinkCaller, response: LinkResponse): void {
    assert(this.calls > 0, "a call is answered once");
    this.calls--;
    assert(this.calls > 0 || this.heldBytes === 0, "only unanswered calls hold their messages");
    if (!this.isOver) {
      if (onTaken !== undefined) this.takenCallbacks.push(onTaken);
      this.out.add(responseFrame(id, response));
    }
    this.all.onCallEnded();
  }

  private send(batch: Buffer): void {
    const { takenCallbacks } = this;
    const { length } = batch;
    if (this.isOver) return;
    this.takenCallbacks = [];
    this.countUnsent(length);
    this.call.sendMessage(batch, () => {
      if (this.isOver) return;
      this.sentBytes += length;
      this.countUnsent(-length);
      for (const onTaken of takenCallbacks) onTaken();
      this.resume();
    });
  }

  private countUnsent(bytes: number): void {
    const { onSlowReader, unsentBytesMax } = this.all.limits;
    this.unsentBytes += bytes;
    assert(this.unsentBytes >= 0, "an answer leaves once");
    if (this.isSlow === this.unsentBytes > unsentBytesMax) return;
    this.isSlow = !this.isSlow;
    onSlowReader?.(this, this.isSlow);
  }

  private close(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.countUnsent(-this.unsentBytes);
    this.all.open.delete(this);
    this.all.paused.delete(this);
    this.gone.abort(null);
  }
}

function isCall({ kind }: LinkFrame): boolean {
  return kind === FRAME.call;
}
