/**
 * The client's end of a link. Calls and streams are addressed by the gRPC paths of their methods. Failures are returned
 * as values, and nothing here retries. A link outlives its pipe: while it has no pipe, its calls fail.
 */
import { status } from "@grpc/grpc-js";
import { err, ok, type Result, utf8Decode } from "../../base/index.js";
import { monotonicMs, offAbort, onAbort, setImmediate, startDeadline, type Timer } from "../../base/timers/index.js";
import { FRAME, FrameSender, framesOf, type LinkFrame, WANTS_TAKEN } from "./frames.js";
import type { Pipe } from "./pipe.js";

/** A placeholder for client options, which require an address. No host has this name (RFC 2606). */
export const LINK_ENDPOINTS = ["link.invalid:1"];

/**
 * Why a call has no response, or why a stream has ended. If `sent` is false, the server cannot have seen the request.
 */
export interface LinkFailure {
  readonly status: status;
  readonly message: string;
  readonly sent: boolean;
}

export type LinkReply = Result<Uint8Array, LinkFailure>;

/** These callbacks are never called synchronously by open(), and never after cancel(). */
export interface LinkStreamEvents {
  onMessage(message: Uint8Array): void;
  onEnd(end: LinkFailure): void;
}

export interface LinkStream {
  /** Has no effect after the stream has ended. */
  write(message: Uint8Array): void;
  cancel(): void;
}

interface Pending extends LinkStreamEvents {
  readonly isStream: boolean;
  readonly deadlineMs: number;
}

/**
 * One timer serves the deadlines of all calls. On a busy link it stays armed when no call is in flight, which is
 * cheaper than restarting it for each call. On a quiet link it would wake the thread for nothing. So after the timer
 * has fired, it is stopped the next DISARMS_MAX times that the link becomes idle.
 */
const DISARMS_MAX = 64;

export class Link {
  /** The calls and streams in flight, by id. The callers bound their number. */
  private readonly pending = new Map<number, Pending>();
  private pipe: Pipe | undefined;
  private out: FrameSender | undefined;
  private whyDown = "the link is not connected";
  private isClosed = false;
  private isHeld = true;
  private lastId = 0;
  /** The pending entries that are not streams. */
  private callsCount = 0;
  private disarmsLeft = DISARMS_MAX;
  private timer: Timer | undefined;
  private timerAtMs = Infinity;

  constructor(pipe?: Pipe) {
    if (pipe !== undefined) this.attach(pipe);
  }

  /** Switches to `pipe`. Calls and streams in flight on the previous pipe fail. */
  attach(pipe: Pipe): void {
    if (this.isClosed) {
      pipe.close();
      return;
    }
    this.detach("the link has a new connection");
    this.pipe = pipe;
    this.out = new FrameSender((batch) => pipe.send(batch));
    pipe.listen({ onBatch: (batch) => this.onBatch(batch), onEnd: (why) => this.detach(why) });
    this.hold(this.isHeld);
  }

  /** Sets whether the link keeps the process alive while it has no call and no stream. */
  hold(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.pipe?.hold(isHeld || this.pending.size > 0);
  }

  /** Calls a method once; never rejects. */
  call(path: string, request: Uint8Array, timeoutMs: number, signal?: AbortSignal): Promise<LinkReply> {
    const { out } = this;
    if (out === undefined) return Promise.resolve(err(this.down(false)));
    if (signal?.aborted) {
      return Promise.resolve(err({ status: status.CANCELLED, message: "aborted", sent: false }));
    }
    return new Promise((resolve) => {
      const abort = (): void => this.giveUp(id, status.CANCELLED, "aborted");
      const settle = (reply: LinkReply): void => {
        if (signal !== undefined) offAbort(signal, abort);
        resolve(reply);
      };
      const id = this.add({
        isStream: false,
        deadlineMs: monotonicMs() + timeoutMs,
        onMessage: (message) => settle(ok(message)),
        onEnd: (end) => settle(err(end)),
      });
      if (signal !== undefined) onAbort(signal, abort);
      out.write(FRAME.call, id, path, request);
    });
  }

