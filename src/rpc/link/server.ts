/** The server's end of any number of links: passes each frame to the method that it names. */

import { Duplex } from "node:stream";
import { status } from "@grpc/grpc-js";
import { EMPTY_BYTES, errorMessage, MIB, rethrowAssertion } from "../../base/index.js";
import { isDirectWrite } from "./direct.js";
import { FRAME, FrameSender, framesOf, type LinkFrame, responseFrame, WANTS_TAKEN } from "./frames.js";
import { Link } from "./link.js";
import { type Pipe, pipePair } from "./pipe.js";
import {
  type CallRoute,
  dispatch,
  type LinkCaller,
  type LinkResponse,
  type LinkStatus,
  type Routes,
  type RouteTable,
  type StreamRoute,
  unimplemented,
} from "./routes.js";

/** The server responds to this call once all earlier direct writes of the same link have ended. */
export const FENCE_PATH = "/link/Fence";

class ServedLink {
  private readonly out: FrameSender;
  private readonly gone = new AbortController();
  /** These maps are keyed by call id. The client is trusted to bound their size. */
  private readonly calls = new Map<number, LinkCaller>();
  private readonly untaken = new Map<number, LinkCaller>();
  private readonly streams = new Map<number, ServedStream>();
  /** The direct writes in flight, including writes that the client has abandoned. */
  private readonly writes = new Set<Promise<LinkResponse>>();

  constructor(
    private readonly pipe: Pipe,
    private readonly routes: RouteTable,
    private readonly onClosed: () => void,
  ) {
    this.out = new FrameSender((batch) => pipe.send(batch));
    pipe.listen({ onBatch: (batch) => this.onBatch(batch), onEnd: () => this.close() });
  }

  close(): void {
    for (const id of [...this.calls.keys(), ...this.streams.keys()]) this.forget(id);
    this.gone.abort();
    this.out.flush();
    this.pipe.close();
    this.onClosed();
  }

  private onBatch(batch: Buffer): void {
    const frames = framesOf(batch);
    if (frames === undefined) this.close();
    else for (const frame of frames) this.onFrame(frame);
  }

  private onFrame(frame: LinkFrame): void {
    const { body, id, kind } = frame;
    if (kind === FRAME.call) this.call(frame);
    else if (kind === FRAME.open) this.open(frame);
    else if (kind === FRAME.message) this.streams.get(id)?.onMessage(body);
    else if (kind === FRAME.taken) this.onTaken(id);
    else if (kind === FRAME.end) this.forget(id);
  }

  private call({ body, id, label }: LinkFrame): void {
    const caller: LinkCaller = { cancelled: false, gone: this.gone.signal, onTaken: undefined };
    const response =
      label === FENCE_PATH
        ? Promise.all(this.writes).then(() => EMPTY_BYTES)
        : dispatch(this.routes, label, body, caller);
    if (!(response instanceof Promise)) {
      this.respond(id, caller, response);
      return;
    }
    this.calls.set(id, caller);
    if (isDirectWrite(label)) this.writes.add(response);
    void response.then((later) => {
      this.writes.delete(response);
      if (this.calls.delete(id)) this.respond(id, caller, later);
      else caller.onTaken?.();
    });
  }

  private open({ id, label }: LinkFrame): void {
    const route = this.routes.get(label);
    if (typeof route !== "object") {
      this.send(id, unimplemented(label));
      return;
    }
    const finish = (end: LinkStatus): void => {
      if (this.streams.has(id)) this.send(id, end);
      this.forget(id);
    };
    const stream = new ServedStream(route.method, (message) => this.send(id, message, WANTS_TAKEN), finish);
    this.streams.set(id, stream);
    route.handler(stream);
  }

  private respond(id: number, caller: LinkCaller, response: LinkResponse): void {
    if (caller.onTaken !== undefined) this.untaken.set(id, caller);
    this.send(id, response, caller.onTaken === undefined ? "" : WANTS_TAKEN);
  }

  private onTaken(id: number): void {
    this.streams.get(id)?.onTaken();
    this.untaken.get(id)?.onTaken?.();
    this.untaken.delete(id);
  }

