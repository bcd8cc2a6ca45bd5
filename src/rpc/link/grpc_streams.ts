/**
 * The link on a port: each message of rutilepb.Link/Open is a batch. Its clients are untrusted, so it carries only
 * calls, ignores `taken`, and bounds all that a client can make it hold. Hot path.
 *
 * It takes its streams over before grpc-js wraps them into objects. The interceptors before it see every message.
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
import { answerFrame, FRAME, FrameSender, framesOf, type LinkFrame } from "./frames.js";
import { answerOf, type LinkAnswer, type LinkCaller, type LinkStatus, type Routes, type RouteTable } from "./routes.js";

export const LINK_PATH = methodInfo("rutilepb.Link", "Open").path;

/** What a client may put into one message. Servers of every version take that much. */
export const LINK_MESSAGE = { bytesMax: 4 * MIB, framesMax: 4096 } as const;

/** The bytes of a stream's messages that have unanswered calls. Above, it is not read. */
const HELD_BYTES_MAX = 64 * MIB;

const BROKEN = {
  code: status.INVALID_ARGUMENT,
  details: `a batch of the link is truncated, or has more than ${LINK_MESSAGE.framesMax} frames`,
};

/** For addService(). Its handler is reached only where no interceptor takes the stream: on a PD that does not lead. */
export const LINK_SERVICE = [
  serviceDefinition("rutilepb.Link", ["Open"]),
  {
    Open: (call: EventEmitter) => call.emit("error", { code: status.UNAVAILABLE, details: "not leader" }),
  } as UntypedServiceImplementation,
] as const;

export interface LinkStreamLimits {
  /** Unanswered calls of one stream, and of all. Above, a stream is not read. */
  readonly streamCallsMax: number;
  readonly callsMax: number;
  /** The same for the bytes of answers that are unsent. */
  readonly unsentBytesMax: number;
  /** Called when a stream passes that last bound, and when it is back within it or has ended. */
  readonly onSlowReader?: (stream: PortStream, isSlow: boolean) => void;
}

export class LinkStreams {
  readonly routes: RouteTable;
  /** Calls without an answer, also those whose client has gone. */
  calls = 0;
  readonly open = new Set<PortStream>();
  /** The streams that are paused because of `callsMax`. */
  readonly crowded = new Set<PortStream>();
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

  /** Reads no more. Each stream ends with `end` once its calls are answered. */
  drain(end: LinkStatus): void {
    this.finishing = end;
    for (const stream of this.open) stream.finish(end);
  }

  /** Ends the streams that are open, and drops their missing answers. */
  failAll(end: LinkStatus): void {
    for (const stream of this.open) stream.fail(end);
  }

  onAnswered(): void {
    if (--this.calls >= this.limits.callsMax || this.crowded.size === 0) return;
    const waiting = [...this.crowded];
    this.crowded.clear();
    for (const stream of waiting) stream.goOn();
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
  /** Of the messages that were sent completely. */
  sentBytes = 0;
  private readonly out = new FrameSender((batch) => this.send(batch));
  private readonly gone = new AbortController();
  /** The `onTaken` of the answers in `out`. */
  private takers: (() => void)[] = [];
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
        this.goOn();
      },
      onReceiveMessage: (batch: Buffer) => this.onBatch(batch),
      onReceiveHalfClose: () => this.finish({ code: status.OK, details: "OK" }),
      onCancel: () => this.close(),
    });
  }

  /** Reads no more, and ends once all calls are answered. */
  finish(end: LinkStatus): void {
    this.finishing ??= end;
    this.goOn();
  }

  fail(end: LinkStatus): void {
    if (this.isOver) return;
    this.close();
    this.call.sendStatus(end);
  }

  /** Ends the stream or reads it, as far as its state allows. */
  goOn(): void {
    this.reader.read();
    if (this.finishing === undefined || this.calls > 0) return;
    this.out.flush();
    this.fail(this.finishing);
  }

  private wantsMore(): boolean {
    if (this.isOver || this.finishing !== undefined) return false;
    const { calls, crowded, limits } = this.all;
    if (calls >= limits.callsMax) crowded.add(this);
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
    // The requests are views, so the last of them holds the whole message.
    if (left > 0) this.heldBytes += batch.length;
    for (const { body, id, label } of calls) {
      const caller = new PortCaller(this.gone.signal);
      const end = (answer: LinkAnswer): void => {
        if (--left === 0) this.heldBytes -= batch.length;
        this.answer(id, caller, answer);
      };
      const answer = answerOf(this.all.routes, label, body, caller);
      if (answer instanceof Promise) void answer.then(end);
      else end(answer);
    }
    this.goOn();
  }

  private answer(id: number, { onTaken }: LinkCaller, answer: LinkAnswer): void {
    assert(this.calls > 0, "a call is answered once");
    this.calls--;
    assert(this.calls > 0 || this.heldBytes === 0, "only unanswered calls hold their messages");
    if (!this.isOver) {
      if (onTaken !== undefined) this.takers.push(onTaken);
      this.out.add(answerFrame(id, answer));
    }
    this.all.onAnswered();
  }

  private send(batch: Buffer): void {
    const { takers } = this;
    const { length } = batch;
    if (this.isOver) return;
    this.takers = [];
    this.countUnsent(length);
    this.call.sendMessage(batch, () => {
      if (this.isOver) return;
      this.sentBytes += length;
      this.countUnsent(-length);
      for (const onTaken of takers) onTaken();
      this.goOn();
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
    this.all.crowded.delete(this);
    this.gone.abort(null);
  }
}

function isCall({ kind }: LinkFrame): boolean {
  return kind === FRAME.call;
}