  /** Opens a bidirectional stream. The server ends it if its handler falls far behind in reading messages. */
  open(path: string, { onEnd, onMessage }: LinkStreamEvents): LinkStream {
    const { out } = this;
    const id = this.add({ isStream: true, deadlineMs: Infinity, onMessage, onEnd });
    if (out === undefined) setImmediate(() => this.take(id)?.onEnd(this.down(false)));
    out?.write(FRAME.open, id, path);
    return {
      write: (message) => {
        if (this.pending.has(id)) out?.write(FRAME.message, id, "", message);
      },
      cancel: () => {
        if (this.take(id) !== undefined) out?.write(FRAME.end, id);
      },
    };
  }

  /** Closes the pipe, and fails the calls and streams in flight. Idempotent. */
  close(): void {
    this.isClosed = true;
    this.detach("the client was closed");
  }

  private down(sent: boolean): LinkFailure {
    return { status: status.UNAVAILABLE, message: this.whyDown, sent };
  }

  private detach(why: string): void {
    this.out?.flush();
    this.pipe?.close();
    this.out = undefined;
    this.pipe = undefined;
    this.whyDown = why;
    this.disarm();
    for (const id of [...this.pending.keys()]) this.take(id)?.onEnd(this.down(true));
  }

  private add(pending: Pending): number {
    // Ids stay small integers. When they wrap around, an old stream may still have one.
    do this.lastId = (this.lastId + 1) & 0x3fff_ffff;
    while (this.pending.has(this.lastId));
    this.pending.set(this.lastId, pending);
    if (!pending.isStream) this.callsCount++;
    if (!this.isHeld) this.hold(false);
    this.arm(pending.deadlineMs);
    return this.lastId;
  }

  private take(id: number): Pending | undefined {
    const pending = this.pending.get(id);
    this.pending.delete(id);
    if (!this.isHeld) this.hold(false);
    if (pending?.isStream === false && --this.callsCount === 0 && this.disarmsLeft > 0) {
      this.disarmsLeft--;
      this.disarm();
    }
    return pending;
  }

  private disarm(): void {
    this.timer?.stop();
    this.timerAtMs = Infinity;
  }

  private giveUp(id: number, code: status, message: string): void {
    this.out?.write(FRAME.end, id);
    this.take(id)?.onEnd({ status: code, message, sent: true });
  }

  private onBatch(batch: Buffer): void {
    const frames = framesOf(batch);
    if (frames === undefined) this.detach("the other end has sent a broken batch");
    else for (const frame of frames) this.onFrame(frame);
  }

  private onFrame({ body, id, kind, label }: LinkFrame): void {
    if (kind === FRAME.end) {
      this.take(id)?.onEnd({ status: Number(label), message: utf8Decode(body), sent: true });
    } else if (kind === FRAME.message) {
      const pending = this.pending.get(id);
      if (label === WANTS_TAKEN) this.out?.write(FRAME.taken, id);
      if (!pending?.isStream) this.take(id);
      pending?.onMessage(body);
    }
  }

  private arm(deadlineMs: number): void {
    if (this.timerAtMs <= deadlineMs) return;
    this.timer?.stop();
    this.timerAtMs = deadlineMs;
    this.timer = startDeadline(() => this.onTimer(), Math.max(1, deadlineMs - monotonicMs()));
    this.timer.unref();
  }

  private onTimer(): void {
    const nowMs = monotonicMs();
    let earliestMs = Infinity;
    for (const [id, { deadlineMs }] of this.pending) {
      if (deadlineMs <= nowMs) this.giveUp(id, status.DEADLINE_EXCEEDED, "no answer in time");
      else earliestMs = Math.min(earliestMs, deadlineMs);
    }
    this.timerAtMs = Infinity;
    this.disarmsLeft = DISARMS_MAX;
    this.arm(earliestMs);
  }
}