  private send(id: number, response: LinkResponse, label = ""): void {
    this.out.add(responseFrame(id, response, label));
  }

  private forget(id: number): void {
    const [caller, stream] = [this.calls.get(id), this.streams.get(id)];
    this.calls.delete(id);
    this.streams.delete(id);
    if (caller !== undefined) caller.cancelled = true;
    stream?.cancel();
  }
}

export class LinkServer {
  private readonly routes = new Map<string, CallRoute | StreamRoute>();
  private readonly links = new Set<ServedLink>();
  private isClosed = false;

  /** Adds methods. Returns a function that withdraws them, after which they respond with UNAVAILABLE. */
  add(routes: Routes): () => void {
    for (const [path, route] of routes) this.routes.set(path, route);
    const gone = { code: status.UNAVAILABLE, details: "server is shutting down" };
    const handler: StreamRoute["handler"] = (call) => void call.emit("error", gone);
    return () => {
      for (const [path, route] of routes) {
        this.routes.set(path, typeof route === "function" ? () => gone : { ...route, handler });
      }
    };
  }

  /** Serves the client at the other end of `pipe`, until one of them closes. */
  serve(pipe: Pipe): void {
    const link = new ServedLink(pipe, this.routes, () => this.links.delete(link));
    this.links.add(link);
    if (this.isClosed) link.close();
  }

  /** Returns a link for a client in this thread. */
  connect(): Link {
    const [own, other] = pipePair();
    this.serve(other);
    return new Link(own);
  }

  /** Closes all pipes. Calls in flight get no response. */
  close(): void {
    this.isClosed = true;
    for (const link of this.links) link.close();
  }
}

/** The flow-control window: with this many unacknowledged bytes, the handler's next write waits. */
const UNTAKEN_BYTES_MAX = MIB;
/** A stream is ended if this many messages from the client wait for the handler to read them. */
const UNREAD_MAX = 65_536;

/** The server's end of a stream. To its handler it looks like a grpc-js call. */
class ServedStream extends Duplex {
  /** The sizes of the messages that the client has not acknowledged, oldest first. */
  private readonly untaken: number[] = [];
  private untakenBytes = 0;
  private onRoom: (() => void) | undefined;

  constructor(
    private readonly method: StreamRoute["method"],
    private readonly send: (message: Uint8Array) => void,
    private readonly finish: (end: LinkStatus) => void,
  ) {
    super({ objectMode: true });
    this.on("error", (error: Error & Partial<LinkStatus>) => {
      const { code = status.UNKNOWN, details } = error;
      finish(details === undefined ? { code: status.INTERNAL, details: error.message } : { code, details });
    });
  }

  onMessage(bytes: Uint8Array): void {
    if (this.readableLength >= UNREAD_MAX) {
      this.finish({ code: status.RESOURCE_EXHAUSTED, details: "too many messages wait" });
      return;
    }
    let message: object;
    try {
      message = this.method.request.decode(bytes);
    } catch (error) {
      rethrowAssertion(error);
      this.finish({ code: status.INVALID_ARGUMENT, details: errorMessage(error) });
      return;
    }
    this.push(message);
  }

  onTaken(): void {
    this.untakenBytes -= this.untaken.shift() ?? 0;
    const { onRoom } = this;
    if (this.untakenBytes >= UNTAKEN_BYTES_MAX) return;
    this.onRoom = undefined;
    onRoom?.();
  }

  /** Tells the handler that the stream is over, regardless of which side ended it. */
  cancel(): void {
    this.emit("cancelled");
    this.destroy();
  }

  override _read(): void {}

  override _write(message: object, _encoding: string, done: () => void): void {
    const bytes = this.method.response.encode(message).finish();
    this.untaken.push(bytes.length);
    this.untakenBytes += bytes.length;
    this.send(bytes);
    if (this.untakenBytes < UNTAKEN_BYTES_MAX) done();
    else this.onRoom = done;
  }

  override _final(done: () => void): void {
    done();
    this.finish({ code: status.OK, details: "OK" });
  }
}
